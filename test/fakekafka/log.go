package fakekafka

import (
	"slices"
	"sort"
	"time"

	"observer-patch/test/framework/segment"
)

// batch is immutable, and shared between replicas.
type batch struct {
	base      int64
	end       int64 // exclusive
	epoch     int32
	timestamp int64
	producer
	sequence int32
	// transactional is set on the records of a transaction, and on its marker.
	transactional bool
	marker        *marker
	records       []segment.Record
	raw           []byte
	// decoded caches [batch.groupRecords].
	decoded []groupRecord
}

// producer is an incarnation of an idempotent producer. Its id is none for any other.
type producer struct {
	producerID    int64
	producerEpoch int16
}

// marker is the content of a control batch that ends a transaction.
type marker struct {
	commit           bool
	coordinatorEpoch int32
}

type epochEntry struct {
	epoch int32
	start int64
}

// log is one replica: UnifiedLog, its LeaderEpochFileCache, and the state of its fetcher.
type log struct {
	batches       []*batch
	epochs        []epochEntry
	start         int64
	end           int64
	highWatermark int64
	transactional bool  // it has had such a batch
	activeSegment int64 // its base offset; only the cleaner rolls a segment

	// tailFrom and tail are what a stopped replica reports in observer.state.diverged.
	tailFrom int64
	tail     string
	// isHeld is set if a failover has made the save fail, and onlyAwaitsSave if nothing else has stopped the replica.
	isHeld         bool
	onlyAwaitsSave bool

	stoppedIn int32 // the leader epoch in which the truncation guard stopped the fetcher, or none
	caughtUp  bool  // the last fetch reached the leader's log end
	// missedElection is set unless the replica has seen every leader since its last fetch take over cleanly.
	missedElection bool
	// confirmed has the terms of the lease that each other replica is known to have applied.
	confirmed map[int32]leaseTerms
	// leaderlessSince is zero while the replica knows of a leader.
	leaderlessSince time.Time
	// unansweredSince is when the leader of epoch unansweredIn last answered a fetch, or zero while it does.
	unansweredSince time.Time
	unansweredIn    int32
}

func (l *log) append(b *batch) {
	l.assignEpoch(b.epoch, b.base)
	l.batches = append(l.batches, b)
	l.end = b.end
	l.transactional = l.transactional || b.transactional
}

// from returns the batches that end after offset.
func (l *log) from(offset int64) []*batch {
	first := sort.Search(len(l.batches), func(i int) bool { return l.batches[i].end > offset })
	return l.batches[first:]
}

func (l *log) latestEpoch() int32 {
	if len(l.epochs) == 0 {
		return none
	}
	return l.epochs[len(l.epochs)-1].epoch
}

// assignEpoch is LeaderEpochFileCache.assign. An epoch without records is replaced by the next one.
func (l *log) assignEpoch(epoch int32, start int64) {
	if l.latestEpoch() != epoch {
		l.epochs = slices.DeleteFunc(l.epochs, func(e epochEntry) bool { return e.epoch >= epoch || e.start >= start })
		l.epochs = append(l.epochs, epochEntry{epoch, start})
	}
}

// epochEnd is LeaderEpochFileCache.endOffsetFor: the largest epoch up to the requested one, and where it ends.
func (l *log) epochEnd(requested int32) (epoch int32, end int64) {
	higher := slices.IndexFunc(l.epochs, func(e epochEntry) bool { return e.epoch > requested })
	switch {
	case requested != none && requested == l.latestEpoch():
		return requested, l.end
	case requested == none || higher < 0:
		return none, none
	case higher == 0:
		return requested, l.epochs[0].start
	}
	return l.epochs[higher-1].epoch, l.epochs[higher].start
}

// truncate removes the batches that end after offset.
func (l *log) truncate(offset int64) {
	if tail := l.from(offset); len(tail) > 0 {
		offset = min(offset, tail[0].base)
		l.batches = l.batches[:len(l.batches)-len(tail)]
	}
	l.start = min(l.start, offset)
	l.end = min(l.end, offset)
	l.activeSegment = min(l.activeSegment, offset)
	l.highWatermark = min(l.highWatermark, offset)
	l.epochs = slices.DeleteFunc(l.epochs, func(e epochEntry) bool { return e.start >= l.end })
}

// advanceStart deletes the records below offset.
func (l *log) advanceStart(offset int64) {
	if offset <= l.start {
		return
	}
	l.batches = l.from(offset)
	l.start = offset
	for len(l.epochs) > 1 && l.epochs[1].start <= offset {
		l.epochs = l.epochs[1:]
	}
	if len(l.epochs) > 0 {
		l.epochs[0].start = max(l.epochs[0].start, offset)
	}
}

// compact removes the batches whose keys all recur in later committed batches. It leaves transactions alone.
func (l *log) compact() {
	l.activeSegment = l.end
	latest := map[string]int64{}
	for _, b := range l.below(l.highWatermark) {
		for _, r := range b.records {
			if !b.transactional {
				latest[r.Key] = b.base
			}
		}
	}
	l.batches = slices.DeleteFunc(l.batches, func(b *batch) bool {
		return len(b.records) > 0 && !b.transactional &&
			!slices.ContainsFunc(b.records, func(r segment.Record) bool { return latest[r.Key] <= b.base })
	})
}

// below returns the batches that end at or before offset.
func (l *log) below(offset int64) []*batch { return l.batches[:len(l.batches)-len(l.from(offset))] }

func (l *log) size() (bytes int64) {
	for _, b := range l.batches {
		bytes += int64(len(b.raw))
	}
	return bytes
}

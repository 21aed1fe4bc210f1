package fakekafka

import (
	"slices"
	"sort"
	"time"

	"observer-patch/test/framework/segment"
)

// batch is a record batch. It is immutable, so replicas can share it.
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
	// hidden is set by [Cluster.HideLastCommit].
	hidden bool
	// decoded caches [batch.groupRecords].
	decoded []groupRecord
}

// producer is the ID and epoch of an idempotent producer. The ID is -1 for a producer that is not idempotent.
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

// log is one replica of a partition. It models UnifiedLog, its LeaderEpochFileCache, and the state of the replica's
// fetcher, including the patch's truncation guard (see truncation.go).
type log struct {
	// refusal is set while the minimal profile has stopped the replica. committed is the highest high watermark so far.
	refusal   *refusal
	committed int64
	// lostStart is where the log should start, if it has lost its first segments.
	lostStart *int64
	// gapsEnd is the offset that the log must reach to have the records for which compaction has made its gaps.
	gapsEnd int64
	// guardedForObserver is set if an observer was in the ISR when the replica stopped.
	guardedForObserver bool

	batches       []*batch
	epochs        []epochEntry
	start         int64
	end           int64
	highWatermark int64
	transactional bool  // a transactional batch has been appended
	activeSegment int64 // the base offset of the active segment; see maybeRoll and compact

	// divergedFrom is the offset of the first diverged record, and saveState is "saved", "unsaved" or "compacted". A
	// stopped replica reports both in observer.state.diverged.
	divergedFrom int64
	saveState    string
	// onlyAwaitsSave is true if the replica stopped only because it could not save its diverged records.
	onlyAwaitsSave bool

	stoppedIn int32 // the leader epoch in which the truncation guard stopped the fetcher, or none
	caughtUp  bool  // the last fetch reached the leader's log end
	// missedElection is true if an unclean election may have happened since the replica's last fetch, because the replica
	// was fenced or the partition had no leader.
	missedElection bool
	// cleanSince is the leader epoch since which this broker has been running, and has seen only clean elections.
	cleanSince int32
	// confirmed maps broker IDs to the lease terms that each broker is known to have applied.
	confirmed map[int32]leaseTerms
	// leaderlessSince is when the replica learned that the partition has no leader, or zero if it has one.
	leaderlessSince time.Time
	// unansweredSince is when the leader of epoch unansweredIn stopped answering fetches, or zero if it is answering.
	unansweredSince time.Time
	unansweredIn    int32
}

func (l *log) append(b *batch) {
	l.assignEpoch(b.epoch, b.base)
	l.batches = append(l.batches, b)
	l.end = b.end
	l.transactional = l.transactional || b.transactional
}

// maybeRoll starts a new segment if the next batch is more than segmentMs newer than the active segment's first one. It
// models LogSegment.shouldRoll.
func (l *log) maybeRoll(next *batch, segmentMs int64) {
	const writeLatencyMs = 2 // a fake clock stands still between consecutive writes
	active := l.from(l.activeSegment)
	if len(active) > 0 && next.timestamp+writeLatencyMs-active[0].timestamp > segmentMs {
		l.activeSegment = next.base
	}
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

// assignEpoch records the start offset of a leader epoch, and removes earlier epochs that have no records. It models
// LeaderEpochFileCache.assign.
func (l *log) assignEpoch(epoch int32, start int64) {
	if l.latestEpoch() != epoch {
		l.epochs = slices.DeleteFunc(l.epochs, func(e epochEntry) bool { return e.epoch >= epoch || e.start >= start })
		l.epochs = append(l.epochs, epochEntry{epoch, start})
	}
}

// epochEnd returns the largest epoch that does not exceed the requested epoch, and its end offset. It models
// LeaderEpochFileCache.endOffsetFor.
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
	l.committed = min(l.committed, offset)
	l.epochs = slices.DeleteFunc(l.epochs, func(e epochEntry) bool { return e.start >= l.end })
}

// advanceStart deletes the records below offset.
func (l *log) advanceStart(offset int64) {
	if offset >= l.start {
		l.lostStart = nil
	}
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

package export

import (
	"crypto/sha256"
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cluster/kafka/recordbatch"
)

// entry is the state of one distinct data batch.
type entry struct {
	transaction *transaction
	// done is set once the batch has been visited.
	done bool
	// present is set if the target has its records.
	present bool
	// at locates the records in the target, if they are present.
	at position
	// stream numbers the last stream that had the batch.
	stream int
	// origin is where the batch was exported from.
	origin position
}

// index describes the data batches of one partition, without their content. Overlapping streams share entries.
type index struct {
	streams []stream
	byID    map[digest]*entry
	// byContent lists the entries that a batch in the target may be a copy of, in replay order.
	byContent map[digest][]*entry
}

func newIndex() *index { return &index{byID: map[digest]*entry{}, byContent: map[digest][]*entry{}} }

// add reads and thereby verifies a part of one log.
func (x *index) add(batches stream) error {
	x.streams = append(x.streams, batches)
	ts := newTransactions()
	return batches(func(b recordbatch.Batch) error {
		t, err := ts.track(b)
		if t.mayFollowLoss(b) {
			t.outcome = Undecided
			t.abortedLater = true
		}
		if err != nil || b.Count() == 0 {
			return err
		}

		id := identify(b)
		if e := x.byID[id]; e != nil {
			e.stream = len(x.streams)
			if e.transaction.outcome == Undecided { // this stream may reach the marker
				ts.open[b.Header.ProducerID] = e.transaction
			}
			return nil
		}

		records, err := b.Records()
		if err != nil {
			return err
		}

		if e := x.originalOf(b, records); e != nil {
			x.byID[id] = e
			e.stream = len(x.streams)
			return nil
		}

		e := &entry{transaction: t, stream: len(x.streams), origin: positionOf(b)}
		x.byID[id] = e
		x.addContent(e, records)
		if b.Is(recordbatch.LogAppendTime) { // a replayed copy is created at the original's append time
			for i := range records {
				records[i].CreateTime = records[i].Timestamp
			}
			x.addContent(e, records)
		}
		return nil
	})
}

// reopen leaves the outcome of interrupted transactions to the coordinators' records, even if another stream has their
// abort markers. The batches must have been added.
func (x *index) reopen(interrupted stream) error {
	return interrupted(func(b recordbatch.Batch) error {
		e := x.byID[identify(b)]
		if e == nil {
			return nil
		}

		e.transaction.interrupted = true
		e.transaction.revoked = true // the leader's log shows that only until retention removes the records
		if e.transaction.outcome == Aborted {
			e.transaction.outcome = Undecided
		}
		return nil
	})
}

// originalOf detects that a non-transactional batch is a retry or a replay of a batch from the other side of a
// divergence. It returns the entry with the same content from another stream and an earlier leader epoch, or nil.
func (x *index) originalOf(b recordbatch.Batch, records []recordbatch.Record) *entry {
	if b.Is(recordbatch.Transactional) {
		return nil
	}

	for _, e := range x.byContent[fingerprint(records)] {
		if e.origin.epoch >= b.Header.PartitionLeaderEpoch {
			break
		}
		outcome := e.transaction.outcome
		if e.stream != len(x.streams) && (outcome == NoTransaction || outcome == Committed) {
			return e
		}
	}
	return nil
}

func (x *index) addContent(e *entry, records []recordbatch.Record) {
	content := fingerprint(records)
	x.byContent[content] = append(x.byContent[content], e)
}

// claim returns the next entry with this content that was not aborted and has no copy yet, or nil. Batches with equal
// content thus need a copy each.
func (x *index) claim(content digest) *entry {
	for i, e := range x.byContent[content] {
		if !e.present && e.transaction.outcome != Aborted {
			x.byContent[content] = x.byContent[content][i+1:]
			return e
		}
	}
	return nil
}

// drain reads the streams again, and visits each distinct data batch once.
func (x *index) drain(visit func(recordbatch.Batch, *entry) error) error {
	for _, batches := range x.streams {
		err := batches(func(b recordbatch.Batch) error {
			e := x.byID[identify(b)]
			if e == nil || e.done {
				return nil
			}
			e.done = true
			return visit(b, e)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// fingerprint hashes what brokers preserve of a batch: keys, values, headers and the producer's timestamps.
func fingerprint(records []recordbatch.Record) digest {
	sum := sha256.New()
	var buf []byte
	for _, r := range records {
		buf = binary.AppendVarint(buf[:0], r.CreateTime)
		buf = (&kmsg.Record{Key: r.Key, Value: r.Value, Headers: r.Headers}).AppendTo(buf)
		sum.Write(buf)
	}
	return digest(sum.Sum(nil))
}

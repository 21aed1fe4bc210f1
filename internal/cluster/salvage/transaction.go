package salvage

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cluster/recordbatch"
)

// Outcome is what a log says about the transaction of a batch.
type Outcome string

// The outcomes.
const (
	NoTransaction Outcome = ""
	Committed     Outcome = "committed"
	Aborted       Outcome = "aborted"
	Undecided     Outcome = "open" // the log ends before the marker
)

// transaction is shared by its batches, which thus learn the outcome when the marker is read.
type transaction struct {
	outcome Outcome
	// blocked is set if the target has some of its records uncommitted.
	blocked bool
	// revoked is set if the target has aborted some.
	revoked bool
}

// transactions tracks the open transaction of each producer ID in one log.
type transactions map[int64]*transaction

// track takes the next batch of the log, and returns its transaction. A plain batch gets one of its own.
func (open transactions) track(b recordbatch.Batch) (*transaction, error) {
	if !b.Is(recordbatch.Transactional) {
		return &transaction{}, nil
	}
	producer := b.Header.ProducerID
	if open[producer] == nil {
		open[producer] = &transaction{outcome: Undecided}
	}
	t := open[producer]
	if !b.Is(recordbatch.Control) {
		return t, nil
	}
	delete(open, producer)
	records, err := b.Records()
	if err != nil || len(records) == 0 { // compaction empties a marker once its records are gone
		return t, err
	}
	var key kmsg.ControlRecordKey
	if err := key.ReadFrom(records[0].Key); err != nil {
		return nil, fmt.Errorf("%w: marker at offset %d: %w", recordbatch.ErrCorrupt, b.BaseOffset, err)
	}
	t.outcome = Aborted
	if key.Type == kmsg.ControlRecordKeyTypeCommit {
		t.outcome = Committed
	}
	return t, nil
}

// continuingProducers returns the producers whose first transaction in a segment may have begun before it.
func continuingProducers(segment stream) (map[int64]bool, error) {
	seen := map[int64]bool{}
	continuing := map[int64]bool{}
	return continuing, segment(func(b recordbatch.Batch) error {
		if producer := b.Header.ProducerID; b.Is(recordbatch.Transactional) && !seen[producer] {
			seen[producer] = true
			if b.Is(recordbatch.Control) || b.Header.FirstSequence != 0 {
				continuing[producer] = true
			}
		}
		return nil
	})
}

// openAt returns the first offset of each producer's transaction that is open at an offset. It searches backwards in
// growing windows, until it has seen a marker or the first sequence number of each producer.
func (r *replica) openAt(ctx context.Context, offset int64, producers map[int64]bool) (map[int64]int64, error) {
	for window := int64(1024); len(producers) > 0; window *= 8 {
		first := map[int64]int64{}
		bounded := map[int64]bool{}
		err := r.read(ctx, offset-window, offset)(func(b recordbatch.Batch) error {
			producer := b.Header.ProducerID
			_, open := first[producer]
			switch {
			case !producers[producer] || !b.Is(recordbatch.Transactional):
			case b.Is(recordbatch.Control):
				delete(first, producer)
				bounded[producer] = true
			case b.Header.FirstSequence == 0:
				first[producer] = b.BaseOffset
				bounded[producer] = true
			case !open:
				first[producer] = b.BaseOffset
			}
			return nil
		})
		if err != nil || len(bounded) == len(producers) || offset-window <= r.start {
			return first, err
		}
	}
	return nil, nil
}

// precedes reports whether the log reaches the segment's first offset without a newer leader epoch. It is then taken
// for the history that the segment continues, and nothing of the segment can have been replayed below that offset.
func (r *replica) precedes(ctx context.Context, s Segment) (bool, error) {
	if s.From > r.end {
		return false, nil
	}
	precedes := s.From == 0
	err := r.read(ctx, s.From-1, s.From)(func(b recordbatch.Batch) error {
		precedes = b.LastOffset == s.From-1 && b.Header.PartitionLeaderEpoch <= s.Epoch
		return nil
	})
	return precedes, err
}

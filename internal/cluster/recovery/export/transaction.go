package export

import (
	"context"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/kafka/recordbatch"
	"observer-patch/internal/cluster/recovery/txn"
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

	// blocked is set if the target partition has some of the transaction's records uncommitted.
	blocked bool
	// revoked is set if the target partition has aborted some of the transaction's records.
	revoked bool
	// interrupted is set if it is in a segment of [FromInterrupted].
	interrupted bool

	// unmarked is set by decide if the export ends before the transaction's marker. The outcome then comes from an
	// earlier run or from __transaction_state, and stays [Undecided] if neither knows it.
	unmarked bool
	// ongoing is set for an unmarked transaction that its coordinator may still commit.
	ongoing bool
	// final is set for an unmarked transaction whose outcome no further replica of __transaction_state could change.
	final bool
	// abortedLater is set if the export has an abort marker that is in doubt; see mayFollowLoss.
	abortedLater bool
	// ambiguous is set if the coordinators' records do not prove whether it was committed.
	ambiguous bool

	// leftOut is set if an earlier run skipped the transaction as uncommitted. Its offsets may then lie within
	// [Tail.Restored], although they were never replayed.
	leftOut bool

	// last is the position of its last exported batch.
	last position
	// identity finds the coordinator's decision, if the log ends before the marker. Its partition is not set.
	identity txn.Transaction
}

// transactions tracks the open transaction and the last marker of each producer ID in one log.
type transactions struct {
	open    map[int64]*transaction
	markers map[int64]kafka.Value[txn.Marker]
}

func newTransactions() transactions {
	return transactions{open: map[int64]*transaction{}, markers: map[int64]kafka.Value[txn.Marker]{}}
}

// track takes the next batch of the log, and returns its transaction. A plain batch gets one of its own.
func (ts transactions) track(b recordbatch.Batch) (*transaction, error) {
	if !b.Is(recordbatch.Transactional) {
		return &transaction{}, nil
	}

	producer := b.Header.ProducerID
	if ts.open[producer] == nil {
		ts.open[producer] = &transaction{outcome: Undecided, identity: txn.Transaction{
			ProducerID:    producer,
			ProducerEpoch: b.Header.ProducerEpoch,
			FirstOffset:   b.BaseOffset,
			LeaderEpoch:   b.Header.PartitionLeaderEpoch,
			FirstOfEpoch:  b.Header.FirstSequence == 0,
			Previous:      ts.markers[producer],
		}}
	}

	t := ts.open[producer]
	if !b.Is(recordbatch.Control) {
		if at := positionOf(b); at.after(t.last) {
			t.last = at
		}
		return t, nil
	}

	delete(ts.open, producer)
	marker, err := txn.MarkerOf(b)
	ts.markers[producer] = marker
	switch {
	case !marker.Known:
	case marker.Value.Committed:
		t.outcome = Committed
	default:
		t.outcome = Aborted
	}
	return t, err
}

// mayFollowLoss reports whether a batch is the transaction's abort marker, from a later leader than its records. That
// leader may have lost the commit, so another export or the coordinators' records must decide.
func (t *transaction) mayFollowLoss(b recordbatch.Batch) bool {
	return t.outcome == Aborted && b.Header.PartitionLeaderEpoch > t.last.epoch
}

// OpenProducers returns the producers with a transaction that a segment does not decide. It skips a damaged segment,
// which a replay then reports for its partition alone.
func (e Export) OpenProducers(ctx context.Context) []int64 {
	var producers []int64
	for _, s := range e.Segments {
		ts := newTransactions()
		err := s.read(ctx)(func(b recordbatch.Batch) error {
			t, err := ts.track(b)
			if t.mayFollowLoss(b) && !b.IsGapMarker() {
				producers = append(producers, b.Header.ProducerID)
			}
			return err
		})
		if err != nil {
			continue
		}
		producers = append(producers, lo.Keys(ts.open)...)
	}

	slices.Sort(producers)
	return slices.Compact(producers)
}

// decide gives the transactions without a marker the outcome that an earlier run or their coordinator has recorded.
func (r *partitionReplay) decide(ctx context.Context, x *index) error {
	for _, e := range x.byID {
		t := e.transaction
		t.leftOut = t.leftOut || r.wasLeftOut(e.origin)
		alreadyVisited := t.unmarked // through another batch of the same transaction
		if t.outcome != Undecided || alreadyVisited {
			continue
		}
		t.unmarked = true

		if r.recall(t) || r.options.Ledger == nil {
			continue
		}
		if err := r.askLedger(ctx, t); err != nil {
			return err
		}
	}
	return nil
}

// wasLeftOut reports whether an earlier run has found an uncommitted transaction that ended with the given batch.
func (r *partitionReplay) wasLeftOut(at position) bool {
	return slices.ContainsFunc(r.known(), func(tail Tail) bool {
		verdict, found := tail.Verdicts[at.offset]
		return found && tail.has(at) && verdict != Committed
	})
}

// recall applies the verdict of an earlier run, and reports whether there is one.
func (r *partitionReplay) recall(t *transaction) bool {
	for _, tail := range r.known() {
		verdict, found := tail.Verdicts[t.last.offset]
		stands := verdict == Committed || !slices.ContainsFunc(r.options.Reconsider[r.result.Key()], tail.Covers)
		if found && tail.has(t.last) && stands {
			t.outcome = verdict
			t.ambiguous = tail.Ambiguous && verdict == Undecided
			t.final = true
		}
	}
	return t.final
}

func (r *partitionReplay) askLedger(ctx context.Context, t *transaction) (err error) {
	if r.original == nil {
		return nil
	}

	id := t.identity
	id.PartitionID = r.original.PartitionID
	if !id.Previous.Known {
		before, err := r.sharedUntil(ctx, t.last)
		if err != nil {
			return err
		}
		before = min(before, id.FirstOffset)
		if id.Previous, err = txn.PreviousMarker(ctx, r.original, id.ProducerID, before); err != nil {
			return err
		}
	}

	outcome := r.options.Ledger.Outcome(id)
	// Only the brokers' clocks tell the transactions of one producer epoch apart, and they must not overrule a marker.
	isContradicted := outcome == txn.Committed && t.abortedLater && !id.FirstOfEpoch

	switch {
	case outcome == txn.Ongoing:
		t.ongoing = true
	case isContradicted || !r.options.Ledger.IsCertain(id):
		t.ambiguous = true
	case outcome == txn.Committed:
		t.outcome = Committed
	case outcome == txn.Aborted:
		t.outcome = Aborted
	}
	t.final = t.outcome == Committed || r.options.LedgerComplete && !t.ongoing
	return nil
}

// sharedUntil returns an offset below which the leader has the same log as the replica that had a batch. The segments
// of an earlier incident begin lower, where a search would find the marker of a much older transaction.
func (r *partitionReplay) sharedUntil(ctx context.Context, at position) (int64, error) {
	for _, s := range r.segments {
		hasBatch := s.From <= at.offset && at.offset < s.Until && s.Epoch <= at.epoch && at.epoch <= s.LastEpoch
		if !hasBatch {
			continue
		}

		continues, err := precedes(ctx, r.original, s)
		if continues && s.Interrupted { // it lacks the markers between its batches
			return at.offset, err
		}
		if continues || err != nil {
			return s.From, err
		}
	}
	return firstOffset(r.segments), nil
}

// continuingProducers returns the producers whose first transaction in a segment may have begun before it.
func continuingProducers(segment stream) (map[int64]bool, error) {
	seen := map[int64]bool{}
	continuing := map[int64]bool{}
	err := segment(func(b recordbatch.Batch) error {
		if producer := b.Header.ProducerID; b.Is(recordbatch.Transactional) && !b.IsGapMarker() && !seen[producer] {
			seen[producer] = true
			if b.Is(recordbatch.Control) || b.Header.FirstSequence != 0 {
				continuing[producer] = true
			}
		}
		return nil
	})
	return continuing, err
}

// openAt returns the first offset of each producer's transaction that is open at an offset. It searches backwards in
// growing windows, until it has seen a marker or the first sequence number of each producer.
func openAt(ctx context.Context, r *kafka.ReplicaLog, offset int64, producers map[int64]bool) (map[int64]int64, error) {
	for window := int64(1024); len(producers) > 0; window *= 8 {
		first := map[int64]int64{}
		startFound := map[int64]bool{}
		err := r.Read(ctx, offset-window, offset, func(b recordbatch.Batch) error {
			producer := b.Header.ProducerID
			_, open := first[producer]
			switch {
			case !producers[producer] || !b.Is(recordbatch.Transactional):
			case b.Is(recordbatch.Control):
				delete(first, producer)
				startFound[producer] = true
			case b.Header.FirstSequence == 0:
				first[producer] = b.BaseOffset
				startFound[producer] = true
			case !open:
				first[producer] = b.BaseOffset
			}
			return nil
		})
		if err != nil || len(startFound) == len(producers) || offset-window <= r.Start {
			return first, err
		}
	}
	return nil, nil
}

// precedes reports whether the segment continues this log: the log has the offset just before the segment, and not from
// a newer leader epoch. If so, no copy of the segment's records can be below its first offset.
func precedes(ctx context.Context, r *kafka.ReplicaLog, s Segment) (bool, error) {
	if s.From > r.End {
		return false, nil
	}
	precedes := s.From == 0
	err := r.Read(ctx, s.From-1, s.From, func(b recordbatch.Batch) error {
		precedes = b.LastOffset == s.From-1 && b.Header.PartitionLeaderEpoch <= s.Epoch
		return nil
	})
	return precedes, err
}

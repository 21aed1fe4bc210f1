package export

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/kafka/recordbatch"
	"observer-patch/internal/cluster/txn"
	"observer-patch/internal/textutil"
)

// Transaction is a transaction whose records are still in the leader's log, but which may have been aborted because its
// commit was lost.
type Transaction struct {
	txn.Transaction
	// continuation is the exported segment that contains the rest of the transaction, or nil.
	continuation *Segment
}

// SpanningTransactions returns the transactions that begin in a leader's log and continue in one of the segments. If
// only some partitions cannot be read, it returns the other transactions and [PartitionsError].
func (e Export) SpanningTransactions(
	ctx context.Context, client *kafka.Client, s *kafka.Snapshot,
) ([]Transaction, error) {
	var all []Transaction
	failures := PartitionsError{}
	for _, segment := range e.Segments {
		if segment.OneTransaction || textutil.IsInternal(segment.Topic) || segment.Find(s) == nil {
			continue
		}

		found, err := segment.spanningTransactions(ctx, client, s)
		if err != nil {
			failures[segment.Origin] = err
		}
		all = append(all, found...)
	}
	if len(failures) > 0 && ctx.Err() == nil {
		return all, failures
	}
	return all, ctx.Err()
}

func (s Segment) spanningTransactions(
	ctx context.Context, client *kafka.Client, snapshot *kafka.Snapshot,
) ([]Transaction, error) {
	producers, err := continuingProducers(s.read(ctx))
	if err != nil || len(producers) == 0 {
		return nil, err
	}

	id := kafka.PartitionID{Topic: s.Find(snapshot).Name, Partition: s.Partition}
	log, err := openLeader(ctx, client, snapshot, id)
	if err != nil {
		return nil, err
	}
	if continues, err := precedes(ctx, log, s); err != nil || !continues {
		return nil, err
	}

	firstOffsets, err := openAt(ctx, log, s.From, producers)
	if err != nil {
		return nil, err
	}
	return lo.Map(slices.Sorted(maps.Keys(firstOffsets)), func(producer int64, _ int) Transaction {
		found := txn.Transaction{PartitionID: id, ProducerID: producer, FirstOffset: firstOffsets[producer]}
		return Transaction{Transaction: found, continuation: &s}
	}), nil
}

// FromTransactions is like [FromBrokers], for transactions in the leaders' logs. Each becomes a segment of its own,
// without the leader's abort marker. A transaction that the leader has committed is not lost, and is skipped.
func FromTransactions(
	ctx context.Context, client *kafka.Client, s *kafka.Snapshot, transactions []Transaction, dir string,
) (Export, error) {
	return export(ctx, dir, transactions, func(ctx context.Context, t Transaction) (Segment, stream) {
		segment := Segment{Origin: NewOrigin(s, s.Topic(t.Topic), t.Partition), OneTransaction: true}
		return segment, func(visit visitor) error {
			log, err := openLeader(ctx, client, s, t.PartitionID)
			if err != nil {
				return err
			}
			return t.read(ctx, log, visit)
		}
	})
}

// findEnd returns the offset of the transaction's marker, or the end of the log, and whether it was committed.
func (t Transaction) findEnd(ctx context.Context, leader *kafka.ReplicaLog) (until int64, committed bool, err error) {
	until = leader.End
	var marker kafka.Value[txn.Marker]
	err = leader.Read(ctx, t.FirstOffset, until, t.filter(func(b recordbatch.Batch) (err error) {
		if !b.Is(recordbatch.Control) {
			return nil
		}
		until = b.BaseOffset
		marker, err = txn.MarkerOf(b)
		return cmp.Or(err, kafka.ErrStopReading)
	}))
	return until, marker.Value.Committed, err
}

// read visits the batches of the transaction, unless the leader has committed it.
func (t Transaction) read(ctx context.Context, leader *kafka.ReplicaLog, visit visitor) error {
	until, committed, err := t.findEnd(ctx, leader)
	if err != nil || committed {
		return err
	}
	if t.continuation == nil {
		return leader.Read(ctx, t.FirstOffset, until, t.filter(visit))
	}

	if err := leader.Read(ctx, t.FirstOffset, t.continuation.From, t.filter(visit)); err != nil {
		return err
	}

	// Of the rest of the transaction, which is already exported in t.continuation, append only the first batch. That batch
	// is then in both segments. readOutcomes uses this overlap to apply the commit or abort marker in t.continuation to
	// the batches that were read from the leader.
	connected := false
	return t.continuation.read(ctx)(t.filter(func(b recordbatch.Batch) error {
		if connected {
			return nil
		}
		connected = true
		return visit(b)
	}))
}

// filter returns a visitor that skips the batches of other producers.
func (t Transaction) filter(visit visitor) visitor {
	return func(b recordbatch.Batch) error {
		if b.Header.ProducerID != t.ProducerID {
			return nil
		}
		return visit(b)
	}
}

func openLeader(
	ctx context.Context, client *kafka.Client, s *kafka.Snapshot, id kafka.PartitionID,
) (*kafka.ReplicaLog, error) {
	p := s.Partition(id.Topic, id.Partition)
	if p == nil || p.Leader == kafka.None {
		return nil, advice.Errorf("%s has no leader; %s shows the next steps", id, advice.Step{Kind: advice.Status})
	}
	return client.OpenLog(ctx, s.Topic(id.Topic), p.ID, p.Leader)
}

// continuingProducers returns the producers whose first transaction in the segment may have begun before the segment's
// first offset.
func continuingProducers(segment stream) (map[int64]bool, error) {
	seen := map[int64]bool{}
	continuing := map[int64]bool{}
	err := segment(func(b recordbatch.Batch) error {
		if producer := b.Header.ProducerID; b.Is(recordbatch.Transactional) && !seen[producer] {
			seen[producer] = true
			if b.Is(recordbatch.Control) || b.Header.FirstSequence != 0 {
				continuing[producer] = true
			}
		}
		return nil
	})
	return continuing, err
}

// openAt finds the given producers' transactions that are open at the given offset, and maps each producer ID to the
// first offset of its transaction. It searches backwards in growing windows, until it has found where each transaction
// begins: after a commit or abort marker, or at sequence number 0.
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

// precedes reports whether the segment is a continuation of the given log. The log must contain the offset just before
// the segment, with a leader epoch no newer than the segment's.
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

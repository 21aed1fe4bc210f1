package txn

import (
	"context"
	"fmt"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/kafka/recordbatch"
)

// A commit marker publishes all open records of its producer ID, whatever their epoch, meaning that read_committed
// consumers can see them. If a partition has lost an abort marker, the producer's next commit therefore publishes the
// aborted records. This file detects that, for the case that no hold has prevented it.

// MustAbort reports that the transaction has records which a commit marker would wrongly publish.
func (o Open) MustAbort() bool { return o.Hanging && !o.IsEmpty() && o.Outcome != Committed }

// Published is a transaction that was ended by a commit marker, although its coordinator did not commit it.
type Published struct {
	Transaction
	MarkerOffset int64 `json:"markerOffset"`

	// coordinatorEpoch is that of the marker.
	coordinatorEpoch int32
}

// OpenAtEndOf returns the transactions that were open in a partition when a leader epoch ended.
//
// Use it for a partition that was leaderless while the transaction coordinators lost records, and has a leader again. A
// producer's next commit may already have ended such a transaction, so DescribeProducers would not list it. OpenAtEndOf
// therefore reads the last million offsets of the epoch, unless the partition has no transactional producer.
//
// It needs READ on the topic.
func (s Search) OpenAtEndOf(ctx context.Context, id kafka.PartitionID, epoch int32) ([]Transaction, error) {
	return s.openAt(ctx, id, func() (int64, error) {
		end, err := s.Client.LeaderEpochEnd(ctx, s.Source(id), id, epoch)
		if err != nil {
			return 0, fmt.Errorf("find the end of leader epoch %d in %s: %w", epoch, id, err)
		}
		return end, nil
	})
}

// OpenAt is like [Search.OpenAtEndOf], for the transactions that were open before an offset.
func (s Search) OpenAt(ctx context.Context, id kafka.PartitionID, offset int64) ([]Transaction, error) {
	return s.openAt(ctx, id, func() (int64, error) { return offset, nil })
}

func (s Search) openAt(
	ctx context.Context, id kafka.PartitionID, findEnd func() (int64, error),
) ([]Transaction, error) {
	producers, err := describe(ctx, s.Client, s.Source(id), []kafka.PartitionID{id})
	if err != nil || len(producers) == 0 {
		return nil, err
	}

	end, err := findEnd()
	if err != nil {
		return nil, err
	}
	log, err := s.openLog(ctx, id)
	if err != nil {
		return nil, err
	}

	open := map[int64]Transaction{}
	err = log.Read(ctx, end-lastWindow, min(end, log.End), func(b recordbatch.Batch) error {
		producer := b.Header.ProducerID
		switch {
		case b.Is(recordbatch.Control):
			delete(open, producer)
		case b.Is(recordbatch.Transactional) && !lo.HasKey(open, producer):
			open[producer] = Transaction{
				PartitionID:   id,
				ProducerID:    producer,
				ProducerEpoch: b.Header.ProducerEpoch,
				FirstOffset:   b.BaseOffset,
			}
		}
		return nil
	})
	return lo.Values(open), err
}

// FindPublished returns those of the given transactions that a later commit has wrongly published. Its second result
// lists the transactions that still have no marker, or for whose partition [Search.Source] returns no broker.
//
// It needs READ on their topics, and on [StateTopic].
func (s Search) FindPublished(
	ctx context.Context, watched []Transaction,
) (published []Published, open []Transaction, err error) {
	isWrong := func(h *history, p Published) bool { return h.outcome(p.Transaction) != Committed }
	return s.findEnded(ctx, watched, true, isWrong)
}

// FindHidden returns those of the given transactions that were committed, but that a later abort has ended.
func (s Search) FindHidden(ctx context.Context, watched []Transaction) ([]Transaction, error) {
	isWrong := func(h *history, p Published) bool { return h.outcome(p.Transaction) == Committed }
	hidden, _, err := s.findEnded(ctx, watched, false, isWrong)
	return lo.Map(hidden, func(p Published, _ int) Transaction { return p.Transaction }), err
}

// findEnded is like [Search.FindPublished], for any judgment of the transactions that have a commit marker, or of those
// that have an abort marker.
func (s Search) findEnded(
	ctx context.Context, watched []Transaction, committed bool, isWrong func(*history, Published) bool,
) (published []Published, open []Transaction, err error) {
	for _, t := range watched {
		if s.Source(t.PartitionID) == kafka.None {
			open = append(open, t)
			continue
		}

		offset, marker, err := s.findMarker(ctx, t)
		switch {
		case err != nil:
			return nil, nil, fmt.Errorf("read the transaction at offset %d of %s: %w", t.FirstOffset, t.PartitionID, err)
		case !offset.Known:
			open = append(open, t)
		case marker.Committed == committed:
			published = append(published, Published{t, offset.Value, marker.CoordinatorEpoch})
		}
	}

	if len(published) == 0 {
		return nil, open, nil
	}

	ledger, err := s.Ledger(ctx, lo.Map(published, func(p Published, _ int) int64 { return p.ProducerID }))
	if err != nil {
		return nil, nil, err
	}

	var wrongly []Published
	for _, p := range published {
		if err := s.readBeginning(ctx, ledger.producers[p.ProducerID], &p.Transaction); err != nil {
			return nil, nil, err
		}
		if isWrong(ledger.producers[p.ProducerID], p) {
			wrongly = append(wrongly, p)
		}
	}
	return wrongly, open, nil
}

// findMarker returns the marker that ended a transaction, and its offset.
func (s Search) findMarker(ctx context.Context, t Transaction) (offset kafka.Value[int64], _ Marker, err error) {
	var marker kafka.Value[Marker]
	err = s.ReadTransaction(ctx, t, func(b recordbatch.Batch) (err error) {
		if b.Is(recordbatch.Control) {
			offset = kafka.Known(b.BaseOffset)
			marker, err = MarkerOf(b)
		}
		return err
	})
	return offset, marker.Value, err
}

// ReadTransaction visits the batches of a transaction, up to and including its marker.
func (s Search) ReadTransaction(ctx context.Context, t Transaction, visit func(recordbatch.Batch) error) error {
	return s.Read(ctx, t.PartitionID, t.FirstOffset, func(b recordbatch.Batch) error {
		if b.Header.ProducerID != t.ProducerID {
			return nil
		}
		if err := visit(b); err != nil || !b.Is(recordbatch.Control) {
			return err
		}
		return kafka.ErrStopReading
	})
}

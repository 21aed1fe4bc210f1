package txn

import (
	"context"
	"fmt"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/kafka/recordbatch"
)

// OpenAtEndOf returns the transactions that were open in a partition when a leader epoch ended.
//
// Use it for a partition that was leaderless while the transaction coordinators lost records, and has a leader again. A
// producer's next commit may already have ended such a transaction, so DescribeProducers would not list it. OpenAtEndOf
// therefore reads the last million offsets of the epoch, unless the partition has no transactional producer.
//
// It needs READ on the topic.
func (s Search) OpenAtEndOf(ctx context.Context, id kafka.PartitionID, epoch int32) ([]Transaction, error) {
	producers, err := describe(ctx, s.Client, s.Source(id), []kafka.PartitionID{id})
	if err != nil || len(producers) == 0 {
		return nil, err
	}

	end, err := s.Client.LeaderEpochEnd(ctx, s.Source(id), id, epoch)
	if err != nil {
		return nil, fmt.Errorf("find the end of leader epoch %d in %s: %w", epoch, id, err)
	}
	log, err := s.openLog(ctx, id)
	if err != nil {
		return nil, err
	}

	open := map[int64]Transaction{}
	err = log.Read(ctx, end-lastWindow, end, func(b recordbatch.Batch) error {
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

package txn

import (
	"context"
	"fmt"
	"slices"

	"github.com/samber/lo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/kafka/recordbatch"
)

// FindLostCommits returns the partitions in which a committed transaction may be aborted, because a partition of
// [StateTopic] has lost its records from truncatedAt on. readLost visits the lost batches that are at hand. Unlike
// [Search.Find], it also covers transactions that have ended since, but it cannot tell their offsets.
//
// Without a [Search.Source] for the coordinator, only the lost batches count. It needs READ on [StateTopic].
func (s Search) FindLostCommits(
	ctx context.Context, coordinator kafka.PartitionID, truncatedAt int64,
	readLost func(visit func(recordbatch.Batch) error) error,
) ([]kafka.PartitionID, error) {
	all := forks{}
	if err := readLost(all.addLost); err != nil {
		return nil, fmt.Errorf("read the lost records of %s: %w", coordinator, err)
	}

	if s.Source(coordinator) != kafka.None {
		err := s.read(ctx, coordinator, 0, func(b recordbatch.Batch) error { return all.addKept(b, truncatedAt) })
		if err != nil {
			return nil, fmt.Errorf("read %s: %w", coordinator, err)
		}
	}

	var partitions []kafka.PartitionID
	for _, f := range all {
		partitions = append(partitions, f.inDoubt()...)
	}
	slices.SortFunc(partitions, kafka.PartitionID.Compare)
	return slices.Compact(partitions), nil
}

// fork is a transaction that can have one outcome in the lost records, and another in the coordinator's log.
type fork struct {
	// partitions are those that it had before the loss, and committed those that the coordinator has committed since.
	partitions, committed []kafka.PartitionID
	// lost has its states in the lost records.
	lost []kmsg.TransactionState
}

// inDoubt returns the partitions in which the transaction may have been both committed and aborted.
func (f fork) inDoubt() []kafka.PartitionID {
	if slices.Contains(f.lost, kmsg.TransactionStateCompleteCommit) {
		return nil // every partition had its commit marker
	}
	if !slices.Contains(f.lost, kmsg.TransactionStatePrepareAbort) {
		// Even without a lost commit, because the replica that had the lost records may have lagged.
		return lo.Without(f.partitions, f.committed...)
	}

	// The lost abort may have replaced a commit itself, if a failover has followed the first loss.
	hasCommit := len(f.committed) > 0 || slices.Contains(f.lost, kmsg.TransactionStatePrepareCommit)
	if hasCommit {
		return f.partitions
	}
	return nil
}

type forkKey struct {
	transactionalID string
	start           int64
}

type forks map[forkKey]fork

func (all forks) addLost(b recordbatch.Batch) error {
	return eachState(b, func(_ recordbatch.Record, id string, state *kmsg.TxnMetadataValue) {
		if state == nil {
			return
		}

		key := forkKey{transactionalID: id, start: state.StartTimestamp}
		f := all[key]
		f.partitions = lo.Union(f.partitions, partitionsIn(*state))
		f.lost = append(f.lost, state.State)
		all[key] = f
	})
}

// addKept adds a batch of the coordinator's log. The lost batches must have been added.
func (all forks) addKept(b recordbatch.Batch, truncatedAt int64) error {
	return eachState(b, func(r recordbatch.Record, id string, state *kmsg.TxnMetadataValue) {
		if state == nil {
			return
		}

		key := forkKey{transactionalID: id, start: state.StartTimestamp}
		f, isFork := all[key]
		beforeLoss := r.Offset < truncatedAt
		switch {
		case beforeLoss && state.State == kmsg.TransactionStateOngoing:
			f.partitions = lo.Union(f.partitions, partitionsIn(*state))
			all[key] = f
		case beforeLoss: // its decision has survived
			delete(all, key)
		case isFork && state.State == kmsg.TransactionStatePrepareCommit:
			f.committed = partitionsIn(*state)
			all[key] = f
		}
	})
}

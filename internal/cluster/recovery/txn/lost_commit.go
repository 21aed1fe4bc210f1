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

// FindLostCommits returns the partitions in which a transaction may have the wrong outcome, because a partition of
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
	return all.partitions(fork.inDoubt), nil
}

// FindRegainedCommits is like [Search.FindLostCommits], for a coordinator whose [Search.Source] is about to be elected
// with the lost records, which begin at divergedAt. What the last leader has decided in their place is unknown.
func (s Search) FindRegainedCommits(
	ctx context.Context, coordinator kafka.PartitionID, divergedAt int64,
) ([]kafka.PartitionID, error) {
	all := forks{}
	if err := s.read(ctx, coordinator, divergedAt, all.addLost); err != nil {
		return nil, fmt.Errorf("read %s: %w", coordinator, err)
	}

	err := s.read(ctx, coordinator, 0, func(b recordbatch.Batch) error {
		if b.BaseOffset >= divergedAt {
			return nil
		}
		return all.addKept(b, divergedAt)
	})
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", coordinator, err)
	}
	return all.partitions(func(f fork) []kafka.PartitionID { return f.partitions }), nil
}

// fork is a transaction that can have one outcome in the lost records, and another in the coordinator's log.
type fork struct {
	// partitions are those that it had before the loss.
	partitions []kafka.PartitionID
	// remembered are those that the coordinator still knew after the loss.
	remembered []kafka.PartitionID
	// committed are those that the coordinator has committed since.
	committed []kafka.PartitionID
	// lost has its states in the lost records.
	lost []kmsg.TransactionState
}

// inDoubt returns the partitions in which the transaction may have been both committed and aborted. A lost completion
// proves nothing, because the same power loss may have taken the markers.
func (f fork) inDoubt() []kafka.PartitionID {
	if !slices.Contains(f.lost, kmsg.TransactionStatePrepareAbort) {
		// Even without a lost commit, because the replica that had the lost records may have lagged.
		return lo.Without(f.partitions, f.committed...)
	}

	// The lost abort may have replaced a commit itself, if a failover has followed the first loss.
	hasCommit := len(f.committed) > 0 || slices.Contains(f.lost, kmsg.TransactionStatePrepareCommit)
	if hasCommit {
		return f.partitions
	}

	// The others get no second abort marker, so the producer's next commit can publish the records.
	return lo.Without(f.partitions, f.remembered...)
}

// transactionKey identifies a transaction in the records of its coordinator.
type transactionKey struct {
	transactionalID string
	start           int64
}

type forks map[transactionKey]fork

// partitions returns the sorted union of what pick returns for each fork.
func (all forks) partitions(pick func(fork) []kafka.PartitionID) []kafka.PartitionID {
	var partitions []kafka.PartitionID
	for _, f := range all {
		partitions = append(partitions, pick(f)...)
	}
	slices.SortFunc(partitions, kafka.PartitionID.Compare)
	return slices.Compact(partitions)
}

func (all forks) addLost(b recordbatch.Batch) error {
	return eachState(b, func(_ recordbatch.Record, id string, state *kmsg.TxnMetadataValue) {
		if state == nil {
			return
		}

		key := transactionKey{transactionalID: id, start: state.StartTimestamp}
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

		key := transactionKey{transactionalID: id, start: state.StartTimestamp}
		f, isFork := all[key]
		beforeLoss := r.Offset < truncatedAt
		switch {
		case beforeLoss && state.State == kmsg.TransactionStateOngoing:
			f.remembered = partitionsIn(*state)
			f.partitions = lo.Union(f.partitions, f.remembered)
			all[key] = f
		case beforeLoss: // its decision has survived
			delete(all, key)
		case isFork && state.State == kmsg.TransactionStatePrepareCommit:
			f.committed = partitionsIn(*state)
			all[key] = f
		}
	})
}

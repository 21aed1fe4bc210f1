package txn

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/samber/lo"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/kafka/recordbatch"
	"observer-patch/internal/cluster/safety"
)

// lastEpoch is the highest epoch of a producer ID. For a held transactional ID, InitProducerId skips to it, which also
// fences the epochs that the coordinator has lost; see ObserverHold.epochToFence.
const lastEpoch = math.MaxInt16 - 1

// Producer is a transactional producer that must be fenced.
type Producer struct {
	// PartitionID is the coordinator's partition of [StateTopic].
	kafka.PartitionID
	TransactionalID string
	ProducerID      int64

	// epoch is the highest producer epoch that the coordinator or a partition has seen.
	epoch int16
}

// FindProducers returns the producers whose next commit could be wrong, given the result of [Search.Find]:
//
//   - A producer whose transaction was ongoing when the coordinator lost records.
//   - A producer with a hanging transaction, which its next marker would end too.
//   - A producer whose latest epochs the coordinator has lost, and would hand out again.
//
// For the given partitions of [StateTopic], which have not been handled since an election, it also returns:
//
//   - A producer whose ongoing transaction includes a partition that may have lost records.
//   - Every producer that has been neither fenced nor restarted since the coordinator lost records. Those may have
//     included any part of its current transaction, whose commit would look like a retry of an earlier commit.
//
// It skips the coordinators for which [Search.Source] returns no broker.
func (s Search) FindProducers(ctx context.Context, open []Open, unfenced []int32) ([]Producer, error) {
	seen := map[int64]int16{}
	for _, o := range open {
		if o.Hanging || o.forgottenEpoch {
			seen[o.ProducerID] = max(seen[o.ProducerID], o.ProducerEpoch)
		}
	}

	found := make([][]Producer, len(s.coordinators()))
	err := s.eachCoordinator(ctx, func(ctx context.Context, id kafka.PartitionID) error {
		states, err := s.lastStates(ctx, id)
		for _, name := range slices.Sorted(maps.Keys(states)) {
			state := states[name]
			mayLackRecords := state.State == kmsg.TransactionStateOngoing &&
				slices.ContainsFunc(partitionsIn(state.TxnMetadataValue), s.isTruncated)
			byElection := slices.Contains(unfenced, id.Partition) && (mayLackRecords || state.predatesLoss)
			if byElection || state.interrupted || lo.HasKey(seen, state.ProducerID) {
				found[id.Partition] = append(found[id.Partition], Producer{
					PartitionID:     id,
					TransactionalID: name,
					ProducerID:      state.ProducerID,
					epoch:           max(state.ProducerEpoch, seen[state.ProducerID]),
				})
			}
		}
		return err
	})
	return slices.Concat(found...), err
}

type lastState struct {
	kmsg.TxnMetadataValue
	// predatesLoss is set if the producer has been neither fenced nor restarted since the coordinator lost records.
	predatesLoss bool
	// interrupted is set if the transaction began before the coordinator lost records, and is still ongoing.
	interrupted bool
}

// lastStates returns the latest state of each transactional ID in one partition of [StateTopic].
func (s Search) lastStates(ctx context.Context, id kafka.PartitionID) (map[string]lastState, error) {
	truncatedAt, _ := s.TruncationOffset(id)
	states := map[string]lastState{}
	return states, s.Read(ctx, id, 0, func(b recordbatch.Batch) error {
		return eachState(b, func(r recordbatch.Record, name string, state *kmsg.TxnMetadataValue) {
			if state == nil {
				delete(states, name)
				return
			}
			beforeLoss := r.Offset < truncatedAt
			fences := state.State == kmsg.TransactionStateEmpty || state.ProducerEpoch >= lastEpoch
			states[name] = lastState{
				TxnMetadataValue: *state,
				predatesLoss:     beforeLoss || states[name].predatesLoss && !fences,
				interrupted:      state.State == kmsg.TransactionStateOngoing && (beforeLoss || states[name].interrupted),
			}
		})
	})
}

// Fence aborts the producers' ongoing transactions, and invalidates their epochs. The transactional IDs should be held,
// and their coordinators must be elected in the snapshot. Fence waits up to a minute for a coordinator to load.
//
// A producer cannot be fenced while its coordinator is writing markers, which lasts as long as a partition rejects
// writes. Fence waits only for the given time, and returns such producers as busy. It needs WRITE on the transactional
// IDs, and returns the producers for which that is missing as denied.
func Fence(
	ctx context.Context, client *kafka.Client, s *kafka.Snapshot, pending []Producer, patience time.Duration,
) (busy, denied []Producer, err error) {
	busySince := map[Producer]time.Time{}
	err = safety.Await(ctx, func() (string, error) {
		if s == nil { // a coordinator may have moved since the last attempt
			if s, err = client.Snapshot(ctx, StateTopic); err != nil {
				return "", err
			}
		}

		results := make([]error, len(pending))
		var g errgroup.Group
		g.SetLimit(parallelism)
		for i, p := range pending {
			g.Go(func() error {
				results[i] = kerr.NotCoordinator
				if partition := s.Partition(p.Topic, p.Partition); partition != nil && partition.Leader != kafka.None {
					results[i] = p.fence(ctx, client, partition.Leader)
				}
				return nil
			})
		}
		_ = g.Wait() // the errors are in results

		var again []Producer
		for i, p := range pending {
			isBusy := errors.Is(results[i], kerr.ConcurrentTransactions)
			if isBusy {
				busySince[p] = cmp.Or(busySince[p], time.Now())
			}

			switch err := results[i]; {
			case err == nil:
			case errors.Is(err, kerr.TransactionalIDAuthorizationFailed):
				denied = append(denied, p)
			case isBusy && time.Since(busySince[p]) >= patience:
				busy = append(busy, p)
			case isBusy || kerr.IsRetriable(err):
				again = append(again, p)
			case errors.As(err, new(*kerr.Error)): // one producer must not hold up the others
				busy = append(busy, p)
			default:
				return "", fmt.Errorf("fence the producer of %q: %w", p.TransactionalID, err)
			}
		}

		pending, s = again, nil
		if len(pending) > 0 {
			return fmt.Sprintf("the coordinator of %q to fence its producer", pending[0].TransactionalID), nil
		}
		return "", nil
	})
	return busy, denied, err
}

// fence sends InitProducerId, as a restarted producer would, until the producer's epoch is invalid. One request is
// enough, unless the broker does not support the hold or the producer may be in the last epoch itself.
func (p Producer) fence(ctx context.Context, client *kafka.Client, broker int32) error {
	mayBeInLastEpoch := p.epoch > lastEpoch/2
	for {
		req := kmsg.NewPtrInitProducerIDRequest()
		req.TransactionalID = &p.TransactionalID
		req.TransactionTimeoutMillis = 10_000 // the next producer sets its own
		answer, err := client.Ask(ctx, broker, req)
		if err != nil {
			return err
		}

		resp := answer.(*kmsg.InitProducerIDResponse)
		switch err := kerr.ErrorForCode(resp.ErrorCode); {
		case errors.Is(err, kerr.ConcurrentTransactions) && !mayBeInLastEpoch && p.hasUsedUpEpochs(ctx, client, broker):
			return nil // only the abort markers remain to be written
		case err != nil || resp.ProducerID != p.ProducerID:
			return err
		case resp.ProducerEpoch > p.epoch && (resp.ProducerEpoch < lastEpoch || !mayBeInLastEpoch):
			return nil
		}
	}
}

func (p Producer) hasUsedUpEpochs(ctx context.Context, client *kafka.Client, broker int32) bool {
	req := &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{p.TransactionalID}}
	resp, err := client.Ask(ctx, broker, req)
	return err == nil && slices.ContainsFunc(resp.(*kmsg.DescribeTransactionsResponse).TransactionStates,
		func(t kmsg.DescribeTransactionsResponseTransactionState) bool { return t.ProducerEpoch >= lastEpoch })
}

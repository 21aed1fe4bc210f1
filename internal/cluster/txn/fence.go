package txn

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/samber/lo"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/kafka/recordbatch"
	"observer-patch/internal/cluster/safety"
)

// lastEpoch is the highest epoch of a producer ID. For a held transactional ID, InitProducerId skips to it, which also
// fences the epochs that the coordinator has lost; see ObserverHold.epochToFence.
const lastEpoch = math.MaxInt16 - 1

// MarkerTimeout is how long a producer's coordinator may take to finish a transaction that it has already decided.
const MarkerTimeout = 10 * time.Second

// Producer is a transactional producer that must be fenced.
type Producer struct {
	// PartitionID is the coordinator's partition of [StateTopic].
	kafka.PartitionID
	TransactionalID string
	ProducerID      int64
	// Prepared is set if its coordinator has decided on a transaction, and has yet to complete it.
	Prepared bool

	// epoch is the highest producer epoch that the coordinator or a partition has seen.
	epoch int16
}

// IDs returns the transactional IDs of the producers.
func IDs(producers []Producer) []string {
	return lo.Map(producers, func(p Producer, _ int) string { return p.TransactionalID })
}

// Producers is the progress of fencing. Denied are the producers for which the permission is missing.
type Producers struct{ Pending, Fenced, Denied []Producer }

// Coordinators returns the partitions of [StateTopic] that have pending producers.
func (p Producers) Coordinators() []kafka.PartitionID {
	return lo.Uniq(lo.Map(p.Pending, func(p Producer, _ int) kafka.PartitionID { return p.PartitionID }))
}

// With adds the result of a later search, except for the producers that p already has.
func (p Producers) With(later Producers) Producers {
	known := lo.Keyify(IDs(slices.Concat(p.Pending, p.Fenced, p.Denied)))
	isKnown := func(p Producer, _ int) bool { return lo.HasKey(known, p.TransactionalID) }
	p.Pending = slices.Concat(p.Pending, lo.Reject(later.Pending, isKnown))
	p.Fenced = slices.Concat(p.Fenced, lo.Reject(later.Fenced, isKnown))
	return p
}

// Survivors is the result of [Search.AskSurvivors].
type Survivors struct {
	// Affected are the producers whose next commit could be wrong.
	Affected []Producer
	// Unlisted are the partitions of [StateTopic] whose affected producers only [Search.FindProducers] can find.
	Unlisted []kafka.PartitionID
}

// AskSurvivors asks the coordinators that have lost nothing for the producers that have one of the open transactions,
// or whose ongoing transaction includes a partition with lost records. That is much faster than reading their logs. A
// coordinator cannot answer while it is loading, or unless the caller has DESCRIBE on all transactional IDs.
func (s Search) AskSurvivors(ctx context.Context, open []Open) (found Survivors) {
	for broker, ids := range lo.GroupBy(s.coordinators(), s.Source) {
		intact := lo.Reject(ids, func(id kafka.PartitionID, _ int) bool { return s.isTruncated(id) || broker == kafka.None })
		affected, err := s.ask(ctx, broker, intact, open)
		if err != nil {
			intact = nil
		}
		found.Affected = append(found.Affected, affected...)
		found.Unlisted = append(found.Unlisted, lo.Without(ids, intact...)...)
	}
	return found
}

func (s Search) ask(ctx context.Context, broker int32, ids []kafka.PartitionID, open []Open) ([]Producer, error) {
	if len(ids) == 0 {
		return nil, nil
	}

	// Kafka silently omits the IDs that the caller may not describe. That is possible if there is a DENY rule, or if the
	// caller may not describe the wildcard.
	answer, err := s.Client.Ask(ctx, broker, &kmsg.DescribeACLsRequest{
		ResourceType: kmsg.ACLResourceTypeTransactionalId, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
		Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeDeny,
	})
	if err != nil {
		return nil, err
	}
	denied := answer.(*kmsg.DescribeACLsResponse)
	if len(denied.Resources) > 0 || denied.ErrorCode != 0 && denied.ErrorCode != kerr.SecurityDisabled.Code {
		return nil, kerr.TransactionalIDAuthorizationFailed
	}

	if answer, err = s.Client.Ask(ctx, broker, kmsg.NewPtrListTransactionsRequest()); err != nil {
		return nil, err
	}
	listed := answer.(*kmsg.ListTransactionsResponse)
	req := &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{kafka.Wildcard}}
	byProducer := lo.KeyBy(open, func(o Open) int64 { return o.ProducerID })
	for _, t := range listed.TransactionStates {
		if t.TransactionState == "Ongoing" || lo.HasKey(byProducer, t.ProducerID) {
			req.TransactionalIDs = append(req.TransactionalIDs, t.TransactionalID)
		}
	}
	if answer, err = s.Client.Ask(ctx, broker, req); err != nil || listed.ErrorCode != 0 {
		return nil, cmp.Or(err, kerr.ErrorForCode(listed.ErrorCode))
	}

	var affected []Producer
	for _, t := range answer.(*kmsg.DescribeTransactionsResponse).TransactionStates {
		id := s.Snapshot.Topic(StateTopic).PartitionFor(t.TransactionalID)
		mayLackRecords := false
		for _, topic := range t.Topics {
			for _, p := range topic.Partitions {
				mayLackRecords = mayLackRecords || s.isTruncated(kafka.PartitionID{Topic: topic.Topic, Partition: p})
			}
		}
		switch err := kerr.ErrorForCode(t.ErrorCode); {
		case t.TransactionalID == kafka.Wildcard && !errors.Is(err, kerr.TransactionalIDAuthorizationFailed):
		case err != nil:
			return nil, err
		case !slices.Contains(ids, id) || strings.HasPrefix(t.State, "Prepare"): // its markers will be held
		case mayLackRecords || lo.HasKey(byProducer, t.ProducerID):
			epoch := max(t.ProducerEpoch, byProducer[t.ProducerID].ProducerEpoch)
			affected = append(affected, Producer{id, t.TransactionalID, t.ProducerID, false, epoch})
		}
	}
	return affected, nil
}

// FindProducers reads the coordinators' logs. It returns as Fenced the producers that have not restarted since they
// were fenced under a hold. It returns as Pending the producers whose next commit could be wrong, given the result of
// [Search.Find]:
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
func (s Search) FindProducers(ctx context.Context, open []Open, unfenced []int32) (Producers, error) {
	seen := map[int64]int16{}
	for _, o := range open {
		if o.Hanging || o.forgottenEpoch {
			seen[o.ProducerID] = max(seen[o.ProducerID], o.ProducerEpoch)
		}
	}

	pending, fenced := make([][]Producer, len(s.coordinators())), make([][]Producer, len(s.coordinators()))
	err := s.eachCoordinator(ctx, func(ctx context.Context, id kafka.PartitionID) error {
		states, err := s.lastStates(ctx, id)
		for _, name := range slices.Sorted(maps.Keys(states)) {
			state := states[name]
			mayLackRecords := state.State == kmsg.TransactionStateOngoing &&
				slices.ContainsFunc(partitionsIn(state.TxnMetadataValue), s.isTruncated)
			byElection := slices.Contains(unfenced, id.Partition) && (mayLackRecords || state.predatesLoss)
			isPrepared := state.State == kmsg.TransactionStatePrepareCommit || state.State == kmsg.TransactionStatePrepareAbort
			p := Producer{id, name, state.ProducerID, isPrepared, max(state.ProducerEpoch, seen[state.ProducerID])}
			if byElection || state.interrupted || lo.HasKey(seen, state.ProducerID) {
				pending[id.Partition] = append(pending[id.Partition], p)
			} else if state.ProducerEpoch >= lastEpoch {
				fenced[id.Partition] = append(fenced[id.Partition], p)
			}
		}
		return err
	})
	return Producers{Pending: slices.Concat(pending...), Fenced: slices.Concat(fenced...)}, err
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

// Fence aborts the ongoing transactions of the pending producers, and invalidates their epochs. The transactional IDs
// should be held. Fence waits for as long as a coordinator is loading its log. It needs WRITE on the transactional IDs.
//
// A producer stays pending if its coordinator's partition rejects writes in the snapshot. It also does if the
// coordinator is still writing markers after the given time, which lasts as long as a partition rejects writes.
func Fence(
	ctx context.Context, client *kafka.Client, s *kafka.Snapshot, all Producers, patience time.Duration,
) (_ Producers, err error) {
	var pending []Producer
	pending, all.Pending = lo.FilterReject(all.Pending, func(p Producer, _ int) bool {
		return health.IsWritable(s, p.PartitionID)
	})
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
				all.Fenced = append(all.Fenced, p)
			case errors.Is(err, kerr.TransactionalIDAuthorizationFailed):
				all.Denied = append(all.Denied, p)
			case isBusy && time.Since(busySince[p]) >= patience:
				all.Pending = append(all.Pending, p)
			case isBusy || kerr.IsRetriable(err):
				again = append(again, p)
			case errors.As(err, new(*kerr.Error)): // one producer must not hold up the others
				all.Pending = append(all.Pending, p)
			default:
				return "", fmt.Errorf("fence the producer of %q: %w", p.TransactionalID, err)
			}
		}

		pending, s = again, nil
		if slices.ContainsFunc(results, func(err error) bool { return errors.Is(err, kerr.CoordinatorLoadInProgress) }) {
			return "the transaction coordinators to load", safety.ErrInProgress
		}
		if len(pending) > 0 {
			return fmt.Sprintf("the coordinator of %q to fence its producer", pending[0].TransactionalID), nil
		}
		return "", nil
	})
	return all, err
}

// fence sends InitProducerId, as a restarted producer would, until the producer's epoch is invalid.
//
// Under a hold, one request skips to [lastEpoch]. A broker without the hold adds one epoch per request, so the request
// is repeated until the coordinator has passed the highest epoch that the producer is known to have used.
//
// Skipping is not enough for a producer that has nearly used up its epochs, because it may have reached lastEpoch
// itself among the lost records. Only a new producer ID fences it, which the request after lastEpoch assigns.
func (p Producer) fence(ctx context.Context, client *kafka.Client, broker int32) error {
	needsNewID := p.epoch > lastEpoch/2
	for {
		req := kmsg.NewPtrInitProducerIDRequest()
		req.TransactionalID = &p.TransactionalID
		req.TransactionTimeoutMillis = 10_000 // the next producer sets its own
		answer, err := client.Ask(ctx, broker, req)
		if err != nil {
			return err
		}

		resp := answer.(*kmsg.InitProducerIDResponse)
		err = kerr.ErrorForCode(resp.ErrorCode)
		isAborting := errors.Is(err, kerr.ConcurrentTransactions)
		mayBeItsEpoch := resp.ProducerEpoch <= p.epoch || needsNewID && resp.ProducerEpoch >= lastEpoch
		switch {
		case isAborting && !needsNewID && p.hasUsedUpEpochs(ctx, client, broker):
			return nil // only the abort markers remain to be written
		case err != nil:
			return err
		case resp.ProducerID != p.ProducerID:
			return nil
		case !mayBeItsEpoch:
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

package elect

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/samber/lo"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cluster/coordinator"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/safety"
)

const transactionsTopic = "__transaction_state"

// CoordinatorsWork reports whether all coordinators of groups and transactions can answer and write.
func CoordinatorsWork(s *kafka.Snapshot) bool {
	for p := range health.Partitions(s) {
		isCoordinator := p.Topic.Name == coordinator.OffsetsTopic || p.Topic.Name == transactionsTopic
		if isCoordinator && p.State() != health.Writable {
			return false
		}
	}
	return true
}

// rewindGroups lowers the commits that are beyond the recorded ends. It fills in r.Rewinds and r.Unverified.
func (r *Result) rewindGroups(
	ctx context.Context, client *kafka.Client, s *kafka.Snapshot, note operate.Election,
) (err error) {
	if len(note.Ends) == 0 {
		return nil
	}
	ends := lo.KeyBy(note.Ends, func(end operate.LogEnd) kafka.PartitionID { return end.PartitionID })
	limit := func(key coordinator.Key, commit coordinator.Commit) int64 {
		end, found := ends[key.PartitionID]
		if !found || note.Checked && !slices.Contains(note.Groups, key.Group) {
			return math.MaxInt64
		}
		if end.Contradicts(commit.Offset, commit.LeaderEpoch) {
			r.Unverified = lo.Union(r.Unverified, []string{key.Group})
		}
		return end.Limit(commit.LeaderEpoch)
	}
	r.Rewinds, err = coordinator.New(client, s).RewindGroups(ctx, limit)
	return err
}

// Transaction is a transaction without a marker in one partition. It blocks read_committed consumers at FirstOffset.
type Transaction struct {
	kafka.PartitionID
	ProducerID  int64 `json:"producerId"`
	FirstOffset int64 `json:"firstOffset"`
}

// toCheckTransactions returns the permission without which Kafka hides live transactions, so that they seem to hang.
func toCheckTransactions(s *kafka.Snapshot) []kafka.Permission {
	if s.Topic(transactionsTopic) == nil {
		return nil
	}
	return kafka.ToSeeAllTransactions()
}

// findHanging returns the open transactions that their coordinators do not know to be open (KIP-664). That happens if
// either the marker or the coordinator's record of the transaction was lost.
func findHanging(ctx context.Context, client *kafka.Client, s *kafka.Snapshot) ([]Transaction, error) {
	if s.Topic(transactionsTopic) == nil {
		return nil, nil
	}
	open, err := openTransactions(ctx, client, s)
	if err != nil || len(open) == 0 {
		return nil, err
	}
	known, err := coordinatedTransactions(ctx, client, s)
	if err != nil {
		return nil, err
	}
	stillOpen, err := openTransactions(ctx, client, s) // the others have ended in the meantime
	return lo.Reject(lo.Intersect(open, stillOpen), func(t Transaction, _ int) bool {
		return known[Transaction{PartitionID: t.PartitionID, ProducerID: t.ProducerID}]
	}), err
}

func openTransactions(ctx context.Context, client *kafka.Client, s *kafka.Snapshot) (open []Transaction, err error) {
	requests := map[int32]*kmsg.DescribeProducersRequest{}
	for p := range health.Partitions(s) {
		if p.HasLeader() {
			req := cmp.Or(requests[p.Leader], kmsg.NewPtrDescribeProducersRequest())
			req.Topics = append(req.Topics, kmsg.DescribeProducersRequestTopic{Topic: p.Topic.Name, Partitions: []int32{p.ID}})
			requests[p.Leader] = req
		}
	}

	for _, broker := range slices.Sorted(maps.Keys(requests)) {
		resp, err := client.Ask(ctx, broker, requests[broker])
		if err != nil {
			return nil, fmt.Errorf("list the open transactions: %w", err)
		}
		for _, t := range resp.(*kmsg.DescribeProducersResponse).Topics {
			for _, p := range t.Partitions {
				id := kafka.PartitionID{Topic: t.Topic, Partition: p.Partition}
				if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
					return nil, fmt.Errorf("list the open transactions of %s: %w", id, err)
				}
				for _, producer := range p.ActiveProducers {
					if first := producer.CurrentTxnStartOffset; first >= 0 {
						open = append(open, Transaction{PartitionID: id, ProducerID: producer.ProducerID, FirstOffset: first})
					}
				}
			}
		}
	}
	return open, nil
}

// coordinatedTransactions returns the transactions that a coordinator has yet to end, without their offsets.
func coordinatedTransactions(
	ctx context.Context, client *kafka.Client, s *kafka.Snapshot,
) (map[Transaction]bool, error) {
	known := map[Transaction]bool{}
	leaders := lo.Map(s.Topic(transactionsTopic).Partitions, func(p kafka.Partition, _ int) int32 { return p.Leader })
	for _, broker := range lo.Uniq(leaders) {
		var listed *kmsg.ListTransactionsResponse
		err := safety.Await(ctx, func() (string, error) {
			resp, err := client.Ask(ctx, broker, kmsg.NewPtrListTransactionsRequest())
			if err != nil {
				return "", err
			}
			listed = resp.(*kmsg.ListTransactionsResponse)
			if err = kerr.ErrorForCode(listed.ErrorCode); kerr.IsRetriable(err) {
				return fmt.Sprintf("broker %d to load its transactions", broker), nil
			}
			return "", err
		})
		if err != nil {
			return nil, err
		}

		req := kmsg.NewPtrDescribeTransactionsRequest()
		for _, t := range listed.TransactionStates {
			req.TransactionalIDs = append(req.TransactionalIDs, t.TransactionalID)
		}
		resp, err := client.Ask(ctx, broker, req)
		if err != nil {
			return nil, err
		}
		for _, t := range resp.(*kmsg.DescribeTransactionsResponse).TransactionStates {
			for _, topic := range t.Topics { // a completed transaction has none
				for _, partition := range topic.Partitions {
					id := kafka.PartitionID{Topic: topic.Topic, Partition: partition}
					known[Transaction{PartitionID: id, ProducerID: t.ProducerID}] = true
				}
			}
		}
	}
	return known, nil
}

package loss

import (
	"context"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/txn"
)

// A transaction hangs if the leader has its records, but has lost its marker. It blocks read_committed consumers until
// the producer's next marker ends it too, which can publish aborted records.

func (plan *Plan) search(client *kafka.Client, s *kafka.Snapshot) txn.Search {
	return txn.Search{Client: client, Snapshot: s, Source: s.LeaderOf, TruncationOffset: plan.ends().FirstLost}
}

// findOpen returns the open transactions that the loss may affect. An earlier run has not left its offsets behind, so
// then that is all of them.
func (plan *Plan) findOpen(ctx context.Context, search txn.Search) ([]txn.Open, error) {
	if !IsUnfinished(plan.s) {
		return search.Find(ctx, search.MayHang())
	}
	var all []kafka.PartitionID
	for p := range health.Partitions(search.Snapshot) {
		all = append(all, p.PartitionID())
	}
	return search.Find(ctx, all)
}

// previewTransactions fills in [Plan.Hanging]. If the logs cannot be read, the run tries again, or the runner reports
// the missing permission.
func (plan *Plan) previewTransactions(ctx context.Context, client *kafka.Client) {
	open, err := plan.findOpen(ctx, plan.search(client, plan.s))
	plan.Hanging = lo.Filter(open, func(o txn.Open, _ int) bool { return o.Hanging && !o.IsEmpty() })
	plan.endsTransactions = err != nil || slices.ContainsFunc(open, func(o txn.Open) bool { return o.Hanging })
}

// endTransactions ends the hanging transactions of the partitions that accept writes, as their coordinators decided.
func (plan *Plan) endTransactions(ctx context.Context, client *kafka.Client, result *Result) (txn.Search, error) {
	s, err := client.Snapshot(ctx)
	if err != nil {
		return txn.Search{}, err
	}
	search := plan.search(client, s)
	open, err := plan.findOpen(ctx, search)
	if err != nil {
		return search, err
	}
	result.examined = append(result.examined, open...)

	ended, err := txn.End(ctx, client, s, open)
	result.Ended = append(result.Ended, slices.DeleteFunc(ended.Transactions, txn.Open.IsEmpty)...)
	if err != nil {
		return search, err
	}

	open, err = plan.findOpen(ctx, search)
	result.Hanging = lo.FilterMap(open, func(o txn.Open, _ int) (txn.Transaction, bool) {
		return o.Transaction, o.Hanging && !o.IsEmpty()
	})
	return search, err
}

// finishTransactions is like endTransactions, and then fences the producers whose next commit could be wrong.
func (plan *Plan) finishTransactions(ctx context.Context, client *kafka.Client, result *Result) error {
	search, err := plan.endTransactions(ctx, client, result)
	if err != nil {
		return err
	}
	found, err := search.FindProducers(ctx, result.examined, nil)
	if err != nil {
		return err
	}
	producers, err := txn.Fence(ctx, client, search.Snapshot, txn.Producers{Pending: found.Pending}, txn.MarkerTimeout)
	result.Fenced, result.Unfenced = txn.IDs(producers.Fenced), txn.IDs(slices.Concat(producers.Pending, producers.Denied))
	return err
}

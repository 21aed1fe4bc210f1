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

// previewTransactions fills in [Plan.Hanging] and [Plan.Overruled]. If the logs cannot be read, the run tries again, or
// the runner reports the missing permission.
func (plan *Plan) previewTransactions(ctx context.Context, client *kafka.Client) {
	open, err := plan.findOpen(ctx, plan.search(client, plan.s))
	plan.Hanging = lo.Filter(open, func(o txn.Open, _ int) bool { return o.Hanging && !o.IsEmpty() })
	plan.endsTransactions = err != nil || slices.ContainsFunc(open, func(o txn.Open) bool { return o.Hanging })
	plan.Overruled, _ = plan.findOverruled(ctx, plan.search(client, plan.s))
}

// Overruled lists the transactions whose markers are lost, and that the producer's next marker has already ended in the
// wrong way.
type Overruled struct {
	// Published were not committed, but are visible. Hidden were committed, but are not.
	Published []txn.Published   `json:"publishedTransactions,omitempty"`
	Hidden    []txn.Transaction `json:"hiddenTransactions,omitempty"`
}

func (plan *Plan) findOverruled(ctx context.Context, search txn.Search) (o Overruled, err error) {
	if search.Snapshot.Topic(txn.StateTopic) == nil {
		return o, nil
	}

	var watched []txn.Transaction
	for _, id := range partitionsOf(plan.Replicas) {
		firstLost, isLossy := search.TruncationOffset(id)
		if !isLossy || id.Topic == txn.StateTopic {
			continue
		}
		open, err := search.OpenAt(ctx, id, firstLost)
		if err != nil {
			return o, err
		}
		watched = append(watched, open...)
	}
	if o.Published, _, err = search.FindPublished(ctx, watched); err != nil {
		return o, err
	}
	o.Hidden, err = search.FindHidden(ctx, watched)
	return o, err
}

// auditTransactions fills in [Result.Overruled]. A failure does not end the run, because a later one could not tell
// which offsets were lost.
func (plan *Plan) auditTransactions(ctx context.Context, client *kafka.Client, result *Result) {
	s, err := client.Snapshot(ctx)
	if err == nil {
		result.Overruled, err = plan.findOverruled(ctx, plan.search(client, s))
	}
	if err != nil {
		result.Overruled, result.Unaudited = plan.Overruled, err.Error()
	}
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

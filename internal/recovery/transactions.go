package recovery

import (
	"context"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/txn"
	"observer-patch/internal/recovery/state"
	"observer-patch/internal/recovery/store"
)

// This file repairs transactions after a loss of records. A transaction hangs if no coordinator will end it correctly,
// for example because its commit or abort marker was lost. See docs/full/recovery.md.

// Search returns a search of the run's snapshot that reads each partition from the given broker.
func (r *Run) Search(source func(kafka.PartitionID) int32) txn.Search {
	return txn.Search{
		Client:           r.Client,
		Snapshot:         r.Snapshot,
		Source:           source,
		TruncationOffset: r.State.TruncationOffsets.Get,
	}
}

// Examine classifies the open transactions, and stores those that the report must mention. That cannot wait, because
// the logs no longer show them once the markers are written. It also holds and returns the producers to fence; see
// [txn.Search.FindProducers] for unlisted.
func (r *Run) Examine(ctx context.Context, search txn.Search, unlisted []int32) ([]txn.Open, txn.Producers, error) {
	open, err := search.Find(ctx, search.MayHang())
	if err != nil {
		return nil, txn.Producers{}, err
	}
	for _, o := range open {
		truncatedAt, truncated := search.TruncationOffset(o.PartitionID)
		mayLackAbort := o.MustAbort() || truncated && o.FirstOffset < truncatedAt && o.Outcome == txn.Ongoing
		if mayLackAbort {
			r.Store.AddUnmarked(o.Transaction)
		}
		mayLackMarker := o.Hanging || mayLackAbort
		if o.Interrupted || mayLackMarker && !o.IsEmpty() && o.Outcome != txn.Aborted {
			r.Store.AddInDoubt(o.Transaction)
		}
	}
	if err := r.searchReturned(ctx, search); err != nil {
		return nil, txn.Producers{}, err
	}

	producers, err := search.FindProducers(ctx, open, unlisted)
	if err != nil {
		return nil, producers, err
	}
	r.Admission.HoldProducers(producers.Pending)
	return open, producers, r.Store.Save(ctx)
}

// searchReturned handles [state.Transactions.Unsearched]. It adds the partitions that have no leader. In one that has a
// leader again, producers may already have ended their transactions, so it reads the log to find those that were open.
func (r *Run) searchReturned(ctx context.Context, search txn.Search) error {
	var unsearched state.Offsets
	for _, id := range search.MayHang() {
		epoch, wasLeftOut := r.State.Transactions.Unsearched.Get(id)
		switch {
		case search.Source(id) == kafka.None && wasLeftOut:
			unsearched.Set(id, epoch)
		case search.Source(id) == kafka.None:
			unsearched.Set(id, int64(r.Snapshot.Partition(id.Topic, id.Partition).LeaderEpoch))
		case wasLeftOut:
			open, err := search.OpenAtEndOf(ctx, id, int32(epoch))
			if err != nil {
				return err
			}
			r.Store.AddUnmarked(open...)
			if search.CoordinatorsLostRecords() {
				r.Store.AddInDoubt(open...)
			}
		}
	}

	r.State.Transactions.Unsearched = unsearched
	return nil
}

// ConcludeTransactions reports a repair, and records what remains of it. With writesOff, only the transactions that are
// known to be open can remain.
func (r *Run) ConcludeTransactions(
	ctx context.Context, search txn.Search, open []txn.Open, ended txn.Ended, producers txn.Producers, writesOff bool,
) error {
	pending := &r.State.Transactions
	done := TransactionsEnded{
		Transactions: slices.DeleteFunc(ended.Transactions, txn.Open.IsEmpty),
		MayBeTorn:    lo.Filter(open, func(o txn.Open, _ int) bool { return o.MayBeTorn() }),
		Fenced:       txn.IDs(producers.Fenced),
		Denied:       txn.IDs(producers.Denied),
	}
	stuck := lo.FilterMap(open, func(o txn.Open, _ int) (string, bool) { return o.Stuck, o.Stuck != "" })
	done.Stuck = lo.Uniq(lo.Without(stuck, done.Fenced...))
	done.Unfenced = lo.Without(txn.IDs(producers.Pending), done.Stuck...)
	incomplete := !search.IsComplete() || len(done.Unfenced)+len(pending.Unsearched) > 0
	done.Left = ended.Left > 0 || incomplete && !writesOff || len(open) > 0 && !search.IsComplete()

	for _, o := range done.Transactions {
		if o.Outcome == txn.Committed {
			r.Store.RemoveCommitted(o.Transaction)
		}
	}

	// The producer's next commit may have made an aborted transaction visible. Check even those that this run has
	// aborted, because that commit may have arrived just before the run's marker.
	watched := lo.Filter(store.Transactions(pending.Unmarked), func(t txn.Transaction, _ int) bool {
		return r.Snapshot.Topic(t.Topic) != nil
	})
	published, unmarked, err := search.FindPublished(ctx, watched)
	if err != nil {
		return err
	}
	done.Published, pending.Unmarked = published, store.Stored(unmarked)
	r.Store.Findings.Published = append(r.Store.Findings.Published, published...)

	pending.MayHang = done.Left
	pending.Unfenced = lo.Filter(pending.Unfenced, func(partition int32, _ int) bool {
		id := kafka.PartitionID{Topic: txn.StateTopic, Partition: partition}
		belongs := func(p txn.Producer) bool { return p.PartitionID == id }
		return done.Left && (search.Source(id) == kafka.None || slices.ContainsFunc(producers.Pending, belongs))
	})
	r.result.TransactionsEnded = done
	r.Operator.Notify(done)
	return nil
}

package recovery

import (
	"context"
	"slices"
	"time"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/recovery/export"
	"observer-patch/internal/cluster/recovery/state"
	"observer-patch/internal/cluster/recovery/txn"
)

// This file repairs transactions after a loss of records. A transaction hangs if no coordinator will end it correctly,
// for example because its commit or abort marker was lost. See docs/maintain/recovery.md.

// leaderOf returns the leader of a partition if it responds, else [kafka.None].
func (r *run) leaderOf(id kafka.PartitionID) int32 {
	p := r.snapshot.Partition(id.Topic, id.Partition)
	if p == nil || r.snapshot.Broker(p.Leader).Unresponsive {
		return kafka.None
	}
	return p.Leader
}

func (r *run) search(source func(kafka.PartitionID) int32) txn.Search {
	return txn.Search{
		Client:           r.client,
		Snapshot:         r.snapshot,
		Source:           source,
		TruncationOffset: r.state.TruncationOffsets.Get,
	}
}

// mayHang returns the partitions that may have hanging transactions: every partition that has lost records, or all
// partitions if the transaction coordinators have lost records.
func (r *run) mayHang() []kafka.PartitionID {
	var ids []kafka.PartitionID
	for p := range health.Partitions(r.snapshot) {
		_, truncated := r.state.TruncationOffsets.Get(p.PartitionID())
		if (truncated || len(r.state.TruncationOffsets[txn.StateTopic]) > 0) && p.Topic.Name != txn.StateTopic {
			ids = append(ids, p.PartitionID())
		}
	}
	return ids
}

func isWritable(s *kafka.Snapshot, id kafka.PartitionID) bool {
	p, exists := health.Find(s, id)
	return exists && p.State() == health.Writable
}

// markerTimeout is how long a producer's coordinator may take to finish a transaction that it has already decided.
const markerTimeout = 10 * time.Second

// endTransactions ends the hanging transactions of the partitions that accept writes.
func (r *run) endTransactions(ctx context.Context, open []txn.Open) error {
	hanging := lo.Filter(open, func(o txn.Open, _ int) bool { return o.Hanging })
	writable := lo.Filter(hanging, func(o txn.Open, _ int) bool { return isWritable(r.snapshot, o.PartitionID) })

	ended, grown, err := txn.End(ctx, r.client, writable)
	r.result.Transactions = slices.DeleteFunc(ended, txn.Open.IsEmpty)
	r.result.Left = grown > 0 || len(writable) < len(hanging)
	return err
}

// fenceProducers fences producers, and returns those for which a later attempt may succeed; see [txn.Fence].
func (r *run) fenceProducers(ctx context.Context, all []txn.Producer, patience time.Duration) ([]txn.Producer, error) {
	writable, blocked := lo.FilterReject(all, func(p txn.Producer, _ int) bool {
		return isWritable(r.snapshot, p.PartitionID)
	})
	busy, denied, err := txn.Fence(ctx, r.client, r.snapshot, writable, patience)
	if err != nil {
		return nil, err
	}

	fenced := lo.Without(writable, slices.Concat(busy, denied)...)
	r.result.Fenced = append(r.result.Fenced, transactionalIDs(fenced)...)
	r.result.Denied = append(r.result.Denied, transactionalIDs(denied)...)
	return append(busy, blocked...), nil
}

func transactionalIDs(producers []txn.Producer) []string {
	return lo.Map(producers, func(p txn.Producer, _ int) string { return p.TransactionalID })
}

// findTransactions classifies the open transactions, and updates two lists in the recovery state. The Unmarked list
// gets the transactions that may have lost an abort marker, so that a later commit could make their records visible.
// The InDoubt list gets the transactions that could now be aborted although their producers committed them.
func (r *run) findTransactions(ctx context.Context, search txn.Search) ([]txn.Open, error) {
	open, err := search.Find(ctx, r.mayHang())
	if err != nil {
		return nil, err
	}

	for _, o := range open {
		truncatedAt, truncated := r.state.TruncationOffsets.Get(o.PartitionID)
		mayLackAbort := o.MustAbort() || truncated && o.FirstOffset < truncatedAt && o.Outcome == txn.Ongoing
		if mayLackAbort && !slices.ContainsFunc(r.state.Transactions.Unmarked, o.Is) {
			r.state.Transactions.Unmarked = append(r.state.Transactions.Unmarked, o.Transaction)
		}

		mayLackMarker := o.Hanging || mayLackAbort
		if o.Interrupted || mayLackMarker && !o.IsEmpty() && o.Outcome != txn.Aborted {
			r.recordInDoubt(o.Transaction)
		}
	}
	return open, r.searchReturned(ctx, search)
}

// searchReturned handles the partitions that cannot be searched for open transactions because they have no leader, and
// records them in the state. If a partition that an earlier run recorded has a leader again, producers may already have
// ended its transactions. searchReturned then reads the log to find the transactions that were open when the partition
// lost its leader.
func (r *run) searchReturned(ctx context.Context, search txn.Search) error {
	var unsearched state.Offsets
	for _, id := range r.mayHang() {
		epoch, wasLeftOut := r.state.Transactions.Unsearched.Get(id)
		switch {
		case search.Source(id) == kafka.None && wasLeftOut:
			unsearched.Set(id, epoch)
		case search.Source(id) == kafka.None:
			unsearched.Set(id, int64(r.snapshot.Partition(id.Topic, id.Partition).LeaderEpoch))
		case wasLeftOut && r.leaderOf(id) == kafka.None:
			unsearched.Set(id, epoch) // keep the entry until this run has elected the partition's leader
		case wasLeftOut:
			open, err := search.OpenAtEndOf(ctx, id, int32(epoch))
			if err != nil {
				return err
			}
			r.state.Transactions.Unmarked = lo.Union(r.state.Transactions.Unmarked, open)
			for _, t := range open {
				if len(r.state.TruncationOffsets[txn.StateTopic]) > 0 {
					r.recordInDoubt(t)
				}
			}
		}
	}

	r.state.Transactions.Unsearched = unsearched
	return nil
}

// recordInDoubt adds a transaction to the report, and makes the next salvage export its records.
func (r *run) recordInDoubt(t txn.Transaction) {
	for _, list := range []*[]txn.Transaction{&r.state.Transactions.InDoubt, &r.store.Findings.InDoubt} {
		if !slices.ContainsFunc(*list, t.Is) {
			*list = append(*list, t)
		}
	}
}

// concludeTransactions records what remains of the repair, reports the result, and admits the producers. With
// writesOff, only the transactions that are known to be open can remain.
func (r *run) concludeTransactions(
	ctx context.Context, search txn.Search, open []txn.Open, unfenced []txn.Producer, writesOff bool,
) (err error) {
	done := &r.result.TransactionsEnded
	for _, o := range open {
		if o.Stuck != "" && !slices.Contains(done.Fenced, o.Stuck) {
			done.Stuck = lo.Union(done.Stuck, []string{o.Stuck})
		}
	}
	done.Unfenced = lo.Without(transactionalIDs(unfenced), done.Stuck...)
	incomplete := !search.IsComplete() || len(done.Unfenced)+len(r.state.Transactions.Unsearched) > 0
	done.Left = done.Left || incomplete && !writesOff || len(open) > 0 && !search.IsComplete()
	if done.Published, err = r.findPublished(ctx, search, done.Transactions); err != nil {
		return err
	}

	for _, o := range done.Transactions {
		if o.Outcome == txn.Committed {
			r.state.Transactions.InDoubt = slices.DeleteFunc(r.state.Transactions.InDoubt, o.Is)
			r.store.Findings.InDoubt = slices.DeleteFunc(r.store.Findings.InDoubt, o.Is)
		}
	}
	r.state.Transactions.MayHang = done.Left
	r.state.Transactions.Unfenced = lo.Filter(r.state.Transactions.Unfenced, func(partition int32, _ int) bool {
		id := kafka.PartitionID{Topic: txn.StateTopic, Partition: partition}
		belongs := func(p txn.Producer) bool { return p.PartitionID == id }
		return done.Left && (search.Source(id) == kafka.None || slices.ContainsFunc(unfenced, belongs))
	})
	r.operator.Notify(*done)
	return r.admitProducers(ctx)
}

// findPublished checks how the transactions that may have lost an abort marker have ended. If the producer's next
// commit has wrongly made such a transaction visible, the transaction is added to the report. The check includes
// transactions that this run has aborted, because the commit may have arrived just before the run's abort marker.
func (r *run) findPublished(ctx context.Context, search txn.Search, ended []txn.Open) ([]txn.Published, error) {
	watched := lo.Reject(r.state.Transactions.Unmarked, func(t txn.Transaction, _ int) bool {
		committedByRun := func(o txn.Open) bool { return o.Is(t) && o.Outcome == txn.Committed }
		return r.snapshot.Topic(t.Topic) == nil || slices.ContainsFunc(ended, committedByRun)
	})

	published, unmarked, err := search.FindPublished(ctx, watched)
	if err != nil {
		return nil, err
	}
	r.state.Transactions.Unmarked = unmarked
	r.store.Findings.Published = append(r.store.Findings.Published, published...)
	return published, nil
}

// transactionSearch returns a search over the leaders' logs and the exported records of __transaction_state.
func (s *salvageRun) transactionSearch(ctx context.Context, exports *exportResult) txn.Search {
	search := s.search(s.leaderOf)
	lost := s.readableSegments(exports).Where(func(e export.Segment) bool {
		return isTransactionState(e) && e.Find(s.snapshot) != nil
	})
	if len(lost.Segments) == 0 {
		return search
	}

	search.Lost = func(ledger *txn.Ledger) error {
		return lost.ReadTopic(ctx, txn.StateTopic, ledger.Reader(true))
	}
	return search
}

// repairTransactions writes the markers that a failover could not write, following the coordinators' decisions.
func (s *salvageRun) repairTransactions(ctx context.Context, exports *exportResult) error {
	pending := &s.state.Transactions
	hasNewDecisions := slices.ContainsFunc(exports.fresh.Segments, isTransactionState)
	pending.MayHang = pending.MayHang || hasNewDecisions || len(pending.Unmarked)+len(pending.Unsearched) > 0
	if !pending.MayHang {
		return nil
	}

	search := s.transactionSearch(ctx, exports)
	open, err := s.findTransactions(ctx, search)
	if err != nil {
		return err
	}
	producers, err := search.FindProducers(ctx, open, pending.Unfenced)
	if err != nil {
		return err
	}

	// Store the state first. Once the markers are written, the logs no longer show which transactions were in doubt.
	s.holdProducers(producers, nil)
	if err := s.store.Save(ctx); err != nil {
		return err
	}
	if err := s.endTransactions(ctx, open); err != nil {
		return err
	}
	if producers, err = s.fenceProducers(ctx, producers, markerTimeout); err != nil {
		return err
	}
	return s.concludeTransactions(ctx, search, open, producers, s.writesOffTransactions())
}

// writesOffTransactions reports whether --write-off also abandons the transactions that the run could not repair. It
// returns false while any partition has a leader but rejects writes. Such a partition becomes writable again without an
// election, so nothing would trigger another search, and its transactions would hang permanently.
func (s *salvageRun) writesOffTransactions() bool {
	for p := range health.Partitions(s.snapshot) {
		if p.HasLeader() && p.WritesFail() {
			return false
		}
	}
	return s.writesOffBrokers()
}

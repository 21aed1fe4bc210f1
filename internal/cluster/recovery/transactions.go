package recovery

import (
	"context"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/recovery/export"
	"observer-patch/internal/cluster/recovery/state"
	"observer-patch/internal/cluster/recovery/txn"
)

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

// endTransactions ends the hanging transactions of the partitions that accept writes in s, and counts the others.
func (r *run) endTransactions(ctx context.Context, s *kafka.Snapshot, open []txn.Open) (unended int, err error) {
	for _, o := range open {
		if o.Stuck != "" && !slices.Contains(r.result.Stuck, o.Stuck) {
			r.result.Stuck = append(r.result.Stuck, o.Stuck)
		}
	}

	hanging := lo.Filter(open, func(o txn.Open, _ int) bool { return o.Hanging })
	writable := lo.Filter(hanging, func(o txn.Open, _ int) bool {
		p, exists := health.Find(s, o.PartitionID)
		return exists && p.State() == health.Writable
	})

	ended, grown, err := txn.End(ctx, r.client, writable)
	transactions := lo.Reject(ended, func(o txn.Open, _ int) bool { return o.IsEmpty() })
	r.result.Transactions = append(r.result.Transactions, transactions...)
	return len(hanging) - len(writable) + grown, err
}

// fenceProducers fences the producers whose coordinators accept writes in s. left counts the producers that a later run
// must fence.
func (r *run) fenceProducers(ctx context.Context, s *kafka.Snapshot, all []txn.Outdated) (left int, err error) {
	writable := lo.Filter(all, func(t txn.Outdated, _ int) bool {
		p, exists := health.Find(s, t.PartitionID)
		return exists && p.State() == health.Writable
	})

	denied, left, err := txn.Fence(ctx, r.client, writable)
	if err != nil {
		return 0, err
	}

	ids := lo.Map(writable, func(t txn.Outdated, _ int) string { return t.TransactionalID })
	r.denied = lo.Union(r.denied, denied)
	r.result.Fenced = lo.Union(r.result.Fenced, lo.Without(ids, denied...))
	return left + len(all) - len(writable), nil
}

// transactionRepair is the progress of one run on the transactions.
type transactionRepair struct {
	open []txn.Open
	// complete is false if a coordinator or a partition could not be read.
	complete bool
	// left counts the transactions that still hang, and the producers that are not fenced yet.
	left int
	// wasContested is set if an earlier run has required [state.ExportContested].
	wasContested bool
}

// findTransactions classifies the open transactions, and records two kinds in the state. Unmarked transactions may have
// lost an abort marker, so a later commit could publish them. InDoubt transactions may have been committed, and could
// now be aborted.
func (r *run) findTransactions(ctx context.Context, search txn.Search) (repair transactionRepair, err error) {
	repair.wasContested = r.state.Needs(state.ExportContested)
	if repair.open, repair.complete, err = search.Find(ctx, r.mayHang()); err != nil {
		return repair, err
	}

	if err := r.searchReturned(ctx, search); err != nil {
		return repair, err
	}

	coordinatorsLostRecords := len(r.state.TruncationOffsets[txn.StateTopic]) > 0
	for _, o := range repair.open {
		truncatedAt, truncated := r.state.TruncationOffsets.Get(o.PartitionID)
		mayLackAbort := o.MustAbort() || truncated && o.FirstOffset < truncatedAt && o.Outcome == txn.Ongoing
		if mayLackAbort && !slices.ContainsFunc(r.state.Transactions.Unmarked, o.Is) {
			r.state.Transactions.Unmarked = append(r.state.Transactions.Unmarked, o.Transaction)
		}

		// A coordinator that has lost its decision aborts even a transaction that an export shows as committed.
		mayLackCommit := !o.IsEmpty() && (o.Hanging || coordinatorsLostRecords)
		if mayLackCommit || lacksCommitMarker(o) {
			r.state.Transactions.InDoubt.Lower(o.PartitionID, o.FirstOffset)
		}
		if lacksCommitMarker(o) {
			r.state.Require(state.ExportContested)
		}
	}
	return repair, nil
}

// searchReturned records the partitions that cannot be searched for transactions, because they have no leader. If such
// a partition has regained a leader since an earlier run, its producers may have continued already, so its log is read
// for the transactions that were open at the time.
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
			unsearched.Set(id, epoch) // its old leader could still return before this run's election
		case wasLeftOut:
			open, err := search.OpenAtEndOf(ctx, id, int32(epoch))
			if err != nil {
				return err
			}
			r.state.Transactions.Unmarked = lo.Union(r.state.Transactions.Unmarked, open)
		}
	}

	r.state.Transactions.Unsearched = unsearched
	return nil
}

func lacksCommitMarker(o txn.Open) bool { return o.Hanging && o.Outcome == txn.Committed }

// concludeTransactions completes the repairs that the run has finished, and reports them.
func (r *run) concludeTransactions(ctx context.Context, search txn.Search, repair transactionRepair) error {
	if err := r.findPublished(ctx, search); err != nil {
		return err
	}

	if repair.complete && repair.left == 0 {
		r.state.Complete(state.EndTransactions)
	}
	committedAll := lo.CountBy(repair.open, lacksCommitMarker) == lo.CountBy(r.result.Transactions, lacksCommitMarker)
	if committedAll && !repair.wasContested {
		r.state.Complete(state.ExportContested)
	}

	r.operator.Notify(TransactionsEnded{
		Published: r.result.Published,
		Ended:     r.result.Transactions,
		Left:      r.state.Needs(state.EndTransactions),
		Fenced:    r.result.Fenced,
		Stuck:     r.result.Stuck,
		Denied:    r.denied,
	})
	return nil
}

// findPublished checks how the unmarked transactions have ended. If a producer's commit has published one by accident,
// it is added to the incident. That can even happen between this run's search and its abort marker.
func (r *run) findPublished(ctx context.Context, search txn.Search) error {
	watched := lo.Reject(r.state.Transactions.Unmarked, func(t txn.Transaction, _ int) bool {
		committedByRun := func(ended txn.Open) bool { return ended.Is(t) && ended.Outcome == txn.Committed }
		return r.snapshot.Topic(t.Topic) == nil || slices.ContainsFunc(r.result.Transactions, committedByRun)
	})

	published, unmarked, err := search.FindPublished(ctx, watched)
	if err != nil {
		return err
	}
	r.state.Transactions.Unmarked = unmarked
	r.result.Published = published

	for _, p := range published {
		if export.IsInternal(p.Topic) {
			continue
		}
		offsets := kafka.OffsetRange{From: p.FirstOffset, Until: p.MarkerOffset}
		r.lossOf(r.snapshot.Topic(p.Topic)).AddPublished(state.Range{Partition: p.Partition, OffsetRange: offsets})
	}
	return nil
}

// transactionSearch reads the leaders' logs, and the records that the coordinators have lost.
func (s *salvaging) transactionSearch(ctx context.Context, sec *secured) txn.Search {
	search := s.search(s.leaderOf)
	lost := s.reachable(sec).Where(func(e export.Segment) bool { return ofCoordinator(e) && e.Find(s.snapshot) != nil })
	if len(lost.Segments) == 0 {
		return search
	}

	search.Lost = func(ledger *txn.Ledger) error {
		return lost.ReadTopic(ctx, txn.StateTopic, ledger.Reader(true))
	}
	return search
}

// repairTransactions writes the markers that a failover could not, as the coordinators had decided. It returns the
// transactions that it has found open.
func (s *salvaging) repairTransactions(ctx context.Context, sec *secured) ([]txn.Open, error) {
	if s.hasNewDecisions(sec) || len(s.state.Transactions.Unmarked)+len(s.state.Transactions.Unsearched) > 0 {
		s.state.Require(state.EndTransactions)
	}
	if !s.state.Needs(state.EndTransactions) {
		return nil, nil
	}

	search := s.transactionSearch(ctx, sec)
	repair, err := s.findTransactions(ctx, search)
	if err != nil {
		return nil, err
	}

	// Once they have markers, nothing tells which transactions were in doubt.
	if err := s.store.Save(ctx); err != nil {
		return nil, err
	}

	if repair.left, err = s.endTransactions(ctx, s.snapshot, repair.open); err != nil {
		return nil, err
	}

	outdated, err := search.FindOutdated(ctx, repair.open)
	if err != nil {
		return nil, err
	}
	unfenced, err := s.fenceProducers(ctx, s.snapshot, outdated)
	if err != nil {
		return nil, err
	}

	if !s.givesUpTransactions() {
		leaderless := lo.CountBy(s.mayHang(), func(id kafka.PartitionID) bool { return s.leaderOf(id) == kafka.None })
		repair.left += unfenced + leaderless
	}
	return repair.open, s.concludeTransactions(ctx, search, repair)
}

// givesUpTransactions reports whether a write-off also gives up the transactions that the run could not repair. It is
// false while any leader rejects writes: such a partition recovers without an election, so no later run would search it
// again.
func (s *salvaging) givesUpTransactions() bool {
	for p := range health.Partitions(s.snapshot) {
		if p.HasLeader() && p.WritesFail() {
			return false
		}
	}
	return s.givesUpBrokers()
}

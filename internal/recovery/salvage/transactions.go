package salvage

import (
	"context"
	"slices"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka/recordbatch"
	"observer-patch/internal/cluster/txn"
	"observer-patch/internal/recovery/export"
)

// transactionSearch returns a search over the leaders' logs and the exported records of __transaction_state.
func (s *salvageRun) transactionSearch(ctx context.Context, exports *exportResult) txn.Search {
	search := s.Search(s.Snapshot.LeaderOf)
	lost := s.readableSegments(exports).Where(func(e export.Segment) bool {
		return isTransactionState(e) && e.Find(s.Snapshot) != nil
	})
	if len(lost.Segments) > 0 {
		search.Lost = func(visit func(recordbatch.Batch) error) error { return lost.ReadTopic(ctx, txn.StateTopic, visit) }
	}
	return search
}

// repairTransactions finishes what a failover could not do for transactions, or what a loss without a failover needs:
//
//  1. It compares the open transactions with the coordinators' logs, which now include the exported records.
//  2. It writes the markers of those that hang, following the coordinators' decisions.
//  3. It fences the producers that could otherwise commit an incomplete transaction. They are held from step 1 on.
//  4. It records what is left for a later run, such as the partitions that accept no writes.
func (s *salvageRun) repairTransactions(ctx context.Context, exports *exportResult) error {
	pending := &s.State.Transactions
	hasNewDecisions := slices.ContainsFunc(exports.fresh.Segments, isTransactionState)
	if hasNewDecisions || len(pending.Unmarked) > 0 || len(pending.Unsearched) > 0 {
		pending.MayHang = true
	}
	if !pending.MayHang {
		return nil
	}

	search := s.transactionSearch(ctx, exports)
	open, found, err := s.Examine(ctx, search, pending.Unfenced)
	if err != nil {
		return err
	}
	ended, err := txn.End(ctx, s.Client, s.Snapshot, open)
	if err != nil {
		return err
	}
	producers, err := txn.Fence(ctx, s.Client, s.Snapshot, txn.Producers{Pending: found.Pending}, txn.MarkerTimeout)
	if err != nil {
		return err
	}
	if err := s.ConcludeTransactions(ctx, search, open, ended, producers, s.writesOffTransactions()); err != nil {
		return err
	}
	s.Admission.AdmitProducers(s.Snapshot)
	return s.Store.Save(ctx)
}

// writesOffTransactions reports whether --write-off also abandons the transactions that the run could not repair. It
// returns false while any partition has a leader but rejects writes. Such a partition becomes writable again without an
// election, so nothing would trigger another search, and its transactions would hang permanently.
func (s *salvageRun) writesOffTransactions() bool {
	for p := range health.Partitions(s.Snapshot) {
		if p.HasLeader() && p.WritesFail() {
			return false
		}
	}
	return s.writesOffBrokers()
}

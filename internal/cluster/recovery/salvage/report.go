package salvage

import (
	"context"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/recovery/export"
	"observer-patch/internal/cluster/recovery/group"
	"observer-patch/internal/cluster/recovery/txn"
)

func isTransactionState(e export.Segment) bool { return e.Topic == txn.StateTopic }

// readableSegments returns all exported segments of this recovery that can be read on this machine.
func (s *salvageRun) readableSegments(exports *exportResult) export.Export {
	return exports.fresh.With(s.sources.reported)
}

// exportTransactions exports records that are still in the leaders' logs, but were aborted because of the loss. It
// covers transactions in doubt, whose commit may have been lost, and transactions that continue in the exported
// records.
func (s *salvageRun) exportTransactions(ctx context.Context, exports *exportResult) error {
	due := lo.Filter(s.State.Transactions.InDoubt, func(t txn.Transaction, _ int) bool {
		isReadable := s.Snapshot.LeaderOf(t.PartitionID) != kafka.None
		isDeleted := s.Snapshot.Topic(t.Topic) == nil
		return isDeleted || s.Selection.HasPartition(t.PartitionID) && (isReadable || s.options.WriteOff)
	})

	if !s.SkipExport {
		transactions, err := exports.fresh.SpanningTransactions(ctx, s.Client, s.Snapshot)
		if err := s.addExport(exports, export.Export{}, err); err != nil {
			return err
		}
		for _, t := range due {
			if s.Snapshot.Topic(t.Topic) != nil {
				transactions = append(transactions, export.Transaction{Transaction: t})
			}
		}

		exported, err := export.FromTransactions(ctx, s.Client, s.Snapshot, transactions, s.Dir)
		if err := s.addExport(exports, exported, err); err != nil {
			return err
		}
	}

	finished := lo.Filter(due, func(t txn.Transaction, _ int) bool { return s.mayDrop(exports, t.PartitionID) })
	s.State.Transactions.InDoubt = lo.Without(s.State.Transactions.InDoubt, finished...)
	return nil
}

// report copies all exported segments of this recovery to the run's export directory, and counts their records.
func (s *salvageRun) report(ctx context.Context, exports *exportResult) error {
	all := s.readableSegments(exports)
	if len(all.Segments) == 0 || len(exports.fresh.Segments) == 0 && s.ExportDir == "" {
		return nil
	}

	// MarkSalvaged, below, creates a file beside each segment. The paths of earlier exports come from the cluster's
	// configuration and are untrusted, so this run must not write there. Copy the segments to its own directory first.
	collected, err := all.CollectIn(ctx, s.Dir)
	if err != nil {
		return err
	}
	if err := s.State.Salvaged.Remember(collected); err != nil {
		return err
	}
	if err := s.summarize(ctx); err != nil {
		if !s.options.WriteOff || ctx.Err() != nil {
			return err
		}
		s.Operator.Notify(ExportUnreadable{Err: err})
	}

	finished := collected.Where(func(e export.Segment) bool { return s.isFinished(exports, e) })
	s.State.Exports.Forget(finished.IDs())
	if err := s.Store.Save(ctx); err != nil {
		return err
	}
	return finished.MarkSalvaged()
}

// summarize reads the run's directory as 'salvage show' does, and adds the result to the findings.
func (s *salvageRun) summarize(ctx context.Context) error {
	exported, err := export.Open(s.Dir)
	if err != nil {
		return err
	}
	partitions, err := exported.Summarize(ctx)
	if err != nil {
		return err
	}
	findings := s.Store.Findings
	findings.SetExport(s.State.Salvaged, partitions)

	// Lost offset commits are reported but not restored. The output that the consumers produced may have been lost too,
	// and restoring their commits would keep them from processing the input again.
	commits := group.Commits{}
	err = exported.ReadTopic(ctx, group.OffsetsTopic, commits.Add)
	groups := lo.Map(lo.Keys(commits), func(key group.Key, _ int) string { return key.Group })
	findings.LostCommits = slices.Sorted(slices.Values(lo.Union(findings.LostCommits, groups)))
	return err
}

// isFinished reports whether the recovery has completely processed a segment.
func (s *salvageRun) isFinished(exports *exportResult, e export.Segment) bool {
	if isTransactionState(e) {
		return !s.State.Transactions.MayHang
	}
	return s.mayDrop(exports, s.partitionOf(e.Origin))
}

package recovery

import (
	"context"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/recovery/export"
	"observer-patch/internal/cluster/recovery/group"
	"observer-patch/internal/cluster/recovery/txn"
)

func ofCoordinator(e export.Segment) bool { return e.Topic == txn.StateTopic }

// reachable returns all segments of this recovery that the run can read.
func (s *salvaging) reachable(sec *secured) export.Export { return sec.fresh.With(s.sources.reported) }

// exportTransactions exports the records that leaders still have, but have aborted because of the loss: the
// transactions in doubt, and the beginnings of the transactions that continue in an exported tail.
func (s *salvaging) exportTransactions(ctx context.Context, sec *secured) error {
	due := lo.Filter(s.state.Transactions.InDoubt, func(t txn.Transaction, _ int) bool {
		isReadable := s.leaderOf(t.PartitionID) != kafka.None
		isDeleted := s.snapshot.Topic(t.Topic) == nil
		return isDeleted || s.Selection.HasPartition(t.PartitionID) && (isReadable || s.options.WriteOff)
	})

	if !s.SkipExport {
		transactions, err := sec.fresh.SpanningTransactions(ctx, s.client, s.snapshot)
		if err := s.addExport(sec, export.Export{}, err); err != nil {
			return err
		}
		for _, t := range due {
			if s.snapshot.Topic(t.Topic) != nil {
				transactions = append(transactions, export.Transaction{Transaction: t})
			}
		}

		exported, err := export.FromTransactions(ctx, s.client, s.snapshot, transactions, s.dir)
		if err := s.addExport(sec, exported, err); err != nil {
			return err
		}
	}

	finished := lo.Filter(due, func(t txn.Transaction, _ int) bool { return s.mayDrop(sec, t.PartitionID) })
	s.state.Transactions.InDoubt = lo.Without(s.state.Transactions.InDoubt, finished...)
	return nil
}

// report collects the exports of this recovery in the run's directory, and counts the records there.
func (s *salvaging) report(ctx context.Context, sec *secured) error {
	all := s.reachable(sec)
	if len(all.Segments) == 0 || len(sec.fresh.Segments) == 0 && s.ExportDir == "" {
		return nil
	}

	// The other directories come from the notes, which are untrusted, so they are only read.
	collected, err := all.CollectIn(ctx, s.dir)
	if err != nil {
		return err
	}
	if err := s.state.Salvaged.Remember(collected); err != nil {
		return err
	}
	if err := s.summarize(ctx); err != nil {
		if !s.options.WriteOff || ctx.Err() != nil {
			return err
		}
		s.operator.Notify(ExportUnreadable{Err: err})
	}

	finished := collected.Where(func(e export.Segment) bool { return s.isFinished(sec, e) })
	s.state.Exports.Forget(finished.IDs())
	if err := s.store.Save(ctx); err != nil {
		return err
	}
	return finished.MarkSalvaged()
}

// summarize reads the run's directory as 'salvage show' does, and adds the result to the findings.
func (s *salvaging) summarize(ctx context.Context) error {
	exported, err := export.Open(s.dir)
	if err != nil {
		return err
	}
	partitions, err := exported.Summarize(ctx)
	if err != nil {
		return err
	}
	findings := s.store.Findings
	findings.SetExport(s.state.Salvaged, partitions)

	// Lost commits are reported and not restored, because the work that they stand for may be lost too.
	commits := group.Commits{}
	err = exported.ReadTopic(ctx, group.OffsetsTopic, commits.Add)
	groups := lo.Map(lo.Keys(commits), func(key group.Key, _ int) string { return key.Group })
	findings.LostCommits = slices.Sorted(slices.Values(lo.Union(findings.LostCommits, groups)))
	return err
}

// isFinished reports whether the recovery has no more use for a segment.
func (s *salvaging) isFinished(sec *secured, e export.Segment) bool {
	if ofCoordinator(e) {
		return !s.state.Transactions.MayHang
	}
	return s.mayDrop(sec, s.partitionOf(e.Origin))
}

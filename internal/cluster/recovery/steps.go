package recovery

import (
	"context"
	"time"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/recovery/txn"
)

// This file lists the steps of a failover and of a salvage, in order. Each step reads the plan, and may update the
// stored state. Results that later steps need are passed through local variables.

// steps returns the steps of a failover or an election. They restore writes, and leave the lost records to [Salvage].
func (e *election) steps(result *Result) []operate.Step {
	var (
		plan           operate.Plan
		began          time.Time
		now            *election // a copy of e that reflects the rollback of an interrupted run
		found          openTransactions
		gaps, writable *kafka.Snapshot
		waitErr        error
	)

	plan.Add("check for an interrupted run", func(ctx context.Context) (err error) {
		began = time.Now()
		now, err = e.undoInterruptedElection(ctx)
		return err
	})
	plan.Add("export endangered records", e.exportEndangered)
	plan.Add("store the plan", func(ctx context.Context) (err error) {
		found, err = now.storePlan(ctx)
		return err
	})

	plan.Add("change roles and settings", func(ctx context.Context) error {
		return e.undoOnFailure(ctx, now.configure(ctx))
	})
	plan.Add("elect leaders", func(ctx context.Context) (err error) {
		result.TransactionsEnded, err = now.electDataLeaders(ctx, found.open)
		return e.undoOnFailure(ctx, err)
	})
	// Elect the transaction coordinators only after the previous step has rewritten the lost commit and abort markers. A
	// marker applies to all open records of its producer. If a coordinator aborted a producer's latest transaction first,
	// it would also abort an earlier transaction whose commit marker was lost.
	plan.Add("elect transaction coordinators", func(ctx context.Context) (err error) {
		result.TransactionsEnded, err = now.electCoordinators(ctx, found, result.TransactionsEnded)
		return e.undoOnFailure(ctx, err)
	})

	// Writes work from here on, so a slow repair of consumer groups does not prolong the outage.
	plan.Add("check the offset gaps", func(ctx context.Context) (err error) {
		result.GapOutcome, gaps, err = now.confirmGaps(ctx)
		return e.undoOnFailure(ctx, err)
	})
	plan.Add("remove temporary settings", func(ctx context.Context) error { return e.undoOnFailure(ctx, e.rollBack(ctx)) })
	plan.Add("repair consumer groups", func(ctx context.Context) error {
		writable, waitErr = now.awaitWritable(ctx, e.selects)
		if writable == nil {
			return waitErr
		}
		result.Groups, result.FailedGroups = now.repairGroupsAfterElection(ctx, writable, gaps, found.open)
		return ctx.Err()
	})
	if e.isFailover() {
		plan.Add("balance the preferred leaders", func(ctx context.Context) error {
			// Writes do not depend on the balance, so a failure here must not fail the failover.
			if err := now.balancePreferred(ctx); err != nil && ctx.Err() == nil {
				e.operator.Notify(BalanceFailed{Reason: err})
			}
			return ctx.Err()
		})
	}
	plan.Add("check writes", func(ctx context.Context) error {
		if err := now.settleRegained(ctx); err != nil {
			return err
		}
		elected, err := operate.SnapshotAfterChange(ctx, e.client)
		if err != nil {
			return err
		}

		done := e.at(elected).checkWrites(ctx, began)
		result.ApplicationsAtRisk = done.AtRisk
		result.Recovery, err = e.at(elected).finish(ctx, done, waitErr)
		return err
	})
	return plan.Steps
}

// steps returns the steps of a salvage. They export the lost records and repair the cluster.
func (s *salvageRun) steps(result *Result) []operate.Step {
	var (
		plan        operate.Plan
		now         = s // replaced by a copy of s whenever a step takes a new snapshot
		exports     *exportResult
		following   []operate.DivergedReplica
		untruncated []Problem
		open        []txn.Open
	)

	plan.Add("check for an interrupted run", s.undoInterrupted)
	plan.Add("export and verify lost records", func(ctx context.Context) (err error) {
		exports, err = s.export(ctx)
		return err
	})
	plan.Add("record what was lost", func(ctx context.Context) error { return s.recordLoss(ctx, exports) })

	// Truncate before repairing transactions and groups. Those repairs write to partitions, and min.insync.replicas or
	// observer.max.lag.ms may block writes until the diverged replicas have caught up.
	plan.Add("truncate diverged replicas", func(ctx context.Context) (err error) {
		following, untruncated, err = s.truncate(ctx, exports)
		if err != nil {
			return err
		}
		now, err = s.refreshed(ctx)
		return err
	})
	plan.Add("end hanging transactions", func(ctx context.Context) (err error) {
		open, result.TransactionsEnded, err = now.repairTransactions(ctx, exports)
		return err
	})
	plan.Add("repair consumer groups", func(ctx context.Context) error {
		rewound, err := now.repairAndStoreGroups(ctx, exports, open)
		result.Groups = rewound.Changes
		result.FailedGroups = rewound.Failed
		return err
	})
	plan.Add("export aborted transactions", func(ctx context.Context) error {
		return now.exportTransactions(ctx, exports)
	})
	plan.Add("write the report", func(ctx context.Context) error { return now.report(ctx, exports) })

	plan.Add("copy replicas, one at a time", func(ctx context.Context) error { return now.copyReplicas(ctx, exports) })
	plan.Add("restore settings", func(ctx context.Context) (err error) {
		now, err = now.restoreSettings(ctx, following)
		return err
	})
	plan.Add("close the recovery", func(ctx context.Context) (err error) {
		// Brokers copy diverged records to files, and may have created more files during this run. If the export contains
		// their records, mark those files as exported, so that they do not keep the recovery open.
		now.settle(exports)
		result.Problems = firstProblems(exports.problems, untruncated)
		result.Report, result.Recovery, err = now.finish(ctx, result.Problems)
		return err
	})
	return plan.Steps
}

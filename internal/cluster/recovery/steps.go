package recovery

import (
	"context"
	"time"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/recovery/txn"
)

// All steps read the run's plan and snapshot, and update the stored state and the result. Whatever else one step
// leaves for another is a variable in this file.

// steps returns the steps of a failover or an election. They restore writes, and leave the lost records to [Salvage].
func (e *election) steps() []operate.Step {
	var (
		plan           operate.Plan
		began          time.Time
		transactions   transactionRepair
		gaps, writable *kafka.Snapshot
		waitErr        error
	)

	plan.Add("check for an interrupted run", func(ctx context.Context) error {
		began = time.Now()
		return e.undoInterruptedElection(ctx)
	})
	plan.Add("export endangered records", e.exportEndangered)
	plan.Add("store the plan", func(ctx context.Context) (err error) {
		transactions, err = e.storePlan(ctx)
		return err
	})

	plan.Add("change roles and settings", e.undoneOnFailure(e.configure))
	plan.Add("elect leaders", e.undoneOnFailure(func(ctx context.Context) error {
		return e.electApplications(ctx, &transactions)
	}))
	// Coordinators come last. While markers are missing, a coordinator that times out a producer's later transaction
	// would also end the earlier transaction, possibly with the wrong outcome.
	plan.Add("elect transaction coordinators", e.undoneOnFailure(func(ctx context.Context) error {
		return e.electCoordinators(ctx, &transactions)
	}))

	// Writes work from here on, so a slow repair of consumer groups does not prolong the outage.
	plan.Add("check the offset gaps", e.undoneOnFailure(func(ctx context.Context) (err error) {
		gaps, err = e.confirmGaps(ctx)
		return err
	}))
	plan.Add("remove temporary settings", e.undoneOnFailure(e.rollBack))
	plan.Add("repair consumer groups", func(ctx context.Context) error {
		writable, waitErr = e.awaitWritable(ctx, e.selects)
		if writable == nil {
			return waitErr
		}
		return e.repairGroupsAfterElection(ctx, writable, gaps, transactions.open)
	})
	plan.Add("check writes", func(ctx context.Context) error { return e.finish(ctx, began, waitErr) })
	return plan.Steps
}

// steps returns the steps of a salvage. They export the lost records and repair the cluster. Lost records are written
// to a topic only in the step that carries out decisions.
func (s *salvaging) steps() []operate.Step {
	var (
		plan      operate.Plan
		sec       = &secured{unexported: map[kafka.PartitionID]bool{}}
		following []operate.DivergedReplica
		open      []txn.Open
	)
	report := func(ctx context.Context) error { return s.report(ctx, sec) }
	decide := func(ctx context.Context) error { return s.decide(ctx, sec) }
	finish := func(ctx context.Context) error { return s.finish(ctx, sec) }

	if s.isWhole {
		plan.Add("update the incident report", report)
		plan.Add("carry out decisions", decide)
		plan.Add("store the decisions", finish)
		return plan.Steps
	}

	plan.Add("check for an interrupted run", s.undoInterrupted)
	plan.Add("export and verify lost records", func(ctx context.Context) (err error) {
		sec, err = s.export(ctx)
		return err
	})
	plan.Add("store the loss", func(ctx context.Context) error { return s.recordLoss(ctx, sec) })

	// Writes may depend on these replicas, through min.insync.replicas or a bound on the RPO.
	plan.Add("truncate diverged replicas", func(ctx context.Context) (err error) {
		following, err = s.truncate(ctx, sec)
		return err
	})
	plan.Add("end hanging transactions", func(ctx context.Context) (err error) {
		open, err = s.repairTransactions(ctx, sec)
		return err
	})
	plan.Add("repair consumer groups", func(ctx context.Context) error { return s.repairAndStoreGroups(ctx, open) })
	plan.Add("write the incident report", report)

	plan.Add("copy replicas, one at a time", func(ctx context.Context) error { return s.copyReplicas(ctx, sec) })
	plan.Add("restore settings", func(ctx context.Context) error { return s.restoreSettings(ctx, following) })
	plan.Add("carry out decisions", decide)
	plan.Add("close the recovery", finish)
	return plan.Steps
}

package recovery

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/recovery/group"
	"observer-patch/internal/cluster/recovery/state"
	"observer-patch/internal/cluster/recovery/triage"
	"observer-patch/internal/errkind"
	"observer-patch/internal/textutil"
)

// SalvageOptions control [Salvage].
type SalvageOptions struct {
	Options
	// LogDirs are searched for the files in which brokers save records before truncating them. The log directories of the
	// brokers on this host are searched in any case.
	LogDirs []string
	// WriteOff discards any lost records of the selected partitions that cannot be exported. Without a selection, it also
	// stops waiting for offline brokers. Groups and transactions are still repaired.
	WriteOff bool
	// EmptyObservers permits truncating observers that hold the only copy of a partition; see [triage.SoleCopies].
	EmptyObservers bool
	// RewindGroups lists the groups to rewind even if they are running, or have consumed since the loss.
	RewindGroups []string
	// Rate throttles truncated replicas as they catch up, and CopyRate throttles full copies. Both are in bytes per
	// second per broker, and 0 is unlimited. The run waits for throttled replicas.
	Rate, CopyRate int64
}

// Problem describes a partition that a run could not finish. The run continues with the other partitions.
type Problem struct {
	kafka.PartitionID
	Message string `json:"message"`
	err     error
}

func newProblem(id kafka.PartitionID, err error) Problem {
	return Problem{PartitionID: id, Message: err.Error(), err: err}
}

// salvageRun is one run of [Salvage]. Its own fields are the plan, and do not change once the steps have begun.
type salvageRun struct {
	*run
	options SalvageOptions
	sources sources
	// unblocking lists the lowered values of min.insync.replicas that are needed while replicas are copied.
	unblocking  []state.MinISR
	lostCommits group.Commits
	// lostUntil holds the ends of the lost records, unless brokers that may have more are missing.
	lostUntil state.Offsets
}

// Salvage exports the lost records that are accessible from this machine, and repairs replicas, consumer groups and
// transactions. It does not write the records to a topic. The snapshot must come from [kafka.Client.Inspect].
//
// The result is valid even with an error. It is not an error if the recovery stays open (see [Result.Recovery]),
// unless there are saved files, and the run could read no lost records.
func Salvage(
	ctx context.Context, client *kafka.Client, snapshot *kafka.Snapshot, o SalvageOptions, operator Operator,
) (result Result, err error) {
	if o.SkipExport && !o.WriteOff {
		return result, errkind.Invalid.Errorf("--skip-export discards the lost records, so it needs --write-off")
	}
	if both := lo.Intersect(o.SkipGroups, o.RewindGroups); len(both) > 0 {
		return result, errkind.Invalid.Errorf("group %q is given to both --rewind-group and --skip-group", both[0])
	}

	r, err := newRun(ctx, client, snapshot, o.Options, operator, &result)
	if err != nil {
		return result, err
	}

	s := &salvageRun{run: r, options: o}
	if err := s.checkNotInterrupted(); err != nil {
		return result, err
	}
	if s.sources, err = s.findSources(ctx); err != nil {
		return result, err
	}
	result.Diverged = lo.Map(s.sources.diverged, compare)
	result.Copies = lo.Map(s.sources.copied, s.fullCopy)

	if err := s.checkSoleCopies(); err != nil {
		return result, err
	}

	open, _ := state.Assess(s.snapshot) // cannot fail, because newRun has read the same state
	if open == nil && s.sources.isEmpty() {
		s.operator.Notify(NothingToSalvage{})
		return result, s.sources.uncompared
	}

	plan, err := s.plan(ctx)
	if err != nil {
		return result, err
	}

	s.state.Phase = state.Salvaging
	err = s.approve(ctx, Proposal{Salvage: plan, Undo: s.plannedUndo()},
		operate.Plan{Question: plan.question(), Steps: s.steps(plan.Groups.names)})
	if s.DryRun {
		result.Groups = plan.Groups.Changes
		s.adviseAfterDryRun(plan.Records.Outstanding)
	}
	if elsewhere := plan.Records.Elsewhere; err == nil && len(elsewhere) > 0 && !s.DryRun {
		err = fmt.Errorf("nothing was exported, because this host cannot read the saved files of %s; run the command on "+
			"the broker's host as the broker's user, or pass a copy of the files with --log-dir", textutil.Brokers(elsewhere))
	}
	return result, cmp.Or(err, result.unfinishedError(), s.sources.uncompared)
}

// steps returns the steps of a salvage. They export the lost records and repair the cluster.
func (s *salvageRun) steps(groups []string) []operate.Step {
	var (
		plan        operate.Plan
		exports     *exportResult
		following   []triage.DivergedReplica
		untruncated []Problem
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
		return s.refresh(ctx)
	})
	plan.Add("end hanging transactions", func(ctx context.Context) error { return s.repairTransactions(ctx, exports) })
	plan.Add("repair consumer groups", func(ctx context.Context) error { return s.repairGroups(ctx, groups) })
	plan.Add("export aborted transactions", func(ctx context.Context) error { return s.exportTransactions(ctx, exports) })
	plan.Add("write the report", func(ctx context.Context) error { return s.report(ctx, exports) })

	plan.Add("copy replicas, one at a time", func(ctx context.Context) error { return s.copyReplicas(ctx, exports) })
	plan.Add("restore settings", func(ctx context.Context) error { return s.restoreSettings(ctx, following) })
	plan.Add("close the recovery", func(ctx context.Context) (err error) {
		// Brokers copy diverged records to files, and may have created more files during this run. If the export contains
		// their records, mark those files as exported, so that they do not keep the recovery open.
		s.settle(exports)
		s.result.Problems = firstProblems(exports.problems, untruncated)
		s.result.Report, s.result.Recovery, err = s.finish(ctx, s.result.Problems)
		return err
	})
	return plan.Steps
}

// refresh replaces the run's snapshot with a current one.
func (s *salvageRun) refresh(ctx context.Context) error {
	snapshot, err := s.client.Inspect(ctx)
	if err == nil {
		s.use(snapshot)
	}
	return err
}

// checkNotInterrupted refuses while an interrupted failover still has leaders to elect. Once all are elected, the
// salvage can finish the failover's remaining work.
func (s *salvageRun) checkNotInterrupted() error {
	// After a quorum recovery, refuse a write-off while leaders can still be elected. The write-off could close the
	// recovery, which clears QuorumRecovered. A later election would then assume that the old leaders have stopped when
	// their leases expire, although the old controllers may still renew those leases.
	electable := func(e triage.Election) bool { return e.Leader != kafka.None }
	if s.state.QuorumRecovered && s.options.WriteOff && slices.ContainsFunc(triage.PlanElections(s.snapshot), electable) {
		return advice.Refusef("the quorum was recovered, and partitions have no leader yet; first follow the steps in %s",
			advice.Step{Kind: advice.Status})
	}
	if s.state.Running == nil {
		return nil
	}
	if len(s.state.Rewinds.Held) > 0 && s.state.Outstanding(s.snapshot, s.store.Settled).DueElection(s.snapshot) != nil {
		return advice.Refusef("an earlier command still holds clients for its repairs; resume it with %s",
			s.state.Running.Step())
	}
	if s.options.WriteOff && !s.failoverHasCandidates(s.snapshot) {
		return nil
	}

	for p := range health.Partitions(s.snapshot) {
		if _, truncated := s.state.TruncationOffsets.Get(p.PartitionID()); truncated && !p.HasLeader() {
			return advice.Refusef("an earlier command has not finished, and %s has no leader; resume it with %s",
				p.Name(), s.state.Running.Step())
		}
	}
	return nil
}

// writesOffBrokers reports whether the run stops waiting for the brokers that are offline.
func (s *salvageRun) writesOffBrokers() bool { return s.options.WriteOff && len(s.Selection) == 0 }

// firstProblems returns the first problem of each partition, sorted by partition.
func firstProblems(ofSteps ...[]Problem) []Problem {
	first := lo.UniqBy(slices.Concat(ofSteps...), func(p Problem) kafka.PartitionID { return p.PartitionID })
	slices.SortFunc(first, func(a, b Problem) int { return a.Compare(b.PartitionID) })
	return first
}

// finish stops waiting for the brokers that have returned and need no further export or repair. It closes the recovery
// if no work remains.
func (s *salvageRun) finish(ctx context.Context, problems []Problem) (*state.Report, *state.Outstanding, error) {
	s.store.Settled.Prune(s.snapshot)

	open := s.state.Outstanding(s.snapshot, s.store.Settled)
	s.state.WrittenOff = open.WrittenOff
	needed := slices.Concat(open.Awaited, open.SavingBrokers(), open.Stale)
	for _, p := range s.snapshot.Partitions() {
		for _, log := range p.Logs {
			if log.Diverged {
				needed = append(needed, log.Broker)
			}
		}
	}
	s.state.Brokers = sortedSet(lo.Intersect(s.state.Brokers, needed))

	report := s.store.Findings.Report(s.snapshot, s.state, s.store.Settled)
	report.Phase = state.Waiting
	if open.Finished() {
		report.Phase = state.Finished
	}
	s.operator.Notify(Reported{Report: report, Problems: problems})

	open, err := s.conclude(ctx)
	if err == nil {
		s.adviseAfterSalvage(open, problems)
	}
	return report, open, err
}

// unfinishedError describes the first partition or group that the run has failed on. It returns nil if there is none.
func (r Result) unfinishedError() error {
	if len(r.Problems) > 0 {
		first := r.Problems[0]
		return fmt.Errorf("%s left unfinished, such as %s: %w",
			textutil.Count(len(r.Problems), "partition"), first.PartitionID, first.err)
	}

	if failed := slices.Sorted(maps.Keys(r.FailedGroups)); len(failed) > 0 {
		return fmt.Errorf("group %q is not rewound: %s. Stop its consumers and run this command again, or add --skip-group",
			failed[0], r.FailedGroups[failed[0]])
	}
	return nil
}

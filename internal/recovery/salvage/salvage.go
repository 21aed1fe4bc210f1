// Package salvage exports the records that a failover or a leader has lost, returns the diverged replicas to service,
// and closes the recovery. Package recovery explains the terms. Begin with [salvageRun.steps].
package salvage

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/group"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/triage"
	"observer-patch/internal/errkind"
	"observer-patch/internal/recovery"
	"observer-patch/internal/recovery/state"
	"observer-patch/internal/recovery/store"
	"observer-patch/internal/textutil"
)

// Options control [Run].
type Options struct {
	recovery.Options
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

// Result is what a run has found and done.
type Result struct {
	recovery.Result
	Salvaged
}

// Salvaged describes the lost records and their replicas.
type Salvaged struct {
	// Diverged lists the diverged replicas that the run has found.
	Diverged []Divergence `json:"diverged,omitempty"`
	// Copies lists the replicas that cannot be truncated in place.
	Copies []FullCopy `json:"fullCopies,omitempty"`
	// Report describes the recovery after the run, and Problems lists what the run has left unfinished.
	Report   *store.Report `json:"report,omitempty"`
	Problems []Problem     `json:"problems,omitempty"`
	// LateRewinds lists the rewinds that are made only on request.
	LateRewinds []LateRewind `json:"lateRewinds,omitempty"`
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

// salvageRun is one run of [Run]. Its own fields are the plan, and do not change once the steps have begun.
type salvageRun struct {
	*recovery.Run
	result  *Result
	options Options
	sources sources
	// unblocking lists the lowered values of min.insync.replicas that are needed while replicas are copied.
	unblocking  []operate.MinISR
	lostCommits group.Commits
	// lostUntil holds the ends of the lost records, unless brokers that may have more are missing.
	lostUntil state.Offsets
}

// Run exports the lost records that are accessible from this machine, and repairs replicas, consumer groups and
// transactions. It does not write the records to a topic. The snapshot must come from [kafka.Client.Inspect].
//
// The result is valid even with an error. It is not an error if the recovery stays open (see
// [recovery.Result.Recovery]), unless there are saved files, and the run could read no lost records.
func Run(
	ctx context.Context, client *kafka.Client, snapshot *kafka.Snapshot, o Options, operator recovery.Operator,
) (result Result, err error) {
	if o.SkipExport && !o.WriteOff {
		return result, errkind.Invalid.Errorf("--skip-export discards the lost records, so it needs --write-off")
	}
	if both := lo.Intersect(o.SkipGroups, o.RewindGroups); len(both) > 0 {
		return result, errkind.Invalid.Errorf("group %q is given to both --rewind-group and --skip-group", both[0])
	}

	r, err := recovery.Open(ctx, client, snapshot, o.Options, operator, &result.Result)
	if err != nil {
		return result, err
	}

	s := &salvageRun{Run: r, result: &result, options: o}
	if err := s.checkNoElectionDue(); err != nil {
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

	open, _ := state.Assess(s.Snapshot) // cannot fail, because Open has read the same state
	if open == nil && s.sources.isEmpty() {
		s.Operator.Notify(NothingToSalvage{})
		return result, s.sources.uncompared
	}

	plan, err := s.plan(ctx)
	if err != nil {
		return result, err
	}

	s.State.Phase = state.Salvaging
	question := "Go ahead?"
	if o.WriteOff {
		question = "Write off these records?"
	}
	if err := s.Snapshot.CheckAllVisible(); err != nil && s.Store.HasUnseenTopics() {
		return result, err // the run would close the recovery as if those topics had been deleted
	}
	err = s.Approve(ctx, plan, operate.Plan{Question: question, Steps: s.steps(plan.Groups.names)})
	if s.DryRun {
		result.Groups = plan.Groups.Changes
		s.adviseAfterDryRun(plan.Records.Outstanding)
	}
	if elsewhere := plan.Records.Elsewhere; err == nil && len(elsewhere) > 0 && !s.DryRun {
		err = fmt.Errorf("nothing was exported, because this host cannot read the saved files of %s; run the command on "+
			"the broker's host as the broker's user, or pass a copy of the files with --log-dir", textutil.Brokers(elsewhere))
	}
	return result, cmp.Or(err, result.PublishedError(), result.unfinishedError(), s.sources.uncompared)
}

// steps returns the steps of a salvage. They export the lost records and repair the cluster.
func (s *salvageRun) steps(groups []string) []operate.Step {
	var (
		plan        operate.Plan
		exports     *exportResult
		following   []triage.DivergedReplica
		untruncated []Problem
	)

	plan.Add("check for an interrupted run", s.Store.TakeOver)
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
		s.result.Report, err = s.finish(ctx, s.result.Problems)
		return err
	})
	return plan.Steps
}

// refresh replaces the run's snapshot with a current one.
func (s *salvageRun) refresh(ctx context.Context) error {
	snapshot, err := s.Client.Inspect(ctx)
	if err == nil {
		s.Use(snapshot)
	}
	return err
}

// checkNoElectionDue refuses while an election must come first. Once all leaders are elected, the salvage can finish
// the remaining work of an interrupted failover.
func (s *salvageRun) checkNoElectionDue() error {
	// A write-off could close the recovery, and so forget that the quorum was recovered. A later election would then trust
	// the old leaders' leases, although the old controllers may still renew them.
	electable := func(e triage.Election) bool { return e.Leader != kafka.None }
	if s.State.QuorumRecovered && s.options.WriteOff && slices.ContainsFunc(triage.PlanElections(s.Snapshot), electable) {
		return advice.Refusef("the quorum was recovered, and partitions have no leader yet; first follow the steps in %s",
			advice.Step{Kind: advice.Status})
	}

	failover := s.State.Running
	if failover == nil {
		return nil
	}

	// Only the failover can rewind groups under its hold. The salvage would end the hold, and make those rewinds late.
	canResume := s.State.Outstanding(s.Snapshot, s.Store.Settled).DueElection(s.Snapshot) != nil
	if canResume && s.Admission.HasPlanned() {
		return advice.Refusef("an earlier command still holds clients for its repairs; resume it with %s", failover.Step())
	}

	// A write-off may abandon a planned election, but only if no replica in the failover's site could win it.
	for p := range health.Partitions(s.Snapshot) {
		_, isPlanned := s.State.TruncationOffsets.Get(p.PartitionID())
		canWin := func(b int32) bool {
			return !p.IsOffline(b) && slices.Contains(failover.Racks, s.Snapshot.Broker(b).Rack)
		}
		isAbandoned := s.options.WriteOff && !slices.ContainsFunc(p.Replicas, canWin)
		if isPlanned && !p.HasLeader() && !isAbandoned {
			return advice.Refusef("an earlier command has not finished, and %s has no leader; resume it with %s",
				p.Name(), failover.Step())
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
func (s *salvageRun) finish(ctx context.Context, problems []Problem) (*store.Report, error) {
	s.Store.Settled.Prune(s.Snapshot)

	open := s.State.Outstanding(s.Snapshot, s.Store.Settled)
	s.State.WrittenOff = open.WrittenOff
	needed := slices.Concat(open.Awaited, open.SavingBrokers(), open.Stale)
	for _, replica := range state.Diverged(s.Snapshot) {
		needed = append(needed, replica.Broker)
	}
	s.State.Brokers = lo.Filter(s.State.Brokers, func(b int32, _ int) bool { return slices.Contains(needed, b) })

	report := s.Store.Findings.Report(s.Snapshot, s.State, s.Store.Settled)
	report.Phase = state.Waiting
	if open.Finished() {
		report.Phase = state.Finished
	}
	s.Operator.Notify(Reported{Report: report, Problems: problems})

	err := s.Conclude(ctx)
	if err == nil {
		s.adviseAfterSalvage(s.result.Recovery, problems)
	}
	return report, err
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

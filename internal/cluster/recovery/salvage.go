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
	"observer-patch/internal/cluster/recovery/state"
	"observer-patch/internal/errkind"
	"observer-patch/internal/textutil"
)

// SalvageOptions control [Salvage].
type SalvageOptions struct {
	Options
	// Decisions say what to do with each topic's lost records. Without a decision, no lost record is written to a
	// topic.
	Decisions Decisions
	// LogDirs are searched for saved files, in addition to the log directories of the brokers on this host.
	LogDirs []string
	// WriteOff gives up the records of the selected partitions that cannot be exported. Without a selection, it also
	// stops waiting for offline brokers. Groups and transactions are still repaired.
	WriteOff bool
	// EmptyObservers permits truncating the observers of [operate.SoleCopies].
	EmptyObservers bool
	// Rate throttles truncated replicas as they catch up, and CopyRate throttles full copies. Both are in bytes per
	// second per broker, and 0 is unlimited. The run waits for throttled replicas.
	Rate, CopyRate int64
}

// Problem is a partition that a run has left unfinished, while it went on with the others.
type Problem struct {
	kafka.PartitionID
	Message string `json:"message"`
}

// salvaging is a run of [Salvage].
type salvaging struct {
	*run
	options SalvageOptions
	sources sources
	// isWhole is set if the cluster needs no repair, so that the run only carries out decisions.
	isWhole bool
	// orders are the decisions, by topic.
	orders map[string]Order
	// unblocking has the values of min.insync.replicas that the full copies need.
	unblocking []state.MinISR

	// problems are the partitions that any step has left unfinished.
	problems map[kafka.PartitionID]error
}

// Salvage secures the records that leaders have lost, makes the cluster whole again, and carries out the decisions of
// the topics' owners, as far as this machine can. The snapshot must come from [kafka.Client.Inspect].
//
// The result is valid even with an error. That the recovery stays open is no error; see [Result.Recovery].
func Salvage(
	ctx context.Context, client *kafka.Client, snapshot *kafka.Snapshot, o SalvageOptions, operator Operator,
) (Result, error) {
	if o.SkipExport && !o.WriteOff {
		return Result{}, errkind.Invalid.Errorf("--skip-export gives up the lost records, so it needs --write-off")
	}

	r, err := newRun(client, snapshot, o.Options, operator)
	if err != nil {
		return Result{}, err
	}

	s := &salvaging{
		run:      r,
		options:  o,
		problems: map[kafka.PartitionID]error{},
	}
	err = s.perform(ctx)
	return r.result, err
}

func (s *salvaging) perform(ctx context.Context) (err error) {
	if err := s.checkNotInterrupted(); err != nil {
		return err
	}
	if s.sources, err = s.findSources(ctx); err != nil {
		return err
	}
	if err := s.checkSoleCopies(); err != nil {
		return err
	}
	if s.orders, err = s.resolveDecisions(); err != nil {
		return err
	}

	open, _ := state.Assess(s.snapshot) // newRun has read the same notes
	s.isWhole = open == nil && s.sources.isEmpty()
	if s.isWhole && len(s.orders) == 0 {
		s.operator.Notify(NothingToSalvage{})
		s.adviseToContinue(s.incident.Steps()...)
		return s.sources.uncompared
	}

	proposal, err := s.plan(ctx)
	if err != nil {
		return err
	}
	if err := s.checkCapacity(); err != nil {
		return err
	}

	if s.DryRun {
		if err := s.checkOrders(ctx); err != nil {
			return err
		}
	}

	s.state.Phase = state.Salvaging
	done, err := s.approve(ctx, proposal, s.steps()...)
	if s.DryRun {
		s.adviseAfterDryRun(proposal.Salvage.Outstanding)
	}
	if !done {
		return cmp.Or(err, s.sources.uncompared)
	}

	s.adviseAfterSalvage()
	return cmp.Or(s.unfinishedError(), s.sources.uncompared)
}

// checkNotInterrupted refuses while an interrupted failover still has leaders to elect. Once all are elected, the
// salvage can finish the failover's remaining work.
func (s *salvaging) checkNotInterrupted() error {
	// Closing the recovery would let a later election trust the leases again.
	electable := func(e operate.Election) bool { return e.Leader != kafka.None }
	if s.state.QuorumRecovered && s.options.WriteOff && slices.ContainsFunc(operate.PlanElections(s.snapshot), electable) {
		return advice.Refusef("the quorum was recovered, and partitions have no leader yet; first do what %s shows",
			advice.Step{Kind: advice.Status})
	}
	if s.state.Running == nil || s.options.WriteOff {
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

// plan describes the run. It changes the state only in memory.
func (s *salvaging) plan(ctx context.Context) (Proposal, error) {
	s.state.Phase = state.Waiting
	s.state.Running = nil
	s.rewindBeyondGaps()
	s.unblocking = s.planUnblocking()

	plan := &SalvagePlan{
		Outstanding: s.state.Outstanding(s.snapshot, s.store.Settled),
		Topics:      s.sources.topics(),
		Diverged:    s.result.Diverged,
		Files:       s.sources.files,
		InPlace:     len(s.sources.inPlace),
		Copies:      s.result.Copies,
		CopyRate:    s.options.CopyRate,
		Unblocking:  s.unblocking,
		MinISR:      s.state.MinISR,
		MaxLag:      remaining(s.snapshot, state.TemporaryOverrides{Config: s.state.MaxLag}, false).Config,
		WriteOff:    s.options.WriteOff,
	}
	for _, topic := range slices.Sorted(maps.Keys(s.orders)) {
		plan.Orders = append(plan.Orders, s.orders[topic])
	}
	s.result.Offsets = plan.Outstanding.Offsets

	var err error
	if plan.Groups, err = s.planRewinds(ctx); err != nil {
		return Proposal{}, err
	}
	if s.DryRun {
		s.result.Groups = plan.Groups.Changes
	}

	return Proposal{Salvage: plan, Undo: s.plannedUndo(), ExportDir: lo.Ternary(s.SkipExport, "", s.dir)}, nil
}

// givesUpBrokers reports whether the run stops waiting for the brokers that are offline.
func (s *salvaging) givesUpBrokers() bool { return s.options.WriteOff && len(s.Selection) == 0 }

// fail leaves a partition unfinished. The first reason is the one that is reported.
func (s *salvaging) fail(id kafka.PartitionID, err error) {
	s.problems[id] = cmp.Or(s.problems[id], err)
}

// finish stops waiting for the brokers that have shown all their records, and closes the recovery if nothing is left.
func (s *salvaging) finish(ctx context.Context, sec *secured) error {
	s.settle(sec)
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

	for _, id := range slices.SortedFunc(maps.Keys(s.problems), kafka.PartitionID.Compare) {
		s.result.Problems = append(s.result.Problems, Problem{PartitionID: id, Message: s.problems[id].Error()})
	}

	report, err := s.incident.Report(s.snapshot, s.state, s.store.Settled)
	if err != nil {
		return err
	}
	s.result.Incident = report.Topics
	s.operator.Notify(Reported{Report: report, Problems: s.result.Problems})

	return s.conclude(ctx)
}

// unfinishedError describes the first partition or group that the run has failed on. It returns nil if there is none.
func (s *salvaging) unfinishedError() error {
	if problems := s.result.Problems; len(problems) > 0 {
		first := problems[0].PartitionID
		return fmt.Errorf("%s left unfinished, such as %s: %w",
			textutil.Count(len(problems), "partition"), first, s.problems[first])
	}

	if failed := slices.Sorted(maps.Keys(s.result.FailedGroups)); len(failed) > 0 {
		return fmt.Errorf("group %q is not rewound: %s. Stop its consumers and run this command again, or add --skip-group",
			failed[0], s.result.FailedGroups[failed[0]])
	}
	return nil
}

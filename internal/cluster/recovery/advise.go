package recovery

import (
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/recovery/state"
	"observer-patch/internal/cluster/recovery/triage"
	"observer-patch/internal/textutil"
)

// This file chooses the next steps that a failover or a salvage recommends to the operator. A parameter named open
// holds the work that the recovery still has to do, and is nil if no work is left. A broker is "written off" once the
// operator has declared it permanently lost.

func (r *run) advise(alternatives ...advice.Procedure) {
	r.operator.Notify(Advised{Alternatives: triage.Complete(r.snapshot, alternatives)})
}

func (r *run) adviseToContinue(steps ...advice.Step) {
	steps, alternatives := advice.SplitWriteOff(steps)
	if len(steps) > 0 {
		alternatives = slices.Insert(alternatives, 0, advice.Procedure{Goal: advice.Continue, Steps: steps})
	}
	if len(alternatives) > 0 {
		r.advise(alternatives...)
	}
}

// salvageStep returns a step that runs 'salvage' with this run's selection and export directory.
func (r *run) salvageStep(forecast advice.Forecast) advice.Step {
	targets := advice.Targets{Partitions: r.Selection, Path: r.ExportDir}
	return advice.Step{Kind: advice.Salvage, Targets: targets, Forecast: forecast}
}

// nextSteps returns the steps that advance the recovery. The first step normally starts the offline brokers that the
// recovery waits for, and any of the given brokers that are offline.
func (r *run) nextSteps(open *state.Outstanding, needed ...int32) []advice.Step {
	if due := open.DueElection(r.snapshot); due != nil {
		return due
	}

	// If a partition has a live replica but no leader, do not advise starting the old brokers, because they would lead the
	// partition again, perhaps with empty disks. Advise 'status', which helps the operator choose between restarting the
	// old brokers and electing the live replica.
	for p := range health.Partitions(r.snapshot) {
		if !p.HasLeader() && !lo.EveryBy(p.Replicas, p.IsOffline) {
			return []advice.Step{{Kind: advice.Status}}
		}
	}

	steps := r.startStopped(open, slices.Concat(open.Awaited, needed), advice.ReplicatesNewLeaders)
	diverged, _ := triage.DivergedReplicas(r.snapshot, nil)
	if len(triage.SoleCopies(diverged, r.state)) > 0 { // salvage would refuse; see checkSoleCopies
		return append(steps, advice.Step{Kind: advice.Status})
	}

	if len(open.WrittenOff) > 0 {
		steps = append(steps, advice.Step{Kind: advice.Status, Forecast: advice.Forecast{Effect: advice.ShowsReplacement}})
	}

	// The remaining work may need partitions that accept writes. If writes still fail after this run, repeating the run
	// would not help, so advise 'status', which shows the cause.
	if len(steps) == 0 && health.AvailabilityOf(r.snapshot).Failing > 0 {
		steps = append(steps, advice.Step{Kind: advice.Status})
	}
	return append(steps, open.Steps(r.snapshot)...)
}

func (f *failover) adviseAfterElection(open *state.Outstanding) {
	if open == nil {
		return
	}

	// If the lost site has already returned, its disks may be empty. The next step then depends on a comparison of the
	// logs, which 'status' performs.
	isBack := len(open.Awaited) > 0 && len(lo.Reject(open.Awaited, f.isAlive)) == 0
	changedNothing := len(f.plan.site.Topics)+len(f.plan.possible) == 0
	if isBack || changedNothing && open.Interrupted == nil {
		f.adviseToContinue(advice.Step{Kind: advice.Status})
		return
	}

	// Seconds after an outage, it is too early to advise writing off the offline brokers as lost. Show what to do after
	// they return instead.
	steps, writeOff := advice.SplitWriteOff(f.nextSteps(open))
	if len(writeOff) > 0 {
		steps = append(steps, open.DivergenceStep(f.snapshot))
	}
	f.adviseToContinue(steps...)
}

func (s *salvageRun) adviseAfterDryRun(open *state.Outstanding) {
	// adviseOnDiverged may suggest electing the diverged replicas. After a failover, those replicas are the old leaders,
	// so electing them would undo the failover.
	failedOver, _ := operate.NeedsFailback(s.snapshot)
	if len(s.sources.diverged) > 0 && (!failedOver || len(s.state.Brokers) == 0) {
		s.adviseOnDiverged(open)
	}

	if s.sources.isEmpty() {
		s.adviseToContinue(s.nextSteps(open)...)
	}
}

func (s *salvageRun) adviseAfterSalvage(open *state.Outstanding, problems []Problem) {
	// Repeating the command would not solve these problems. The run's error already says what to do.
	if len(problems) > 0 && open != nil {
		return
	}

	if open != nil {
		s.adviseToContinue(s.nextSteps(open, triage.BlockingBrokers(s.snapshot, s.sources.copied)...)...)
		return
	}

	saving := s.snapshot.BrokersWhere(func(b kafka.Broker) bool { return len(s.snapshot.States[b.ID].Saved) > 0 })
	s.operator.Notify(Closed{Saving: saving, LacksVoters: state.LacksVoters(s.snapshot)})

	needsFailback, _ := operate.NeedsFailback(s.snapshot)
	allOnline := lo.EveryBy(s.snapshot.Brokers, func(b kafka.Broker) bool { return b.Alive })
	if health.AvailabilityOf(s.snapshot).Failing > 0 {
		s.adviseToContinue(advice.Step{Kind: advice.Status})
		return
	}

	var steps []advice.Step
	if exports := s.store.Findings.Exports; s.state.Regained && len(exports) > 0 {
		steps = append(steps, advice.CopyBackStep(exports[len(exports)-1].Dir))
	}
	if needsFailback && allOnline && operate.CheckFailback(s.snapshot) == nil {
		steps = append(steps, advice.FailbackStep())
	} else if needsFailback {
		steps = append(steps, advice.Step{Kind: advice.Status, Forecast: advice.Forecast{Effect: advice.ShowsFailback}})
	}
	s.adviseToContinue(steps...)
}

// startStopped returns a step that starts the given brokers, leaving out any that are online or written off. It returns
// nil if no broker is left.
func (r *run) startStopped(open *state.Outstanding, brokers []int32, effect advice.Effect) []advice.Step {
	brokers = slices.DeleteFunc(slices.Clone(brokers), r.state.HasWrittenOff)
	stopped := r.snapshot.BrokersWhere(func(b kafka.Broker) bool { return !b.Alive && slices.Contains(brokers, b.ID) })
	if len(stopped) == 0 {
		return nil
	}
	return []advice.Step{{
		Kind:     advice.StartBrokers,
		Targets:  advice.Targets{Brokers: stopped},
		Forecast: advice.Forecast{Condition: open.StartCondition(), Effect: effect},
	}}
}

// adviseOnDiverged advises how to recover the records that only diverged observers contain. The first alternative is to
// export the records, so that they can be produced again at new offsets. The second, which is not always possible, is
// to elect the observers, so that the records keep their original offsets.
func (s *salvageRun) adviseOnDiverged(open *state.Outstanding) {
	salvage := s.salvageStep(advice.Forecast{Effect: advice.RecoversRecords})
	if s.options.EmptyObservers {
		salvage.Targets.EmptyObservers = true
		salvage.Forecast.Effect = advice.EmptiesObservers
	}
	start := s.startStopped(open, triage.BlockingBrokers(s.snapshot, s.sources.copied), advice.EnablesRebuild)
	alternatives := []advice.Procedure{{Goal: advice.RecoverAtNewOffsets, Steps: append(start, salvage)}}

	scope := advice.Targets{Partitions: s.Selection, Path: s.dir}
	if steps := triage.ElectDiverged(s.snapshot, s.sources.diverged, scope); steps != nil {
		alternatives = append(alternatives, advice.Procedure{Goal: advice.RestoreOffsets, Steps: steps})
	}
	s.advise(alternatives...)
}

// checkSoleCopies refuses to empty observers that hold the only copy of a partition's records. Only --empty-observers
// overrides this check; --yes does not.
func (s *salvageRun) checkSoleCopies() error {
	sole := triage.SoleCopies(s.sources.diverged, s.state)
	if len(sole) == 0 || s.options.EmptyObservers {
		return nil
	}

	s.advise(triage.KeepSoleCopies(s.snapshot, s.sources.diverged, advice.Targets{Partitions: s.Selection, Path: s.dir}))
	return advice.Refusef("only observers have the records of %s, and this would empty them. Follow the steps above; "+
		"with --empty-observers, only the export keeps the records", textutil.JoinFirst(sole))
}

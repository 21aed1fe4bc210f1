package salvage

import (
	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/recovery/rescue"
	"observer-patch/internal/recovery/roles"
	"observer-patch/internal/recovery/state"
	"observer-patch/internal/textutil"
)

// This file chooses the next steps that a salvage recommends. A parameter named open holds the work that the recovery
// still has to do, and is nil if no work is left.

func (s *salvageRun) adviseAfterDryRun(open *state.Outstanding) {
	// adviseOnDiverged may suggest electing the diverged replicas. After a failover, those replicas are the old leaders,
	// so electing them would undo the failover.
	failedOver, _ := operate.NeedsFailback(s.Snapshot)
	if len(s.sources.diverged) > 0 && (!failedOver || len(s.State.Brokers) == 0) {
		s.adviseOnDiverged(open)
	}

	if s.sources.isEmpty() {
		s.AdviseToContinue(s.NextSteps(open)...)
	}
}

func (s *salvageRun) adviseAfterSalvage(open *state.Outstanding, problems []Problem) {
	// Repeating the command would not solve these problems. The run's error already says what to do.
	if len(problems) > 0 && open != nil {
		return
	}

	if open != nil {
		s.AdviseToContinue(s.NextSteps(open, rescue.BlockingBrokers(s.Snapshot, s.sources.copied)...)...)
		return
	}

	saving := s.Snapshot.BrokersWhere(func(b kafka.Broker) bool { return len(s.Snapshot.States[b.ID].Saved) > 0 })
	s.Operator.Notify(Closed{Saving: saving, LacksVoters: state.LacksVoters(s.Snapshot)})

	needsFailback, _ := operate.NeedsFailback(s.Snapshot)
	allOnline := lo.EveryBy(s.Snapshot.Brokers, func(b kafka.Broker) bool { return b.Alive })
	if health.AvailabilityOf(s.Snapshot).Failing > 0 {
		s.AdviseToContinue(advice.Step{Kind: advice.Status})
		return
	}

	var steps []advice.Step
	if exports := s.Store.Findings.Exports; s.State.Regained && len(exports) > 0 {
		steps = append(steps, advice.CopyBackStep(exports[len(exports)-1].Dir))
	}
	if needsFailback && allOnline && roles.CheckFailback(s.Snapshot) == nil {
		steps = append(steps, advice.FailbackStep())
	} else if needsFailback {
		steps = append(steps, advice.Step{Kind: advice.Status, Forecast: advice.Forecast{Effect: advice.ShowsFailback}})
	}
	s.AdviseToContinue(steps...)
}

// adviseOnDiverged advises how to recover the records that only diverged observers contain. The first alternative is to
// export the records, so that they can be produced again at new offsets. The second, which is not always possible, is
// to elect the observers, so that the records keep their original offsets.
func (s *salvageRun) adviseOnDiverged(open *state.Outstanding) {
	salvage := advice.Step{Kind: advice.Salvage, Targets: advice.Targets{Partitions: s.Selection, Path: s.ExportDir}}
	salvage.Forecast.Effect = advice.RecoversRecords
	if s.options.EmptyObservers {
		salvage.Targets.EmptyObservers = true
		salvage.Forecast.Effect = advice.EmptiesObservers
	}
	start := s.StartStopped(open, rescue.BlockingBrokers(s.Snapshot, s.sources.copied), advice.EnablesRebuild)
	alternatives := []advice.Procedure{{Goal: advice.RecoverAtNewOffsets, Steps: append(start, salvage)}}

	scope := advice.Targets{Partitions: s.Selection, Path: s.Dir}
	if steps := rescue.ElectDiverged(s.Snapshot, s.sources.diverged, scope); steps != nil {
		alternatives = append(alternatives, advice.Procedure{Goal: advice.RestoreOffsets, Steps: steps})
	}
	s.Advise(alternatives...)
}

// checkSoleCopies refuses to empty observers that hold the only copy of a partition's records. Only --empty-observers
// overrides this check; --yes does not.
func (s *salvageRun) checkSoleCopies() error {
	sole := rescue.SoleCopies(s.sources.diverged, s.State)
	if len(sole) == 0 || s.options.EmptyObservers {
		return nil
	}

	s.Advise(rescue.KeepSoleCopies(s.Snapshot, s.sources.diverged, advice.Targets{Partitions: s.Selection, Path: s.Dir}))
	return advice.Refusef("only observers have the records of %s, and this would empty them. Follow the steps above; "+
		"with --empty-observers, only the export keeps the records", textutil.JoinFirst(sole))
}

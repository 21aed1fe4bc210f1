package rescue

import (
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/triage"
	"observer-patch/internal/recovery/state"
)

// SoleCopies is like [triage.SoleCopies], but omits the records that a failover has deliberately left behind. open may
// be nil.
func SoleCopies(diverged []triage.DivergedReplica, open *state.State) []string {
	return triage.SoleCopies(lo.Reject(diverged, func(d triage.DivergedReplica, _ int) bool {
		return open.LeftBehind(d.PartitionID, d.Observer, d.Leader)
	}))
}

// KeepSoleCopies returns the procedure that preserves the records found by [SoleCopies]. It elects the observers if
// possible, and otherwise exports their entire logs. The arguments are the same as for [ElectDiverged].
func KeepSoleCopies(s *kafka.Snapshot, diverged []triage.DivergedReplica, scope advice.Targets) advice.Procedure {
	steps := ElectDiverged(s, diverged, scope)
	if steps == nil {
		steps = ElectSoleCopies(s, diverged, scope.Path) // the other partitions must not prevent the rescue
	}
	if steps != nil {
		return advice.Procedure{Goal: advice.KeepSoleCopies, Steps: steps}
	}

	scope.EmptyObservers = true
	salvage := advice.Step{Kind: advice.Salvage, Targets: scope}
	salvage.Forecast.Effect = advice.EmptiesObservers
	return advice.Procedure{Goal: advice.RecoverAtNewOffsets, Steps: []advice.Step{salvage}}
}

// ElectSoleCopies is like [ElectDiverged], but selects only the partitions that [SoleCopies] finds. It leaves out those
// that cannot be elected during the same outage.
func ElectSoleCopies(s *kafka.Snapshot, diverged []triage.DivergedReplica, exportDir string) []advice.Step {
	open, _ := state.Load(s) // the caller reports a damaged note
	names := SoleCopies(diverged, open)
	scope := advice.Targets{Path: exportDir}
	var sole []triage.DivergedReplica
	var outage []int32
	for _, replicas := range lo.PartitionBy(diverged, triage.DivergedReplica.String) {
		larger, stopped := append(sole, replicas...), lo.Union(outage, CompetingBrokers(s, replicas))
		if slices.Contains(names, replicas[0].String()) && canStop(s, stopped, larger) {
			sole, outage = larger, stopped
			scope.Partitions = append(scope.Partitions, operate.PartitionArgument(replicas[0].PartitionID))
		}
	}

	steps := ElectDiverged(s, sole, scope)
	if steps != nil && len(scope.Partitions) < len(names) {
		return steps[:len(steps)-2] // omit the salvage and the copy, because salvage refuses while sole copies remain
	}
	return steps
}

// canStop reports whether the quorum and the diverged replicas stay online without the brokers.
func canStop(s *kafka.Snapshot, brokers []int32, diverged []triage.DivergedReplica) bool {
	stops := func(d triage.DivergedReplica) bool { return slices.Contains(brokers, d.Observer.Broker) }
	return health.QuorumSurvives(s, brokers) && !slices.ContainsFunc(diverged, stops)
}

// ElectDiverged returns the steps that make diverged observers the leaders, and keep the present leaders' records.
// The given targets specify the selected partitions and the export's directory.
//
// The other running replicas (the [CompetingBrokers]) must be shut down for the election. ElectDiverged returns nil if
// that is impossible, because the quorum needs those brokers or because they have diverged replicas themselves.
func ElectDiverged(s *kafka.Snapshot, diverged []triage.DivergedReplica, scope advice.Targets) []advice.Step {
	outage := CompetingBrokers(s, diverged)
	if len(diverged) == 0 || !canStop(s, outage, diverged) {
		return nil
	}

	export := advice.Step{Kind: advice.ExportBothSides, Targets: scope}
	export.Forecast.Condition = advice.AfterStoppingProducers

	election := advice.Step{Kind: advice.Elect, Targets: scope}
	election.Targets.Fenced = true
	election.Forecast.Effect = advice.ElectsObservers

	open, _ := state.Load(s) // the caller reports a damaged note
	reverts := revertCheck(s, open)
	selection := operate.Selector(slices.Concat(scope.Topics, scope.Partitions))
	election.Targets.Revert = slices.ContainsFunc(slices.Collect(health.Partitions(s)), func(p health.Partition) bool {
		mayRevert := func(l kafka.Log) bool { return !slices.Contains(outage, l.Broker) && reverts(p, l) }
		return selection.Selects(p) && lo.Every(outage, p.ISR) && slices.ContainsFunc(p.Logs, mayRevert)
	})

	survivor := s.Broker(diverged[0].Observer.Broker)
	steps := append([]advice.Step{export}, triage.DuringOutage(outage, survivor, election)...)
	salvage := advice.Step{Kind: advice.Salvage, Targets: advice.Targets{Path: scope.Path}}
	salvage.Forecast.Effect = advice.FinishesRecovery
	return append(steps, salvage, advice.CopyBackStep(scope.Path))
}

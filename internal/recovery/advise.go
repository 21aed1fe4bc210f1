package recovery

import (
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/triage"
	"observer-patch/internal/recovery/rescue"
	"observer-patch/internal/recovery/state"
)

// This file chooses the next steps that a failover or a salvage recommends to the operator. A parameter named open
// holds the work that the recovery still has to do, and is nil if no work is left. A broker is "written off" once the
// operator has declared it permanently lost.

// Advise recommends alternative procedures.
func (r *Run) Advise(alternatives ...advice.Procedure) {
	stored, _ := state.Load(r.Snapshot) // 'status' reports a damaged note
	history := rescue.HistoryOf(r.Snapshot, stored)
	r.Operator.Notify(Advised{Alternatives: triage.Complete(r.Snapshot, history, alternatives)})
}

// AdviseToContinue recommends steps. A write-off among them becomes an alternative to the others.
func (r *Run) AdviseToContinue(steps ...advice.Step) {
	steps, alternatives := advice.SplitWriteOff(steps)
	if len(steps) > 0 {
		alternatives = slices.Insert(alternatives, 0, advice.Procedure{Goal: advice.Continue, Steps: steps})
	}
	if len(alternatives) > 0 {
		r.Advise(alternatives...)
	}
}

// NextSteps returns the steps that advance the recovery. The first step normally starts the offline brokers that the
// recovery waits for, and any of the given brokers that are offline.
func (r *Run) NextSteps(open *state.Outstanding, needed ...int32) []advice.Step {
	if due := open.DueElection(r.Snapshot); due != nil {
		return due
	}

	// If a partition has no leader, do not advise starting the old brokers. One of them would lead it again, perhaps with
	// an empty disk, and the other replicas would follow. Advise 'status', which helps the operator choose.
	for p := range health.Partitions(r.Snapshot) {
		if !p.HasLeader() && len(p.Replicas) > 1 {
			return []advice.Step{{Kind: advice.Status}}
		}
	}

	steps := r.StartStopped(open, slices.Concat(open.Awaited, open.Blockers, needed), advice.ReplicatesNewLeaders)
	if len(steps) > 0 { // the later steps follow the start of these brokers
		open = new(*open)
		open.Blockers = lo.Without(open.Blockers, steps[0].Targets.Brokers...)
	}

	diverged, _ := triage.DivergedReplicas(r.Snapshot, nil)
	if len(rescue.SoleCopies(diverged, r.State)) > 0 { // salvage would refuse
		return append(steps, advice.Step{Kind: advice.Status})
	}

	if len(open.WrittenOff) > 0 {
		steps = append(steps, advice.Step{Kind: advice.Status, Forecast: advice.Forecast{Effect: advice.ShowsReplacement}})
	}

	// The remaining work may need partitions that accept writes. If writes still fail after this run, repeating the run
	// would not help, so advise 'status', which shows the cause.
	if len(steps) == 0 && health.AvailabilityOf(r.Snapshot).Failing > 0 {
		steps = append(steps, advice.Step{Kind: advice.Status})
	}
	return append(steps, open.Steps(r.Snapshot)...)
}

// StartStopped returns a step that starts the given brokers, leaving out any that are online or written off. It returns
// nil if no broker is left.
func (r *Run) StartStopped(open *state.Outstanding, brokers []int32, effect advice.Effect) []advice.Step {
	brokers = slices.DeleteFunc(slices.Clone(brokers), r.State.HasWrittenOff)
	stopped := r.Snapshot.BrokersWhere(func(b kafka.Broker) bool { return !b.Alive && slices.Contains(brokers, b.ID) })
	if len(stopped) == 0 {
		return nil
	}
	return []advice.Step{{
		Kind:     advice.StartBrokers,
		Targets:  advice.Targets{Brokers: stopped},
		Forecast: advice.Forecast{Condition: open.StartCondition(), Effect: effect},
	}}
}

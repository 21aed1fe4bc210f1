package elect

import (
	"net"
	"slices"
	"strconv"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/salvage"
	"observer-patch/internal/errkind"
)

func (r *run) advise(alternatives ...advice.Procedure) {
	r.result.Advice = alternatives
	r.operator.Notify(Advised{Alternatives: alternatives})
}

// adviseToContinue advises the steps, and then the replay of whatever was exported.
func (r *run) adviseToContinue(steps ...advice.Step) {
	_, err := salvage.Open(r.dir)
	// A damaged export still counts: the replay explains what is wrong with it.
	if errkind.Of(err) != errkind.Invalid {
		steps = append(steps, advice.ReplayStep(r.dir))
	}
	if len(steps) > 0 {
		r.advise(advice.Procedure{Goal: advice.Continue, Steps: steps})
	}
}

// startStopped returns the step that starts those of the brokers that are offline, if any is.
func (r *run) startStopped(brokers []int32, effect advice.Effect) []advice.Step {
	stopped := r.snapshot.BrokersWhere(func(b kafka.Broker) bool { return !b.Alive && slices.Contains(brokers, b.ID) })
	if len(stopped) == 0 {
		return nil
	}
	return []advice.Step{{
		Kind:     advice.StartBrokers,
		Targets:  advice.Targets{Brokers: stopped},
		Forecast: advice.Forecast{Effect: effect},
	}}
}

// duringOutage returns the steps that perform a step while the brokers are stopped.
func duringOutage(brokers []int32, step advice.Step) []advice.Step {
	return []advice.Step{
		{Kind: advice.StopBrokers, Targets: advice.Targets{Brokers: brokers}},
		step,
		{Kind: advice.StartBrokers, Targets: advice.Targets{Brokers: brokers}},
	}
}

// connectionVia returns the bootstrap server that keeps working when only the given broker is left.
func (r *run) connectionVia(broker int32) string {
	b := r.snapshot.Broker(broker)
	return net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
}

// adviseOnBlocked names the brokers that stand in the way of the best logs, unless the quorum needs them.
func (r *run) adviseOnBlocked(blocked []operate.Election) {
	first, found := lo.Find(blocked, func(e operate.Election) bool {
		return len(e.Stop) > 0 && health.QuorumSurvives(r.snapshot, e.Stop)
	})
	if !found {
		return
	}
	election := advice.Step{
		Kind:     advice.Elect,
		Targets:  advice.Targets{Via: r.connectionVia(first.Logs[0].Broker)},
		Forecast: advice.Forecast{Effect: advice.ElectsBestLog},
	}
	// One of these brokers may have the best log of another partition, which must not be elected while it is stopped.
	for _, e := range blocked {
		if slices.Equal(e.Stop, first.Stop) {
			election.Targets.Partitions = append(election.Targets.Partitions, e.String())
		}
	}
	r.advise(advice.Procedure{Goal: advice.Unblock, Steps: duringOutage(first.Stop, election)})
}

// adviseOnDiverged advises the ways to end up with the records of both sides.
func (r *run) adviseOnDiverged(diverged []operate.DivergedReplica) {
	r.operator.Notify(DivergenceFound{Replicas: r.compare(diverged)})
	atNewOffsets := r.recoverAtNewOffsets(diverged)
	observers := observersOf(diverged)
	outage := operate.CompetingBrokers(r.snapshot, diverged)
	losesQuorum := !health.QuorumSurvives(r.snapshot, outage)
	if losesQuorum || lo.Some(outage, observers) {
		r.advise(atNewOffsets)
		r.operator.Notify(OffsetsUnrestorable{Outage: outage, LosesQuorum: losesQuorum})
		return
	}
	r.advise(atNewOffsets, r.restoreOffsets(outage, observers[0]))
}

func (r *run) recoverAtNewOffsets(diverged []operate.DivergedReplica) advice.Procedure {
	steps := r.startStopped(operate.BlockingBrokers(r.snapshot, diverged), advice.EnablesRebuild)
	discard := advice.Step{
		Kind:     advice.DiscardDiverged,
		Targets:  advice.Targets{Brokers: observersOf(diverged), Partitions: r.Partitions, Path: r.dir},
		Forecast: advice.Forecast{Effect: advice.ExportsAndRebuilds},
	}
	return advice.Procedure{Goal: advice.RecoverAtNewOffsets, Steps: append(steps, discard, advice.ReplayStep(r.dir))}
}

func (r *run) restoreOffsets(outage []int32, observer int32) advice.Procedure {
	export := advice.Step{
		Kind:     advice.ExportBothSides,
		Targets:  advice.Targets{Partitions: r.Partitions, Path: r.dir},
		Forecast: advice.Forecast{Condition: advice.AfterStoppingProducers},
	}
	election := advice.Step{
		Kind:     advice.Elect,
		Targets:  advice.Targets{Path: r.dir, Via: r.connectionVia(observer)},
		Forecast: advice.Forecast{Effect: advice.ElectsObservers},
	}
	steps := []advice.Step{export}
	steps = append(steps, duringOutage(outage, election)...)
	steps = append(steps, advice.ReplayStep(r.dir))
	return advice.Procedure{Goal: advice.RestoreOffsets, Steps: steps}
}

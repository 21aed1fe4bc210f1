package recovery

import (
	"net"
	"slices"
	"strconv"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/recovery/state"
)

func (r *run) advise(alternatives ...advice.Procedure) {
	r.result.Advice = alternatives
	r.operator.Notify(Advised{Alternatives: alternatives})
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

// salvageStep returns the step that continues with the run's selection and directory.
func (r *run) salvageStep(forecast advice.Forecast) advice.Step {
	targets := advice.Targets{Partitions: r.Selection, Path: r.ExportDir}
	return advice.Step{Kind: advice.Salvage, Targets: targets, Forecast: forecast}
}

func (e *election) adviseAfterElection(done Done) {
	if e.result.Recovery == nil {
		return
	}
	if e.state.Running != nil { // an interrupted failover comes first
		e.adviseToContinue(e.state.Running.Step())
		return
	}

	steps := e.startStopped(e.state.Brokers, advice.ReplicatesNewLeaders)
	if done.Writable < done.Partitions && len(steps) == 0 {
		steps = append(steps, advice.Step{Kind: advice.Status})
	}

	finish := advice.Step{Kind: advice.Salvage, Forecast: advice.Forecast{Effect: advice.RecoversRecords}}
	e.adviseToContinue(append(steps, finish)...)
}

func (s *salvaging) adviseAfterDryRun(open *state.Outstanding) {
	// After a failover, electing the diverged replicas would undo that failover.
	if len(s.sources.diverged) > 0 && len(s.state.Failback.Brokers) == 0 {
		s.adviseOnDiverged(s.sources)
	}

	if s.sources.isEmpty() && len(s.orders) == 0 {
		start := s.startStopped(open.Awaited, advice.ReplicatesNewLeaders)
		s.adviseToContinue(append(start, open.Steps(s.snapshot)...)...)
	}
}

func (s *salvaging) adviseAfterSalvage() {
	// Repeating the command would not solve these problems. The run's error already says what to do.
	if len(s.problems) > 0 && s.result.Recovery != nil {
		return
	}

	if open := s.result.Recovery; open != nil {
		needed := slices.Concat(open.Awaited, operate.BlockingBrokers(s.snapshot, s.sources.copied))
		steps := s.startStopped(needed, advice.ReplicatesNewLeaders)
		if len(open.WrittenOff) > 0 {
			steps = append(steps, advice.Step{Kind: advice.Status, Forecast: advice.Forecast{Effect: advice.ShowsReplacement}})
		}

		// The remaining work may need writes. If this run could not restore them, a second run cannot either, so send
		// the operator to status.
		if len(steps) == 0 && health.AvailabilityOf(s.snapshot).Failing > 0 {
			steps = append(steps, advice.Step{Kind: advice.Status})
		}

		s.adviseToContinue(append(steps, open.Steps(s.snapshot)...)...)
		return
	}

	saving := s.snapshot.BrokersWhere(func(b kafka.Broker) bool { return len(s.snapshot.States[b.ID].Saved) > 0 })
	s.operator.Notify(Closed{
		Saving:      saving,
		Undecided:   s.incident.Undecided(),
		LacksVoters: state.LacksVoters(s.snapshot),
	})
	s.adviseToContinue(append(s.incident.Steps(), s.failbackSteps()...)...)
}

// failbackSteps returns the switchover that undoes a failover, if there was one and its site is back.
func (s *salvaging) failbackSteps() []advice.Step {
	// After a failover, the lost site has come back as observers.
	back := s.state.Failback
	exists := func(topic string, _ int) bool { return s.snapshot.Topic(topic) != nil }
	back.Topics = lo.Filter(back.Topics, exists)
	back.IgnoredTopics = lo.Filter(back.IgnoredTopics, exists)
	if len(back.Topics) == 0 && len(s.state.Failback.Topics) > 0 {
		return nil
	}

	var racks []string
	for _, b := range s.snapshot.Brokers {
		listed := s.snapshot.Observers.Union().Contains(b)
		if slices.Contains(back.Brokers, b.ID) && b.Alive && listed && b.Rack != "" {
			racks = append(racks, b.Rack)
		}
	}

	// A switchover refuses while a broker of the site is offline.
	if len(racks) > 0 && lo.EveryBy(back.Brokers, func(b int32) bool { return s.snapshot.Broker(b).Alive }) {
		slices.Sort(racks)
		return []advice.Step{{
			Kind:     advice.Switchover,
			Targets:  advice.Targets{Racks: slices.Compact(racks), Topics: back.Topics, IgnoredTopics: back.IgnoredTopics},
			Forecast: advice.Forecast{Effect: advice.FailsBack},
		}}
	}
	return nil
}

// startStopped returns a step that starts the given brokers, leaving out any that are online or written off. It returns
// nil if no broker is left.
func (r *run) startStopped(brokers []int32, effect advice.Effect) []advice.Step {
	brokers = slices.DeleteFunc(slices.Clone(brokers), r.state.HasWrittenOff)
	stopped := r.snapshot.BrokersWhere(func(b kafka.Broker) bool { return !b.Alive && slices.Contains(brokers, b.ID) })
	if len(stopped) == 0 {
		return nil
	}
	return []advice.Step{{
		Kind:     advice.StartBrokers,
		Targets:  advice.Targets{Brokers: stopped},
		Forecast: advice.Forecast{Condition: r.result.Recovery.StartCondition(), Effect: effect},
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

// adviseOnBlocked handles elections in which the controller would prefer another broker to the broker with the best
// log. It advises stopping the preferred brokers during the election, unless the quorum needs them.
func (r *run) adviseOnBlocked(blocked []operate.Election) {
	first, found := lo.Find(blocked, func(e operate.Election) bool {
		return len(e.Stop) > 0 && health.QuorumSurvives(r.snapshot, e.Stop)
	})
	if !found {
		return
	}

	election := advice.Step{
		Kind:     advice.Elect,
		Targets:  advice.Targets{Via: r.connectionVia(first.Logs[0].Broker), Fenced: len(first.Offline) == 0},
		Forecast: advice.Forecast{Effect: advice.ElectsBestLog},
	}

	// A stopped broker may have the best log of some other partition. Limit the election to the partitions that need
	// exactly these brokers stopped.
	for _, e := range blocked {
		if slices.Equal(e.Stop, first.Stop) {
			election.Targets.Partitions = append(election.Targets.Partitions, operate.PartitionArgument(e.PartitionID))
		}
	}
	r.advise(advice.Procedure{Goal: advice.Unblock, Steps: duringOutage(first.Stop, election)})
}

// adviseOnDiverged advises how to keep the records of both the leaders and the diverged observers: by replaying at new
// offsets or, where possible, by electing the observers to restore the original offsets.
func (r *run) adviseOnDiverged(src sources) {
	diverged := src.diverged
	steps := r.startStopped(operate.BlockingBrokers(r.snapshot, src.copied), advice.EnablesRebuild)
	steps = append(steps, r.salvageStep(advice.Forecast{Effect: advice.RecoversRecords}))
	atNewOffsets := advice.Procedure{Goal: advice.RecoverAtNewOffsets, Steps: steps}
	observers := sortedSet(lo.Map(diverged, func(d operate.DivergedReplica, _ int) int32 { return d.Observer.Broker }))
	outage := operate.CompetingBrokers(r.snapshot, diverged)
	losesQuorum := !health.QuorumSurvives(r.snapshot, outage)
	if losesQuorum || lo.Some(outage, observers) {
		r.advise(atNewOffsets)
		r.operator.Notify(OffsetsUnrestorable{Outage: outage, LosesQuorum: losesQuorum})
		return
	}
	r.advise(atNewOffsets, r.restoreOffsets(outage, observers[0]))
}

func (r *run) restoreOffsets(outage []int32, observer int32) advice.Procedure {
	export := advice.Step{
		Kind:     advice.ExportBothSides,
		Targets:  advice.Targets{Partitions: r.Selection, Path: r.dir},
		Forecast: advice.Forecast{Condition: advice.AfterStoppingProducers},
	}

	election := advice.Step{
		Kind:     advice.Elect,
		Targets:  advice.Targets{Partitions: r.Selection, Path: r.dir, Via: r.connectionVia(observer), Fenced: true},
		Forecast: advice.Forecast{Effect: advice.ElectsObservers},
	}

	finish := advice.Step{Kind: advice.Salvage, Forecast: advice.Forecast{Effect: advice.FinishesRecovery}}
	steps := []advice.Step{export}
	steps = append(steps, duringOutage(outage, election)...)
	return advice.Procedure{Goal: advice.RestoreOffsets, Steps: append(steps, finish)}
}

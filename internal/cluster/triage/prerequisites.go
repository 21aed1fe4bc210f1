package triage

import (
	"net"
	"slices"
	"strconv"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/textutil"
)

// This file finds what must happen before an election, so that the command is not refused.

// Complete returns the procedures with the steps and flags that their elections need. It leaves out the elections for
// which no replica is electable.
func Complete(s *kafka.Snapshot, history History, procedures []advice.Procedure) []advice.Procedure {
	return lo.FilterMap(procedures, func(p advice.Procedure, _ int) (advice.Procedure, bool) {
		p.Steps = CompleteSteps(s, history, p.Steps)
		return p, len(p.Steps) > 0
	})
}

// CompleteSteps is like [Complete], for the steps of one procedure.
func CompleteSteps(s *kafka.Snapshot, history History, steps []advice.Step) []advice.Step {
	return lo.FlatMap(steps, func(step advice.Step, _ int) []advice.Step {
		if step.Kind != advice.Elect && step.Kind != advice.Failover {
			return []advice.Step{step}
		}

		partitions := withoutLeader(s, step)
		isElectable := func(p health.Partition) bool { return p.HasLeader() || planElection(p).Leader != kafka.None }
		// A step that is already fenced follows the stop of other brokers, which changes what is electable.
		hasOtherWork := step.Targets.Fenced || step.Forecast.Effect == advice.ResumesRecovery || len(partitions) == 0
		if !hasOtherWork && !slices.ContainsFunc(partitions, isElectable) {
			blocked := lo.Map(partitions, func(p health.Partition, _ int) Election { return planElection(p) })
			return CompleteSteps(s, history, UnblockSteps(s, blocked))
		}

		step.Targets.Revert = step.Targets.Revert || slices.ContainsFunc(partitions, func(p health.Partition) bool {
			if !slices.ContainsFunc(p.Logs, func(l kafka.Log) bool { return history.reverts(p, l) }) {
				return false // saves planning the election
			}
			e := planElection(p)
			return len(e.Logs) > 0 && !e.Safe && history.reverts(p, e.Logs[0])
		})
		return withFencing(step, partitions, history)
	})
}

// withoutLeader returns the partitions for which the step has to elect a leader. A failover first waits until the
// controller has fenced the leaders that do not respond, and always includes the internal topics.
func withoutLeader(s *kafka.Snapshot, step advice.Step) (partitions []health.Partition) {
	selection := operate.Selector(slices.Concat(step.Targets.Topics, step.Targets.Partitions))
	isFailover := step.Kind == advice.Failover
	for p := range health.Partitions(s) {
		needsLeader := !p.HasLeader() || isFailover && s.Broker(p.Leader).Unresponsive
		if needsLeader && (selection.Selects(p) || isFailover && textutil.IsInternal(p.Topic.Name)) {
			partitions = append(partitions, p)
		}
	}
	return partitions
}

// withFencing makes the operator stop the former leaders before the election, unless their leases will stop them.
func withFencing(election advice.Step, partitions []health.Partition, history History) []advice.Step {
	var brokers []int32
	byLease := !election.Targets.Fenced && !history.QuorumRecovered
	for _, p := range partitions {
		leaders := PossibleLeaders(p)
		if len(leaders) == 0 || lo.EveryBy(p.Replicas, p.IsOffline) {
			continue
		}
		byLease = byLease && p.Fencing(p.Snapshot.States).Remaining.Known
		brokers = lo.Union(brokers, leaders)
	}
	if byLease || len(brokers) == 0 {
		return []advice.Step{election}
	}

	election.Targets.Fenced = true
	return []advice.Step{{
		Kind:     advice.StopBrokers,
		Targets:  advice.Targets{Brokers: slices.Sorted(slices.Values(brokers))},
		Forecast: advice.Forecast{Effect: advice.FencesLeaders},
	}, election}
}

// PossibleLeaders returns the unreachable brokers that may consider themselves the partition's leader.
//
// They include replicas outside the last ISR, which may have missed an unclean election or follow another controller
// quorum. Such a replica could acknowledge writes with acks=1, which need no follower.
func PossibleLeaders(p health.Partition) []int32 {
	return lo.Filter(lo.Union(p.Replicas, p.ELR, p.LastLeader), func(id int32, _ int) bool {
		b := p.Snapshot.Broker(id)
		return !b.Alive || b.Unresponsive
	})
}

// UnblockSteps handles elections in which the controller would prefer another broker to the broker with the best
// log. The steps stop the preferred brokers during the election. There are none if the quorum needs those brokers.
func UnblockSteps(s *kafka.Snapshot, blocked []Election) []advice.Step {
	first, found := lo.Find(blocked, func(e Election) bool {
		return len(e.Stop) > 0 && health.QuorumSurvives(s, e.Stop)
	})
	if !found {
		return nil
	}

	election := advice.Step{
		Kind:     advice.Elect,
		Targets:  advice.Targets{Fenced: true},
		Forecast: advice.Forecast{Effect: advice.ElectsBestLog},
	}

	// A broker that is stopped for this election may have the best log of another partition, which would then get a worse
	// leader. Limit the election to the partitions that need exactly these brokers stopped.
	for _, e := range blocked {
		if slices.Equal(e.Stop, first.Stop) {
			election.Targets.Partitions = append(election.Targets.Partitions, operate.PartitionArgument(e.PartitionID))
		}
	}
	return DuringOutage(first.Stop, s.Broker(first.Logs[0].Broker), election)
}

// DuringOutage returns three steps: stop the brokers, run the given command through the surviving broker, and start the
// brokers again.
func DuringOutage(brokers []int32, survivor kafka.Broker, command advice.Step) []advice.Step {
	command.Targets.Via = net.JoinHostPort(survivor.Host, strconv.Itoa(int(survivor.Port)))
	return []advice.Step{
		{Kind: advice.StopBrokers, Targets: advice.Targets{Brokers: brokers}},
		command,
		{Kind: advice.StartBrokers, Targets: advice.Targets{Brokers: brokers}},
	}
}

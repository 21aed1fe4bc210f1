package drill

import (
	"fmt"
	"slices"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/recovery"
	"observer-patch/internal/cluster/recovery/state"
)

// checkDistinct requires that no procedure has the same instruction twice.
func checkDistinct(alternatives []procedure) error {
	for _, p := range alternatives {
		seen := map[string]bool{}
		for _, s := range p.Steps {
			instruction := s.Instruction(advice.Connection{})
			if seen[instruction] {
				return fmt.Errorf("%w: it lists %q twice", ErrBadAdvice, instruction)
			}
			seen[instruction] = true
		}
	}
	return nil
}

// checkFailure requires a cause for the exit code 1.
func (d *drill) checkFailure(s step, o outcome) error {
	reportsHealth := s.runs("status", "lag")
	if o.code != exit.Failed || o.isDisturbed || reportsHealth {
		return nil
	}

	awaitsTransaction := slices.ContainsFunc(o.Replays, func(r recovery.Replay) bool { return r.Blocked > 0 })
	sideTopicRejects := slices.ContainsFunc(o.Replays, func(r recovery.Replay) bool {
		return r.SideTopic != "" && len(d.cluster.Partition(r.SideTopic, r.Partition).ISR) < 2
	})
	lacksOutcome := len(o.Replays) > 0 && slices.ContainsFunc(o.Incident, func(row state.TopicReport) bool {
		return slices.ContainsFunc(row.Tails, func(t state.Tail) bool { return t.Uncertain > 0 })
	})
	awaitsStalled := d.stalled != 0 && (s.Kind == advice.Promote || len(o.Problems) > 0)
	failsOverToStalled := d.hasStalled && s.Kind == advice.Failover && len(o.Elections) > 0
	promised := s.Forecast.WritesResume
	promisesAPart := promised > 0 && promised < d.rejecting
	siteReturnedDamaged := s.Kind == advice.Failover && d.damaged && len(o.Elections) == 0 && len(d.down) == 0
	isBlocked := slices.ContainsFunc(o.Elections, func(c operate.Election) bool {
		hasLiveReplica := len(c.Offline) < len(d.cluster.Partition(c.Topic, c.Partition).Replicas)
		return c.Leader < 0 && (hasLiveReplica || d.narrowed)
	})
	if awaitsTransaction || sideTopicRejects || lacksOutcome {
		return nil
	}
	if awaitsStalled || failsOverToStalled || promisesAPart || siteReturnedDamaged || isBlocked {
		return nil
	}
	return fmt.Errorf("%w: it exits with 1, although nothing has disturbed it: %s", ErrBadAdvice, o.Error.Message)
}

// checkSwitchover requires that a switchover which was killed has moved all of its topics in the end, or none.
func (d *drill) checkSwitchover() error {
	targets := d.killedSwitchover
	d.killedSwitchover = nil
	if targets == nil {
		return nil
	}

	d.fire(CheckSwitchover)
	defaults := d.cluster.Defaults()
	hasMoved := map[bool]Partition{}
	for _, p := range slices.Concat(d.consumed, d.internal) {
		isNamed := len(targets.Topics) == 0 || slices.Contains(targets.Topics, p.Topic)
		if !isNamed || slices.Contains(targets.IgnoredTopics, p.Topic) {
			continue
		}

		for _, id := range d.cluster.Partition(p.Topic, p.Index).Replicas {
			isAtTarget := slices.Contains(targets.Racks, d.layout.rackOf(id))
			hasMoved[isAtTarget != d.listed(defaults, p.Topic, id)] = p
		}
	}

	if len(hasMoved) > 1 {
		return fmt.Errorf("%w: a killed switchover has left old roles on %s", ErrFalselyGreen, hasMoved[false])
	}
	return nil
}

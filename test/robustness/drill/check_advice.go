package drill

import (
	"fmt"
	"slices"

	"observer-patch/internal/cluster/advice"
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

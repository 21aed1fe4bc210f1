package drill

import (
	"fmt"
	"slices"

	"observer-patch/internal/cluster/advice"
)

// checkDistinct returns an error if a procedure that observerctl recommends contains the same instruction twice.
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

// checkSwitchover verifies that an interrupted switchover was not left half done. Once the cluster is healthy, either
// all selected topics must have moved to the target site, or none.
func (d *drill) checkSwitchover() error {
	targets := d.killedSwitchover
	d.killedSwitchover = nil
	if targets == nil {
		return nil
	}

	d.countCheck(CheckSwitchover)
	defaults := d.cluster.Defaults()
	hasMoved := map[bool]Partition{}
	for _, p := range slices.Concat(d.consumed, d.internal) {
		isNamed := len(targets.Topics) == 0 || slices.Contains(targets.Topics, p.Topic)
		if !isNamed || slices.Contains(targets.IgnoredTopics, p.Topic) {
			continue
		}

		for _, id := range d.cluster.Partition(p.Topic, p.Index).Replicas {
			isAtTarget := slices.Contains(targets.Racks, d.layout.rackOf(id))
			hasMoved[isAtTarget != d.isObserver(defaults, p.Topic, id)] = p
		}
	}

	if len(hasMoved) > 1 {
		return fmt.Errorf("%w: a killed switchover has left old roles on %s", ErrFalseHealthy, hasMoved[false])
	}
	return nil
}

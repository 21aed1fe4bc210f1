package drill

import (
	"context"
	"fmt"
	"reflect"
	"slices"

	"observer-patch/internal/cli/exit"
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

// maxRepetitions is how often status may repeat its advice although the operator follows it. The operator picks among
// the alternatives and hosts at random, so one repetition is not a loop yet.
const maxRepetitions = 3

// checkProgress detects advice that does not change when it is followed. It does so while lost nodes are still away,
// because their return would end most loops.
func (d *drill) checkProgress(alternatives []procedure) error {
	d.repetitions++
	if !d.hasActed || !reflect.DeepEqual(alternatives, d.previousAdvice) {
		d.repetitions = 0
	}
	if d.repetitions > maxRepetitions {
		return fmt.Errorf("%w: following it is a loop: %v", ErrBadAdvice, alternatives)
	}
	return nil
}

// checkNotRefused makes a dry run of the commands that status advises for a healthy cluster, which the operator does
// not follow.
func (d *drill) checkNotRefused(ctx context.Context, alternatives []procedure) error {
	for _, s := range stepsOf(alternatives) {
		if !s.changesCluster() {
			continue
		}
		d.countCheck(CheckNotRefused)
		if output := d.command(ctx, append(slices.Clone(s.Args), "--dry-run")...); output.Code != exit.Done {
			return fmt.Errorf("%w: %s would exit with %d: %s", ErrBadAdvice, s, output.Code, output.Stderr)
		}
	}
	return nil
}

package status

import (
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
)

func checkMinimalProfile(f *facts) *Finding {
	if !f.minimal {
		return nil
	}
	return (&Finding{Nodes: f.snapshot.MinimalBrokers()}).explain("The minimal profile has no truncation guard, lag " +
		"limit or lease: if a leader loses records, the observers delete them too.")
}

// withMinimalProfile replaces the commands that need the full profile with the manual procedure, or drops them.
func withMinimalProfile(f *facts, steps []advice.Step) []advice.Step {
	works := []advice.Kind{
		advice.Status, advice.StatusDetails, advice.Lag, advice.Promote, advice.Demote, advice.HelpControllers,
		advice.Protect, advice.Drain, advice.Reassign, advice.CancelReassignment,
	}
	return lo.FilterMap(steps, func(step advice.Step, _ int) (advice.Step, bool) {
		if step.Kind == advice.Elect || step.Kind == advice.Failover {
			byHand := advice.Step{Kind: advice.HelpMinimal, Forecast: step.Forecast}
			byHand.Forecast.Effect = advice.ElectsByHand
			return byHand, f.Leaderless > 0
		}
		isManual := step.Args(advice.Connection{}) == nil
		return step, isManual || slices.Contains(works, step.Kind)
	})
}

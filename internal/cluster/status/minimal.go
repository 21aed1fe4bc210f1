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
	}
	return lo.FilterMap(steps, func(step advice.Step, _ int) (advice.Step, bool) {
		byHand := advice.Step{Kind: advice.HelpMinimal, Forecast: step.Forecast}
		switch step.Kind {
		case advice.Elect, advice.Failover:
			byHand.Forecast.Effect = advice.ElectsByHand
			return byHand, f.Leaderless > 0
		case advice.Protect, advice.ChooseObserver:
			byHand.Forecast.Effect = advice.AssignsByHand
			return byHand, true
		}
		isManual := step.Args(advice.Connection{}) == nil
		return step, isManual || slices.Contains(works, step.Kind)
	})
}

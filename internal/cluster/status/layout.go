package status

import (
	"slices"
	"strings"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/layout"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/textutil"
)

func (rb *builder) loadLayout() {
	planner, err := layout.NewPlanner(rb.s)
	if err != nil {
		rb.Unknown = append(rb.Unknown, "the layout: "+err.Error())
		return

	}
	rb.planner = planner
}

// checkLayout reports drift. Only missing replicas affect the verdict.
func (rb *builder) checkLayout() {
	if rb.planner == nil || rb.planner.IsEmpty() || rb.rolesAreChanging() {
		return
	}

	drift := rb.planner.Drift(rb.options.IgnoreTopics)
	rb.Drift = &drift
	if len(drift.Topics) > 0 {
		var kinds []string
		if drift.Short > 0 {
			kinds = append(kinds, number(drift.Short)+" with too few replicas")
		}
		if drift.Misplaced > 0 {
			kinds = append(kinds, number(drift.Misplaced)+" with too many, or in the wrong racks")
		}
		rb.addCause("Drift from the layout in %s: %s.", textutil.JoinFirst(drift.Partitions), strings.Join(kinds, "; "))
	}

	if drift.Unmet != "" {
		rb.addCause("The layout cannot be restored: %s. 'protect --replicas N --count N' changes it.", drift.Unmet)
	}
	if len(drift.Undrained) > 0 {
		rb.addCause("%s replicas. To keep them there, run drain with --cancel.",
			subject("Drained broker", drift.Undrained, "still has", "still have"))
	}
}

// driftedTopics returns the targets of the protect command that repairs drift: all topics if the operator has used
// --all before, and otherwise the drifted topics.
func (rb *builder) driftedTopics() advice.Targets {
	if rb.planner.Default != nil {
		return rb.topicsToProtect()
	}
	return advice.Targets{Topics: rb.Drift.Topics}
}

// suggestDrain suggests a command that moves replicas off the drained brokers, and reports whether there is one.
func (rb *builder) suggestDrain() bool {
	undrained := rb.Drift.Undrained
	runs := lo.Filter(lo.FromPtr(rb.planner.Drain).Runs, func(r layout.Run, _ int) bool {
		return lo.Some(r.Brokers, undrained)
	})

	forecast := advice.Forecast{Effect: advice.FinishesDrain}
	var refusal error
	for _, run := range append(runs, layout.Run{Brokers: undrained}) {
		request := operate.DrainRequest{Brokers: run.Brokers, To: run.To}
		_, refusal = operate.PlanDrain(rb.s, request)
		if refusal == nil {
			// The drain also waits for the copies and removes their throttle, so it goes before any advice about them.
			step := request.Step()
			step.Forecast = forecast
			rb.steps = slices.Insert(rb.steps, 0, step)
			return true
		}
	}

	if rb.planner.Default != nil {
		targets := rb.topicsToProtect()
		request := operate.ProtectRequest{Topics: operate.TopicSelection{Ignored: targets.IgnoredTopics}}
		empties := func(m operate.Move) bool { return lo.Some(m.From, undrained) }
		if plan, err := operate.PlanProtection(rb.s, request); err == nil && slices.ContainsFunc(plan.Moves, empties) {
			rb.suggest(advice.Protect, targets, advice.Forecast{Effect: advice.RestoresLayout})
			return true
		}
	}

	rb.addCause("The drain cannot finish: %s.", refusal)
	return false
}

// rolesAreChanging reports whether an unfinished command has left roles that say nothing about the layout.
func (rb *builder) rolesAreChanging() bool {
	return rb.switchover != nil || rb.Recovery.DueElection(rb.s) != nil
}

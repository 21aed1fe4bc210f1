package status

import (
	"fmt"
	"slices"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/textutil"
)

// addRisks lists the weaknesses that a future failure would expose.
func (rb *builder) addRisks() {
	// With one rack, the risk of losing it is obvious. While replicas are behind, the forecasts describe that outage,
	// which has its own warnings, and not the layout.
	replicasBehind := rb.UnderReplicated+len(rb.gates.nearMaxLag) > 0
	for _, r := range rb.Racks {
		switch {
		case len(rb.Racks) == 1 || replicasBehind:
		case r.LosesQuorum.Value:
			rb.addRisk("The loss of rack %s would break the controller quorum.", r.Rack)
		case r.Stops > 0:
			rb.addRisk("The loss of rack %s would stop writes on %s.", r.Rack, partitions(r.Stops))
		}
	}

	risk := rb.Quorum.FailoverRisk()
	usesObservers := rb.ObserverLag.Measured > 0
	if risk != "" && rb.Quorum.State == QuorumAvailable && usesObservers {
		rb.addRisk("%s", risk)
	}

	if usesObservers {
		rb.Risks = append(rb.Risks, health.BufferWarnings(rb.s)...)
	}

	if len(rb.noSpare) > 0 {
		protect := advice.Step{Kind: advice.Protect}
		fix := fmt.Sprintf("Add a broker and run %s, or use %s during maintenance.", protect,
			advice.Step{Kind: advice.SetPolicy, Targets: rb.alwaysFor(nil)})
		if rb.canAddSpare() {
			fix = fmt.Sprintf("%s adds one.", protect)
		}
		rb.addRisk("A restart fails writes on %s: there is no spare full replica. %s", textutil.JoinFirst(rb.noSpare), fix)
	}

	if len(rb.gates.oneObserver) > 0 {
		rb.addRisk("One restart can stop writes on %s: only one remote copy satisfies observer.max.lag.ms.",
			textutil.JoinFirst(rb.gates.oneObserver))
	}

	if len(rb.unleased) > 0 {
		rb.addRisk("One rack holds the whole ISR of %s, and would go on acknowledging writes if it were cut off. "+
			"Unless it keeps the controller quorum, a lease stops it, and a failover then needs no fencing by hand: "+
			"'observerctl policy --lease 9s'.",
			textutil.JoinFirst(rb.unleased))
	}
	rb.addTopicRisks()
}

// addTopicRisks lists the topic configurations that weaken observers.
func (rb *builder) addTopicRisks() {
	var throttled, unguarded, tiered []string
	for _, t := range rb.s.Topics {
		if t.UncleanElection && rb.listsBroker(t.Name) && !rb.s.Observers.Exempt(t.Name) {
			unguarded = append(unguarded, t.Name)
		}
		if t.Tiered && rb.listsBroker(t.Name) && !rb.s.Observers.Exempt(t.Name) {
			tiered = append(tiered, t.Name)
		}

		hasThrottle := t.Throttled != "" || t.LeaderThrottled != ""
		moving := func(p health.Partition) bool {
			return p.IsReassigning() || slices.ContainsFunc(p.Replicas, p.IsCopying)
		}
		if hasThrottle && !slices.ContainsFunc(health.PartitionsOf(rb.s, &t), moving) {
			throttled = append(throttled, t.Name)
		}
	}

	if len(unguarded) > 0 {
		rb.addRisk("Unclean leader election disables the truncation guard of %s: "+
			"observers follow a leader that lost records.", textutil.JoinFirst(unguarded))
	}
	if len(tiered) > 0 {
		rb.addRisk("%s", advice.TieredRisk(textutil.JoinAnd(tiered)))
	}
	if len(throttled) > 0 {
		rb.addRisk("A leftover throttle on %s can slow replicas outside the ISR; no reassignment needs it.",
			textutil.JoinFirst(throttled))
	}
}

func (rb *builder) addRisk(format string, args ...any) {
	rb.Risks = append(rb.Risks, fmt.Sprintf(format, args...))
}

// addWarnings lists the operations that would make the outage worse.
func (rb *builder) addWarnings() {
	if rb.s.NoController {
		rb.addWarning("Do not restart any broker: it could not register again.")
		return
	}

	if rb.keep.Goal != advice.KeepSoleCopies && !rb.isOvertaken() { // these procedures stop the leaders
		rb.warnAgainstRestarts()
	}
	if len(rb.lastInSync) > 0 {
		rb.addWarning("Do not start %s with %s: %s would lose all records.",
			textutil.Brokers(rb.lastInSync), plural(len(rb.lastInSync), "an empty disk", "empty disks"),
			rb.ofLeaderless(rb.Leaderless))
	}

	if ids := rb.faulty(func(f *fault) bool { return f.condition == health.Diverged }); len(ids) > 0 {
		rb.addWarning("Do not promote observer %s: it would truncate the records that the leaders lack.", anyOf(ids))
	}

	// All running voters are alike here, so the quorum's leader stands for any of them.
	if len(rb.Quorum.offline()) > 0 && rb.quorumNeeds(rb.s.Quorum.Leader) {
		rb.addWarning("Do not lose another controller: the quorum would be lost.")
	}
}

func (rb *builder) addWarning(format string, args ...any) {
	rb.DoNot = append(rb.DoNot, fmt.Sprintf(format, args...))
}

// suggestsRestart reports whether a step restarts the broker. Its forecast then names the cost.
func (rb *builder) suggestsRestart(id int32) bool {
	return slices.ContainsFunc(rb.steps, func(s advice.Step) bool {
		return s.Kind == advice.RestartBrokers && slices.Contains(s.Targets.Brokers, id)
	})
}

func (rb *builder) warnAgainstRestarts() {
	led := rb.Partitions - rb.Leaderless
	var voters, fragile []int32 // the brokers whose restart would leave partitions without a leader
	most := 0
	for _, b := range rb.Brokers {
		switch {
		case !b.Alive || b.Leaderless == 0:
		case rb.quorumNeeds(b.ID):
			voters = append(voters, b.ID)
		default:
			fragile = append(fragile, b.ID)
			most = max(most, b.Leaderless)
		}
	}

	if len(voters) > 0 {
		rb.addWarning("Do not restart broker %s: the controller quorum would be lost.", anyOf(voters))
	}
	switch {
	case len(fragile) > 1:
		rb.addWarning("Do not restart broker %s: each is the only in-sync replica of up to %s.",
			anyOf(fragile), partitions(most))
	case most == led && led > 1:
		rb.addWarning("Do not restart broker %d: it is the only leader left.", fragile[0])
	case most > 0:
		rb.addWarning("Do not restart broker %d: it is the only in-sync replica of %s.", fragile[0], partitions(most))
	}

	onlyUnderReplicated := rb.rejecting()+rb.diverged == 0 && rb.UnderReplicated > 0
	if onlyUnderReplicated {
		var stopping []int32
		stops := 0
		for _, b := range rb.Brokers {
			if b.Stops > 0 && b.Leaderless == 0 && !rb.suggestsRestart(b.ID) {
				stopping = append(stopping, b.ID)
				stops = max(stops, b.Stops)
			}
		}

		if len(stopping) > 0 {
			affected := plural(len(stopping), "", "up to ") + partitions(stops)
			rb.addWarning("Do not restart broker %s: writes would stop on %s.", anyOf(stopping), affected)
		}
	}
}

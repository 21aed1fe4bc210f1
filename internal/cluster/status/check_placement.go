package status

import (
	"slices"
	"strings"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/layout"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/safety"
	"observer-patch/internal/textutil"
)

func checkDrainOpen(f *Facts) *Finding {
	undrained := lo.FromPtr(f.Drift).Undrained
	if len(undrained) == 0 {
		return nil
	}

	finding := (&Finding{Nodes: undrained}).Explain("%s replicas. To keep them there, run drain with --cancel.",
		Subject("Drained broker", undrained, "still has", "still have"))
	runs := lo.Filter(lo.FromPtr(f.planner.Drain).Runs, func(r layout.Run, _ int) bool {
		return lo.Some(r.Brokers, undrained)
	})
	var refusal error
	for _, run := range append(runs, layout.Run{Brokers: undrained}) {
		request := operate.DrainRequest{Brokers: run.Brokers, To: run.To}
		_, refusal = operate.PlanDrain(f.Snapshot, request)
		if refusal == nil {
			return finding.Advise(advice.Drain, request.Step().Targets, advice.Forecast{Effect: advice.FinishesDrain})
		}
	}

	if f.planner.Default != nil {
		targets := f.topicsToProtect()
		request := operate.ProtectRequest{Topics: operate.TopicSelection{Ignored: targets.IgnoredTopics}}
		plan, err := operate.PlanProtection(f.Snapshot, request)
		if err == nil && slices.ContainsFunc(plan.Moves, func(m operate.Move) bool { return lo.Some(m.From, undrained) }) {
			return finding.Advise(advice.Protect, targets, advice.Forecast{Effect: advice.RestoresLayout})
		}
	}
	return finding.Explain("The drain cannot finish: %s.", refusal)
}

func checkPromotionOpen(f *Facts) *Finding {
	if len(f.promotions.Policies) == 0 || f.Extension.NeedsFailback {
		return nil
	}

	finding := (&Finding{}).Explain("Watch has turned automatic promotion on, and turns it off again after the " +
		"outage and its cooldown.")
	for _, scope := range f.promotions.Policies {
		set := func(policy string) advice.Step {
			topics := lo.Without([]string{scope}, kafka.ClusterDefault)
			return advice.Step{Kind: advice.SetPolicy, Targets: advice.Targets{Policy: policy, Topics: topics}}
		}
		finding.Advise(advice.SetPolicy, set("off").Targets, advice.Forecast{Condition: advice.IfWatchStopped})
		finding.Explain("To keep it on, run %s.", set("on"))
	}
	return finding
}

// checkRackNotListed looks for a mistyped broker.rack when observers are missing. It reports a broker that is alone in
// its rack, and that has an observer's position at the end of its assignments.
func checkRackNotListed(f *Facts) *Finding {
	listed := f.Snapshot.Observers.Union().Racks
	observersAreMissing := lo.FromPtr(f.Drift).Unmet != "" || !lo.Every(f.Snapshot.Racks(), listed)
	if len(listed) == 0 || !observersAreMissing || len(f.offline()) > 0 {
		return nil
	}

	finding := &Finding{}
	for _, rack := range f.Racks {
		id := rack.Brokers[0]
		if len(rack.Brokers) == 1 && f.ByID[id].InSync > 0 && !f.ByID[id].Observer && f.isPlacedLikeObserver(id) {
			finding.Nodes = append(finding.Nodes, id)
			finding.Explain("Broker %d is in rack %q, so it is not an observer, and writes wait for it. "+
				"If it should be one, correct its broker.rack, or demote it if you have promoted it.", id, rack.Rack)
		}
	}
	return ifExplained(finding)
}

func checkUnprotected(f *Facts) *Finding {
	n := f.Protection.Unprotected
	if n == 0 {
		return nil
	}

	topics := f.Protection.UnprotectedTopics
	finding := &Finding{Topics: topics, Summary: fraction(n, f.Partitions) + plural(n, " has", " have") + " no observer"}
	cordoned := cordonedObservers(f)
	if len(cordoned) > 0 {
		finding.Explain("%s cordoned (%s), so new partitions get no observer.",
			Subject("Observer", cordoned, "is", "are"), kafka.CordonedKey)
	}

	finding.Advice = demoteFormerObservers(f)
	if len(finding.Advice) > 0 {
		return finding
	}
	switch unlisted := slices.DeleteFunc(slices.Clone(topics), f.listsBroker); {
	case len(unlisted) > 0:
		return finding.Advise(chooseObservers(f, unlisted))
	case len(cordoned) > 0: // protect could not add a replica there
		return finding.Advise(advice.Uncordon, onBrokers(cordoned...), advice.Forecast{Effect: advice.AcceptsReplicas})
	}
	return finding.Advise(advice.Protect, f.topicsToProtect(), advice.Forecast{GainObserver: n})
}

// cordonedObservers finds the unprotected topics whose online observer brokers are all cordoned, and returns these
// brokers.
func cordonedObservers(f *Facts) []int32 {
	var cordoned []int32
	for _, topic := range f.Protection.UnprotectedTopics {
		listed := f.Snapshot.BrokersWhere(func(b kafka.Broker) bool { return b.Alive && f.Snapshot.Listed(topic, b.ID) })
		if lo.EveryBy(listed, func(id int32) bool { return f.Snapshot.States[id].Cordoned }) {
			cordoned = sortedUnion(cordoned, listed)
		}
	}
	return cordoned
}

// chooseObservers returns advice on which brokers to make the observers of the given topics, whose observer lists
// include no broker. Either these topics never had an observer, or a promotion was not undone.
func chooseObservers(f *Facts, topics []string) (advice.Kind, advice.Targets, advice.Forecast) {
	if f.listsBroker(kafka.ClusterDefault) {
		defaults := f.Snapshot.Observers.Of(kafka.ClusterDefault).List.Value
		targets := advice.Targets{Brokers: defaults.IDs, Racks: defaults.Racks, Topics: topics}
		return advice.Demote, targets, advice.Forecast{Effect: advice.RelistsObservers}
	}

	// A new default list does not help the topics with their own lists. If they need it, they get it in the next round.
	selected := f.topicsToProtect()
	hasOwnList := func(p health.Partition) bool { return f.Snapshot.Observers.Own(p.Topic.Name).List.Stored }
	selected.IgnoredTopics = append(selected.IgnoredTopics, f.topicsWhere(hasOwnList)...)

	candidates := operate.ObserverCandidates(f.Snapshot)
	protects := advice.Forecast{GainObserver: f.Protection.Unprotected}
	// Prefer brokers that are already observers of other topics. They may have no replica of these topics yet, so advise
	// the protect command, which adds replicas. The demote command would only change their role.
	if observing := lo.Filter(candidates, func(id int32, _ int) bool { return f.ByID[id].Observer }); len(observing) > 0 {
		selected.Brokers = slices.Sorted(slices.Values(observing))
		return advice.Protect, selected, protects
	}
	// A candidate that already has replicas is probably a promoted observer, if the list has been emptied.
	mayBePromoted := len(candidates) > 0 && f.ByID[candidates[len(candidates)-1]].Replicas > 0 &&
		f.Snapshot.Observers.HasList(kafka.ClusterDefault)
	if targets, found := operate.StandbyRack(f.Snapshot); found && !mayBePromoted {
		targets.IgnoredTopics = selected.IgnoredTopics
		return advice.Protect, targets, protects
	}
	if len(candidates) > 0 {
		return advice.Demote, onBrokers(candidates[len(candidates)-1]), advice.Forecast{Condition: advice.IfMeantToObserve}
	}
	return advice.ChooseObserver, selected, advice.Forecast{}
}

// demoteFormerObservers advises demoting the brokers that an operator seems to have removed from the default list. The
// protect command puts observers last, so in the partitions that it has shaped, they mostly follow the full replicas.
// Other partitions show nothing, because Kafka places a promoted broker like any other.
func demoteFormerObservers(f *Facts) []advice.Step {
	s := f.Snapshot
	if f.planner == nil || !s.Observers.HasList(kafka.ClusterDefault) {
		return nil
	}

	votes := map[int32]int{}
	for i := range s.Topics {
		t := &s.Topics[i]
		if !f.planner.Has(t) || s.Observers.Own(t.Name).List.Stored {
			continue
		}
		counts := f.planner.ShapeOf(t).Counts()
		for _, p := range t.Partitions[:f.planner.Shaped(t)] {
			full := lo.CountBy(p.Replicas, func(id int32) bool { return !s.Listed(t.Name, id) })
			hasSurplus := len(p.Replicas) == counts.Total() && full > counts.Full
			for position, id := range p.Replicas {
				if hasSurplus && position >= counts.Full && !s.Listed(t.Name, id) {
					votes[id]++
				} else {
					votes[id]--
				}
			}
		}
	}

	promoted := s.BrokersWhere(func(b kafka.Broker) bool { return votes[b.ID] > 0 })
	if len(promoted) == 0 {
		return nil
	}
	forecast := advice.Forecast{Condition: advice.IfMeantToObserve}
	return []advice.Step{{Kind: advice.Demote, Targets: onBrokers(promoted...), Forecast: forecast}}
}

func checkReplicasMissing(f *Facts) *Finding {
	if f.Drift == nil || f.Drift.Short == 0 {
		return nil
	}
	missing := "full replicas or observers"
	switch f.Drift.LackObservers {
	case 0:
		missing = "full replicas"
	case f.Drift.Short:
		missing = "observers"
	}
	return &Finding{Summary: countOf(f.Drift.Short, "has", "have") + " fewer " + missing + " than the layout"}
}

func checkLayoutDrift(f *Facts) *Finding {
	drift := lo.FromPtr(f.Drift)
	if len(drift.Topics) == 0 || len(f.election.StillUnlisted(f.Snapshot)) > 0 { // checkElectionOpen reports that
		return nil
	}

	var kinds []string
	if n := drift.Short - drift.LackObservers; n > 0 {
		kinds = append(kinds, number(n)+" with too few full replicas")
	}
	if drift.LackObservers > 0 {
		kinds = append(kinds, number(drift.LackObservers)+" with too few observers")
	}
	if drift.Misplaced > 0 {
		kinds = append(kinds, number(drift.Misplaced)+" with too many replicas, or in the wrong racks")
	}
	finding := &Finding{Topics: drift.Topics, Partitions: drift.Partitions}
	finding.Explain("Drift from the layout in %s: %s.", textutil.JoinFirst(drift.Partitions), strings.Join(kinds, "; "))
	if drift.Unmet != "" {
		finding.Advice = undoPromotion(f, drift.Topics)
		if len(finding.Advice) > 0 {
			return finding.Explain("%s in place of an observer.",
				Subject("Broker", finding.Advice[0].Targets.Brokers, "has a full replica", "have full replicas"))
		}
		finding.Advice = undoDemotion(f, drift.Topics)
		return finding.Explain("The layout cannot be restored: %s. 'protect --replicas N --count N' changes it.", drift.Unmet)
	}

	targets := advice.Targets{Topics: drift.Topics}
	if f.planner.Default != nil { // the operator has used --all before
		targets = f.topicsToProtect()
	}
	return finding.Advise(advice.Protect, targets, advice.Forecast{Effect: advice.RestoresLayout})
}

// undoDemotion advises promoting the brokers on the default list that are observers in place of full replicas. It
// advises nothing unless the original observers are still listed, because the operator may be moving to their site.
func undoDemotion(f *Facts, topics []string) []advice.Step {
	s := f.Snapshot
	var demoted []int32
	for _, topic := range topics {
		t := s.Topic(topic)
		counts := f.planner.ShapeOf(t).Counts()
		for _, p := range health.PartitionsOf(s, t)[:f.planner.Shaped(t)] {
			keepsObservers := len(p.Replicas) == counts.Total() && lo.EveryBy(p.Replicas[counts.Full:], p.Lists)
			if !keepsObservers {
				return nil
			}
			listed := lo.Filter(p.Replicas[:counts.Full], func(id int32, _ int) bool { return p.Lists(id) })
			demoted = sortedUnion(demoted, listed)
		}
	}

	if len(demoted) == 0 {
		return nil
	}
	request := operate.Request{Brokers: demoted, DefaultOnly: len(s.Observers.Overrides()) > 0}
	change, err := operate.PlanPromotion(s, request)
	hasOwnList := slices.ContainsFunc(topics, func(topic string) bool { return s.Observers.Own(topic).List.Stored })
	if err != nil || hasOwnList || len(safety.Losses(s, safety.Plan{Config: change.Updates})) > 0 {
		return nil
	}
	step := request.Step(advice.Promote)
	step.Forecast.Condition = advice.IfDemotedByMistake
	return []advice.Step{step}
}

// undoPromotion advises demoting a broker that is a full replica in place of an observer, as after the promotion of one
// of two observers.
func undoPromotion(f *Facts, topics []string) []advice.Step {
	for _, topic := range topics {
		t := f.Snapshot.Topic(topic)
		observers := f.planner.ShapeOf(t).Counts().Observers
		// Kafka has placed the later partitions, so their replicas show nothing.
		for _, p := range health.PartitionsOf(f.Snapshot, t)[:f.planner.Shaped(t)] {
			broker, found := f.planner.PromotedReplica(p)
			if !found || lo.CountBy(p.Replicas, p.Lists) >= observers {
				continue
			}
			targets := onBrokers(broker)
			if f.Snapshot.Observers.Own(topic).List.Stored {
				targets.Topics = []string{topic}
			}
			forecast := advice.Forecast{Condition: advice.IfMeantToObserve}
			return []advice.Step{{Kind: advice.Demote, Targets: targets, Forecast: forecast}}
		}
	}
	return demoteFormerObservers(f)
}

// checkNoSpareReplica finds partitions that have observers and exactly min.insync.replicas full replicas. A "spare" is
// a full replica beyond that minimum, which lets a broker restart without failing writes.
func checkNoSpareReplica(f *Facts) *Finding {
	finding := aboutPartitions(f.PartitionsWhere(health.Partition.HasNoSpareReplica),
		"A restart makes writes to %s fail, because there is no spare full replica.")
	switch {
	case finding == nil:
		return nil
	case slices.ContainsFunc(f.topicsWhere(health.Partition.HasNoSpareReplica), f.canAddSpareTo):
		return finding.Advise(advice.Protect, f.topicsToProtect(), advice.Forecast{Effect: advice.AddsSpareReplicas})
	}
	return finding.Explain("Add a broker and run %s, or use %s during maintenance.",
		advice.Step{Kind: advice.Protect}, advice.Step{Kind: advice.SetPolicy, Targets: f.alwaysFor(nil)})
}

func checkOneFullReplica(f *Facts) *Finding {
	match := func(p health.Partition) bool { return p.HasOneFullReplica() && !f.exempt(p) }
	finding := aboutPartitions(f.PartitionsWhere(match),
		"Only one broker acknowledges the writes to %s. If it fails, an unclean election is needed.")
	if finding == nil {
		return nil
	}

	finding.Summary = countOf(len(finding.Partitions), "has", "have") + " only one full replica"
	// Give no advice if a failover has lowered min.insync.replicas. Finishing the recovery restores that setting,
	// so that writes need more than one broker again.
	if f.Extension.LowersMinISR {
		return finding
	}
	return finding.Advise(advice.SetPolicy, f.alwaysFor(f.topicsWhere(match)),
		advice.Forecast{Effect: advice.ObserversStayInSync})
}

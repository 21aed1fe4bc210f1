package status

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/textutil"
)

// Protection counts the partitions by their [health.Protection]. The counts add up to all partitions.
type Protection struct {
	Protected   int `json:"protected"`
	Impaired    int `json:"impaired"`
	Unprotected int `json:"unprotected"`
	Exempt      int `json:"exempt"`
	// Unknown counts the partitions whose observer list is unreadable, or appears to come from the brokers'
	// observer.ids file.
	Unknown int `json:"unknown"`
	// UnprotectedTopics are the topics with an unprotected partition, sorted.
	UnprotectedTopics []string `json:"unprotectedTopics"`
}

// String summarizes the coverage in one line.
func (p Protection) String() string {
	text := fraction(p.Protected, p.Protected+p.Impaired+p.Unprotected+p.Exempt+p.Unknown)
	add := func(n int, what string) {
		if n > 0 {
			text += fmt.Sprintf("; %s %s", number(n), what)
		}
	}

	add(p.Impaired, "without a healthy observer")
	add(p.Unknown, "unknown")
	add(p.Exempt, "intentionally unprotected")
	if p.Unprotected > 0 {
		text += "; unprotected: " + textutil.JoinFirst(p.UnprotectedTopics)
	}
	return text
}

func (rb *builder) countProtection(p health.Partition) {
	unknown := rb.s.Observers.Unknown
	for _, id := range p.Replicas {
		if !rb.s.Observers.Unknown && p.PresumedObserver(id) {
			unknown = true
			rb.fromFile = insert(rb.fromFile, id)
		}
	}

	protection := p.Protection()
	total := &rb.Protection
	switch {
	case unknown:
		total.Unknown++
	case protection == health.Protected:
		total.Protected++
	case protection == health.Impaired:
		total.Impaired++
	case rb.exempt(p):
		total.Exempt++
	default:
		total.Unprotected++
		total.UnprotectedTopics = insert(total.UnprotectedTopics, p.Topic.Name)
	}

	if p.HasNoSpareReplica() {
		rb.noSpare = append(rb.noSpare, p.Name())
	}
	if p.HasOneFullReplica() && !rb.exempt(p) {
		rb.oneFull = append(rb.oneFull, p.Name())
		rb.oneFullTopics = insert(rb.oneFullTopics, p.Topic.Name)
	}
	if p.HasLeader() && p.IsPrimaryCopy(p.Leader) {
		rb.onlyObservers = append(rb.onlyObservers, p.Name())
	}
	if !rb.s.Observers.ZooKeeper && p.Settings().Lease.Value == 0 && p.RackHoldsISR() {
		rb.unleased = append(rb.unleased, p.Name())
	}

	if p.HasTooFewFullReplicas() && p.HasObserver() {
		rb.tooFewFull = append(rb.tooFewFull, p.Name())
	} else if p.AlwaysPromotes() && p.HasObserver() {
		rb.maintenance = append(rb.maintenance, p.Name())
	}
}

// exempt reports whether the partition's topic is intentionally unprotected.
func (rb *builder) exempt(p health.Partition) bool {
	return slices.Contains(rb.options.IgnoreTopics, p.Topic.Name) || rb.s.Observers.Exempt(p.Topic.Name)
}

// addProtection lists the steps that give every partition an observer and a spare full replica.
func (rb *builder) addProtection() {
	if rb.Drift != nil && len(rb.Drift.Undrained) > 0 && rb.suggestDrain() {
		return
	}

	// Offline and stalled replicas must be repaired first. They block reassignments, and their logs may turn out to
	// have diverged.
	blocks := func(b Broker) bool { return b.Conditions[health.Offline]+b.Conditions[health.Stalled] > 0 }
	if slices.ContainsFunc(rb.Brokers, blocks) {
		return
	}

	unlisted := slices.DeleteFunc(slices.Clone(rb.Protection.UnprotectedTopics), rb.listsBroker)
	switch {
	case rb.UnderReplicated+rb.unresponsive > 0: // repairs come first, and a promoted observer may still be needed
	case len(rb.fromFile) > 0:
		r := operate.Request{Brokers: rb.fromFile}
		_, err := operate.PlanDemotion(rb.s, r)
		r.IgnoreFile = err != nil // under automatic promotion, any member of an ISR may be in the file too
		rb.suggest(advice.Demote, r.Targets(), advice.Forecast{Condition: advice.IfFileHasList, Effect: advice.StoresList})
	case len(unlisted) > 0:
		rb.suggestObservers(unlisted)
	case len(rb.cordonedObservers()) > 0: // protect could not add a replica there
		rb.suggest(advice.Uncordon, onBrokers(rb.cordonedObservers()...), advice.Forecast{Effect: advice.AcceptsReplicas})
	case rb.Protection.Unprotected > 0:
		rb.suggest(advice.Protect, rb.topicsToProtect(), advice.Forecast{GainObserver: rb.Protection.Unprotected})
	case rb.Drift != nil && len(rb.Drift.Topics) > 0 && rb.Drift.Unmet == "":
		rb.suggest(advice.Protect, rb.driftedTopics(), advice.Forecast{Effect: advice.RestoresLayout})
	case len(rb.noSpare) > 0 && rb.canAddSpare():
		rb.suggest(advice.Protect, rb.topicsToProtect(), advice.Forecast{Effect: advice.AddsSpareReplicas})
	case rb.Recovery != nil && len(rb.Recovery.MinISR) > 0: // restoring min.insync.replicas has the same effect
	case len(rb.oneFull) > 0: // no broker is free
		rb.suggest(advice.SetPolicy, rb.alwaysFor(rb.oneFullTopics), advice.Forecast{Effect: advice.ObserversStayInSync})
	}
}

// cordonedObservers finds the unprotected topics whose online observer brokers are all cordoned, and returns these
// brokers.
func (rb *builder) cordonedObservers() []int32 {
	var cordoned []int32
	for _, topic := range rb.Protection.UnprotectedTopics {
		listed := rb.s.BrokersWhere(func(b kafka.Broker) bool { return b.Alive && rb.s.Listed(topic, b.ID) })
		if lo.EveryBy(listed, func(id int32) bool { return rb.s.States[id].Cordoned }) {
			cordoned = sortedUnion(cordoned, listed)
		}
	}
	return cordoned
}

// topicsToProtect selects all topics but the ignored ones. Unlike status, protect rejects names that do not exist.
func (rb *builder) topicsToProtect() advice.Targets {
	exists := func(topic string, _ int) bool { return rb.s.Topic(topic) != nil }
	return advice.Targets{IgnoredTopics: lo.Filter(rb.options.IgnoreTopics, exists)}
}

// listsBroker reports whether the topic's observer list may name a broker of the cluster.
func (rb *builder) listsBroker(topic string) bool {
	return slices.ContainsFunc(rb.s.Brokers, rb.s.Observers.Of(topic).List.Value.MayContain)
}

// canAddSpare reports whether protect helps any partition that has no spare full replica.
func (rb *builder) canAddSpare() bool {
	for p := range health.Partitions(rb.s) {
		if p.HasNoSpareReplica() && rb.canAddSpareTo(p) {
			return true
		}
	}
	return false
}

// canAddSpareTo reports whether 'protect --all' selects the partition, and wants one more full replica.
func (rb *builder) canAddSpareTo(p health.Partition) bool {
	if rb.exempt(p) || rb.planner == nil {
		return false
	}
	if !lo.HasKey(rb.shapes, p.Topic.Name) {
		rb.shapes[p.Topic.Name] = rb.planner.ShapeOf(p.Topic).Counts()
	}
	return rb.shapes[p.Topic.Name].Full > p.MinISR()
}

// alwaysFor returns the targets that keep the observers of the topics in the ISR. ZooKeeper has no overrides.
func (rb *builder) alwaysFor(topics []string) advice.Targets {
	if rb.s.Observers.ZooKeeper {
		topics = nil
	}
	return advice.Targets{Policy: string(kafka.Always), Topics: topics}
}

// suggestObservers advises on topics whose observer list names no broker, because they never had an observer or a
// promotion was not undone. If every broker is needed as a full replica, it advises protect, which also replaces the
// demoted broker's full replicas.
func (rb *builder) suggestObservers(topics []string) {
	if rb.listsBroker(kafka.ClusterDefault) {
		defaults := rb.s.Observers.Of(kafka.ClusterDefault).List.Value
		targets := advice.Targets{Brokers: defaults.IDs, Racks: defaults.Racks, Topics: topics}
		rb.suggest(advice.Demote, targets, advice.Forecast{Effect: advice.RelistsObservers})
		return
	}

	candidates := rb.observerCandidates()
	// Prefer candidates that are already observers of other topics. They may hold no replica of these topics yet, so
	// advise protect instead of demote.
	if observing := lo.Filter(candidates, func(id int32, _ int) bool { return rb.byID[id].Observer }); len(observing) > 0 {
		targets := rb.topicsToProtect()
		targets.Brokers = slices.Sorted(slices.Values(observing))
		rb.suggest(advice.Protect, targets, advice.Forecast{GainObserver: rb.Protection.Unprotected})
		return
	}

	if rack, found := rb.standbyRack(); found {
		rb.suggest(advice.Protect, rb.observersIn(rack), advice.Forecast{GainObserver: rb.Protection.Unprotected})
		return
	}
	if len(candidates) > 0 {
		best := candidates[len(candidates)-1]
		rb.suggest(advice.Demote, onBrokers(best), advice.Forecast{Condition: advice.IfMeantToObserve})
		return
	}
	rb.suggest(advice.ChooseObserver, rb.topicsToProtect(), advice.Forecast{})
}

// observerCandidates returns the live brokers that are placed like observers: last in each of their assignments,
// after more than min.insync.replicas others. The one with the most replicas comes last.
func (rb *builder) observerCandidates() []int32 {
	needed := map[int32]bool{}
	for p := range health.Partitions(rb.s) {
		for i, id := range p.Replicas {
			placedLikeObserver := i == len(p.Replicas)-1 && i > p.MinISR()
			needed[id] = needed[id] || !placedLikeObserver
		}
	}

	candidates := rb.s.BrokersWhere(func(b kafka.Broker) bool { return b.Alive && !needed[b.ID] })
	slices.SortStableFunc(candidates, func(a, b int32) int {
		return cmp.Compare(rb.byID[a].Replicas, rb.byID[b].Replicas)
	})
	return candidates
}

// standbyRack returns the only rack without replicas or, of two racks, the one without preferred leaders.
func (rb *builder) standbyRack() (rack string, found bool) {
	racks := rb.s.Racks()
	active := map[string]bool{}
	for p := range health.Partitions(rb.s) {
		for i, id := range p.Replicas {
			if i == 0 || len(racks) > 2 {
				active[rb.s.Broker(id).Rack] = true
			}
		}
	}

	standby := slices.DeleteFunc(racks, func(rack string) bool { return active[rack] })
	isOffline := func(b Broker) bool { return !b.Alive }
	if len(standby) != 1 || slices.ContainsFunc(rb.Brokers, isOffline) {
		return "", false
	}

	// The other racks must be able to take writes without it.
	others := len(rb.s.BrokersWhere(func(b kafka.Broker) bool { return b.Rack != standby[0] }))
	needsMore := func(t kafka.Topic) bool { return int(t.MinISR.Value) > others }
	return standby[0], others > 1 && !slices.ContainsFunc(rb.s.Topics, needsMore)
}

// observersIn returns the targets that protect all topics in a rack, with enough observers to take writes there.
func (rb *builder) observersIn(rack string) advice.Targets {
	brokers := rb.s.BrokersWhere(func(b kafka.Broker) bool { return b.Rack == rack })
	targets := rb.topicsToProtect()
	for _, t := range rb.s.Topics {
		targets.Observers = max(targets.Observers, min(len(brokers), int(t.MinISR.Value)))
	}

	if rb.s.Observers.ZooKeeper { // listing a rack requires KRaft
		targets.Brokers = brokers
	} else {
		targets.Racks = []string{rack}
	}
	return targets
}

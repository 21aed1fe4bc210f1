package status

import (
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/recovery/state"
)

// addRecovery lists the alternative ways out of a failure, the safest first.
func (rb *builder) addRecovery() {
	if rb.s.NoController {
		rb.suggestQuorumRecovery()
		return
	}

	if rb.rejecting() == 0 {
		rb.startOfflineNodes()
	} else {
		rb.suggestStart()
		rb.suggestPromotion()
		rb.suggestLowerMinISR()
		rb.suggestRepeatingFailover()
		rb.suggestReplacement()

		replicasNeedRepair := len(rb.faulty(failedDirectory)) > 0 || rb.Refused.MaxLag+rb.Hanging > 0
		if len(rb.steps) == 0 || replicasNeedRepair {
			rb.repairReplicas()
		}
	}

	switch {
	case len(rb.lastInSync) > 0:
		rb.suggestUncleanElection()
	case rb.Leaderless > 0:
		rb.suggest(advice.Elect, advice.Targets{}, advice.Forecast{Effect: advice.ComparesRemainingLogs})
	case len(rb.soleCopies) > 0: // a plain salvage would refuse
		rb.restartStalled()
	case rb.diverged > 0:
		rb.restartStalled()
		rb.steps = append(rb.steps, rb.Recovery.DivergenceStep(rb.s))
	case len(rb.steps) == 0:
		rb.startOfflineNodes()
	}
	rb.suggestLiftingRefusals()
}

// restartStalled helps a salvage, which can truncate a replica only while that fetches. Without an open recovery, the
// export is more urgent.
func (rb *builder) restartStalled() {
	if rb.Recovery == nil || !rb.Recovery.Began.Known {
		return
	}

	// A replica that has not noticed its divergence during a whole salvage does not fetch either.
	stalled := rb.stalledBrokers()
	diverged, _ := operate.DivergedReplicas(rb.s, nil)
	for _, d := range diverged {
		p, _ := health.Find(rb.s, d.PartitionID)
		stopped, hasNoticed := p.Stopped(d.Observer.Broker)
		if !hasNoticed && slices.Contains(rb.Recovery.Stalled, d.Observer.Broker) {
			stalled = insert(stalled, d.Observer.Broker)
		}

		// Stopped full replicas block each other's copies. After a restart, they try to save their tails again.
		isUnsaved := stopped.Tail == kafka.TailUnsaved && !p.IsObserver(d.Observer.Broker)
		if isUnsaved && len(operate.BlockingBrokers(rb.s, []operate.DivergedReplica{d})) > 0 {
			stalled = insert(stalled, d.Observer.Broker)
		}
	}

	for _, id := range stalled {
		rb.suggestRestart(id, advice.IfStillStalled)
	}
}

// suggestUncleanElection advises on the loss of the last in-sync replicas. The other offline replicas should start
// first: a replica that returns after the election truncates its log, which may have been the best.
func (rb *builder) suggestUncleanElection() {
	var others []int32
	startable := rb.startable()
	for p := range health.Partitions(rb.s) {
		for _, id := range p.Replicas {
			if !p.HasLeader() && slices.Contains(startable, id) && !slices.Contains(rb.lastInSync, id) {
				others = insert(others, id)
			}
		}
	}

	if len(others) > 0 && rb.Recovery.StartCondition() == "" { // a step has only one condition
		rb.suggest(advice.StartBrokers, onBrokers(others...), advice.Forecast{
			Condition: advice.IfDisksLost,
			LostDisks: rb.lastInSync,
			Effect:    advice.OffersMoreLogs,
		})
	}

	if racks := health.ObserverSite(rb.s); len(racks) > 0 {
		rb.suggest(advice.Failover, advice.Targets{Racks: racks},
			advice.Forecast{Condition: advice.IfSiteLost, MayLoseRecords: rb.ofLeaderless(rb.Leaderless)})
		return
	}

	rb.suggest(advice.Elect, advice.Targets{}, advice.Forecast{
		Condition:      advice.IfDisksLost,
		LostDisks:      sortedUnion(rb.lastInSync, others),
		MayLoseRecords: rb.ofLeaderless(rb.Leaderless),
	})
}

// suggestElectingSoleCopies continues [operate.KeepSoleCopies] once the emptied leaders are stopped. There is no leader
// to compare with then, but an observer has saved its log from the first record on, and still has that log.
func (rb *builder) suggestElectingSoleCopies() {
	if rb.Recovery == nil || rb.Leaderless == 0 || rb.s.NoController {
		return
	}

	open, _ := state.Load(rb.s) // addOpenRecovery reports a damaged note
	var diverged []operate.DivergedReplica
	for broker, files := range rb.Recovery.Saved {
		for _, f := range files {
			p, exists := health.Find(rb.s, f.PartitionID)
			if !exists || p.HasLeader() || p.Topic.EncodedID() != f.TopicID {
				continue
			}

			if log := p.Log(broker); log.LastEpoch == kafka.Known(f.Epoch) {
				log.Common = kafka.Known(f.From)
				diverged = append(diverged, operate.DivergedReplica{PartitionID: f.PartitionID, Observer: log})
			}
		}
	}

	if sole := operate.SoleCopies(diverged, open); len(sole) > 0 {
		rb.addCause("The offline leaders had lost their logs: only observers have the records of %s.",
			partitions(len(lo.Uniq(sole))))
		rb.suggest(advice.Elect, advice.Targets{Path: bothSidesDir}, advice.Forecast{Effect: advice.ElectsObservers})
	}
}

// isOvertaken reports whether the advice is to stop the old site again; see [state.State.Overtaking].
func (rb *builder) isOvertaken() bool { return rb.Recovery != nil && len(rb.Recovery.Overtaking) > 0 }

// suggestFinishingRecovery lists the remaining steps of a recovery once writes work, including adding controllers to a
// recovered quorum.
func (rb *builder) suggestFinishingRecovery() {
	if rb.Recovery != nil {
		rb.steps = append(rb.steps, rb.Recovery.Steps(rb.s)...)
	}
	if state.LacksVoters(rb.s) {
		rb.suggest(advice.HelpControllers, advice.Targets{}, advice.Forecast{Effect: advice.AddsControllers})
	}
}

// suggestFinishingSwitchover advises the interrupted command, or else the repairs without which it would refuse.
func (rb *builder) suggestFinishingSwitchover() {
	step, refusal := rb.switchover.Step(rb.s)
	if refusal == nil {
		rb.steps = append(rb.steps, step)
		return
	}

	rb.addCause("%s would be refused: %s.", step, refusal)
	rb.addRepairs()
	rb.suggestFinishingRecovery()
}

// ofLeaderless refers to n of the leaderless partitions.
func (rb *builder) ofLeaderless(n int) advice.Partitions {
	if rb.Leaderless == 1 {
		return advice.Partitions{Count: n, Name: rb.leaderless[0]}
	}
	return advice.Partitions{Count: n}
}

func sortedUnion(a, b []int32) []int32 { return slices.Sorted(slices.Values(lo.Union(a, b))) }

// suggestStart picks the offline brokers whose return recovers the most partitions. It promises nothing about the
// records of partitions that have a leader: after an unclean election, a returning replica truncates what only it has.
func (rb *builder) suggestStart() {
	offline := rb.startable()
	start, impact := minimalSet(rb.s, offline, func(b []int32) health.Event { return health.Event{Started: b} })
	if len(start) == 0 {
		// The prediction does not count on brokers that may be in a listed rack.
		unknown := lo.Intersect(offline, rb.s.BrokersWhere(kafka.Broker.RackUnknown))
		if len(unknown) > 0 && len(rb.s.Observers.Union().Racks) > 0 {
			rb.suggest(advice.StartBrokers, onBrokers(unknown...), advice.Forecast{Effect: advice.FullReplicasRejoin})
		}
		return
	}

	forecast := advice.Forecast{Condition: rb.Recovery.StartCondition(), WritesResume: impact.Resumes}
	// Nothing shows how far an offline observer is behind, or whether it has diverged.
	for p := range health.Partitions(rb.s) {
		needsObserver := p.Settings().MaxLag.Value > 0 && (p.RefusedBy != "" || p.Protection() == health.Impaired)
		if needsObserver && p.State() != health.Writable && p.StateAfter(health.Event{Started: start}) == health.Writable {
			forecast.WritesResume--
			forecast.WritesAwaitCatchUp++
		}
	}

	if impact.Led > 0 {
		forecast.LeadersReturn = rb.ofLeaderless(impact.Led)
		forecast.LosslessIfDisksIntact = !rb.uncleanElection
		forecast.UncleanElection = rb.uncleanElection
	}
	rb.suggest(advice.StartBrokers, onBrokers(start...), forecast)
}

// suggestLowerMinISR covers the topics that can never reach their min.insync.replicas, which Kafka 3.6 enforces.
func (rb *builder) suggestLowerMinISR() {
	var topics []string
	for p := range health.Partitions(rb.s) {
		if p.MinISR() > len(p.Replicas) {
			topics = insert(topics, p.Topic.Name)
		}
	}
	if len(topics) > 0 {
		rb.suggest(advice.AddReplicas, advice.Targets{Topics: topics}, advice.Forecast{Effect: advice.ReachesMinISR})
	}
}

// suggestPromotion picks the observers to promote. While a partition is leaderless it suggests automatic promotion
// instead, which keeps the truncation guard in force.
func (rb *builder) suggestPromotion() {
	observers := rb.s.BrokersWhere(func(b kafka.Broker) bool {
		return b.Alive && rb.byID[b.ID].Observer && rb.byID[b.ID].Diverged == 0
	})

	if joining, forecast := rb.bestPromotion(rb.belowMinISR(true), observers, true); len(joining) > 0 {
		rb.addCause("Observers join automatically: %s.", forecast.WritesText())
	}

	manual := rb.belowMinISR(false)
	promote, unlisting := rb.bestPromotion(manual, observers, false)
	joining, automatic := rb.bestPromotion(manual, observers, true)
	if len(joining) == 0 && len(manual.Topics) > 0 && len(rb.fromFile) > 0 {
		rb.suggest(advice.SetPolicy, advice.Targets{Policy: "on"},
			advice.Forecast{Lossless: true, Effect: advice.FileObserversJoin})
		return
	}

	// A broker that is no longer listed cannot satisfy observer.max.lag.ms.
	stopsOthers := health.ImpactOf(rb.s, health.Event{Promoted: promote}).Stops > 0
	byPolicy := rb.Leaderless > 0 || stopsOthers || automatic.WritesResume > unlisting.WritesResume
	overrides := func(topic string) bool {
		if byPolicy {
			return rb.s.Observers.Sets(topic, kafka.SettingPromotion)
		}
		return rb.s.Observers.Own(topic).List.Known
	}

	inheriting := *manual
	named := *manual
	named.Topics, inheriting.Topics = lo.FilterReject(manual.Topics, func(t kafka.Topic, _ int) bool {
		return overrides(t.Name)
	})

	// If the cluster already uses per-topic settings, change only the failing topics. Change the default instead if
	// most of the topics that inherit it are failing.
	allInheriting := lo.CountBy(rb.s.Topics, func(t kafka.Topic) bool { return !overrides(t.Name) })
	most := len(inheriting.Topics) > max(1, allInheriting/2)
	if !most && len(rb.s.Observers.Overrides()) > 0 {
		rb.suggestPromotionOf(manual, observers, byPolicy, true)
		return
	}

	rb.suggestPromotionOf(&inheriting, observers, byPolicy, false)
	rb.suggestPromotionOf(&named, observers, byPolicy, true)
}

// suggestPromotionOf covers the partitions of s, either through overrides of their topics or through the default.
func (rb *builder) suggestPromotionOf(s *kafka.Snapshot, observers []int32, byPolicy, byTopic bool) {
	promote, forecast := rb.bestPromotion(s, observers, byPolicy)
	if len(promote) == 0 {
		return
	}

	forecast.Lossless = true
	var targets advice.Targets
	for _, t := range s.Topics {
		if byTopic && slices.ContainsFunc(promote, func(b int32) bool { return rb.s.Listed(t.Name, b) }) {
			targets.Topics = append(targets.Topics, t.Name)
		}
	}

	if byPolicy {
		targets.Policy = "on"
		rb.suggest(advice.SetPolicy, targets, forecast)
		return
	}

	targets.DefaultOnly = !byTopic && len(rb.s.Observers.Overrides()) > 0
	// A listed rack cannot be split while any broker's rack is unknown.
	indivisible := slices.ContainsFunc(rb.s.Brokers, kafka.Broker.RackUnknown)
	listedRacks := rb.s.Observers.Union().Racks
	for _, broker := range promote {
		rack := rb.s.Broker(broker).Rack
		if !indivisible || !slices.Contains(listedRacks, rack) {
			targets.Brokers = append(targets.Brokers, broker)
		} else if !slices.Contains(targets.Racks, rack) {
			targets.Racks = append(targets.Racks, rack)
		}
	}
	rb.suggest(advice.Promote, targets, forecast)
}

// belowMinISR narrows the snapshot to the partitions below min.insync.replicas whose observers join automatically, or
// to those whose observers do not.
func (rb *builder) belowMinISR(automatic bool) *kafka.Snapshot {
	narrowed := *rb.s
	narrowed.Topics = nil
	for _, t := range rb.s.Topics {
		var kept []kafka.Partition
		for _, p := range health.PartitionsOf(rb.s, &t) {
			if p.State() == health.BelowMinISR && p.AutoPromotes() == automatic {
				kept = append(kept, *p.Partition)
			}
		}
		if len(kept) > 0 {
			t.Partitions = kept
			narrowed.Topics = append(narrowed.Topics, t)
		}
	}
	return &narrowed
}

// bestPromotion returns the fewest observers that recover the most partitions of s, and the effect on writes. Lagging
// observers are chosen only if they add to the healthy ones, and the forecast does not count on them.
func (rb *builder) bestPromotion(s *kafka.Snapshot, observers []int32, keepRoles bool) ([]int32, advice.Forecast) {
	healthy, now := minimalSet(s, observers, func(b []int32) health.Event {
		return health.Event{Promoted: b, KeepRoles: keepRoles}
	})

	lagging, later := minimalSet(s, observers, func(b []int32) health.Event {
		return health.Event{Promoted: slices.Concat(healthy, b), KeepRoles: keepRoles, CatchUp: true}
	})

	forecast := advice.Forecast{WritesAwaitCatchUp: max(0, later.Resumes-now.Resumes)}
	// On an idle partition, a stalled observer looks caught up for replica.lag.time.max.ms.
	forecast.StalledObservers = rb.faulty(func(f *fault) bool {
		return f.condition == health.Stalled && slices.Contains(healthy, f.broker)
	})

	if len(forecast.StalledObservers) > 0 {
		forecast.WritesMayResume = now.Resumes
	} else {
		forecast.WritesResume = now.Resumes
	}
	return sortedUnion(healthy, lagging), forecast
}

// maxUnits is the number of brokers above which advice groups them by rack.
const maxUnits = 8

// minimalSet returns a minimal subset of brokers that recovers as many partitions as all of them together. event builds
// the hypothetical change, such as a start or a promotion, for a subset.
func minimalSet(s *kafka.Snapshot, brokers []int32, event func([]int32) health.Event) ([]int32, health.Impact) {
	var units [][]int32
	unitOfRack := map[string]int{}
	for _, b := range brokers {
		rack := s.Broker(b).Rack
		if i, known := unitOfRack[rack]; known && len(brokers) > maxUnits {
			units[i] = append(units[i], b)
			continue
		}
		unitOfRack[rack] = len(units)
		units = append(units, []int32{b})
	}

	gain := func(i health.Impact) int { return i.Resumes + i.Led }
	chosen := slices.Clone(brokers)
	impact := health.ImpactOf(s, event(brokers))
	if gain(impact) == 0 {
		return nil, impact
	}

	for _, unit := range slices.Backward(units) { // by elimination, because some help only in combination
		fewer := slices.DeleteFunc(slices.Clone(chosen), func(b int32) bool { return slices.Contains(unit, b) })
		if i := health.ImpactOf(s, event(fewer)); gain(i) == gain(impact) {
			chosen = fewer
			impact = i
		}
	}

	slices.Sort(chosen)
	return chosen, impact
}

func onBrokers(ids ...int32) advice.Targets { return advice.Targets{Brokers: ids} }

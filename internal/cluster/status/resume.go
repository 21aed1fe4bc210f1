package status

import (
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
)

// This file finds the fewest brokers to start, or observers to promote, so that writes resume.

// startSteps picks the offline brokers whose return recovers the most partitions. It promises nothing about the
// records of partitions that have a leader: after an unclean election, a returning replica truncates what only it has.
func startSteps(f *facts) []advice.Step {
	offline := f.startable()
	start, impact := minimalSet(f.snapshot, offline, func(b []int32) health.Event { return health.Event{Started: b} })
	if len(start) == 0 {
		// The prediction does not count on brokers that may be in a listed rack.
		unknown := lo.Intersect(offline, f.snapshot.BrokersWhere(kafka.Broker.RackUnknown))
		if len(unknown) > 0 && len(f.snapshot.Observers.Union().Racks) > 0 {
			forecast := advice.Forecast{Effect: advice.FullReplicasRejoin}
			return []advice.Step{{Kind: advice.StartBrokers, Targets: onBrokers(unknown...), Forecast: forecast}}
		}
		return nil
	}

	forecast := advice.Forecast{Condition: f.Recovery.StartCondition(), WritesResume: impact.Resumes}
	// Nothing shows how far an offline observer is behind, or whether it has diverged.
	for p := range health.Partitions(f.snapshot) {
		needsObserver := p.Settings().MaxLag.Value > 0 && (p.RefusedBy != "" || p.Protection() == health.Impaired)
		if needsObserver && p.State() != health.Writable && p.StateAfter(health.Event{Started: start}) == health.Writable {
			forecast.WritesResume--
			forecast.WritesAwaitCatchUp++
		}
	}

	if impact.Led > 0 {
		forecast.LeadersReturn = f.ofLeaderless(impact.Led)
		unclean := f.topicsWhere(func(p health.Partition) bool { return !p.HasLeader() && p.Topic.UncleanElection })
		forecast.UncleanElection = len(unclean) > 0
		forecast.LosslessIfDisksIntact = len(unclean) == 0
	}
	return []advice.Step{{Kind: advice.StartBrokers, Targets: onBrokers(start...), Forecast: forecast}}
}

// promotionSteps picks the observers to promote. While a partition is leaderless it suggests automatic promotion
// instead, which keeps the truncation guard in force.
func promotionSteps(f *facts) []advice.Step {
	manual := onlyBelowMinISR(f, false)
	promote, unlisting := bestPromotion(f, manual, false)
	joining, automatic := bestPromotion(f, manual, true)
	if len(joining) == 0 && len(manual.Topics) > 0 && len(f.fromFile) > 0 {
		forecast := advice.Forecast{Lossless: true, Effect: advice.FileObserversJoin}
		return []advice.Step{{Kind: advice.SetPolicy, Targets: advice.Targets{Policy: "on"}, Forecast: forecast}}
	}

	// A broker that is no longer listed cannot satisfy observer.max.lag.ms.
	stopsOthers := health.ImpactOf(f.snapshot, health.Event{Promoted: promote}).Stops > 0
	byPolicy := f.Leaderless > 0 || stopsOthers || automatic.WritesResume > unlisting.WritesResume
	overrides := func(topic string) bool {
		if byPolicy {
			return f.snapshot.Observers.Sets(topic, kafka.SettingPromotion)
		}
		return f.snapshot.Observers.Own(topic).List.Known
	}

	inheriting := *manual
	overriding := *manual
	overriding.Topics, inheriting.Topics = lo.FilterReject(manual.Topics, func(t kafka.Topic, _ int) bool {
		return overrides(t.Name)
	})

	// If the cluster already uses per-topic settings, change only the failing topics. Change the default instead if
	// most of the topics that inherit it are failing.
	allInheriting := lo.CountBy(f.snapshot.Topics, func(t kafka.Topic) bool { return !overrides(t.Name) })
	most := len(inheriting.Topics) > max(1, allInheriting/2)
	if !most && len(f.snapshot.Observers.Overrides()) > 0 {
		return promotionOf(f, manual, byPolicy, true)
	}
	return slices.Concat(promotionOf(f, &inheriting, byPolicy, false), promotionOf(f, &overriding, byPolicy, true))
}

// promotionOf returns the step, if any, that restores writes to the partitions of s. byPolicy turns on automatic
// promotion instead of changing the observer list. byTopic changes the topics' overrides instead of the default.
func promotionOf(f *facts, s *kafka.Snapshot, byPolicy, byTopic bool) []advice.Step {
	promote, forecast := bestPromotion(f, s, byPolicy)
	if len(promote) == 0 {
		return nil
	}

	forecast.Lossless = true
	var targets advice.Targets
	for _, t := range s.Topics {
		if byTopic && slices.ContainsFunc(promote, func(b int32) bool { return f.snapshot.Listed(t.Name, b) }) {
			targets.Topics = append(targets.Topics, t.Name)
		}
	}

	if byPolicy {
		targets.Policy = "on"
		return []advice.Step{{Kind: advice.SetPolicy, Targets: targets, Forecast: forecast}}
	}

	targets.DefaultOnly = !byTopic && len(f.snapshot.Observers.Overrides()) > 0
	// A listed rack cannot be split while any broker's rack is unknown.
	indivisible := slices.ContainsFunc(f.snapshot.Brokers, kafka.Broker.RackUnknown)
	listedRacks := f.snapshot.Observers.Union().Racks
	for _, broker := range promote {
		rack := f.snapshot.Broker(broker).Rack
		if !indivisible || !slices.Contains(listedRacks, rack) {
			targets.Brokers = append(targets.Brokers, broker)
		} else if !slices.Contains(targets.Racks, rack) {
			targets.Racks = append(targets.Racks, rack)
		}
	}
	return []advice.Step{{Kind: advice.Promote, Targets: targets, Forecast: forecast}}
}

// onlyBelowMinISR narrows the snapshot to the partitions below min.insync.replicas whose observers join automatically,
// or to those whose observers do not.
func onlyBelowMinISR(f *facts, automatic bool) *kafka.Snapshot {
	narrowed := *f.snapshot
	narrowed.Topics = nil
	for _, t := range f.snapshot.Topics {
		var kept []kafka.Partition
		for _, p := range health.PartitionsOf(f.snapshot, &t) {
			if isBelowMinISR(p) && p.AutoPromotes() == automatic {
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
func bestPromotion(f *facts, s *kafka.Snapshot, keepRoles bool) ([]int32, advice.Forecast) {
	observers := f.snapshot.BrokersWhere(func(b kafka.Broker) bool {
		return b.Alive && f.byID[b.ID].Observer && f.byID[b.ID].Diverged == 0
	})

	healthy, now := minimalSet(s, observers, func(b []int32) health.Event {
		return health.Event{Promoted: b, KeepRoles: keepRoles}
	})

	lagging, later := minimalSet(s, observers, func(b []int32) health.Event {
		return health.Event{Promoted: slices.Concat(healthy, b), KeepRoles: keepRoles, CatchUp: true}
	})

	forecast := advice.Forecast{WritesAwaitCatchUp: max(0, later.Resumes-now.Resumes)}
	// On an idle partition, a stalled observer looks caught up for replica.lag.time.max.ms.
	forecast.StalledObservers = brokersOf(f.faultsWhere(func(r fault) bool {
		return r.Condition == health.Stalled && slices.Contains(healthy, r.broker)
	}))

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

// Package triage decides from a snapshot how partitions can recover from an outage: which brokers to start or promote,
// and which replicas to elect. Both status and the commands that elect use it, so that the advice agrees with the
// plans.
package triage

import (
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
)

// Outage finds the smallest changes that make partitions accept writes again.
type Outage struct {
	Snapshot *kafka.Snapshot
	// StartCondition must hold before an offline broker starts.
	StartCondition advice.Condition
	Leaderless     advice.Partitions
	// Startable lists the offline brokers that may return, in order of preference. Promotable lists the running
	// observers. Stalled lists the brokers with a replica that does not fetch.
	Startable, Promotable, Stalled []int32
}

// AutomaticPromotion predicts the effect of the observers that will join an ISR by themselves, if there are any.
func (o Outage) AutomaticPromotion() (forecast advice.Forecast, happens bool) {
	joining, forecast := o.bestPromotion(o.onlyBelowMinISR(true))
	return forecast, len(joining) > 0
}

// StartSteps suggests starting the offline brokers whose return recovers the most partitions.
//
// The forecast calls the start lossless only if it gives leaderless partitions a leader again. It cannot promise that
// for a partition that already has a leader. That leader may have won an unclean election, and a returning replica
// would then truncate the records that the leader lacks.
func (o Outage) StartSteps() []advice.Step {
	offline := o.Startable
	savesRecords := o.Snapshot.Features().Recovery
	stale := staleCandidates(o.Snapshot)
	started := func(b []int32) health.Event { return health.Event{Started: b} }
	start, impact := minimalSet(o.Snapshot, offline, started)
	if !savesRecords && lo.Some(start, stale) {
		if first, itsImpact := minimalSet(o.Snapshot, lo.Without(offline, stale...), started); len(first) > 0 {
			start, impact = first, itsImpact
		}
	}
	if len(start) == 0 {
		// No start is predicted to help. However, the prediction assumes that a broker with an unknown rack is an observer.
		// Such a broker may be a full replica, so suggest starting it anyway.
		unknown := lo.Intersect(offline, o.Snapshot.BrokersWhere(kafka.Broker.RackUnknown))
		if len(unknown) > 0 && len(o.Snapshot.Observers.Union().Racks) > 0 {
			forecast := advice.Forecast{Effect: advice.FullReplicasRejoin}
			return []advice.Step{{Kind: advice.StartBrokers, Targets: advice.Targets{Brokers: unknown}, Forecast: forecast}}
		}
		return nil
	}

	slices.Sort(start)

	forecast := advice.Forecast{Condition: o.StartCondition, WritesResume: impact.Resumes}
	// An offline observer may be far behind, or diverged. Where the lag limit depends on it, writes resume only after it
	// has caught up.
	for p := range health.Partitions(o.Snapshot) {
		needsObserver := p.Settings().MaxLag.Value > 0 && (p.RefusedBy != "" || p.Protection() == health.Impaired)
		if needsObserver && p.State() != health.Writable && p.StateAfter(health.Event{Started: start}) == health.Writable {
			forecast.WritesResume--
			forecast.WritesAwaitCatchUp++
		}
	}

	if impact.LeadersReturn > 0 {
		forecast.LeadersReturn = advice.Partitions{Count: impact.LeadersReturn, Name: o.Leaderless.Name}
		for p := range health.Partitions(o.Snapshot) {
			forecast.UncleanElection = forecast.UncleanElection || !p.HasLeader() && p.Topic.UncleanElection
		}
		forecast.UncleanElection = forecast.UncleanElection && (savesRecords || lo.Some(start, stale))
		forecast.LosslessIfDisksIntact = !forecast.UncleanElection
		if !savesRecords && LastLeaderHasCrashed(o.Snapshot) {
			forecast.LosslessIfDisksIntact = false
		}
	}
	return []advice.Step{{Kind: advice.StartBrokers, Targets: advice.Targets{Brokers: start}, Forecast: forecast}}
}

// LastLeaderHasCrashed reports whether a partition has no leader although its last one is running. That broker has then
// left the ELR by an unclean shutdown, and may have lost records. Kafka still elects it if the other members of the ELR
// have crashed too, even if their logs are complete (KIP-966).
func LastLeaderHasCrashed(s *kafka.Snapshot) bool {
	for p := range health.Partitions(s) {
		if !p.HasLeader() && !lo.EveryBy(p.LastLeader, p.IsOffline) {
			return true
		}
	}
	return false
}

// staleCandidates returns the brokers that Kafka would elect as soon as they start, although they were not in sync. On
// the minimal profile, the observers then delete the records that such a leader lacks.
func staleCandidates(s *kafka.Snapshot) (brokers []int32) {
	for p := range health.Partitions(s) {
		if !p.HasLeader() && p.Topic.UncleanElection {
			brokers = lo.Union(brokers, lo.Without(p.Replicas, p.LastInSync()...))
		}
	}
	return brokers
}

// PromotionSteps suggests turning automatic promotion on. Unlike a promotion by hand, that leaves the brokers on the
// observer list, which prevents them from truncating records that a leader lacks.
func (o Outage) PromotionSteps() []advice.Step {
	manual := o.onlyBelowMinISR(false)
	overrides := func(topic string) bool { return o.Snapshot.Observers.Sets(topic, kafka.SettingPromotion) }

	inheriting := *manual
	overriding := *manual
	overriding.Topics, inheriting.Topics = lo.FilterReject(manual.Topics, func(t kafka.Topic, _ int) bool {
		return overrides(t.Name)
	})

	// If the cluster already uses per-topic settings, change only the failing topics. Change the default instead if
	// most of the topics that inherit it are failing.
	allInheriting := lo.CountBy(o.Snapshot.Topics, func(t kafka.Topic) bool { return !overrides(t.Name) })
	most := len(inheriting.Topics) > max(1, allInheriting/2)
	if !most && len(o.Snapshot.Observers.Overrides()) > 0 {
		return o.promotionOf(manual, true)
	}
	return slices.Concat(o.promotionOf(&inheriting, false), o.promotionOf(&overriding, true))
}

// promotionOf returns the step, if any, that restores writes to the partitions of s. byTopic changes the topics'
// overrides instead of the default.
func (o Outage) promotionOf(s *kafka.Snapshot, byTopic bool) []advice.Step {
	promote, forecast := o.bestPromotion(s)
	if len(promote) == 0 {
		return nil
	}

	forecast.Lossless = true
	targets := advice.Targets{Policy: "on"}
	for _, t := range s.Topics {
		if byTopic && slices.ContainsFunc(promote, func(b int32) bool { return o.Snapshot.Listed(t.Name, b) }) {
			targets.Topics = append(targets.Topics, t.Name)
		}
	}
	return []advice.Step{{Kind: advice.SetPolicy, Targets: targets, Forecast: forecast}}
}

// onlyBelowMinISR returns a copy of the snapshot with only the partitions that are below min.insync.replicas. The
// argument selects either the partitions with automatic promotion (true), or those without it (false).
func (o Outage) onlyBelowMinISR(automatic bool) *kafka.Snapshot {
	narrowed := *o.Snapshot
	narrowed.Topics = nil
	for _, t := range o.Snapshot.Topics {
		var kept []kafka.Partition
		for _, p := range health.PartitionsOf(o.Snapshot, &t) {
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

// bestPromotion returns the fewest observers that recover the most partitions of s, and the effect on writes. A lagging
// observer is chosen only if it recovers additional partitions. The forecast counts those partitions separately.
func (o Outage) bestPromotion(s *kafka.Snapshot) ([]int32, advice.Forecast) {
	healthy, now := minimalSet(s, o.Promotable, func(b []int32) health.Event {
		return health.Event{Promoted: b}
	})

	lagging, later := minimalSet(s, o.Promotable, func(b []int32) health.Event {
		return health.Event{Promoted: slices.Concat(healthy, b), CatchUp: true}
	})

	forecast := advice.Forecast{WritesAwaitCatchUp: max(0, later.Resumes-now.Resumes)}
	// On an idle partition, an observer that has stopped fetching looks caught up for replica.lag.time.max.ms. If a chosen
	// observer is stalled on any partition, predict only that writes may resume.
	forecast.StalledObservers = lo.Intersect(o.Stalled, healthy)

	if len(forecast.StalledObservers) > 0 {
		forecast.WritesMayResume = now.Resumes
	} else {
		forecast.WritesResume = now.Resumes
	}
	return slices.Sorted(slices.Values(lo.Union(healthy, lagging))), forecast
}

// maxUnits is the number of brokers above which minimalSet considers whole racks instead of single brokers.
const maxUnits = 8

// minimalSet returns a minimal subset of the brokers that recovers as many partitions as all of them together. The
// callback builds the hypothetical change, such as a start or a promotion, for a subset.
func minimalSet(s *kafka.Snapshot, brokers []int32, event func([]int32) health.Event) ([]int32, health.Impact) {
	units := slices.Collect(slices.Chunk(brokers, 1))
	if len(brokers) > maxUnits {
		units = lo.PartitionBy(brokers, func(id int32) string { return s.Broker(id).Rack })
	}

	gain := func(i health.Impact) int { return i.Resumes + i.LeadersReturn }
	chosen := slices.Clone(brokers)
	impact := health.ImpactOf(s, event(brokers))
	if gain(impact) == 0 {
		return nil, impact
	}

	// Start with all brokers, and remove those that are not needed. Adding brokers one at a time would miss partitions
	// that recover only with several brokers together.
	for _, unit := range slices.Backward(units) {
		fewer := slices.DeleteFunc(slices.Clone(chosen), func(b int32) bool { return slices.Contains(unit, b) })
		if i := health.ImpactOf(s, event(fewer)); gain(i) == gain(impact) {
			chosen = fewer
			impact = i
		}
	}

	slices.Sort(chosen)
	return chosen, impact
}

// DisableSteps suggests disabling a setting that stops writes. It returns up to two steps: one for the cluster default,
// and one for the topics that override it.
func (o Outage) DisableSteps(setting kafka.Setting, kind advice.Kind, effect advice.Effect) (steps []advice.Step) {
	var helped []health.Partition
	for p := range health.Partitions(o.Snapshot) {
		wouldHang := setting == kafka.SettingMaxLag && p.HasStalledISRMember()
		if p.State() == health.Refused && p.RefusedBy == setting && !wouldHang {
			helped = append(helped, p)
		}
	}

	overrides := func(p health.Partition) bool { return o.Snapshot.Observers.Sets(p.Topic.Name, setting) }
	for _, group := range lo.PartitionBy(helped, overrides) {
		step := advice.Step{Kind: kind, Forecast: advice.Forecast{Effect: effect}}
		if overrides(group[0]) {
			step.Targets.Topics = lo.Uniq(lo.Map(group, func(p health.Partition, _ int) string { return p.Topic.Name }))
		}
		// Do not predict that writes resume after disabling a lease, because the isolated leader may not receive the change.
		// Also exclude ISRs that contain an observer, because writes would wait for it while it lags.
		if setting == kafka.SettingMaxLag {
			step.Forecast.WritesResume = lo.CountBy(group, func(p health.Partition) bool { return p.FullInSync() == len(p.ISR) })
		}
		steps = append(steps, step)
	}
	return steps
}

package status

import (
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/textutil"
)

// Refusals counts partitions by the setting for which their leader refuses acks=all.
type Refusals struct {
	// MaxLag is observer.max.lag.ms: no remote copy has caught up within that time.
	MaxLag int `json:"maxLag"`
	// Lease is observer.lease.ms: the leader has heard from neither the controllers nor all replicas.
	Lease int `json:"lease"`
}

// Total counts all refused partitions.
func (r Refusals) Total() int { return r.MaxLag + r.Lease }

// gates has the findings on observer.max.lag.ms and observer.lease.ms.
type gates struct {
	// Each of these lists has the names of the partitions with one finding.
	overMaxLag   []string
	withoutLease []string
	nearMaxLag   []string // not refused yet, but no observer keeps up
	oneObserver  []string // one observer's failure would stop writes
	localBound   []string // with ZooKeeper, an observer that is no remote copy satisfies the bound
	// leaders has the leaders of the partitions in withoutLease.
	leaders []int32
}

// rejecting counts the partitions that are known to reject writes with acks=all.
func (r *Report) rejecting() int { return r.BelowMinISR + r.Leaderless + r.Refused.Total() }

func (rb *builder) countGates(p health.Partition) {
	g := &rb.gates
	switch state := p.State(); {
	case state == health.Refused && p.RefusedBy == kafka.SettingLease:
		rb.Refused.Lease++
		g.withoutLease = append(g.withoutLease, p.Name())
		g.leaders = insert(g.leaders, p.Leader)
	case state == health.Refused:
		rb.Refused.MaxLag++
		g.overMaxLag = append(g.overMaxLag, p.Name())
	case state == health.Writable && p.ExceedsMaxLagAfter(health.Event{}):
		g.nearMaxLag = append(g.nearMaxLag, p.Name())
	}

	if p.Settings().MaxLag.Value == 0 {
		return
	}

	if slices.ContainsFunc(p.Replicas, p.BoundRestsOn) {
		g.oneObserver = append(g.oneObserver, p.Name())
	}
	if p.BoundMissesRemoteCopies() {
		g.localBound = append(g.localBound, p.Name())
	}
}

func (rb *builder) addRefusalCauses() {
	g := &rb.gates
	if len(g.overMaxLag) > 0 {
		rb.addCause("acks=all is refused on %s: no remote copy has caught up within observer.max.lag.ms.",
			textutil.JoinFirst(g.overMaxLag))
	}
	if len(g.withoutLease) > 0 {
		rb.addCause("Clients are turned away from %s: %s heard from neither the controllers nor all replicas within "+
			"observer.lease.ms.", textutil.JoinFirst(g.withoutLease), subject("broker", g.leaders, "has", "have"))
	}
	rb.Cause = append(rb.Cause, health.ClocksOf(rb.s).Warnings()...)
	if len(g.nearMaxLag) > 0 {
		rb.addCause("Writes will stop on %s, unless a remote copy catches up within observer.max.lag.ms.",
			textutil.JoinFirst(g.nearMaxLag))
	}
	if len(g.localBound) > 0 {
		rb.addCause("observer.max.lag.ms does not bound the RPO of %s: with ZooKeeper, an observer in the rack of a "+
			"full replica satisfies it too.", textutil.JoinFirst(g.localBound))
	}
}

// suggestLiftingRefusals advises turning off the RPO bound or the lease where it stops writes. Call it after all
// repairs, because this advice gives up a guarantee.
func (rb *builder) suggestLiftingRefusals() {
	if len(rb.gates.leaders) > 0 {
		effect := advice.ExplainsLostLease
		if lo.Every(health.ClocksOf(rb.s).Behind.Brokers, rb.gates.leaders) {
			effect = advice.ExplainsLateMetadata
		}
		rb.suggest(advice.CheckServerLog, onBrokers(rb.gates.leaders...), advice.Forecast{Effect: effect})
	}
	rb.suggestLifting(kafka.SettingMaxLag, advice.LiftMaxLag, advice.UnboundsRPO)
	rb.suggestLifting(kafka.SettingLease, advice.LiftLease, advice.UnfencesLeaders)
}

// suggestLifting turns a setting off where it is stored: in the cluster default, or in overrides.
func (rb *builder) suggestLifting(setting kafka.Setting, kind advice.Kind, effect advice.Effect) {
	var inherited, overridden []health.Partition
	var topics []string
	for p := range health.Partitions(rb.s) {
		switch {
		case p.State() != health.Refused || p.RefusedBy != setting:
		case setting == kafka.SettingMaxLag && p.HasStalledISRMember(): // writes would hang instead
		case rb.s.Observers.Sets(p.Topic.Name, setting):
			topics = insert(topics, p.Topic.Name)
			overridden = append(overridden, p)
		default:
			inherited = append(inherited, p)
		}
	}

	suggest := func(refused []health.Partition, targets advice.Targets) {
		forecast := advice.Forecast{Effect: effect}
		// A leader that has lost its lease may not learn of the change.
		if setting == kafka.SettingMaxLag {
			// Writes would wait for an observer that is in the ISR and still exceeds the bound.
			forecast.WritesResume = lo.CountBy(refused, func(p health.Partition) bool { return p.FullInSync() == len(p.ISR) })
		}
		if len(refused) > 0 {
			rb.suggest(kind, targets, forecast)
		}
	}

	suggest(inherited, advice.Targets{})
	suggest(overridden, advice.Targets{Topics: topics})
}

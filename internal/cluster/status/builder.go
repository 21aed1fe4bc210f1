package status

import (
	"cmp"
	"fmt"
	"slices"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
)

// builder holds the totals from which a Report is derived.
type builder struct {
	*Report
	s       *kafka.Snapshot
	options Options
	byID    map[int32]*Broker
	// faults are sorted by broker.
	faults []*fault
	// diverged and unresponsive count the partitions with a diverged replica, and with an unresponsive ISR member.
	diverged, unresponsive int
	// lastInSync are the clean election candidates of leaderless partitions that are offline, and notElected those that
	// are online, but ineligible after an unclean shutdown.
	lastInSync, notElected []int32
	// uncleanElection is set if a leaderless partition allows one.
	uncleanElection bool
	// These name partitions; see [health.AlwaysJoin] and [health.NoSpareReplica].
	leaderless, reassigning, alwaysJoin, noSpare []string
	// fromFile are the brokers that behave as observers of topics for which the cluster stores no list.
	fromFile []int32
	// misconfigured is set if a key is invalid, or a listed rack has no broker.
	misconfigured bool
}

// faultKind is what the replicas of a fault have in common.
type faultKind struct {
	broker           int32
	observer, adding bool
	condition        health.Condition
	cause            string
}

// fault is a group of replicas, on a running broker, that are unhealthy or missing from their ISR.
type fault struct {
	faultKind
	topics, partitions []string
	// records is their total lag or, if they have diverged, the number of offsets that only they have.
	records int64
}

func newBuilder(s *kafka.Snapshot, o Options) *builder {
	rb := &builder{s: s, options: o, byID: map[int32]*Broker{}, Report: &Report{
		Cluster: s.ClusterID, Unknown: append([]string{}, s.Missing...), Quorum: NewQuorum(s, o.ControllerRacks),
		Observers: settingsOf(s, kafka.ClusterDefault), Brokers: make([]Broker, len(s.Brokers)),
		// Empty lists encode as [], not as null.
		Cause: []string{}, Do: []Action{}, DoNot: []string{}, Risks: []string{}, Racks: []RackImpact{},
		Trouble: []Partition{}, Overrides: []ObserverSettings{}, Protection: Protection{UnprotectedTopics: []string{}},
	}}
	for _, topic := range s.Observers.Overrides() {
		rb.Overrides = append(rb.Overrides, settingsOf(s, topic))
	}
	for i, b := range s.Brokers {
		rb.Brokers[i] = Broker{ID: b.ID, Rack: b.Rack, Alive: b.Alive, Conditions: map[health.Condition]int{}}
		rb.byID[b.ID] = &rb.Brokers[i]
	}
	for t, p := range s.Partitions() {
		rb.countAvailability(t, p)
		rb.countProtection(t, p)
		rb.ObserverLag.add(s, t, p)
		for _, id := range p.Replicas {
			rb.countReplica(t, p, rb.byID[id])
		}
	}
	all, failing, unknown := health.CountUnwritable(s)
	rb.Partitions = all
	rb.Writable = all - failing - unknown
	listed := s.Observers.Union()
	for id, b := range rb.byID {
		b.Observer = b.listed > 0 || b.Replicas == 0 && listed.Contains(s.Broker(id))
		b.Diverged = b.Conditions[health.Diverged]
	}
	slices.SortStableFunc(rb.faults, func(a, b *fault) int { return cmp.Compare(a.broker, b.broker) })
	rb.predictOutages()
	return rb
}

func (rb *builder) countAvailability(t *kafka.Topic, p *kafka.Partition) {
	problem := ""
	switch health.StateNow(t, p) {
	case health.Leaderless:
		problem = "no leader"
		rb.countLeaderless(t, p)
	case health.BelowMinISR:
		problem = "below min.insync.replicas"
		rb.BelowMinISR++
	}
	if i := slices.IndexFunc(p.Logs, func(l kafka.Log) bool { return l.Diverged }); i >= 0 {
		problem = cmp.Or(problem, fmt.Sprintf("broker %d keeps records that the leader has lost", p.Logs[i].Broker))
		rb.diverged++
	}
	if problem != "" {
		rb.Trouble = append(rb.Trouble, Partition{health.Name(t, p), problem, p.Leader, p.Replicas, p.ISR})
	}
	if slices.ContainsFunc(p.Replicas, func(id int32) bool { return rb.missingFromISR(t, p, id) }) {
		rb.UnderReplicated++
	}
	if slices.ContainsFunc(p.ISR, func(id int32) bool { return rb.s.Broker(id).Unresponsive }) {
		rb.unresponsive++
	}
	if len(p.Adding)+len(p.Removing) > 0 {
		rb.reassigning = append(rb.reassigning, health.Name(t, p))
	}
}

func (rb *builder) countLeaderless(t *kafka.Topic, p *kafka.Partition) {
	rb.Leaderless++
	rb.leaderless = append(rb.leaderless, health.Name(t, p))
	rb.uncleanElection = rb.uncleanElection || t.UncleanElection
	for _, id := range health.LastInSync(p) {
		if health.Of(rb.s, t, p, id).Condition == health.Offline {
			rb.lastInSync = insert(rb.lastInSync, id)
		} else {
			rb.notElected = insert(rb.notElected, id)
		}
	}
}

func (rb *builder) missingFromISR(t *kafka.Topic, p *kafka.Partition, id int32) bool {
	return !slices.Contains(p.ISR, id) && !slices.Contains(p.Adding, id) && !rb.s.Observer(t, p, id) &&
		!health.PresumedObserver(rb.s, t, p, id)
}

func (rb *builder) countReplica(t *kafka.Topic, p *kafka.Partition, b *Broker) {
	r := health.Of(rb.s, t, p, b.ID)
	observer := rb.s.Observer(t, p, b.ID)
	b.Replicas++
	b.Conditions[r.Condition]++
	if rb.s.Listed(t.Name, b.ID) {
		b.listed++
	}
	if b.ID == p.Leader {
		b.Leads++
	}
	if slices.Contains(p.ISR, b.ID) {
		b.InSync++
		if len(p.ISR) == health.MinISR(t, p) {
			b.AtMinISR++
		}
		if observer && !health.AlwaysJoin(rb.s, t, p) && health.NeedsObservers(rb.s, t, p) {
			b.backfilling++
		}
	}
	if observer && !r.Condition.Healthy() && r.Lag.Known {
		b.Behind += r.Lag.Value
		b.Lagging++
	}
	if !r.Condition.Healthy() || rb.missingFromISR(t, p, b.ID) {
		rb.addFault(t, p, faultKind{b.ID, observer, slices.Contains(p.Adding, b.ID), r.Condition, r.Cause}, r.Lag.Value)
	}
}

// addFault records a replica, unless the failure of its broker or its leader explains its condition.
func (rb *builder) addFault(t *kafka.Topic, p *kafka.Partition, kind faultKind, lag int64) {
	down := func(id int32) bool { b := rb.s.Broker(id); return !b.Alive || b.Unresponsive }
	if down(kind.broker) || kind.condition == health.Unknown && down(p.Leader) {
		return
	}
	i := slices.IndexFunc(rb.faults, func(f *fault) bool { return f.faultKind == kind })
	if i < 0 {
		i = len(rb.faults)
		rb.faults = append(rb.faults, &fault{faultKind: kind})
	}
	f := rb.faults[i]
	f.topics = insert(f.topics, t.Name)
	f.partitions = append(f.partitions, health.Name(t, p))
	f.records += lag
	if l := p.Log(kind.broker); l.Diverged && l.Common.Known {
		f.records += l.End.Value - max(l.Common.Value, l.Start.Value)
	}
}

// faulty returns the sorted brokers that have a matching fault.
func (rb *builder) faulty(match func(*fault) bool) []int32 {
	var ids []int32
	for _, f := range rb.faults {
		if match(f) {
			ids = insert(ids, f.broker)
		}
	}
	return ids
}

// predictOutages computes the impact of losing each broker and each rack.
func (rb *builder) predictOutages() {
	for id, b := range rb.byID {
		if b.Alive {
			impact := health.ImpactOf(rb.s, health.Event{Lost: []int32{id}})
			b.Stops = impact.Stops
			b.Leaderless = impact.Leaderless
		}
	}
	controllers := rb.options.ControllerRacks
	for _, rack := range rb.s.Racks() {
		if brokers := rb.s.BrokersWhere(func(b kafka.Broker) bool { return b.Alive && b.Rack == rack }); len(brokers) > 0 {
			impact := health.ImpactOf(rb.s, health.Event{Lost: slices.Concat(brokers, controllers.In(rb.s, rack))})
			rb.Racks = append(rb.Racks, RackImpact{
				Rack: rack, Brokers: brokers, Stops: impact.Stops, Leaderless: impact.Leaderless,
				LosesQuorum: controllers.LosesQuorum(rb.s, rack),
			})
		}
	}
}

// insert adds v to a sorted set.
func insert[T cmp.Ordered](set []T, v T) []T {
	if i, found := slices.BinarySearch(set, v); !found {
		return slices.Insert(set, i, v)
	}
	return set
}

package layout

import (
	"cmp"
	"math"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
)

// usualFull is the replication factor that Kafka's documentation recommends.
const usualFull = 3

// Planner computes replica assignments from a [Layout] and a snapshot. It updates the brokers' loads as it places
// replicas, so use a new Planner for each plan.
type Planner struct {
	*Layout
	// Adjust, if set, can modify each broker before it is added to a pool. When it is called, Closed is already set for
	// offline, cordoned and drained brokers, and Leaving is set for drained brokers.
	Adjust func(*Broker)
	// Before, if set, is the cluster before the plan demotes brokers. Their replicas count as requested full replicas.
	Before *kafka.Snapshot

	snapshot *kafka.Snapshot
	loads    map[int32]*Usage
	// pools caches a pool for each distinct observer list.
	pools map[string]Pool
}

// NewPlanner returns a planner for the layout stored in s. It fails if the stored layout is damaged.
func NewPlanner(s *kafka.Snapshot) (*Planner, error) {
	l, err := Load(s)
	return &Planner{Layout: l, snapshot: s, pools: map[string]Pool{}}, err
}

// Pool returns the brokers with their roles in a topic.
func (pl *Planner) Pool(topic string) Pool {
	s := pl.snapshot
	list := s.Observers.Of(topic).List.Value
	key := list.String()
	if pl.pools[key] != nil {
		return pl.pools[key]
	}
	if pl.loads == nil {
		pl.loads = countLoads(s)
	}

	var pool Pool
	for _, host := range s.Brokers {
		b := Broker{ID: host.ID, Rack: host.Rack, Observer: list.Contains(host), Load: pl.loads[host.ID]}
		switch {
		case slices.Contains(pl.Drained, b.ID):
			b.Closed = Drained
			b.Leaving = true
		case !host.Alive:
			b.Closed = Offline
		case s.States[b.ID].Cordoned:
			b.Closed = Cordoned
		}

		if pl.Adjust != nil {
			pl.Adjust(&b)
		}
		pool = append(pool, b)
	}

	pl.pools[key] = pool
	return pool
}

// countLoads counts replicas as they will be once ongoing reassignments are complete.
func countLoads(s *kafka.Snapshot) map[int32]*Usage {
	loads := map[int32]*Usage{}
	for _, b := range s.Brokers {
		loads[b.ID] = &Usage{}
	}

	for p := range health.Partitions(s) {
		for i, id := range p.Target() {
			if load := loads[id]; load != nil {
				load.Replicas++
				if i == 0 {
					load.Leaders++
				}
			}
		}
	}
	return loads
}

// ShapeOf returns the shape that a topic should have under its present observer list.
//
// If the topic has no stored shape, the counts come from the topic's own observer.count, then from the layout's
// default, and finally from its present replicas; see [Planner.requestedFull]. In the last case, the number of
// observers is at least the cluster's observer.count, and at least 1.
func (pl *Planner) ShapeOf(t *kafka.Topic) Shape {
	pool := pl.Pool(t.Name)
	fullBrokers := pool.FullBrokers()
	if !pl.Has(t) { // the result will be stored, so it must not depend on an outage
		fullBrokers += lo.CountBy(pool, func(b Broker) bool { return !b.Observer && b.Closed == Offline })
	}
	return pl.shapeWithin(t, fullBrokers)
}

// shapeWithin is like [Planner.ShapeOf], but assumes that only the given number of brokers can hold full replicas. That
// number limits only the automatic increase to min.insync.replicas + 1 full replicas.
func (pl *Planner) shapeWithin(t *kafka.Topic, fullBrokers int) Shape {
	pool := pl.Pool(t.Name)
	shape, stored := pl.Shapes[keyOf(t)]
	switch {
	case !stored:
		shape = pl.derive(t)
	case switchedOver(shape.Home, pool) && shape.Counts().Observers > 0:
		shape.Replicas, shape.Observers = shape.Observers, shape.Replicas
	}

	shape.Home = fullRacks(pool)
	// Use one more full replica than min.insync.replicas, so that a broker can restart without interrupting writes.
	if spare := min(int(t.MinISR.Value)+1, fullBrokers); !shape.Exact && shape.Counts().Full < spare {
		shape.Replicas = AnyRack(spare)
	}
	if shape.Counts().Observers == 0 {
		shape.Observers = pl.derive(t).Observers
	}
	return shape
}

// derive computes a shape for a topic that has no stored shape, as described at [Planner.ShapeOf].
func (pl *Planner) derive(t *kafka.Topic) Shape {
	// Limit the counts to the number of brokers that are not drained. Kafka can place a new partition on both a drained
	// broker and its replacement, and only one of these two replicas will remain.
	pool := pl.Pool(t.Name)
	brokers := pool.Count(lo.Without(lo.Map(pool, func(b Broker, _ int) int32 { return b.ID }), pl.Drained...))
	common := Counts{Full: min(pl.requestedFull(t), brokers.Full), Observers: brokers.Observers}
	for _, p := range health.PartitionsOf(pl.snapshot, t) {
		common.Observers = min(common.Observers, pl.CountsOf(p).Observers)
	}
	if len(t.Partitions) == 0 {
		common = Counts{}
	}

	config := &pl.snapshot.Observers
	defaults := pl.defaults(pool)
	if config.Own(t.Name).List.Stored { // the default was chosen for the cluster's list, which may be longer
		defaults.Observers = min(defaults.Observers, brokers.Observers)
	}
	observers := cmp.Or(
		config.Own(t.Name).Count.Value,
		defaults.Observers,
		max(common.Observers, config.Of(t.Name).Count.Value, 1),
	)
	return Shape{
		Replicas:  AnyRack(cmp.Or(defaults.Full, common.Full, 1)),
		Observers: AnyRack(observers),
		Exact:     defaults.Full > 0,
	}
}

// requestedFull returns how many full replicas the owner of a topic without a stored shape has asked for.
//
// That is the replication factor, even if some of the replicas are on observers. Kafka places replicas there before a
// broker is listed, and while it is promoted. The exception is a topic in which every partition seems to have been
// given its observers on purpose. Unless observer.count explains that, it may be a coincidence, so such a topic still
// gets up to usualFull full replicas.
func (pl *Planner) requestedFull(t *kafka.Topic) int {
	before := cmp.Or(pl.Before, pl.snapshot)
	factor, fewestFull, mostFull := math.MaxInt, math.MaxInt, 0
	onPurpose := true
	for _, p := range health.PartitionsOf(pl.snapshot, t) {
		counts := pl.CountsOf(p)
		replicas := p.Target()
		demoted := lo.CountBy(replicas, func(id int32) bool { return p.Lists(id) && !before.Listed(t.Name, id) })
		factor = min(factor, counts.Total())
		fewestFull = min(fewestFull, counts.Full+demoted)
		mostFull = max(mostFull, counts.Full)

		endsWithObserver := len(replicas) > 0 && p.Lists(replicas[len(replicas)-1])
		mayBeSwitchedOver := counts.Observers >= counts.Full
		onPurpose = onPurpose && (endsWithObserver || mayBeSwitchedOver || pl.Drain.moves(p))
	}

	requested := max(fewestFull, min(mostFull, usualFull))
	switch {
	case !onPurpose:
		return max(requested, factor)
	case pl.snapshot.Observers.Of(t.Name).Count.Known:
		return requested
	}
	return max(requested, min(factor, usualFull))
}

// KeepRequested stores a shape for a new topic if only [Planner.Before] shows how many full replicas it has asked for.
// The shape counts as applied to no partition. KeepRequested reports whether it has stored one.
func (pl *Planner) KeepRequested(t *kafka.Topic) bool {
	if pl.Has(t) || !pl.Governs(pl.snapshot, t) || pl.snapshot.Observers.Of(t.Name).Count.Known {
		return false
	}

	shape := pl.ShapeOf(t)
	later := *pl
	later.Before = nil
	if shape.Counts() == later.ShapeOf(t).Counts() {
		return false
	}
	pl.Shapes[keyOf(t)] = shape
	return true
}

// defaults returns the default counts, with the two roles swapped after a switchover. A default that sets only the
// number of observers applies to either site unchanged.
func (pl *Planner) defaults(pool Pool) Counts {
	counts := lo.FromPtr(pl.Default)
	if counts.Full > 0 && switchedOver(pl.Home, pool) {
		return Counts{Full: counts.Observers, Observers: counts.Full}
	}
	return counts
}

// SetDefault makes the layout apply to all topics. Each given count replaces the stored default, unless it is 0.
func (pl *Planner) SetDefault(counts Counts) {
	if pl.Default != nil && counts == (Counts{}) {
		return
	}

	pool := pl.Pool(kafka.ClusterDefault)
	stored := pl.defaults(pool)
	pl.Default = &Counts{
		Full:      cmp.Or(counts.Full, stored.Full),
		Observers: cmp.Or(counts.Observers, stored.Observers),
	}
	pl.Home = fullRacks(pool)
}

// ExtendHome adds racks to the topic's [Shape.Home] and to [Layout.Home] when a drain moves a partition to the given
// replicas. The home racks are those of the original active site. The planner detects a switchover by finding only
// observers in them, which would stop working once the drained racks have no brokers left.
//
// Normally, the racks of the new full replicas are added. After a switchover or a failover, the original site holds
// the observers, so the observers' racks are added instead.
func (pl *Planner) ExtendHome(t *kafka.Topic, former, replicas []int32) {
	wanted := pl.Shapes[keyOf(t)].Counts()
	swapped := pl.Pool(t.Name).Count(replicas) == Counts{Full: wanted.Observers, Observers: wanted.Full}

	extend := func(home []string, pool Pool) []string {
		if len(home) == 0 {
			return nil
		}

		holders := lo.Filter(pool, func(b Broker, _ int) bool { return slices.Contains(replicas, b.ID) })
		// A replica that stays may be a promoted observer, whose rack is no home.
		racks := fullRacks(lo.Reject(holders, func(b Broker, _ int) bool { return slices.Contains(former, b.ID) }))
		hasLeftHome := switchedOver(home, pool) || swapped && isLostAfterFailover(home, pool)
		if hasLeftHome {
			all := lo.Map(holders, func(b Broker, _ int) string { return b.Rack })
			racks = lo.Without(all, append(fullRacks(pool), "")...)
		}
		return slices.Sorted(slices.Values(lo.Union(home, racks)))
	}

	if shape, stored := pl.Shapes[keyOf(t)]; stored {
		shape.Home = extend(shape.Home, pl.Pool(t.Name))
		pl.Shapes[keyOf(t)] = shape
	}
	pl.Home = extend(pl.Home, pl.Pool(kafka.ClusterDefault))
}

// ForgetIfForeign removes the topic's stored shape if it was derived under other roles, as during a failover, and needs
// more observers than there are now.
func (pl *Planner) ForgetIfForeign(t *kafka.Topic) {
	pool := pl.Pool(t.Name)
	observers := lo.CountBy(pool, func(b Broker) bool { return b.Observer })
	if pl.Has(t) && !lo.Every(fullRacks(pool), pl.Shapes[keyOf(t)].Home) && pl.ShapeOf(t).Counts().Observers > observers {
		pl.Forget(t)
	}
}

// fullRacks returns the known racks of the brokers that are not observers, sorted.
func fullRacks(pool Pool) []string {
	racks := lo.FilterMap(pool, func(b Broker, _ int) (string, bool) {
		return b.Rack, !b.Observer && b.Rack != ""
	})
	return slices.Compact(slices.Sorted(slices.Values(racks)))
}

// switchedOver reports whether the home racks have brokers, and all of them are observers.
func switchedOver(home []string, pool Pool) bool {
	atHome := lo.Filter(pool, func(b Broker, _ int) bool { return slices.Contains(home, b.Rack) })
	return len(atHome) > 0 && lo.EveryBy(atHome, func(b Broker) bool { return b.Observer })
}

// isLostAfterFailover is like [switchedOver], for the case that the home racks were lost. It reports whether no broker
// is known to be in a home rack, and every broker being drained is an observer with an unknown rack.
func isLostAfterFailover(home []string, pool Pool) bool {
	return !slices.ContainsFunc(pool, func(b Broker) bool {
		isLostObserver := b.Observer && b.Rack == ""
		return slices.Contains(home, b.Rack) || b.Leaving && !isLostObserver
	})
}

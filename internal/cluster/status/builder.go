package status

import (
	"cmp"
	"fmt"
	"slices"
	"sync"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/layout"
	"observer-patch/internal/cluster/operate"
)

// builder holds the totals from which a Report is derived.
type builder struct {
	*Report
	s       *kafka.Snapshot
	options Options
	byID    map[int32]*Broker
	// steps become the advice.
	steps []advice.Step
	// faults are sorted by broker.
	faults []*fault

	// unsaved has, by broker, the partitions whose replica has stopped with a [kafka.TailUnsaved].
	unsaved map[int32][]string

	// diverged counts the partitions with a diverged replica.
	diverged int
	// returned is set if an election accounts for all diverged replicas, so that they are no new loss.
	returned bool
	// soleCopies is the result of [operate.SoleCopies], and keep is the way out of it.
	soleCopies []string
	keep       advice.Procedure
	// switchover is nil unless one is unfinished.
	switchover *operate.PendingSwitchover
	// unresponsive counts the partitions with an unresponsive ISR member.
	unresponsive int
	// unfetched has the leaders from which no follower fetches; see [health.Partition.NobodyFetches].
	unfetched []int32
	// lastInSync has the offline brokers that could win a clean election of a leaderless partition.
	lastInSync []int32
	// notElected are the candidates that are online, but ineligible after an unclean shutdown.
	notElected []int32
	// uncleanElection is set if a leaderless partition has unclean.leader.election.enable.
	uncleanElection bool

	// Each of these lists has the names of the partitions with one finding.
	leaderless          []string
	reassigning         []string
	copying             []string // see [health.Partition.IsCopying]; only those that Kafka does not report as reassigning
	maintenance         []string // with observers, under observer.promotion=always
	tooFewFull          []string // see [health.Partition.HasTooFewFullReplicas]
	noSpare             []string // see [health.Partition.HasNoSpareReplica]
	oneFull             []string // see [health.Partition.HasOneFullReplica]; unless the topic is exempt
	onlyObservers       []string // whose ISR has no full replica
	unleased            []string // see [health.Partition.RackHoldsISR]
	unfetchedPartitions []string

	oneFullTopics []string

	gates gates
	// planner is nil if the layout is damaged.
	planner *layout.Planner
	// shapes caches the planner's replica counts, by topic.
	shapes map[string]layout.Counts

	// fromFile are the brokers that behave as observers of topics for which the cluster stores no list.
	fromFile []int32
	// misconfigured is set if a key is invalid, or a listed rack has no broker.
	misconfigured bool
}

// faultKind is what the replicas of a fault have in common.
type faultKind struct {
	broker    int32
	observer  bool
	adding    bool
	condition health.Condition
	cause     string
}

// fault is a group of replicas, on a running broker, that are unhealthy or missing from their ISR.
type fault struct {
	faultKind
	topics     []string
	partitions []string
	// records is their total lag.
	records int64
}

func newBuilder(s *kafka.Snapshot, o Options) *builder {
	report := &Report{
		Cluster:   s.ClusterID,
		Quorum:    NewQuorum(s, o.ControllerRacks),
		Observers: settingsOf(s, kafka.ClusterDefault),
		Brokers:   make([]Broker, len(s.Brokers)),
		// Empty lists encode as [], not as null.
		Unknown:    append([]string{}, s.Missing...),
		Cause:      []string{},
		DoNot:      []string{},
		Risks:      []string{},
		Racks:      []RackImpact{},
		Trouble:    []Partition{},
		Overrides:  []ObserverSettings{},
		Protection: Protection{UnprotectedTopics: []string{}},
	}

	rb := &builder{Report: report, s: s, options: o, byID: map[int32]*Broker{}, shapes: map[string]layout.Counts{}}
	rb.unsaved = map[int32][]string{}
	for _, topic := range s.Observers.Overrides() {
		rb.Overrides = append(rb.Overrides, settingsOf(s, topic))
	}

	for i, b := range s.Brokers {
		rb.Brokers[i] = Broker{ID: b.ID, Rack: b.Rack, Alive: b.Alive, Conditions: map[health.Condition]int{}}
		if state := s.States[b.ID]; state.Reported() {
			rb.Brokers[i].SavedRecords = kafka.Known(append([]kafka.SavedRecords{}, state.Saved...))
		}
		rb.byID[b.ID] = &rb.Brokers[i]
	}

	// The predictions are slow: they take a pass over all partitions for each broker and rack. They can run
	// concurrently with the counting, because the two write different fields.
	var predictions sync.WaitGroup
	predictions.Go(rb.predictOutages)
	for p := range health.Partitions(s) {
		rb.countAvailability(p)
		rb.countProtection(p)
		rb.countGates(p)
		rb.ObserverLag.add(p)
		for _, id := range p.Replicas {
			rb.countReplica(p, rb.byID[id])
		}
	}
	predictions.Wait()

	availability := health.AvailabilityOf(s)
	rb.Partitions = availability.Partitions
	rb.Writable = availability.Writable()
	listed := s.Observers.Union()
	for id, b := range rb.byID {
		b.Observer = b.listed > 0 || b.Replicas == 0 && listed.Contains(s.Broker(id))
		b.Diverged = b.Conditions[health.Diverged]
	}
	slices.SortStableFunc(rb.faults, func(a, b *fault) int { return cmp.Compare(a.broker, b.broker) })
	rb.loadLayout()
	return rb
}

func (rb *builder) countAvailability(p health.Partition) {
	problem := ""
	switch p.State() {
	case health.Leaderless:
		problem = "no leader"
		rb.countLeaderless(p)
	case health.BelowMinISR:
		problem = "below min.insync.replicas"
		rb.BelowMinISR++
	case health.Refused:
		problem = "refused by " + p.RefusedBy.Key(kafka.ClusterDefault)
	}

	if p.Hangs() {
		problem = "an in-sync replica does not fetch"
		rb.Hanging++
	}
	if p.NobodyFetches() {
		rb.unfetched = insert(rb.unfetched, p.Leader)
		rb.unfetchedPartitions = append(rb.unfetchedPartitions, p.Name())
	}
	if i := slices.IndexFunc(p.Logs, func(l kafka.Log) bool { return l.Diverged }); i >= 0 {
		problem = cmp.Or(problem, fmt.Sprintf("broker %d keeps records that the leader has lost", p.Logs[i].Broker))
		rb.diverged++
	}

	if problem != "" {
		rb.Trouble = append(rb.Trouble, Partition{
			Name:     p.Name(),
			Problem:  problem,
			Leader:   p.Leader,
			Replicas: p.Replicas,
			ISR:      p.ISR,
		})
	}

	if slices.ContainsFunc(p.Replicas, func(id int32) bool { return missingFromISR(p, id) }) {
		rb.UnderReplicated++
	}
	if p.WaitsForUnresponsive() {
		rb.unresponsive++
	}

	if p.IsReassigning() {
		rb.reassigning = append(rb.reassigning, p.Name())
	} else if slices.ContainsFunc(p.Replicas, p.IsCopying) {
		rb.copying = append(rb.copying, p.Name())
	}
}

func (rb *builder) countLeaderless(p health.Partition) {
	rb.Leaderless++
	rb.leaderless = append(rb.leaderless, p.Name())
	rb.uncleanElection = rb.uncleanElection || p.Topic.UncleanElection
	for _, id := range p.LastInSync() {
		if p.IsOffline(id) {
			rb.lastInSync = insert(rb.lastInSync, id)
		} else {
			rb.notElected = insert(rb.notElected, id)
		}
	}
}

// missingFromISR reports whether an established full replica is outside the ISR.
func missingFromISR(p health.Partition, id int32) bool {
	return !p.InISR(id) && !p.IsAdding(id) && !p.IsObserver(id) && !p.PresumedObserver(id)
}

func (rb *builder) countReplica(p health.Partition, b *Broker) {
	r := p.Replica(b.ID)
	observer := p.IsObserver(b.ID)
	b.Replicas++
	b.Conditions[r.Condition]++
	if stopped, _ := p.Stopped(b.ID); stopped.Tail == kafka.TailUnsaved {
		rb.unsaved[b.ID] = append(rb.unsaved[b.ID], p.Name())
	}
	if p.Lists(b.ID) {
		b.listed++
	}
	if b.ID == p.Leader {
		b.Leads++
	}

	if p.InISR(b.ID) {
		b.InSync++
		if p.IsSurplus(b.ID) {
			b.surplus++
		} else if len(p.LastingISR()) == p.MinISR() {
			b.AtMinISR++
		}
		if observer && !p.AlwaysPromotes() && p.NeedsObservers() {
			b.backfilling++
		}
	}

	if observer && !r.Condition.Healthy() && r.Lag.Known {
		b.Behind += r.Lag.Value
		b.Lagging++
	}

	if !r.Condition.Healthy() || missingFromISR(p, b.ID) {
		kind := faultKind{
			broker:    b.ID,
			observer:  observer,
			adding:    p.IsCopying(b.ID),
			condition: r.Condition,
			cause:     r.Cause,
		}
		rb.addFault(p, kind, r.Lag.Value)
	}
}

// addFault records a replica, unless the failure of its broker or its leader explains its condition.
func (rb *builder) addFault(p health.Partition, kind faultKind, lag int64) {
	down := func(id int32) bool { return unavailable(rb.s.Broker(id)) }
	leaderExplainsIt := kind.condition == health.Unknown && down(p.Leader)
	if down(kind.broker) || leaderExplainsIt {
		return
	}
	if kind.condition == health.Stalled && p.NobodyFetches() {
		return
	}

	i := slices.IndexFunc(rb.faults, func(f *fault) bool { return f.faultKind == kind })
	if i < 0 {
		i = len(rb.faults)
		rb.faults = append(rb.faults, &fault{faultKind: kind})
	}

	f := rb.faults[i]
	f.topics = insert(f.topics, p.Topic.Name)
	f.partitions = append(f.partitions, p.Name())
	f.records += lag
}

// unreachable returns the brokers that are not fenced, but do not respond.
func (rb *builder) unreachable() []int32 {
	return rb.s.BrokersWhere(func(b kafka.Broker) bool { return b.Unresponsive })
}

func unavailable(b kafka.Broker) bool { return !b.Alive || b.Unresponsive }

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
		brokers := rb.s.BrokersWhere(func(b kafka.Broker) bool { return b.Alive && b.Rack == rack })
		if len(brokers) > 0 {
			impact := health.ImpactOf(rb.s, health.Event{Lost: slices.Concat(brokers, controllers.In(rb.s, rack))})
			rb.Racks = append(rb.Racks, RackImpact{
				Rack:        rack,
				Brokers:     brokers,
				Stops:       impact.Stops,
				Leaderless:  impact.Leaderless,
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

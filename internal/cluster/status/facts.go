package status

import (
	"cmp"
	"fmt"
	"slices"
	"sync"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/layout"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/state"
	"observer-patch/internal/cluster/triage"
)

// Options hold the facts that the operator must supply, because Kafka does not report them.
type Options struct {
	// IgnoreTopics are intentionally unprotected. Their availability and their replicas still count.
	IgnoreTopics    []string
	ControllerRacks health.ControllerRacks
}

// facts is the input of all checks, which must not modify it. Anything that only one check needs belongs in that check.
type facts struct {
	Summary
	snapshot *kafka.Snapshot
	options  Options
	byID     map[int32]*Broker
	// patchErr is set if a broker lacks the patch or a setting is invalid, so that the observers are unknown.
	patchErr error
	// minimal is set if a broker has the minimal profile of the patch; see minimal.go.
	minimal bool
	// faults is sorted by broker.
	faults []fault
	// unfetched lists the leaders from which no follower fetches, and unfetchedPartitions the partitions that show it.
	unfetched           []int32
	unfetchedPartitions []string
	// lastInSync lists the offline brokers that could win a clean election of a leaderless partition.
	lastInSync []int32
	divergence divergence
	// switchover is the unfinished switchover, or nil. planner is nil if the stored layout is damaged.
	switchover *operate.SwitchoverRequest
	planner    *layout.Planner
	// needsFailback is set while the brokers have the roles that a failover gave them.
	needsFailback bool
	// promotions lists the policies that watch has turned on.
	promotions operate.Promotions
	// election records what elect has changed on the minimal profile, or is nil.
	election *operate.Election
	// noteErrors maps each damaged note (state that this tool stores in the cluster's configuration) to its error.
	noteErrors map[string]error
}

// A fault is a replica on a running broker that is unhealthy, or missing from its ISR.
type fault struct {
	health.Replica
	partition health.Partition
	broker    int32
	observer  bool
	copying   bool
}

// divergence describes the replicas that have records which their leaders have lost.
type divergence struct {
	partitions []string
	replicas   []triage.DivergedReplica
	// expected is set if all these replicas diverged because of a known failover, so that they are not a new loss.
	expected bool
	// mayBeRoutine is set if the diverged records may all be uncommitted writes from an ordinary change of leader. A
	// replica keeps such records until it fetches again, which a shutdown or a throttle can delay.
	mayBeRoutine bool
	// soleCopies lists the partitions whose leader has none of a diverged observer's records; see [triage.SoleCopies].
	soleCopies []string
	// rescue is the procedure that preserves the records of those partitions.
	rescue advice.Procedure
	// restore and obstacles are the results of [restoreAdvice].
	restore   []advice.Procedure
	obstacles []obstacle
}

func newFacts(s *kafka.Snapshot, o Options, patchErr error) *facts {
	f := &facts{snapshot: s, options: o, byID: map[int32]*Broker{}, patchErr: patchErr}
	f.minimal = len(s.MinimalBrokers()) > 0
	f.Summary = Summary{
		Cluster:   s.ClusterID,
		Quorum:    NewQuorum(s, o.ControllerRacks),
		Observers: settingsOf(s, kafka.ClusterDefault),
		Overrides: lo.FilterMap(s.Observers.Overrides(), func(t string, _ int) (ObserverSettings, bool) {
			return settingsOf(s, t), !s.MayHide(t)
		}),
		Brokers: make([]Broker, len(s.Brokers)),
		// Empty lists encode as [], not as null.
		Racks:      []RackImpact{},
		Trouble:    []Partition{},
		Protection: Protection{UnprotectedTopics: []string{}},
	}
	for i, b := range s.Brokers {
		f.Brokers[i] = Broker{ID: b.ID, Rack: b.Rack, Alive: b.Alive, Conditions: map[health.Condition]int{}}
		if reported := s.States[b.ID]; reported.Reported() {
			f.Brokers[i].SavedRecords = kafka.Known(append([]kafka.SavedRecords{}, reported.Saved...))
		}
		f.byID[b.ID] = &f.Brokers[i]
	}

	// The predictions take a pass over all partitions for each broker and rack. They can run concurrently with the
	// counting, because the two write different fields.
	var predictions sync.WaitGroup
	predictions.Go(f.predictOutages)
	predictions.Go(func() {
		for p := range health.Partitions(s) {
			f.ObserverLag.add(p)
		}
	})
	for p := range health.Partitions(s) {
		f.countAvailability(p)
		f.countProtection(p)
		for _, id := range p.Replicas {
			f.countReplica(p, f.byID[id])
		}
	}
	predictions.Wait()

	listed := s.Observers.Union()
	for id, b := range f.byID {
		b.Observer = b.listed > 0 || b.Replicas == 0 && listed.Contains(s.Broker(id))
		b.Diverged = b.Conditions[health.Diverged]
	}
	slices.SortStableFunc(f.faults, func(a, b fault) int { return cmp.Compare(a.broker, b.broker) })
	f.blameLeaders()
	f.loadNotes()
	f.analyzeDivergence()
	if f.minimal {
		f.divergence.restore, f.divergence.obstacles = restoreAdvice(s)
	}
	if !f.knowsRoles() {
		f.forgetRoles()
	}
	if s.CheckVisible() != nil { // these would be claims about the whole cluster
		f.Partial, f.Racks, f.ObserverLag = true, []RackImpact{}, ObserverLag{Unknown: max(f.Partitions, 1)}
	}
	return f
}

func (f *facts) countAvailability(p health.Partition) {
	f.Partitions++
	problem := ""
	switch {
	case !p.HasLeader():
		problem = "no leader"
		f.Leaderless++
		offline := lo.Filter(p.LastInSync(), func(id int32, _ int) bool { return p.IsOffline(id) })
		f.lastInSync = sortedUnion(f.lastInSync, offline)
	case isBelowMinISR(p):
		problem = "below min.insync.replicas"
		f.BelowMinISR++
	case p.RefusedBy == kafka.SettingLease:
		problem = "refused by observer.lease.ms"
		f.Refused.Lease++
	case p.RefusedBy != "":
		problem = "refused by observer.max.lag.ms"
		f.Refused.MaxLag++
	case !p.WritesFail() && !p.WritesUnknown():
		f.Writable++
		if p.IsOneFailureFromStopping() {
			f.AtMinISR++
		}
	case p.Hangs():
		problem = "an in-sync replica does not fetch"
		f.Hanging++
	}

	if log, found := lo.Find(p.Logs, func(l kafka.Log) bool { return l.Diverged }); found {
		problem = cmp.Or(problem, fmt.Sprintf("broker %d keeps records that the leader has lost", log.Broker))
		f.divergence.partitions = append(f.divergence.partitions, p.Name())
	}
	if problem != "" {
		unhealthy := Partition{Name: p.Name(), Problem: problem, Leader: p.Leader, Replicas: p.Replicas, ISR: p.ISR}
		f.Trouble = append(f.Trouble, unhealthy)
	}
	if isUnderReplicated(p) {
		f.UnderReplicated++
	}
}

func (f *facts) countProtection(p health.Partition) {
	protection := p.Protection()
	total := &f.Protection
	switch {
	case f.snapshot.Observers.Unknown:
		total.Unknown++
	case protection == health.Protected:
		total.Protected++
	case protection == health.Impaired:
		total.Impaired++
	case f.exempt(p):
		total.Exempt++
	default:
		total.Unprotected++
		total.UnprotectedTopics = insert(total.UnprotectedTopics, p.Topic.Name)
	}
}

func (f *facts) countReplica(p health.Partition, b *Broker) {
	r := p.Replica(b.ID)
	b.Replicas++
	b.Conditions[r.Condition]++
	if p.Lists(b.ID) {
		b.listed++
	}
	if b.ID == p.Leader {
		b.Leads++
	}
	if p.InISR(b.ID) {
		b.InSync++
		if isr := p.LastingISR(); len(isr) == p.MinISR() && slices.Contains(isr, b.ID) {
			b.AtMinISR++
		}
	}
	if r.Condition.Healthy() && !missingFromISR(p, b.ID) {
		return
	}

	observer := p.IsObserver(b.ID)
	if observer && r.Lag.Known {
		b.Behind += r.Lag.Value
		b.Lagging++
	}
	switch {
	case !f.responds(b.ID):
	case r.Condition == health.Unknown && !f.responds(p.Leader):
	default: // No failure of its broker or its leader explains the replica's condition.
		copying := p.IsCopying(b.ID) && !p.InISR(b.ID)
		f.faults = append(f.faults, fault{Replica: r, partition: p, broker: b.ID, observer: observer, copying: copying})
	}
}

// predictOutages computes the impact of losing each broker and each rack.
func (f *facts) predictOutages() {
	ofBroker := map[int32]health.Impact{}
	for id, b := range f.byID {
		if b.Alive {
			impact := health.ImpactOf(f.snapshot, health.Event{Lost: []int32{id}})
			ofBroker[id] = impact
			b.Stops = impact.Stops
			b.Leaderless = impact.Leaderless
		}
	}

	controllers := f.options.ControllerRacks
	for _, rack := range f.snapshot.Racks() {
		brokers := f.snapshot.BrokersWhere(func(b kafka.Broker) bool { return b.Alive && b.Rack == rack })
		if len(brokers) > 0 {
			impact := ofBroker[brokers[0]]
			if lost := lo.Union(brokers, controllers.In(f.snapshot, rack)); len(lost) > 1 {
				impact = health.ImpactOf(f.snapshot, health.Event{Lost: lost})
			}
			f.Racks = append(f.Racks, RackImpact{
				Rack:        rack,
				Brokers:     brokers,
				Stops:       impact.Stops,
				Leaderless:  impact.Leaderless,
				LosesQuorum: controllers.LosesQuorum(f.snapshot, rack),
			})
		}
	}
}

// loadNotes reads the state that other commands have stored in the cluster's configuration.
func (f *facts) loadNotes() {
	errs := map[string]error{}
	f.Recovery, errs["the open recovery"] = state.Assess(f.snapshot)
	f.switchover, errs["the unfinished switchover"] = operate.LoadSwitchover(f.snapshot)
	f.needsFailback, errs["the roles from before the failover"] = operate.NeedsFailback(f.snapshot)
	f.promotions, errs["the promotions of watch"] = operate.LoadPromotions(f.snapshot)
	f.election, errs["the changes of elect"] = operate.LoadElection(f.snapshot)
	planner, err := layout.NewPlanner(f.snapshot)
	errs["the layout"] = err
	f.noteErrors = lo.PickBy(errs, func(_ string, err error) bool { return err != nil })
	if err != nil {
		return
	}

	f.planner = planner
	rolesAreChanging := f.switchover != nil || f.Recovery.DueElection(f.snapshot) != nil
	if !planner.IsEmpty() && !rolesAreChanging && f.patchErr == nil {
		f.Drift = new(planner.Drift(f.options.IgnoreTopics))
	}
}

func (f *facts) analyzeDivergence() {
	if !f.hasDiverged() {
		return
	}

	d := &f.divergence
	// Ignore the error, because loadNotes records it in f.noteErrors.
	open, _ := state.Load(f.snapshot)
	d.replicas, _ = triage.DivergedReplicas(f.snapshot, nil)
	d.expected = f.Recovery != nil && lo.EveryBy(d.replicas, func(r triage.DivergedReplica) bool {
		return open.LeftBehind(r.PartitionID, r.Observer, r.Leader)
	})
	d.mayBeRoutine = open == nil && lo.EveryBy(f.faultsWhere(isDiverged), func(r fault) bool {
		_, isStopped := r.partition.Stopped(r.broker)
		return !isStopped && r.partition.Log(r.broker).MayBeUncommitted
	})
	d.soleCopies = triage.SoleCopies(d.replicas, open)
	mayBeMinimal := f.minimal || f.snapshot.Observers.Unknown
	if len(d.soleCopies) > 0 && f.Leaderless == 0 && !f.snapshot.NoController && !mayBeMinimal {
		d.rescue = triage.KeepSoleCopies(f.snapshot, d.replicas, advice.Targets{Path: advice.BothSidesDir})
	}

	// An offline full replica may have a better log than the diverged ones, so the election is only the second choice.
	mayBeOutdone := func(r fault) bool {
		isAbsent := func(id int32) bool { return r.partition.IsOffline(id) && !r.partition.IsObserver(id) }
		return isDiverged(r) && !r.observer && slices.ContainsFunc(r.partition.Replicas, isAbsent)
	}
	if f.canRescue() && slices.ContainsFunc(f.faults, mayBeOutdone) {
		d.rescue.Goal = advice.RestoreOffsets
	}
}

func (f *facts) knowsRoles() bool { return f.patchErr == nil && !f.snapshot.Observers.Unknown }

// forgetRoles discards the figures that depend on which replicas are observers.
func (f *facts) forgetRoles() {
	f.Protection = Protection{Unknown: f.Partitions, UnprotectedTopics: []string{}}
	f.ObserverLag = ObserverLag{Unknown: f.Partitions}
	// The outage predictions assume that a replica outside the ISR can join it. That is too optimistic if the replica is
	// an undetected observer. Drop the predictions for racks, and assume for brokers that no replica joins.
	f.Racks = []RackImpact{}
	for _, b := range f.byID {
		b.Stops = max(b.Stops, b.AtMinISR)
	}
}

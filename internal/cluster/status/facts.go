package status

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/layout"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/triage"
)

// Options hold the facts that the operator must supply, because Kafka does not report them.
type Options struct {
	// IgnoreTopics are intentionally unprotected. Their availability and their replicas still count.
	IgnoreTopics    []string
	ControllerRacks health.ControllerRacks
	// Extend, if set, reads what the full profile adds to a report.
	Extend func(*kafka.Snapshot) Extension
}

// Facts is the input of all checks, which must not modify it. Anything that only one check needs belongs in that check.
type Facts struct {
	Summary
	Snapshot *kafka.Snapshot
	options  Options
	ByID     map[int32]*Broker
	// patchErr is set if a broker lacks the patch or a setting is invalid, so that the observers are unknown.
	patchErr  error
	Features  kafka.Features
	Extension Extension
	advisor   Advisor
	// faults is sorted by broker.
	faults []fault
	// unfetched lists the leaders from which no follower fetches, and unfetchedPartitions the partitions that show it.
	unfetched           []int32
	unfetchedPartitions []string
	// LastInSync lists the offline brokers that could win a clean election of a leaderless partition.
	LastInSync []int32
	Divergence divergence
	// planner is nil if the stored layout is damaged.
	planner *layout.Planner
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

// Divergence describes the replicas that have records which their leaders have lost.
type divergence struct {
	partitions []string
	Replicas   []triage.DivergedReplica
	// Expected is set if all these replicas diverged because of a known failover, so that they are not a new loss.
	Expected bool
	// mayBeRoutine is set if the diverged records may all be uncommitted writes from an ordinary change of leader. A
	// replica keeps such records until it fetches again, which a shutdown or a throttle can delay.
	mayBeRoutine bool
	// SoleCopies lists the partitions whose leader has none of a diverged observer's records; see [triage.SoleCopies].
	SoleCopies []string
	// obstacles are the reasons why [restoreAdvice] leaves partitions out.
	obstacles []obstacle
}

func newFacts(s *kafka.Snapshot, o Options, patchErr error) *Facts {
	f := &Facts{Snapshot: s, options: o, ByID: map[int32]*Broker{}, patchErr: patchErr}
	f.Features, f.Extension = s.Features(), o.Extension(s)
	f.Summary = Summary{
		Cluster:   s.ClusterID,
		Recovery:  f.Extension.Recovery,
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
		f.ByID[b.ID] = &f.Brokers[i]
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
			f.countReplica(p, f.ByID[id])
		}
	}
	predictions.Wait()

	listed := s.Observers.Union()
	for id, b := range f.ByID {
		b.Observer = b.listed > 0 || b.Replicas == 0 && listed.Contains(s.Broker(id))
		b.Diverged = b.Conditions[health.Diverged]
	}
	slices.SortStableFunc(f.faults, func(a, b fault) int { return cmp.Compare(a.broker, b.broker) })
	f.blameLeaders()
	f.loadNotes()
	f.analyzeDivergence()
	if f.Features.Recovery && f.Extension.Advisor != nil {
		f.advisor = f.Extension.Advisor(f)
	} else {
		f.advisor = minimalAdvisor(f)
	}
	if !f.knowsRoles() {
		f.forgetRoles()
	}
	if s.CheckVisible() != nil { // these would be claims about the whole cluster
		f.Partial, f.Racks, f.ObserverLag = true, []RackImpact{}, ObserverLag{Unknown: max(f.Partitions, 1)}
	}
	return f
}

func (f *Facts) countAvailability(p health.Partition) {
	f.Partitions++
	problem := ""
	switch {
	case !p.HasLeader():
		problem = "no leader"
		f.Leaderless++
		offline := lo.Filter(p.LastInSync(), func(id int32, _ int) bool { return p.IsOffline(id) })
		f.LastInSync = sortedUnion(f.LastInSync, offline)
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
		f.Divergence.partitions = append(f.Divergence.partitions, p.Name())
	}
	if problem != "" {
		unhealthy := Partition{Name: p.Name(), Problem: problem, Leader: p.Leader, Replicas: p.Replicas, ISR: p.ISR}
		f.Trouble = append(f.Trouble, unhealthy)
	}
	if isUnderReplicated(p) {
		f.UnderReplicated++
	}
}

func (f *Facts) countProtection(p health.Partition) {
	protection := p.Protection()
	total := &f.Protection
	switch {
	case f.Snapshot.Observers.Unknown:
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

func (f *Facts) countReplica(p health.Partition, b *Broker) {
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
func (f *Facts) predictOutages() {
	ofBroker := map[int32]health.Impact{}
	for id, b := range f.ByID {
		if b.Alive {
			impact := health.ImpactOf(f.Snapshot, health.Event{Lost: []int32{id}})
			ofBroker[id] = impact
			b.Stops = impact.Stops
			b.Leaderless = impact.Leaderless
		}
	}

	controllers := f.options.ControllerRacks
	for _, rack := range f.Snapshot.Racks() {
		brokers := f.Snapshot.BrokersWhere(func(b kafka.Broker) bool { return b.Alive && b.Rack == rack })
		if len(brokers) > 0 {
			impact := ofBroker[brokers[0]]
			if lost := lo.Union(brokers, controllers.In(f.Snapshot, rack)); len(lost) > 1 {
				impact = health.ImpactOf(f.Snapshot, health.Event{Lost: lost})
			}
			f.Racks = append(f.Racks, RackImpact{
				Rack:        rack,
				Brokers:     brokers,
				Stops:       impact.Stops,
				Leaderless:  impact.Leaderless,
				LosesQuorum: controllers.LosesQuorum(f.Snapshot, rack),
			})
		}
	}
}

// loadNotes reads the state that other commands have stored in the cluster's configuration.
func (f *Facts) loadNotes() {
	errs := map[string]error{}
	maps.Copy(errs, f.Extension.NoteErrors)
	f.promotions, errs["the promotions of watch"] = operate.LoadPromotions(f.Snapshot)
	f.election, errs["the changes of elect"] = operate.LoadElection(f.Snapshot)
	_, errs["the record of accept-loss"] = operate.LoadLostCommits(f.Snapshot)
	planner, err := layout.NewPlanner(f.Snapshot)
	errs["the layout"] = err
	f.noteErrors = lo.PickBy(errs, func(_ string, err error) bool { return err != nil })
	if err != nil {
		return
	}

	f.planner = planner
	rolesAreChanging := f.Extension.IsSwitching || f.Extension.IsElecting
	if !planner.IsEmpty() && !rolesAreChanging && f.patchErr == nil {
		f.Drift = new(planner.Drift(f.options.IgnoreTopics))
	}
}

func (f *Facts) analyzeDivergence() {
	if !f.HasDiverged() {
		return
	}

	d := &f.Divergence
	d.Replicas, _ = triage.DivergedReplicas(f.Snapshot, nil)
	unexplained := lo.Reject(d.Replicas, func(r triage.DivergedReplica, _ int) bool {
		return f.Extension.LeftBehind != nil && f.Extension.LeftBehind(r)
	})
	d.Expected = f.Extension.IsOpen && len(unexplained) == 0
	d.mayBeRoutine = !f.Extension.HasBegun && lo.EveryBy(f.faultsWhere(isDiverged), func(r fault) bool {
		_, isStopped := r.partition.Stopped(r.broker)
		return !isStopped && r.partition.Log(r.broker).MayBeUncommitted
	})
	d.SoleCopies = triage.SoleCopies(unexplained)
}

func (f *Facts) knowsRoles() bool { return f.patchErr == nil && !f.Snapshot.Observers.Unknown }

// forgetRoles discards the figures that depend on which replicas are observers.
func (f *Facts) forgetRoles() {
	f.Protection = Protection{Unknown: f.Partitions, UnprotectedTopics: []string{}}
	f.ObserverLag = ObserverLag{Unknown: f.Partitions}
	// The outage predictions assume that a replica outside the ISR can join it. That is too optimistic if the replica is
	// an undetected observer. Drop the predictions for racks, and assume for brokers that no replica joins.
	f.Racks = []RackImpact{}
	for _, b := range f.ByID {
		b.Stops = max(b.Stops, b.AtMinISR)
	}
}

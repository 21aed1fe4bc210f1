package operate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/recovery/state"
	"observer-patch/internal/cluster/safety"
	"observer-patch/internal/textutil"
)

// Switchover is a planned move of leadership to another site, which is a set of racks. First, the site's replicas join
// the ISRs. Then all other replicas become observers, so every election is clean. Both steps depend only on the target
// site, so repeating the command finishes an interrupted switchover.
type Switchover struct {
	// Promote and Demote are the two steps.
	Promote, Demote safety.Plan
	// Change describes the observer lists before the first step and after the second.
	Change Change
	// Partitions counts the selected partitions, and Moving those that get another leader.
	Partitions, Moving int
	// Undo switches back to the racks of the full replicas that become observers. It is empty if there are none.
	Undo []advice.Step
	// SiteHasQuorum reports that the site is known to hold a majority of the controllers.
	SiteHasQuorum bool

	// site lists the brokers in the target racks.
	site []int32
	// from lists the racks that Undo switches back to.
	from   []string
	topics []string
	// withinSite maps partitions to new leaders. It covers the partitions whose leader is already in the target site, and
	// changes only to balance the load.
	withinSite Leaders
}

// PlanSwitchover plans a switchover of the topics to the site that consists of the given racks. Each partition must
// have at least min.insync.replicas replicas there, and all of them must be caught up. The controller quorum must pass
// [CheckQuorumMargin]. Otherwise, PlanSwitchover refuses.
func PlanSwitchover(s *kafka.Snapshot, racks []string, sel TopicSelection) (Switchover, error) {
	topics, err := sel.resolve(s)
	if err != nil {
		return Switchover{}, err
	}
	if len(topics) == 0 {
		return Switchover{}, ErrNoTopics
	}

	request := Request{Racks: racks, Topics: sel.Named}
	if err := cmp.Or(checkRequest(s, request, kafka.ObserverList{}), CheckQuorumMargin(s)); err != nil {
		return Switchover{}, err
	}
	if unknown := s.BrokersWhere(kafka.Broker.RackUnknown); len(unknown) > 0 {
		return Switchover{}, advice.Refusef("the rack of offline %s is unknown; start it first", textutil.Brokers(unknown))
	}

	sw := Switchover{site: s.BrokersWhere(request.selects)}
	var blocked []error
	for _, t := range topics {
		sw.topics = append(sw.topics, t.Name)
		for _, p := range health.PartitionsOf(s, t) {
			if err := sw.blocker(p); err != nil {
				blocked = append(blocked, fmt.Errorf("%s: %w", p.Name(), err))
			}
			sw.add(p)
		}
	}

	if len(blocked) > 0 {
		return Switchover{}, advice.Refusef("%s cannot switch over. %w",
			textutil.Count(len(blocked), "partition"), blocked[0])
	}
	if err := sw.checkNotStale(s); err != nil {
		return Switchover{}, err
	}

	if len(sw.from) > 0 {
		slices.Sort(sw.from)
		back := advice.Targets{Racks: sw.from, Topics: sel.Named, IgnoredTopics: sel.Ignored}
		sw.Undo = []advice.Step{{Kind: advice.Switchover, Targets: back}}
	}

	sw.SiteHasQuorum = s.Quorum != nil && health.QuorumSurvives(s, lo.Without(s.Quorum.Alive(), sw.site...))
	sw.balance(s)
	sw.planLists(s, racks, sel)
	if err := sw.pinSkipped(s); err != nil {
		return Switchover{}, err
	}

	pending := &PendingSwitchover{Racks: racks, Topics: sel.Named, IgnoredTopics: sel.Ignored}
	if err := sw.planNote(s, pending); err != nil {
		return Switchover{}, err
	}

	between := s.Observers.With(sw.Promote.Config)
	return sw, CheckMaxLag(s, between.With(sw.Demote.Config))
}

// checkNotStale refuses to give leadership to a replica that may have missed tombstones while it was offline. Consumers
// would see the deleted keys again.
func (sw *Switchover) checkNotStale(s *kafka.Snapshot) error {
	open, err := state.Load(s)
	if err != nil {
		return err
	}

	for _, r := range open.StaleReplicas(s) {
		if sw.inSite(r.Broker) && slices.Contains(sw.topics, r.Topic) {
			return advice.Refusef("broker %d may have missed tombstones of %s, because the outage lasted longer than "+
				"delete.retention.ms; first run %s, which copies that replica again",
				r.Broker, r, advice.Step{Kind: advice.Salvage})
		}
	}
	return nil
}

// CheckQuorumMargin refuses a planned operation while controllers are offline and one more failure loses the quorum.
func CheckQuorumMargin(s *kafka.Snapshot) error {
	if q := s.Quorum; q != nil && len(q.Alive()) < len(q.Voters) && !health.QuorumSurvives(s, []int32{q.Leader}) {
		return advice.Refusef("only %d of %d controllers are online, so one more failure would lose the quorum; "+
			"start the others first, or fail over with %s and %s",
			len(q.Alive()), len(q.Voters), advice.Step{Kind: advice.Promote}, advice.Step{Kind: advice.Demote})
	}
	return nil
}

func (sw *Switchover) inSite(broker int32) bool { return slices.Contains(sw.site, broker) }

// replicasInSite returns the partition's replicas on the target site.
func (sw *Switchover) replicasInSite(p health.Partition) []int32 {
	return lo.Filter(p.Replicas, func(broker int32, _ int) bool { return sw.inSite(broker) })
}

// canTakeOver reports whether the given replicas alone are enough to satisfy the partition's min.insync.replicas.
func canTakeOver(p health.Partition, replicas []int32) bool {
	return len(replicas) >= min(max(1, int(p.Topic.MinISR.Value)), len(p.Replicas))
}

// blocker returns the reason why the partition cannot switch over, or nil.
func (sw *Switchover) blocker(p health.Partition) error {
	replicas := sw.replicasInSite(p)
	needed := max(1, int(p.Topic.MinISR.Value))
	switch {
	case !p.HasLeader():
		return advice.Errorf("it has no leader; %s shows the next steps", advice.Step{Kind: advice.Status})
	case p.IsReassigning():
		return errors.New("it is being reassigned; wait until that is complete")
	case !canTakeOver(p, replicas):
		targets := advice.Targets{Topics: []string{p.Topic.Name}, Observers: needed}
		return advice.Errorf("the target racks have %s, and min.insync.replicas is %d; add more with %s",
			textutil.Count(len(replicas), "replica"), needed, advice.Step{Kind: advice.Protect, Targets: targets})
	}

	for _, broker := range replicas {
		condition := p.Replica(broker).Condition
		if condition == health.Diverged {
			return advice.Errorf("its replica on broker %d has records that the leader lacks; first run %s",
				broker, advice.Step{Kind: advice.Salvage})
		}
		if !condition.Healthy() {
			return advice.Errorf("its replica on broker %d is %s; %s shows the details",
				broker, condition, advice.Step{Kind: advice.Lag})
		}
	}
	return nil
}

// add counts a partition, and plans its election.
func (sw *Switchover) add(p health.Partition) {
	sw.Partitions++
	for _, b := range lo.Without(p.Replicas, sw.site...) {
		if rack := p.Snapshot.Broker(b).Rack; rack != "" && !p.Lists(b) && !slices.Contains(sw.from, rack) {
			sw.from = append(sw.from, rack)
		}
	}

	if sw.inSite(p.Leader) {
		return
	}

	sw.Moving++
	// With ZooKeeper, a preferred election picks the first replica even if it is an observer. Skip the election there. The
	// old leader hands over leadership by itself once it is an observer.
	if !p.Snapshot.Observers.ZooKeeper {
		sw.Demote.Preferred = append(sw.Demote.Preferred, p.PartitionID())
	}
}

// balance spreads the leaders over the site's brokers. The Promote step reorders the replicas, so that the Demote step
// elects the chosen leaders.
func (sw *Switchover) balance(s *kafka.Snapshot) {
	leaders := BalancedLeaders(s, func(p health.Partition) []int32 {
		if _, selected := slices.BinarySearch(sw.topics, p.Topic.Name); !selected {
			return nil
		}
		return sw.replicasInSite(p)
	})

	sw.Promote.Assignments = leaders.Assignments(s, sw.site)
	sw.withinSite = lo.PickBy(leaders, func(id kafka.PartitionID, leader int32) bool {
		current := s.Partition(id.Topic, id.Partition).Leader
		return sw.inSite(current) && current != leader
	})
	sw.Moving += len(sw.withinSite)
}

// planLists plans the observer lists of both steps. If all topics are selected, the cluster default changes too, so
// that new topics start on the site. If a topic's own list ends up equal to the default, it is deleted.
func (sw *Switchover) planLists(s *kafka.Snapshot, racks []string, sel TopicSelection) {
	outside := outsideOf(s, racks)
	lists := sw.topics
	fallback := s.Observers.Of(kafka.ClusterDefault).List
	if len(sel.Named) == 0 {
		overriding := lo.Reject(lists, func(topic string, _ int) bool { return inherits(s, topic) })
		lists = append([]string{kafka.ClusterDefault}, overriding...)
		fallback = kafka.Known(outside)
	}

	// Compare brokers rather than lists, because a list can specify the same brokers by ID or by rack.
	sameBrokers := slices.Equal(s.BrokersWhere(fallback.Value.Contains), s.BrokersWhere(outside.Contains))
	inherit := fallback.Known && sameBrokers

	sw.Promote.Config = kafka.ConfigUpdates{}
	sw.Demote.Config = kafka.ConfigUpdates{}
	for _, topic := range lists {
		before := s.Observers.Of(topic).List
		joined := kafka.ObserverList{
			IDs:   lo.Without(before.Value.IDs, sw.site...),
			Racks: lo.Without(before.Value.Racks, racks...),
		}
		if !before.Known || !joined.Equal(before.Value) {
			maps.Copy(sw.Promote.Config, s.Observers.ListUpdates(topic, joined))
		}
	}

	between := s.Observers.With(sw.Promote.Config)
	for _, topic := range lists {
		after := outside
		if !inherit || topic == kafka.ClusterDefault {
			maps.Copy(sw.Demote.Config, between.ListUpdates(topic, outside))
		} else {
			after = fallback.Value
			if between.Own(topic).List.Known {
				sw.inherit(topic)
			}
		}

		before := s.Observers.Of(topic).List.Value
		sw.Change.Edits = append(sw.Change.Edits, Edit{Topic: topic, Before: before, After: after})
	}
	sw.Change.After = between.With(sw.Demote.Config)
}

// pinSkipped prevents a change of the cluster default from affecting unselected topics, which have not been checked.
// They get the old default as their own list. That list is deleted when a later switchover restores the default.
func (sw *Switchover) pinSkipped(s *kafka.Snapshot) error {
	before := s.Observers.Of(kafka.ClusterDefault).List
	after := sw.Change.After.Of(kafka.ClusterDefault).List
	if before.Value.Equal(after.Value) {
		return nil
	}

	spansSites := func(p kafka.Partition) bool {
		n := lo.CountBy(p.Replicas, sw.inSite)
		return 0 < n && n < len(p.Replicas)
	}

	for _, t := range s.Topics {
		_, selected := slices.BinarySearch(sw.topics, t.Name)
		switch {
		case selected || !slices.ContainsFunc(t.Partitions, spansSites):
		case s.Observers.ZooKeeper:
			return advice.Refusef("%s cannot be ignored: it has replicas inside and outside the target racks, "+
				"and with ZooKeeper all topics share one observer list. Include it, or move it to one side with %s",
				t.Name, advice.Step{Kind: advice.Reassign})
		case inherits(s, t.Name):
			maps.Copy(sw.Promote.Config, s.Observers.ListUpdates(t.Name, before.Value))
			sw.Change.note("%s stays where it is, and gets its own observer list: %s.", t.Name, before.Value)
		case s.Observers.Own(t.Name).List.Value.Equal(after.Value):
			sw.inherit(t.Name)
		}
	}
	return nil
}

// inherit makes the second step delete the topic's own list.
func (sw *Switchover) inherit(topic string) {
	sw.Demote.Config[kafka.SettingIDs.Key(topic)] = nil
	sw.Demote.Config[kafka.SettingRacks.Key(topic)] = nil
}

// Run performs both steps. It returns once the site has all leaders and the other replicas have left the ISRs. With the
// promotion policy "always", those replicas stay. progress is called with a description of what Run is waiting for. If
// ctx ends first, writes continue, possibly with both sites in the ISRs.
func (sw *Switchover) Run(
	ctx context.Context, client *kafka.Client, accepted []safety.Loss, progress func(string),
) error {
	joined := func(p health.Partition) bool { return lo.Every(p.ISR, sw.replicasInSite(p)) }
	alone := func(p health.Partition) bool {
		othersStay := sw.Change.After.Of(p.Topic.Name).Promotion == kafka.Always
		return sw.inSite(p.Leader) && (othersStay || lo.Every(sw.site, p.ISR))
	}

	steps := []struct {
		plan safety.Plan
		done func(health.Partition) bool
		goal string
	}{
		{plan: sw.Promote, done: joined, goal: "the target racks to join the ISRs"},
		{plan: sw.Demote, done: alone, goal: "the other replicas to leave the ISRs"},
	}

	for _, step := range steps {
		if err := safety.ApplyIf(ctx, client, step.plan, accepted, OnlyReorders(step.plan.Assignments)); err != nil {
			return err
		}
		err := sw.await(ctx, client, step.done, func(left int) {
			progress(fmt.Sprintf("waiting for %s of %s", step.goal, textutil.Count(left, "partition")))
		})
		if err != nil {
			return err
		}
	}

	if err := awaitAgreement(ctx, client, sw.topics, alone); err != nil {
		return err
	}
	return sw.withinSite.Elect(ctx, client)
}

// await polls until all selected partitions satisfy the given condition. It passes the number of remaining partitions
// to the progress callback.
func (sw *Switchover) await(
	ctx context.Context, client *kafka.Client, done func(health.Partition) bool, progress func(left int),
) error {
	for {
		start := time.Now()
		s, err := client.Snapshot(ctx, sw.topics...)
		if err != nil {
			return cmp.Or(ctx.Err(), err)
		}

		left := 0
		for p := range health.Partitions(s) {
			if !done(p) {
				left++
			}
		}
		if left == 0 {
			return nil
		}

		progress(left)
		time.Sleep(max(pollInterval, time.Since(start)))
	}
}

// FailbackStep returns the switchover that undoes a failover, if there was one and its site can take over again.
func FailbackStep(s *kafka.Snapshot, back state.Failback) (step advice.Step, possible bool) {
	namesTopics := len(back.Topics) > 0
	exists := func(topic string, _ int) bool { return s.Topic(topic) != nil }
	back.Topics = lo.Filter(back.Topics, exists)
	back.IgnoredTopics = lo.Filter(back.IgnoredTopics, exists)
	if len(back.Brokers) == 0 || namesTopics && len(back.Topics) == 0 {
		return step, false
	}

	racks := failbackRacks(s, back)
	return advice.Step{
		Kind:     advice.Switchover,
		Targets:  advice.Targets{Racks: racks, Topics: back.Topics, IgnoredTopics: back.IgnoredTopics},
		Forecast: advice.Forecast{Effect: advice.FailsBack},
	}, len(racks) > 0
}

// failbackRacks returns the target racks for the switchover that undoes a failover. These are the racks of the brokers
// that were active before the failover. If any of those brokers was replaced, they are the racks of all observers. It
// returns nil if a switchover would be refused because a broker is offline or there are too few replicas.
func failbackRacks(s *kafka.Snapshot, back state.Failback) []string {
	assigned := map[int32]bool{}
	observes := map[int32]bool{}
	for p := range health.Partitions(s) {
		movesBack := Selector(back.Topics).HasTopic(p.Topic.Name) && !slices.Contains(back.IgnoredTopics, p.Topic.Name)
		for _, broker := range p.Replicas {
			assigned[broker] = true
			if movesBack && p.Lists(broker) {
				observes[broker] = true
			}
		}

		observers := lo.Filter(p.Replicas, func(broker int32, _ int) bool { return p.Lists(broker) })
		if movesBack && len(observers) > 0 && !canTakeOver(p, observers) {
			return nil
		}
	}

	site := back.Brokers
	if slices.ContainsFunc(site, func(broker int32) bool { return !assigned[broker] }) {
		site = slices.Collect(maps.Keys(observes))
	}

	var racks []string
	for _, id := range site {
		b := s.Broker(id)
		if !b.Alive {
			return nil
		}
		if observes[id] && b.Rack != "" {
			racks = append(racks, b.Rack)
		}
	}

	slices.Sort(racks)
	return slices.Compact(racks)
}

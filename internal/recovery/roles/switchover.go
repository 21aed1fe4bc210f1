package roles

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/safety"
	"observer-patch/internal/textutil"
)

// Switchover is a planned change of roles that moves leadership without a loss. First, the future full replicas join
// the ISRs. Then all other replicas become observers, so every election is clean. Both steps depend only on the
// intended roles, so repeating the command finishes an interrupted switchover.
type Switchover struct {
	// Promote and Demote are the two steps.
	Promote, Demote safety.Plan
	// Change describes the observer lists before the first step and after the second.
	Change operate.Change
	// Failback is set if the switchover undoes a failover.
	Failback bool
	// Racks lists the known racks of the future full replicas.
	Racks []string
	// Partitions counts the selected partitions, and Moving those that get another leader.
	Partitions, Moving int
	// Short lists the topics that a failback leaves with fewer full replicas than min.insync.replicas.
	Short []string
	// Undo is the switchover that restores the present roles. It is empty if no switchover can do that.
	Undo []advice.Step
	// SiteHasQuorum reports that Racks are known to hold a majority of the controllers.
	SiteHasQuorum bool

	// after is the snapshot from which the plan was made, with the intended observer lists.
	after  *kafka.Snapshot
	topics []string
	// withinSite maps partitions to new leaders. It covers the partitions whose leader stays a full replica, and changes
	// only to balance the load.
	withinSite Leaders
	// finish is stored when both steps are complete.
	finish kafka.ConfigUpdates
}

// PlanSwitchover plans a switchover of the topics to the site that consists of the given racks. Each partition must
// have at least min.insync.replicas replicas there, and all of them must be caught up. The controller quorum must pass
// [CheckQuorumMargin]. Otherwise, PlanSwitchover refuses.
//
// If the replicas get the roles that they had before a failover, the result is the same as for [PlanFailback].
func PlanSwitchover(s *kafka.Snapshot, racks []string, sel operate.TopicSelection) (Switchover, error) {
	selected, err := sel.Resolve(s)
	if err != nil {
		return Switchover{}, err
	}
	if len(selected) == 0 {
		return Switchover{}, operate.ErrNoTopics
	}
	if err := operate.CheckRequest(s, operate.Request{Racks: racks, Topics: sel.Named}, kafka.ObserverList{}); err != nil {
		return Switchover{}, err
	}

	topics := lo.Map(selected, func(t *kafka.Topic, _ int) string { return t.Name })
	lists, err := listsForRacks(s, racks, topics, len(sel.Named) == 0)
	if err != nil {
		return Switchover{}, err
	}
	sw := newSwitchover(s, s.Observers.With(lists.Updates))
	sw.topics, sw.Change.Notes = topics, lists.Notes
	if err := sw.check(s); err != nil {
		return Switchover{}, err
	}
	if sw.isFailback(s) {
		return PlanFailback(s)
	}

	sw.planLeaders(s)
	sw.planUndo(s, sel)
	return sw, sw.planNotes(s, &SwitchoverRequest{Racks: racks, Topics: sel.Named, IgnoredTopics: sel.Ignored})
}

// listsForRacks plans the observer lists that leave the full replicas of the sorted topics in the given racks. If all
// is set, the cluster default changes too, so that new topics start there. If a topic's own list ends up equal to the
// default, it is deleted.
func listsForRacks(s *kafka.Snapshot, racks, topics []string, all bool) (operate.Change, error) {
	c := operate.NewChange()
	outside := OutsideOf(s, racks)
	oldDefault := s.Observers.Of(kafka.ClusterDefault).List
	changesDefault := all && !oldDefault.Value.Equal(outside)
	if all {
		c.Updates = s.Observers.ListUpdates(kafka.ClusterDefault, outside)
	}

	// Compare brokers rather than lists, because a list can specify the same brokers by ID or by rack.
	isOutside := func(list kafka.ListSetting) bool {
		return list.Stored && slices.Equal(s.BrokersWhere(list.Value.Contains), s.BrokersWhere(outside.Contains))
	}
	spansSites := func(p kafka.Partition) bool {
		n := lo.CountBy(p.Replicas, func(broker int32) bool { return outside.Contains(s.Broker(broker)) })
		return 0 < n && n < len(p.Replicas)
	}

	for _, t := range s.Topics {
		_, selected := slices.BinarySearch(topics, t.Name)
		// The new default must not affect the other topics, which have not been checked.
		isBystander := !selected && changesDefault && slices.ContainsFunc(t.Partitions, spansSites)
		switch {
		case selected && (all || isOutside(oldDefault)), isBystander && isOutside(s.Observers.Own(t.Name).List):
			c.Updates[kafka.SettingIDs.Key(t.Name)] = nil
			c.Updates[kafka.SettingRacks.Key(t.Name)] = nil
		case selected:
			maps.Copy(c.Updates, s.Observers.ListUpdates(t.Name, outside))
		case isBystander && s.Observers.ZooKeeper:
			return c, advice.Refusef("%s cannot be ignored: it has replicas inside and outside the target racks, "+
				"and with ZooKeeper all topics share one observer list. Include it, or move it to one side with %s",
				t.Name, advice.Step{Kind: advice.Reassign})
		case isBystander && operate.Inherits(s, t.Name):
			maps.Copy(c.Updates, s.Observers.ListUpdates(t.Name, oldDefault.Value))
			c.Note("%s stays where it is, and gets its own observer list: %s.", t.Name, oldDefault.Value)
		}
	}
	return c, nil
}

// newSwitchover plans the observer lists of both steps. Between the steps, a list contains the brokers that are
// observers both now and in the intended configuration.
func newSwitchover(s *kafka.Snapshot, intended kafka.Observers) Switchover {
	after := *s
	after.Observers = intended
	sw := Switchover{after: &after, Change: operate.Change{After: intended}}

	sw.Promote.Config = kafka.ConfigUpdates{}
	for _, scope := range lo.Union([]string{kafka.ClusterDefault}, s.Observers.Overrides(), intended.Overrides()) {
		if !s.Observers.Own(scope).List.Stored && !intended.Own(scope).List.Stored {
			continue
		}
		from, to := s.Observers.Of(scope).List, intended.Of(scope).List
		maps.Copy(sw.Promote.Config, s.Observers.ListUpdates(scope, intersect(s, from.Value, to.Value)))
		if from.Stored != to.Stored || !from.Value.Equal(to.Value) {
			sw.Change.Edits = append(sw.Change.Edits, operate.Edit{Topic: scope, Before: from.Value, After: to.Value})
		}
	}
	sw.Demote.Config = operate.ListChanges(s.Observers.With(sw.Promote.Config), intended)
	return sw
}

// intersect returns the first list without the brokers that are not on the second.
func intersect(s *kafka.Snapshot, first, second kafka.ObserverList) kafka.ObserverList {
	if lo.Every(s.BrokersWhere(second.Contains), s.BrokersWhere(first.Contains)) {
		return first
	}
	racks := lo.Intersect(first.Racks, second.Racks)
	ids := s.BrokersWhere(func(b kafka.Broker) bool {
		return first.Contains(b) && second.Contains(b) && !slices.Contains(racks, b.Rack)
	})
	return kafka.NewObserverList(ids, racks)
}

// MayLead reports whether the switchover selects the topic, and lets the broker lead it.
func (sw *Switchover) MayLead(topic string, broker int32) bool {
	return sw.selects(topic) && !sw.after.Listed(topic, broker)
}

func (sw *Switchover) selects(topic string) bool {
	_, selected := slices.BinarySearch(sw.topics, topic)
	return selected
}

// fullReplicas returns the partition's replicas that are not on its intended observer list.
func (sw *Switchover) fullReplicas(p health.Partition) []int32 {
	return lo.Reject(p.Replicas, func(broker int32, _ int) bool { return sw.after.Listed(p.Topic.Name, broker) })
}

// isShort reports whether the partition's future full replicas alone cannot satisfy its min.insync.replicas.
func (sw *Switchover) isShort(p health.Partition) bool {
	return len(sw.fullReplicas(p)) < min(max(1, int(sw.after.Topic(p.Topic.Name).MinISR.Value)), len(p.Replicas))
}

// check refuses a switchover that could interrupt writes or lose records.
func (sw *Switchover) check(s *kafka.Snapshot) error {
	if err := CheckQuorumMargin(s); err != nil {
		return err
	}
	if unknown := s.BrokersWhere(kafka.Broker.RackUnknown); len(unknown) > 0 {
		return advice.Refusef("the rack of offline %s is unknown; start it first", textutil.Brokers(unknown))
	}

	var blocked []error
	for _, topic := range sw.topics {
		for _, p := range health.PartitionsOf(s, s.Topic(topic)) {
			if err := sw.blocker(p); err != nil {
				blocked = append(blocked, fmt.Errorf("%s: %w", p.Name(), err))
			}
		}
	}
	if len(blocked) > 0 {
		return advice.Refusef("%s cannot switch over. %w", textutil.Count(len(blocked), "partition"), blocked[0])
	}
	return operate.CheckMaxLag(s, sw.after.Observers)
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

// blocker returns the reason why the partition cannot switch over, or nil.
func (sw *Switchover) blocker(p health.Partition) error {
	replicas := sw.fullReplicas(p)
	needed := max(1, int(p.Topic.MinISR.Value))
	switch {
	case !p.HasLeader():
		return advice.Errorf("it has no leader; %s shows the next steps", advice.Step{Kind: advice.Status})
	case p.IsReassigning():
		return errors.New("it is being reassigned; wait until that is complete")
	case sw.isShort(p) && !sw.Failback:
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
		if p.Log(broker).StartsLate { // once it leads, the other replicas would discard these records too
			rebuild := advice.Step{Kind: advice.Salvage, Targets: advice.Targets{Partitions: []string{p.Topic.Name}}}
			return advice.Errorf("its replica on broker %d lacks the leader's oldest records; %s copies it again",
				broker, rebuild)
		}
	}
	return nil
}

// planLeaders spreads the leaders over the future full replicas. The Promote step reorders the replicas, so that the
// Demote step elects the chosen leaders.
func (sw *Switchover) planLeaders(s *kafka.Snapshot) {
	leaders := BalancedLeaders(s, func(p health.Partition) []int32 {
		if !sw.selects(p.Topic.Name) || sw.isShort(p) {
			return nil
		}
		return sw.fullReplicas(p)
	})

	var site []int32
	sw.withinSite = Leaders{}
	for _, topic := range sw.topics {
		for _, p := range health.PartitionsOf(s, s.Topic(topic)) {
			sw.Partitions++
			if leader, chosen := leaders[p.PartitionID()]; chosen {
				site = lo.Union(site, sw.fullReplicas(p))
				sw.planLeader(p, leader)
			} else if sw.isShort(p) && !s.Observers.Exempt(topic) {
				sw.Short = append(sw.Short, topic)
			}
		}
	}
	sw.Short = slices.Compact(sw.Short)
	sw.Racks = racksOf(s, site)
	site = s.BrokersWhere(kafka.ObserverList{Racks: sw.Racks}.Contains)
	sw.SiteHasQuorum = s.Quorum != nil && health.QuorumSurvives(s, lo.Without(s.Quorum.Alive(), site...))
}

func (sw *Switchover) planLeader(p health.Partition, leader int32) {
	full := sw.fullReplicas(p)
	order := PreferInSite(p.Replicas, full, leader)
	if sw.Failback { // the failover may have moved an observer to the front
		order = slices.Concat(PreferInSite(full, full, leader), lo.Without(p.Replicas, full...))
	}
	if !slices.Equal(order, p.Replicas) {
		reordered := kafka.Assignment{PartitionID: p.PartitionID(), Replicas: order}
		sw.Promote.Assignments = append(sw.Promote.Assignments, reordered)
	}
	if p.Leader == leader {
		return
	}

	sw.Moving++
	// With ZooKeeper, a preferred election picks the first replica even if it is an observer. Skip the election there. The
	// old leader hands over leadership by itself once it is an observer.
	if slices.Contains(full, p.Leader) {
		sw.withinSite[p.PartitionID()] = leader
	} else if !p.Snapshot.Observers.ZooKeeper {
		sw.Demote.Preferred = append(sw.Demote.Preferred, p.PartitionID())
	}
}

// racksOf returns the sorted racks of the brokers.
func racksOf(s *kafka.Snapshot, brokers []int32) []string {
	racks := lo.Map(brokers, func(broker int32, _ int) string { return s.Broker(broker).Rack })
	return slices.Compact(slices.Sorted(slices.Values(lo.Without(racks, ""))))
}

// planUndo looks for racks that contain all present full replicas of the topics that change, and none of their
// observers. There are no such racks if, for example, each site has a full replica and an observer.
func (sw *Switchover) planUndo(s *kafka.Snapshot, sel operate.TopicSelection) {
	var full, observers []int32
	var unchanged []string
	for _, topic := range sw.topics {
		partitions := health.PartitionsOf(s, s.Topic(topic))
		if slices.ContainsFunc(partitions, health.Partition.HasTooFewFullReplicas) {
			return // the switchover back would be refused
		}
		brokers := lo.Uniq(lo.FlatMap(partitions, func(p health.Partition, _ int) []int32 { return p.Replicas }))
		listed, unlisted := lo.FilterReject(brokers, func(broker int32, _ int) bool { return s.Listed(topic, broker) })
		if lo.EveryBy(brokers, func(b int32) bool { return s.Listed(topic, b) == sw.after.Listed(topic, b) }) {
			unchanged = append(unchanged, topic)
		} else {
			full, observers = lo.Union(full, unlisted), lo.Union(observers, listed)
		}
	}

	back := advice.Targets{Racks: racksOf(s, full), Topics: lo.Without(sel.Named, unchanged...)}
	if len(sel.Named) == 0 {
		unlisted := s.BrokersWhere(func(b kafka.Broker) bool { return !s.Listed(kafka.ClusterDefault, b.ID) })
		back.Racks = lo.Union(back.Racks, lo.Without(racksOf(s, unlisted), racksOf(s, observers)...))
		back.Topics, back.IgnoredTopics = nil, slices.Concat(sel.Ignored, unchanged)
	}
	inRacks := func(broker int32) bool { return slices.Contains(back.Racks, s.Broker(broker).Rack) }
	if len(observers) > 0 && lo.EveryBy(full, inRacks) && !slices.ContainsFunc(observers, inRacks) {
		sw.Undo = []advice.Step{{Kind: advice.Switchover, Targets: back}}
	}
}

// Run performs both steps. It returns once full replicas lead, and the observers have left the ISRs. With the
// promotion policy "always", the observers stay. progress is called with a description of what Run is waiting for. If
// ctx ends first, writes continue, possibly with both sites in the ISRs.
func (sw *Switchover) Run(
	ctx context.Context, client *kafka.Client, accepted []safety.Loss, progress func(string),
) error {
	joined := func(p health.Partition) bool { return lo.Every(p.ISR, sw.fullReplicas(p)) }
	alone := func(p health.Partition) bool {
		othersStay := sw.Change.After.Of(p.Topic.Name).Promotion == kafka.Always
		full := sw.fullReplicas(p)
		return sw.isShort(p) || slices.Contains(full, p.Leader) && (othersStay || lo.Every(full, p.ISR))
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

	if err := operate.AwaitAgreement(ctx, client, sw.topics, alone); err != nil {
		return err
	}
	if err := sw.withinSite.Elect(ctx, client); err != nil || len(sw.finish) == 0 {
		return err
	}
	if err := client.UpdateObservers(ctx, sw.finish); err != nil {
		return err
	}
	_, err := safety.AwaitConfig(ctx, client, sw.finish)
	return err
}

// await polls until all selected partitions satisfy the given condition. It passes the number of remaining partitions
// to the progress callback.
func (sw *Switchover) await(
	ctx context.Context, client *kafka.Client, done func(health.Partition) bool, progress func(left int),
) error {
	return safety.Poll(ctx, func() (bool, error) {
		s, err := client.CurrentMetadata(ctx, sw.topics...)
		if err != nil {
			return false, err
		}

		left := 0
		for p := range health.Partitions(s) {
			if !done(p) {
				left++
			}
		}
		if left > 0 {
			progress(left)
		}
		return left == 0, nil
	})
}

// Plan returns a plan whose only step runs the switchover. See [Change.Plan] for named.
func (sw *Switchover) Plan(client *kafka.Client, named []string, wait operate.ISRWait) *operate.Plan {
	needs := append(operate.NeedsToConfigure(named), kafka.OnCluster(kafka.OpAlter)...)
	plan := &operate.Plan{Needs: needs, Safety: &sw.Promote}
	plan.Add("move the ISRs and the leaders", func(ctx context.Context) error {
		err := wait.Limit(ctx, func(ctx context.Context) error { return sw.Run(ctx, client, plan.Accepted, wait.Progress) })
		if err != nil {
			return fmt.Errorf("%w. Both the old and the new racks may be in the ISRs; "+
				"run the same command again to finish the switchover", operate.Interruption(err))
		}
		return nil
	})
	return plan
}

package operate

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/safety"
	"observer-patch/internal/textutil"
)

// Switchover is a planned move of leadership to another site, which is a set of racks. The site's replicas first join the ISRs, and only then do
// all others become observers, so every election is clean. Both steps follow from the site alone, which lets a repeated
// command finish an interrupted one.
type Switchover struct {
	// Promote and Demote are the two steps.
	Promote, Demote safety.Plan
	// Change has the observer lists before the first step and after the second.
	Change Change
	// Partitions counts the selected partitions, and Moving those that are led from outside the site.
	Partitions, Moving int
	// From lists the racks of the full replicas that become observers.
	From []string
	// SiteHasQuorum reports that the site is known to hold a majority of the controllers.
	SiteHasQuorum bool
	site          []int32
	topics        []string
}

// PlanSwitchover plans a switchover of the topics to the site that consists of the given racks. It refuses unless each
// partition has at least min.insync.replicas replicas there, all of them caught up, and the controller quorum is sound.
func PlanSwitchover(s *kafka.Snapshot, racks []string, sel TopicSelection) (Switchover, error) {
	topics, err := sel.resolve(s)
	if err == nil && len(topics) == 0 {
		err = ErrNoTopics
	}
	if err := cmp.Or(err, checkRequest(s, Request{Racks: racks, Topics: sel.Named}, kafka.ObserverList{}),
		checkQuorumMargin(s)); err != nil {
		return Switchover{}, err
	}
	if unknown := s.BrokersWhere(kafka.Broker.RackUnknown); len(unknown) > 0 {
		return Switchover{}, refuse("the rack of offline %s is unknown; start it first", textutil.Brokers(unknown))
	}
	sw := Switchover{site: s.BrokersWhere(Request{Racks: racks}.selects)}
	var blocked []string
	for _, t := range topics {
		sw.topics = append(sw.topics, t.Name)
		for i := range t.Partitions {
			p := &t.Partitions[i]
			if problem := sw.blocker(s, t, p); problem != "" {
				blocked = append(blocked, health.Name(t, p)+": "+problem)
			}
			sw.add(s, t, p)
		}
	}
	if len(blocked) > 0 {
		return Switchover{}, refuse("%s cannot switch over. %s", textutil.Count(len(blocked), "partition"), blocked[0])
	}
	slices.Sort(sw.From)
	sw.SiteHasQuorum = s.Quorum != nil && health.QuorumSurvives(s, without(s.Quorum.Alive(), sw.site))
	sw.planLists(s, racks, sel)
	err = sw.pinSkipped(s)
	return sw, err
}

// checkQuorumMargin refuses a planned operation while controllers are offline and one more failure loses the quorum.
func checkQuorumMargin(s *kafka.Snapshot) error {
	if q := s.Quorum; q != nil && len(q.Alive()) < len(q.Voters) && !health.QuorumSurvives(s, []int32{q.Leader}) {
		return refuse("only %d of %d controllers are online, so one more failure would lose the quorum; start the others "+
			"first, or fail over with 'observer-patch promote' and 'demote'", len(q.Alive()), len(q.Voters))
	}
	return nil
}

func (sw *Switchover) inSite(broker int32) bool { return slices.Contains(sw.site, broker) }

// blocker returns the reason why the partition cannot switch over, or "".
func (sw *Switchover) blocker(s *kafka.Snapshot, t *kafka.Topic, p *kafka.Partition) string {
	replicas := filter(p.Replicas, sw.inSite)
	needed := max(1, int(t.MinISR.Value))
	switch {
	case p.Leader == kafka.None:
		return "it has no leader; 'observer-patch status' shows the next steps"
	case len(p.Adding)+len(p.Removing) > 0:
		return "it is being reassigned; wait until that is complete"
	case len(replicas) < min(needed, len(p.Replicas)):
		return fmt.Sprintf("the target racks have %s, and min.insync.replicas is %d; add more with "+
			"'observer-patch protect %s --count %[2]d'", textutil.Count(len(replicas), "replica"), needed, t.Name)
	}
	for _, b := range replicas {
		if r := health.Of(s, t, p, b); !r.Condition.Healthy() {
			return fmt.Sprintf("its replica on broker %d is %s; 'observer-patch lag' shows the details", b, r.Condition)
		}
	}
	return ""
}

// add counts a partition, and plans its election.
func (sw *Switchover) add(s *kafka.Snapshot, t *kafka.Topic, p *kafka.Partition) {
	sw.Partitions++
	for _, b := range without(p.Replicas, sw.site) {
		if rack := s.Broker(b).Rack; rack != "" && !s.Listed(t.Name, b) && !slices.Contains(sw.From, rack) {
			sw.From = append(sw.From, rack)
		}
	}
	if sw.inSite(p.Leader) {
		return
	}
	sw.Moving++
	// ZooKeeper's controller prefers the first replica even if it is listed. There, the old leader hands over by itself.
	if !s.Observers.ZooKeeper {
		sw.Demote.Preferred = append(sw.Demote.Preferred, kafka.PartitionID{Topic: t.Name, Partition: p.ID})
	}
}

// planLists plans both updates of the observer lists. Without named topics the cluster default changes too, so that new
// topics start on the site. A topic that ends up with the default's observers inherits them again.
func (sw *Switchover) planLists(s *kafka.Snapshot, racks []string, sel TopicSelection) {
	outside := kafka.ObserverList{Racks: without(s.Racks(), racks)}
	if s.Observers.ZooKeeper {
		outside.Racks = nil
	}
	outside.IDs = s.BrokersWhere(func(b kafka.Broker) bool { return !sw.inSite(b.ID) && !outside.Contains(b) })
	lists := sw.topics
	fallback := s.Observers.Of(kafka.ClusterDefault).List
	if len(sel.Named) == 0 {
		lists = append([]string{kafka.ClusterDefault}, filter(lists, func(t string) bool { return !inherits(s, t) })...)
		fallback = kafka.Known(outside)
	}
	inherit := fallback.Known && slices.Equal(s.BrokersWhere(fallback.Value.Contains), s.BrokersWhere(outside.Contains))

	sw.Promote.Config = kafka.ConfigUpdates{}
	sw.Demote.Config = kafka.ConfigUpdates{}
	for _, topic := range lists {
		before := s.Observers.Of(topic).List
		joined := kafka.ObserverList{IDs: without(before.Value.IDs, sw.site), Racks: without(before.Value.Racks, racks)}
		if !before.Known || !joined.Equal(before.Value) {
			maps.Copy(sw.Promote.Config, s.Observers.ListUpdates(topic, joined))
		}
	}
	between := s.Observers.With(sw.Promote.Config)
	for _, topic := range lists {
		after := outside
		if !inherit || topic == kafka.ClusterDefault {
			maps.Copy(sw.Demote.Config, between.ListUpdates(topic, outside))
		} else if after = fallback.Value; between.Own(topic).List.Known {
			sw.inherit(topic)
		}
		sw.Change.Edits = append(sw.Change.Edits, Edit{Topic: topic, Before: s.Observers.Of(topic).List.Value, After: after})
	}
	sw.Change.After = between.With(sw.Demote.Config)
}

// pinSkipped keeps a change of the cluster default away from the topics that are not selected, and hence not checked.
// They get the old default as their own list, and inherit again once the default returns to it.
func (sw *Switchover) pinSkipped(s *kafka.Snapshot) error {
	before := s.Observers.Of(kafka.ClusterDefault).List
	after := sw.Change.After.Of(kafka.ClusterDefault).List
	if before.Value.Equal(after.Value) {
		return nil
	}
	spansSites := func(p kafka.Partition) bool { n := count(p.Replicas, sw.inSite); return 0 < n && n < len(p.Replicas) }
	for _, t := range s.Topics {
		switch _, selected := slices.BinarySearch(sw.topics, t.Name); {
		case selected || !slices.ContainsFunc(t.Partitions, spansSites):
		case s.Observers.ZooKeeper:
			return refuse("%s cannot be ignored: it has replicas inside and outside the target racks, and with ZooKeeper all topics share one "+
				"observer list. Include it, or move it to one side with 'observer-patch reassign'", t.Name)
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

// Run carries out both steps, and returns once the site alone forms every ISR. progress receives what it is waiting
// for. If ctx ends first, writes continue, possibly with both sites in the ISRs.
func (sw *Switchover) Run(
	ctx context.Context, client *kafka.Client, accepted []safety.Loss, progress func(string),
) error {
	joined := func(p *kafka.Partition) bool { return len(without(filter(p.Replicas, sw.inSite), p.ISR)) == 0 }
	alone := func(p *kafka.Partition) bool { return sw.inSite(p.Leader) && len(without(p.ISR, sw.site)) == 0 }
	for _, step := range []struct {
		plan safety.Plan
		done func(*kafka.Partition) bool
		goal string
	}{
		{sw.Promote, joined, "the target racks to join the ISRs"},
		{sw.Demote, alone, "the other replicas to leave the ISRs"},
	} {
		if err := safety.Apply(ctx, client, step.plan, accepted); err != nil {
			return err
		}
		for {
			start := time.Now()
			s, err := client.Snapshot(ctx, sw.topics...)
			if err != nil {
				return cmp.Or(ctx.Err(), err)
			}
			left := 0
			for _, p := range s.Partitions() {
				if !step.done(p) {
					left++
				}
			}
			if left == 0 {
				break
			}
			progress(fmt.Sprintf("waiting for %s of %s", step.goal, textutil.Count(left, "partition")))
			time.Sleep(max(pollInterval, time.Since(start)))
		}
	}
	return awaitAgreement(ctx, client, sw.topics, func(_ kafka.PartitionID, p *kafka.Partition) bool { return alone(p) })
}

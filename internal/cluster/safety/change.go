package safety

import (
	"iter"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
)

// change is what a plan does to one partition.
type change struct {
	health.Partition
	// These fields hold the topic's observer list before and after the plan.
	before, after kafka.ListSetting
	// repairsList is set if the plan replaces an invalid list, under which any replica may have been an observer.
	repairsList bool
	// guardsAll is set if the brokers guard replicas of either role, both before and after the plan.
	guardsAll bool
	// reassigned is set if the plan has an assignment or a cancellation.
	reassigned bool
	// remaining is the resulting assignment.
	remaining []int32
	// reverts is set if the plan undoes the additions of any ongoing reassignment. If the plan omits a replica that was
	// being added, Kafka then drops that replica immediately, without waiting for other replicas to be in sync.
	reverts bool
	// elected is the planned winner of an unclean election.
	elected kafka.Value[int32]
}

// changes iterates over all partitions of s, including those that the plan does not mention.
func changes(s *kafka.Snapshot, plan Plan) iter.Seq[change] {
	after := s.Observers.With(plan.Config)
	repairsList := slices.ContainsFunc(lo.Without(s.Observers.Ambiguous, after.Ambiguous...), func(key string) bool {
		return kafka.SettingOf(key) != kafka.SettingPromotion
	})
	guardsAll := s.GuardsAllReplicas() && after.EnablesGuard()
	assignments := map[kafka.PartitionID][]int32{}
	for _, a := range plan.Assignments {
		assignments[a.PartitionID] = a.Replicas
	}

	elected := map[kafka.PartitionID]kafka.Value[int32]{}
	for _, e := range slices.Concat(plan.Unclean, plan.Deferred) {
		elected[e.PartitionID] = kafka.Known(e.Leader)
	}

	return func(yield func(change) bool) {
		for p := range health.Partitions(s) {
			assignment, reassigned := assignments[p.PartitionID()]
			c := change{
				Partition:   p,
				before:      p.Settings().List,
				after:       after.Of(p.Topic.Name).List,
				repairsList: repairsList,
				guardsAll:   guardsAll,
				reassigned:  reassigned,
				elected:     elected[p.PartitionID()],
			}

			switch {
			case !reassigned:
				c.remaining = p.Replicas
			case assignment == nil: // a cancellation
				c.remaining = lo.Without(p.Replicas, p.Adding...)
				c.reverts = true
			default:
				c.remaining = assignment
				// A ZooKeeper controller stops the replicas that a replaced reassignment was adding; see
				// KafkaController.updateCurrentReassignment in Kafka.
				c.reverts = s.Observers.ZooKeeper
			}

			if !yield(c) {
				return
			}
		}
	}
}

func (c change) deletes(broker int32) bool { return !slices.Contains(c.remaining, broker) }

// unlisted reports whether the broker is, or may be, off the observer list after the plan.
func (c change) unlisted(broker int32) bool {
	return !c.after.Value.Contains(c.Snapshot.Broker(broker))
}

// fullAfter reports whether the replica may be a full replica after the plan. If all replicas of a partition are on the
// observer list, brokers treat all of them as full replicas.
func (c change) fullAfter(broker int32) bool {
	staysFull := func(id int32) bool {
		leaving := !c.reassigned && slices.Contains(c.Removing, id)
		return c.unlisted(id) && !leaving
	}
	return c.unlisted(broker) || !slices.ContainsFunc(c.remaining, staysFull)
}

// removesGuard reports whether the plan may turn an observer into a full replica that truncates any records
// that its leader lacks.
func (c change) removesGuard(broker int32) bool {
	host := c.Snapshot.Broker(broker)
	switch {
	case c.guardsAll || !c.fullAfter(broker):
		return false
	case c.TreatsAsObserver(broker) || c.repairsList:
		return true
	}

	// A broker whose rack is unknown may be in any rack that the plan removes from the observer list.
	return host.RackUnknown() && !lo.Every(c.after.Value.Racks, c.before.Value.Racks)
}

// inSync reports whether the replica is in the ISR and has not diverged, even if its broker does not respond. A
// diverged observer can remain in the ISR for a while.
func (c change) inSync(broker int32) bool { return c.InISR(broker) && !c.Log(broker).Diverged }

// keepsLeaderLog reports whether the partition has a leader, and still has an in-sync replica after the plan.
func (c change) keepsLeaderLog() bool {
	return c.HasLeader() && slices.ContainsFunc(c.ISR, func(broker int32) bool {
		droppedAtOnce := c.reverts && c.deletes(broker) && c.IsAdding(broker)
		return c.inSync(broker) && !droppedAtOnce
	})
}

// winner predicts the leader after an unclean election.
func (c change) winner() int32 {
	if c.HasLeader() {
		return c.Leader
	}

	favored := c.Favored()
	allListed := !slices.ContainsFunc(c.remaining, c.unlisted)
	byPreference := []func(int32) bool{
		func(broker int32) bool { return slices.Contains(favored, broker) && c.unlisted(broker) },
		func(broker int32) bool { return slices.Contains(favored, broker) },
		func(broker int32) bool { return c.unlisted(broker) || allListed },
	}

	for _, eligible := range byPreference {
		for _, broker := range c.remaining {
			if eligible(broker) && !c.IsOffline(broker) {
				return broker
			}
		}
	}
	return kafka.None
}

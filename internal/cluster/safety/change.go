package safety

import (
	"iter"
	"slices"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
)

// change is what a plan does to one partition.
type change struct {
	id kafka.PartitionID
	s  *kafka.Snapshot
	t  *kafka.Topic
	p  *kafka.Partition
	// before and after are the topic's observer list.
	before, after kafka.Value[kafka.ObserverList]
	// reassigned is set if the plan has an assignment or a cancellation, and replicas is the resulting assignment.
	reassigned bool
	replicas   []int32
	// reverts is set if Kafka drops the replicas being added at once, without waiting for others to be in sync.
	reverts bool
	elected kafka.Value[int32]
}

// changes iterates over all partitions of s, including those that the plan does not name.
func changes(s *kafka.Snapshot, plan Plan) iter.Seq[change] {
	after := s.Observers.With(plan.Config)
	assignments := map[kafka.PartitionID][]int32{}
	elected := map[kafka.PartitionID]kafka.Value[int32]{}
	for _, a := range plan.Assignments {
		assignments[a.PartitionID] = a.Replicas
	}
	for _, e := range plan.Unclean {
		elected[e.PartitionID] = kafka.Known(e.Leader)
	}
	return func(yield func(change) bool) {
		for t, p := range s.Partitions() {
			id := kafka.PartitionID{Topic: t.Name, Partition: p.ID}
			c := change{
				id: id, s: s, t: t, p: p, before: s.Observers.Of(t.Name).List, after: after.Of(t.Name).List,
				elected: elected[id],
			}
			switch c.replicas, c.reassigned = assignments[id]; {
			case !c.reassigned:
				c.replicas = p.Replicas
			case c.replicas == nil:
				c.reverts = true
				c.replicas = slices.DeleteFunc(slices.Clone(p.Replicas), func(b int32) bool {
					return slices.Contains(p.Adding, b)
				})
			default:
				c.reverts = s.Observers.ZooKeeper // KafkaController.updateCurrentReassignment
			}
			if !yield(c) {
				return
			}
		}
	}
}

func (c change) deletes(broker int32) bool  { return !slices.Contains(c.replicas, broker) }
func (c change) unlisted(broker int32) bool { return !c.after.Value.Contains(c.s.Broker(broker)) }

func (c change) online(broker int32) bool {
	return health.Of(c.s, c.t, c.p, broker).Condition != health.Offline
}

// unguards reports whether the replica may be an observer now, and may not be one afterwards.
func (c change) unguards(broker int32) bool {
	b := c.s.Broker(broker)
	keepsFullReplica := slices.ContainsFunc(c.replicas, func(id int32) bool {
		return c.unlisted(id) && (c.reassigned || !slices.Contains(c.p.Removing, id))
	})
	switch full := c.unlisted(broker) || !keepsFullReplica; {
	case health.Established(c.s, c.t, c.p, broker):
		return full
	case !c.before.Known: // the first list supersedes an observer.ids file, which clients cannot read
		return full && c.after.Known && b.Alive
	default:
		return full && b.RackUnknown() && slices.ContainsFunc(c.before.Value.Racks, func(rack string) bool {
			return !slices.Contains(c.after.Value.Racks, rack)
		})
	}
}

// inSync reports whether the leader vouches for the replica, even if it is unresponsive. A diverged observer can remain
// in the ISR for a while.
func (c change) inSync(broker int32) bool {
	return slices.Contains(c.p.ISR, broker) && !c.p.Log(broker).Diverged
}

// keepsLeaderLog reports whether the partition has a leader, and Kafka keeps an in-sync copy of its log.
func (c change) keepsLeaderLog() bool {
	return c.p.Leader != kafka.None && slices.ContainsFunc(c.p.ISR, func(b int32) bool {
		return c.inSync(b) && !(c.reverts && c.deletes(b) && slices.Contains(c.p.Adding, b))
	})
}

// winner predicts the leader after an unclean election.
func (c change) winner() int32 {
	if c.p.Leader != kafka.None {
		return c.p.Leader
	}
	favored := Favored(c.p)
	for _, eligible := range []func(int32) bool{
		func(b int32) bool { return slices.Contains(favored, b) && c.unlisted(b) },
		func(b int32) bool { return slices.Contains(favored, b) },
		func(b int32) bool { return c.unlisted(b) || !slices.ContainsFunc(c.replicas, c.unlisted) },
	} {
		if i := slices.IndexFunc(c.replicas, func(b int32) bool { return eligible(b) && c.online(b) }); i >= 0 {
			return c.replicas[i]
		}
	}
	return kafka.None
}

// Favored returns the replicas that win even an unclean election if they are online, whatever their logs: the ISR, else
// the ELR, else the last known leader (PartitionChangeBuilder.electAnyLeader).
func Favored(p *kafka.Partition) []int32 {
	switch {
	case len(p.ISR) > 0:
		return p.ISR
	case len(p.ELR) > 0:
		return p.ELR
	}
	return p.LastLeader
}

package health

import (
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/kafka"
)

// RemoteCopies returns the replicas that are meant to survive the loss of the leader's site. The most up-to-date of
// them determines how much a failover would lose (the RPO). They are the first of these sets that is not empty:
//
//  1. the observers whose rack has no full replica of the partition;
//  2. all replicas in the racks with an observer, except the leader's rack, as in a stretched cluster;
//  3. all replicas outside the leader's rack;
//  4. the observers.
//
// A partition without observers has no remote copies. A broker with an unknown rack counts as alone in its rack.
func (p Partition) RemoteCopies() []int32 { return p.remoteCopies(p.possibleObservers(), p.Leader) }

// IsStretched reports whether [Partition.RemoteCopies] include full replicas. The RPO then describes the loss of
// the leader's rack, and not the loss of all full replicas.
func (p Partition) IsStretched() bool {
	observers := p.possibleObservers()
	isFull := func(broker int32) bool { return !slices.Contains(observers, broker) }
	return slices.ContainsFunc(p.remoteCopies(observers, p.Leader), isFull)
}

// MaxLagIgnoresRacks reports whether the partition has observer.max.lag.ms, but an observer in the leader's site
// can satisfy it while the remote copies fall behind. That happens with ZooKeeper, where brokers ignore racks.
func (p Partition) MaxLagIgnoresRacks() bool {
	bounded := p.Settings().MaxLag.Value > 0
	return bounded && p.Snapshot.Observers.ZooKeeper && !lo.Every(p.RemoteCopies(), p.possibleObservers())
}

func (p Partition) possibleObservers() []int32 {
	return lo.Filter(p.Replicas, func(broker int32, _ int) bool {
		return p.IsObserver(broker) || p.RoleUnknown(broker)
	})
}

// remoteCopies implements [Partition.RemoteCopies] for the given observers and leader.
func (p Partition) remoteCopies(observers []int32, leader int32) []int32 {
	if len(observers) == 0 {
		return nil
	}

	apart := lo.Reject(observers, func(observer int32, _ int) bool {
		return slices.ContainsFunc(p.Replicas, func(broker int32) bool {
			return p.sameRack(broker, observer) && !slices.Contains(observers, broker) && !p.isAddingObserver(broker)
		})
	})
	if len(apart) > 0 {
		return apart
	}

	outside := lo.Reject(p.Replicas, func(broker int32, _ int) bool {
		return broker == leader || p.sameRack(broker, leader)
	})
	besideObservers := lo.Filter(outside, func(broker int32, _ int) bool {
		return slices.ContainsFunc(observers, func(observer int32) bool { return p.sameRack(broker, observer) })
	})
	switch {
	case len(besideObservers) > 0:
		return besideObservers
	case len(outside) > 0:
		return outside
	}
	return observers
}

func (p Partition) isAddingObserver(broker int32) bool { return p.IsAdding(broker) && p.Lists(broker) }

func (p Partition) sameRack(a, b int32) bool {
	rack := p.Snapshot.Broker(a).Rack
	return rack != "" && rack == p.Snapshot.Broker(b).Rack
}

// maxLagCopies returns the replicas that can satisfy observer.max.lag.ms. With KRaft, these are the
// remote copies. With ZooKeeper, the leader ignores racks and accepts any observer.
func (p Partition) maxLagCopies(observers []int32, leader int32) []int32 {
	if p.Snapshot.Observers.ZooKeeper {
		return observers
	}
	return p.remoteCopies(observers, leader)
}

// leaderAfter predicts the leader after e. If no clean election is possible, it assumes an unclean election.
func (p Partition) leaderAfter(e Event) int32 {
	if p.HasLeader() && !e.loses(p.Leader) {
		return p.Leader
	}

	online := lo.Filter(p.Replicas, func(broker int32, _ int) bool { return e.leavesOnline(p, broker) })
	lastInSync := p.LastInSync()
	clean := lo.Filter(online, func(broker int32, _ int) bool { return slices.Contains(lastInSync, broker) })
	full := slices.DeleteFunc(slices.Clone(clean), p.Lists)
	if candidates := slices.Concat(full, clean, online); len(candidates) > 0 {
		return candidates[0]
	}
	return kafka.None
}

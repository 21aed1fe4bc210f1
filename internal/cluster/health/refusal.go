package health

import (
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/kafka"
)

// This file predicts ObserverWriteGate.java of the patch.

// observersAfter returns the replicas that the leader may treat as observers after e.
func (p Partition) observersAfter(e Event) []int32 {
	return lo.Filter(p.Replicas, func(broker int32, _ int) bool {
		unlisted := e.promotes(broker) && !e.KeepRoles
		// A client cannot always tell the role of a replica outside the ISR. Assume that it is an observer, because
		// that is the case in which writes can stop.
		unknown := p.RoleUnknown(broker) || !p.Settings().List.Known
		suspected := unknown && !p.InISR(broker) && !p.IsAdding(broker)
		return !unlisted && (p.TreatsAsObserver(broker) || suspected)
	})
}

// follows reports whether a replica can be expected to keep up with the leader after e.
func (e Event) follows(p Partition, broker int32) bool {
	if !e.leavesOnline(p, broker) || p.Log(broker).Diverged {
		return false
	}
	return e.starts(broker) || e.replicates(p, broker) || !p.HasLeader() && p.InISR(broker)
}

// ExceedsMaxLagAfter predicts whether the partition has observer.max.lag.ms and remote copies, none of which keeps up
// after e. Its leader then refuses acks=all, at the latest once that time has passed.
func (p Partition) ExceedsMaxLagAfter(e Event) bool {
	bound := p.Settings().MaxLag.Value
	if bound == 0 {
		return false
	}

	return p.LacksBoundedCopyAfter(e, func(broker int32) bool {
		recovers := e.CatchUp || e.starts(broker)
		withinBound := p.RefusedBy != kafka.SettingMaxLag && p.Replica(broker).Delay.Min < bound
		return e.follows(p, broker) && (recovers || withinBound)
	})
}

// LacksBoundedCopyAfter reports whether observer.max.lag.ms, if it were set, would stop writes after e because none of
// the replicas that could satisfy it keeps up.
func (p Partition) LacksBoundedCopyAfter(e Event, keepsUp func(broker int32) bool) bool {
	copies := p.boundedCopiesAfter(e)
	return len(copies) > 0 && !slices.ContainsFunc(copies, keepsUp)
}

// losesLeaseAfter predicts whether the leader's lease expires after e, if the leader gets no metadata from a
// controller. A single follower that does not fetch is enough for that, unless it is fenced already.
func (p Partition) losesLeaseAfter(e Event) bool {
	if p.Settings().Lease.Value == 0 {
		return false
	}

	followers := lo.Without(p.Replicas, p.Leader)
	// A follower can look healthy to a client although its fetches do not reach the leader.
	staysExpired := p.RefusedBy == kafka.SettingLease && !slices.ContainsFunc(followers, e.starts)
	return slices.ContainsFunc(followers, func(follower int32) bool {
		renewsNothing := p.Snapshot.States[follower].LacksFullPatch()
		// A leader whose lease has expired may not have learned of the fencing.
		awaited := p.Snapshot.Broker(follower).Alive || p.RefusedBy == kafka.SettingLease
		return staysExpired || awaited && (renewsNothing || !e.follows(p, follower))
	})
}

// BoundRestsOn reports whether the broker is the last remote copy that satisfies observer.max.lag.ms.
func (p Partition) BoundRestsOn(broker int32) bool {
	return p.ExceedsMaxLagAfter(Event{Lost: []int32{broker}}) && !p.ExceedsMaxLagAfter(Event{})
}

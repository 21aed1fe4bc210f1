package health

import (
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/kafka"
)

// State is the availability of a partition.
type State int

// The states, in order of severity.
const (
	// Writable partitions accept writes with acks=all.
	Writable State = iota
	// Refused partitions have enough in-sync replicas, but reject writes with acks=all; see [kafka.Partition.RefusedBy].
	Refused
	// BelowMinISR partitions are readable, but reject writes with acks=all.
	BelowMinISR
	// Leaderless partitions can neither be written nor read.
	Leaderless
)

// Event is a hypothetical change to brokers, given by ID.
type Event struct {
	// Lost brokers and controllers go offline.
	Lost []int32
	// Started brokers restart with their logs intact.
	Started []int32
	// Promoted observers may join the ISR, as with automatic promotion.
	Promoted []int32
	// CatchUp assumes that lagging replicas catch up. Otherwise only healthy ones count.
	CatchUp bool
}

// withoutQuorum reports whether the cluster is known to have no active controller after e.
func (e Event) withoutQuorum(s *kafka.Snapshot) bool {
	if s.NoController {
		return true
	}
	return s.Quorum != nil && len(e.Lost) > 0 && !QuorumSurvives(s, e.Lost)
}

func (e Event) loses(broker int32) bool    { return slices.Contains(e.Lost, broker) }
func (e Event) starts(broker int32) bool   { return slices.Contains(e.Started, broker) }
func (e Event) promotes(broker int32) bool { return slices.Contains(e.Promoted, broker) }

func (e Event) touches(broker int32) bool {
	return e.loses(broker) || e.starts(broker) || e.promotes(broker)
}

// leavesOnline reports whether the replica is online after e.
func (e Event) leavesOnline(p Partition, broker int32) bool {
	if e.loses(broker) {
		return false
	}
	return e.starts(broker) || p.Snapshot.Broker(broker).Alive && !p.ReplicaOffline(broker)
}

// replicates reports whether a replica outside the ISR, on a live broker, can be expected to follow the leader after e.
func (e Event) replicates(p Partition, broker int32) bool {
	if !p.HasLeader() {
		// Without a leader, there is no way to check whether an observer's fetcher still works.
		return p.Log(broker).Problem == "" && !p.TreatsAsObserver(broker)
	}
	condition := p.Replica(broker).Condition
	return condition.Healthy() || e.CatchUp && condition == Lagging
}

// State returns the partition's current state.
func (p Partition) State() State {
	switch {
	case !p.HasLeader():
		return Leaderless
	case len(p.ISR) < p.MinISR():
		return BelowMinISR
	case p.RefusedBy != "":
		return Refused
	}
	return Writable
}

// StateAfter predicts the partition's state once the elections and ISR changes caused by e have completed.
func (p Partition) StateAfter(e Event) State { return p.stateAfter(e, e.withoutQuorum(p.Snapshot)) }

// stateAfter implements [Partition.StateAfter]. The caller computes withoutQuorum once for all partitions.
func (p Partition) stateAfter(e Event, withoutQuorum bool) State {
	switch {
	case withoutQuorum:
		return p.stateWithoutQuorum(e)
	case !slices.ContainsFunc(p.Replicas, e.touches):
		return p.State()
	case !p.hasLeaderAfter(e):
		return Leaderless
	case !p.keepsMinISR(e) && p.inSyncAfter(e) < p.MinISR():
		return BelowMinISR
	case p.ExceedsMaxLagAfter(e):
		return Refused
	case p.RefusedBy == kafka.SettingLease && p.losesLeaseAfter(e):
		return Refused
	}
	return Writable
}

// stateWithoutQuorum predicts the state after e when there is no controller. No leader is elected and no ISR shrinks,
// so writes with acks=all wait for the lost members of the ISR.
func (p Partition) stateWithoutQuorum(e Event) State {
	switch {
	case !p.HasLeader() || e.loses(p.Leader):
		return Leaderless
	case slices.ContainsFunc(p.ISR, e.loses):
		return BelowMinISR
	case p.State() == Writable && (p.ExceedsMaxLagAfter(e) || p.losesLeaseAfter(e)):
		return Refused
	}
	return p.State()
}

// hasLeaderAfter predicts whether a leader remains, or a clean election finds one.
func (p Partition) hasLeaderAfter(e Event) bool {
	if p.HasLeader() && p.InISR(p.Leader) && e.leavesOnline(p, p.Leader) {
		return true
	}

	candidates := p.LastInSync()
	online := lo.CountBy(candidates, func(broker int32) bool { return e.leavesOnline(p, broker) })
	switch {
	case online == 0:
		return false
	case p.HasLeader():
		return true
	case len(e.Started) == 0:
		return false
	}

	// An unclean shutdown removes a broker from the eligible leader replicas (ELR), and Kafka elects the last known leader
	// only once the ELR is empty. A leader is therefore certain only if all candidates are online.
	usesELR := len(p.ELR) > 0 || len(p.LastLeader) > 0
	return !usesELR || online == len(candidates)
}

// keepsMinISR reports whether enough full replicas stay in the ISR after e. It is a fast path that avoids calling
// [Partition.inSyncAfter] in the common case.
func (p Partition) keepsMinISR(e Event) bool {
	stays := func(broker int32) bool {
		return e.leavesOnline(p, broker) && !p.Log(broker).Diverged && !p.Lists(broker)
	}
	return lo.CountBy(p.ISR, stays) >= p.MinISR()
}

// inSyncAfter predicts the size of the ISR, provided that the partition has a leader.
func (p Partition) inSyncAfter(e Event) int {
	var inSync, observers int
	for _, broker := range p.Replicas {
		promoted := e.promotes(broker) && p.Lists(broker)
		switch {
		case !e.leavesOnline(p, broker) || p.Log(broker).Diverged:
		// The replica cannot be in the ISR.
		case p.isStalledInISR(broker) && !e.starts(broker):
		// The replica has stalled, and leaves the ISR after the next write.
		case p.InISR(broker) && !p.IsSurplus(broker):
			inSync++
		case !e.starts(broker) && !e.replicates(p, broker):
			// The replica is not expected to catch up.
		case e.starts(broker) && p.mayStopReturningReplicas():
		case !promoted && (p.TreatsAsObserver(broker) || p.RoleUnknown(broker)):
			observers++
		case promoted || e.starts(broker) || !p.HasLeader():
			inSync++ // it catches up and joins the ISR
		}
	}

	if observers > 0 && inSync < p.promoteBelow(e.Promoted) {
		return inSync + observers
	}
	return inSync
}

// mayStopReturningReplicas reports whether the leader has lost records while the truncation guard covers all replicas.
// A replica that returns with those records then stops, instead of joining the ISR.
func (p Partition) mayStopReturningReplicas() bool {
	if !slices.ContainsFunc(p.Logs, func(l kafka.Log) bool { return l.Diverged }) {
		return false
	}
	return p.Snapshot.GuardsAllReplicas() || slices.ContainsFunc(p.ISR, p.IsObserver) && !p.Snapshot.HasOpenRecovery()
}

// IsOneFailureFromStopping reports whether the partition accepts writes, and the failure of one broker would end that
// until it returns or somebody intervenes. It considers only the ISR, and not the controller quorum.
func (p Partition) IsOneFailureFromStopping() bool {
	isr := p.LastingISR()
	stops := func(broker int32) bool { return p.stateAfter(Event{Lost: []int32{broker}}, false) != Writable }
	return p.State() == Writable && len(isr) <= p.MinISR() && slices.ContainsFunc(isr, stops)
}

// Impact counts the partitions whose state an event changes.
type Impact struct {
	// Stops counts the partitions that stop accepting writes.
	Stops int
	// Leaderless counts the partitions that lose their leader.
	Leaderless int
	// Resumes counts the partitions that become writable.
	Resumes int
	// LeadersReturn counts the partitions that regain a leader.
	LeadersReturn int
}

// ImpactOf predicts the effect of e on all partitions in s.
func ImpactOf(s *kafka.Snapshot, e Event) Impact {
	var impact Impact
	withoutQuorum := e.withoutQuorum(s)
	for p := range Partitions(s) {
		now := p.State()
		then := p.stateAfter(e, withoutQuorum)
		switch {
		case now == then:
			continue
		case now == Writable:
			impact.Stops++
		case then == Writable:
			impact.Resumes++
		}

		if now == Leaderless {
			impact.LeadersReturn++
		}
		if then == Leaderless {
			impact.Leaderless++
		}
	}
	return impact
}

// WaitsForUnresponsive reports whether acks=all writes wait for an ISR member that does not respond.
func (p Partition) WaitsForUnresponsive() bool {
	return slices.ContainsFunc(p.ISR, func(broker int32) bool { return p.Snapshot.Broker(broker).Unresponsive })
}

// WritesFail reports whether acks=all writes are known to be rejected or to hang.
func (p Partition) WritesFail() bool {
	return p.State() != Writable || p.WaitsForUnresponsive() || p.Hangs()
}

// WritesUnknown reports whether it is unknown if writes work. That is the case if min.insync.replicas could not be
// read, or if the topic has a lag limit or a lease and the leader's state could not be read.
func (p Partition) WritesUnknown() bool {
	settings := p.Settings()
	mayRefuse := settings.MaxLag.Value > 0 || settings.Lease.Value > 0
	return !p.Topic.MinISR.Known || mayRefuse && p.Snapshot.States[p.Leader].Problem != ""
}

// Availability counts partitions by whether they accept writes with acks=all.
type Availability struct {
	Partitions int
	// Failing counts the partitions for which [Partition.WritesFail] holds.
	Failing int
	// Unknown counts the remaining partitions for which [Partition.WritesUnknown] is true.
	Unknown int
}

// AvailabilityOf counts all partitions of s.
func AvailabilityOf(s *kafka.Snapshot) Availability {
	var a Availability
	for p := range Partitions(s) {
		a.Partitions++
		if p.WritesFail() {
			a.Failing++
		} else if p.WritesUnknown() {
			a.Unknown++
		}
	}
	return a
}

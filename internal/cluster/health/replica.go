// Package health classifies the replicas and partitions of a [kafka.Snapshot], and predicts the effect of failures.
// Status reports and safety checks both use it. Its functions do no I/O, and never treat unknown state as healthy.
//
// An observer is a replica that normally stays out of the ISR. All other replicas are full replicas.
package health

import (
	"slices"
	"strconv"
	"strings"

	"observer-patch/internal/cluster/kafka"
)

// Condition is the health of one replica.
type Condition string

// The conditions of a replica.
const (
	InSync   Condition = "in sync"   // in the ISR of a partition that has a leader
	CaughtUp Condition = "caught up" // outside the ISR, but within kafka.CatchUpWindow of the leader
	Lagging  Condition = "lagging"   // fetching, but further behind
	Stalled  Condition = "stalled"   // not fetching
	Diverged Condition = "diverged"  // holds records that the leader does not
	Offline  Condition = "offline"   // its broker or its log directory is offline
	Unknown  Condition = "unknown"   // its log could not be compared with a leader's
)

// Conditions lists all conditions.
var Conditions = []Condition{InSync, CaughtUp, Lagging, Stalled, Diverged, Offline, Unknown}

// Healthy reports whether the replica keeps up with its leader.
func (c Condition) Healthy() bool { return c == InSync || c == CaughtUp }

// Redundant reports whether the leader is known to have every record of the replica.
func (c Condition) Redundant() bool { return c.Healthy() || c == Lagging || c == Stalled }

// Replica is the classification of one replica.
type Replica struct {
	Condition Condition
	// Lag is an upper bound on the number of records that the replica lacked when its leader was sampled. Under
	// traffic, it is rarely 0 even for a healthy replica.
	Lag kafka.Value[int64]
	// Delay is the lag in time.
	Delay kafka.Delay
	// Cause explains an unhealthy condition, if the cluster reveals why.
	Cause string
}

// Values of [Replica.Cause] for which callers suggest a specific remedy.
const (
	CauseBrokerOffline = "the broker is offline"
	CauseLogDirectory  = "its log directory has failed"
	CauseIncomplete    = "it has skipped the leader's first records"
	CauseThrottle      = "replication is throttled"
)

// Replica classifies the partition's replica on a broker. The snapshot must come from [kafka.Client.Inspect].
func (p Partition) Replica(broker int32) Replica {
	host := p.Snapshot.Broker(broker)
	log := p.Log(broker)
	leader := p.Log(p.Leader)
	trail := max(0, log.Trail)

	switch {
	case !host.Alive:
		return Replica{Condition: Offline, Cause: CauseBrokerOffline}
	case p.ReplicaOffline(broker):
		return Replica{Condition: Offline, Cause: CauseLogDirectory}
	case host.Unresponsive:
		return Replica{Condition: Unknown, Cause: "the broker does not respond"}
	case !p.HasLeader():
		return Replica{Condition: Unknown, Cause: "no leader"}
	case log.Diverged:
		return Replica{Condition: Diverged, Cause: "it has records that the leader lost"}
	case p.isStalledInISR(broker):
		return Replica{Condition: Stalled, Lag: kafka.Known(trail), Delay: log.Delay}
	case p.InISR(broker):
		lag := kafka.Value[int64]{Value: trail, Known: log.End.Known && leader.End.Known}
		return Replica{Condition: InSync, Lag: lag, Delay: log.Delay}
	case !log.End.Known || log.Problem != "":
		return Replica{Condition: Unknown, Cause: log.Problem}
	case !leader.End.Known || leader.Problem != "":
		return Replica{Condition: Unknown, Cause: "the leader's log is unknown: " + leader.Problem}
	}
	return p.outsideISR(broker, trail)
}

// outsideISR classifies a follower whose log, like the leader's, is known. trail is its lag in records.
func (p Partition) outsideISR(broker int32, trail int64) Replica {
	log := p.Log(broker)
	leader := p.Log(p.Leader)
	atLogEnd := log.End == leader.End

	// While the leader rejects acks=all writes because of the lag limit, a replica at the log end is neither caught up
	// (the leader says that it lags) nor necessarily stalled (it may have only just reached the log end).
	awaitsLeader := atLogEnd && p.exceedsMaxLag(broker)
	standsStill := log.Stalled && !awaitsLeader
	stalled := standsStill || p.stoppedAtLogEnd(broker)

	hasAllRecords := atLogEnd && !log.Incomplete
	keepsUp := !stalled && !awaitsLeader
	if hasAllRecords && keepsUp {
		return Replica{Condition: CaughtUp, Lag: kafka.Known(trail), Delay: log.Delay}
	}

	if log.Incomplete {
		skipped := max(0, log.Start.Value-leader.Start.Value)
		return Replica{Condition: Lagging, Lag: kafka.Known(skipped + trail), Cause: CauseIncomplete}
	}

	r := Replica{Condition: Lagging, Lag: kafka.Known(trail), Delay: log.Delay}
	if stalled {
		r.Condition = Stalled
	}
	if p.throttles(broker) {
		r.Cause = CauseThrottle
	}
	return r
}

// isStalledInISR reports whether the replica is a member of the ISR that has stopped fetching, so that acks=all hangs.
func (p Partition) isStalledInISR(broker int32) bool {
	blocksCommit := p.Uncommitted && p.Log(broker).Stalled
	return p.InISR(broker) && (blocksCommit || p.stoppedAtLogEnd(broker))
}

// stoppedAtLogEnd reports whether an observer has all records, but does not fetch. On an idle partition, neither the
// offsets nor the ISR reveal that. It is detected from the observer's own report, or from the leader rejecting writes
// because of observer.max.lag.ms.
func (p Partition) stoppedAtLogEnd(broker int32) bool {
	log := p.Log(broker)
	if log.Detached {
		return true
	}
	return p.exceedsMaxLag(broker) && log.End.Known && log.End == p.Log(p.Leader).End && log.Trail == 0
}

// exceedsMaxLag reports whether the leader says that this remote copy has not caught up within observer.max.lag.ms.
func (p Partition) exceedsMaxLag(broker int32) bool {
	return p.RefusedBy == kafka.SettingMaxLag && broker != p.Leader && p.countsForMaxLag(broker)
}

func (p Partition) countsForMaxLag(broker int32) bool {
	return slices.Contains(p.maxLagCopies(p.assumedObservers(), p.Leader), broker)
}

// Stopped returns the broker's report that its replica has stopped fetching in the current leader epoch, to avoid
// truncating records that the leader lacks.
func (p Partition) Stopped(broker int32) (kafka.StoppedReplica, bool) {
	return p.Snapshot.States[broker].StoppedIn(p.PartitionID(), p.LeaderEpoch)
}

// KeepsLostRecords reports whether the truncation guard of the minimal profile has stopped the replica. Unlike
// [Partition.Stopped], this outlasts the leader epoch.
func (p Partition) KeepsLostRecords(broker int32) bool {
	_, found := p.Snapshot.States[broker].Stopped[p.PartitionID()]
	return found && broker != p.Leader && p.Snapshot.Broker(broker).Minimal
}

// HasStalledISRMember reports whether a member of the ISR is running but does not fetch.
func (p Partition) HasStalledISRMember() bool { return slices.ContainsFunc(p.ISR, p.isStalledInISR) }

// Hangs reports whether the leader accepts acks=all writes, but cannot commit them because an ISR member has stalled.
// The logs need not show which member that is:
//
//  1. The followers' fetches wait at the leader, which answers them with a new record.
//  2. Their next fetches do not arrive, so the leader never learns that they have the record.
//  3. All logs are equal, and only the high watermark stays behind.
func (p Partition) Hangs() bool {
	return p.State() == Writable && (p.HasStalledISRMember() || p.Uncommitted && !p.WaitsForUnresponsive())
}

// IsOffline reports whether the replica's broker or its log directory is offline.
func (p Partition) IsOffline(broker int32) bool { return p.Replica(broker).Condition == Offline }

// IsCatchingUp reports whether the replica is behind, and can catch up by fetching, without being rebuilt.
func (p Partition) IsCatchingUp(broker int32) bool {
	r := p.Replica(broker)
	return (r.Condition == Lagging || r.Condition == Stalled) && r.Cause != CauseIncomplete
}

// IsCopying reports whether the replica was recently added and has not caught up yet. A reassignment that adds an
// observer can complete immediately, before any data is copied. Only this tool's throttle then distinguishes the new
// observer from an old observer that has fallen behind.
func (p Partition) IsCopying(broker int32) bool {
	return p.IsAdding(broker) || p.Topic.HasOwnThrottleOn(p.ID, broker) && p.IsCatchingUp(broker)
}

// throttles reports whether a replication throttle applies to the follower or its leader (KIP-73).
func (p Partition) throttles(follower int32) bool {
	return throttleIncludes(p.Topic.Throttled, p.ID, follower) || throttleIncludes(p.Topic.LeaderThrottled, p.ID, p.Leader)
}

// throttleIncludes reports whether a list of throttled replicas includes the given replica. It compares numbers rather
// than text, because this tool writes its entries with leading zeros.
func throttleIncludes(list string, partition, broker int32) bool {
	equals := func(digits string, id int32) bool {
		n, err := strconv.Atoi(digits)
		return err == nil && n == int(id)
	}

	for entry := range strings.SplitSeq(list, ",") {
		p, b, ok := strings.Cut(strings.TrimSpace(entry), ":")
		matches := ok && equals(p, partition) && equals(b, broker)
		if p == "*" || matches {
			return true
		}
	}
	return false
}

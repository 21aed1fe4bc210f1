// Package health classifies the replicas and partitions of a [kafka.Snapshot], and predicts the effect of failures.
// Reports and safety checks both rely on it. All its functions are pure, and none treats the unknown as healthy.
package health

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"observer-patch/internal/cluster/kafka"
)

// Condition is the health of one replica.
type Condition string

// The conditions of a replica.
const (
	InSync   Condition = "in sync"   // in the ISR of a partition that has a leader
	CaughtUp Condition = "caught up" // outside the ISR, but within kafka.CatchUpWindow of the leader
	Lagging  Condition = "lagging"   // fetching, but further behind
	Stalled  Condition = "stalled"   // behind, and not fetching
	Diverged Condition = "diverged"  // holds records that the leader does not
	Offline  Condition = "offline"   // its broker or its log directory is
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
	// Lag is the number of offsets by which the replica trails its leader. Under traffic, even a healthy replica's is
	// rarely 0.
	Lag kafka.Value[int64]
	// Delay is the same in time, and known if Lag is; see [kafka.Log].
	Delay time.Duration
	// Cause explains an unhealthy condition, if the cluster reveals why.
	Cause string
}

// Causes that have a remedy of their own.
const (
	CauseLogDirectory = "its log directory has failed"
	CauseIncomplete   = "it has skipped the leader's first records"
	CauseThrottle     = "replication is throttled"
)

// Of classifies the partition's replica on a broker. The snapshot must come from [kafka.Client.Inspect].
func Of(s *kafka.Snapshot, t *kafka.Topic, p *kafka.Partition, broker int32) Replica {
	b := s.Broker(broker)
	l := p.Log(broker)
	leader := p.Log(p.Leader)
	switch {
	case !b.Alive:
		return Replica{Condition: Offline, Cause: "the broker is offline"}
	case p.ReplicaOffline(broker):
		return Replica{Condition: Offline, Cause: CauseLogDirectory}
	case b.Unresponsive:
		return Replica{Condition: Unknown, Cause: "the broker does not respond"}
	case p.Leader == kafka.None:
		return Replica{Condition: Unknown, Cause: "no leader"}
	case l.Diverged:
		return Replica{Condition: Diverged, Cause: "it has records that the leader lost"}
	case slices.Contains(p.ISR, broker):
		lag := kafka.Value[int64]{Value: l.Trail, Known: l.End.Known && leader.End.Known}
		return Replica{Condition: InSync, Lag: lag, Delay: l.Delay}
	case !l.End.Known || l.Problem != "":
		return Replica{Condition: Unknown, Cause: l.Problem}
	case !leader.End.Known || leader.Problem != "":
		return Replica{Condition: Unknown, Cause: "the leader's log is unknown: " + leader.Problem}
	case l.Incomplete:
		lag := l.Start.Value - leader.Start.Value + leader.End.Value - l.End.Value
		return Replica{Condition: Lagging, Lag: kafka.Known(lag), Delay: l.Delay, Cause: CauseIncomplete}
	case l.End == leader.End && !l.Stalled:
		return Replica{Condition: CaughtUp, Lag: kafka.Known(l.Trail), Delay: l.Delay}
	}
	r := Replica{Condition: Lagging, Lag: kafka.Known(max(0, leader.End.Value-l.End.Value)), Delay: l.Delay}
	if l.Stalled {
		r.Condition = Stalled
	}
	if throttled(t, p, broker) {
		r.Cause = CauseThrottle
	}
	return r
}

// throttled reports whether a replication throttle names the follower or its leader (KIP-73).
func throttled(t *kafka.Topic, p *kafka.Partition, follower int32) bool {
	return throttleNames(t.Throttled, p.ID, follower) || throttleNames(t.LeaderThrottled, p.ID, p.Leader)
}

func throttleNames(list string, partition, broker int32) bool {
	equals := func(digits string, id int32) bool {
		n, err := strconv.Atoi(digits)
		return err == nil && n == int(id)
	}
	for entry := range strings.SplitSeq(list, ",") {
		p, b, ok := strings.Cut(strings.TrimSpace(entry), ":")
		if p == "*" || ok && equals(p, partition) && equals(b, broker) {
			return true
		}
	}
	return false
}

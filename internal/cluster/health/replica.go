// Package health classifies the replicas and partitions of a [kafka.Snapshot], and predicts the effect of failures.
// Reports and safety checks both rely on it. All its functions are pure, and none treats the unknown as healthy.
package health

import (
	"cmp"
	"slices"

	"observer-patch/internal/cluster/kafka"
)

// Condition is the health of one replica.
type Condition string

// The conditions of a replica.
const (
	InSync   Condition = "in sync"   // in the ISR of a partition that has a leader
	CaughtUp Condition = "caught up" // outside the ISR, but close enough to join it
	Lagging  Condition = "lagging"   // fetching, but too far behind to join the ISR
	Stalled  Condition = "stalled"   // behind, and not fetching
	Diverged Condition = "diverged"  // holds records that the leader does not
	Offline  Condition = "offline"   // its broker or its log directory is
	Unknown  Condition = "unknown"   // its log could not be compared with a leader's
)

// Healthy reports whether the replica keeps up with its leader.
func (c Condition) Healthy() bool { return c == InSync || c == CaughtUp }

// Redundant reports whether the leader is known to have every record of the replica.
func (c Condition) Redundant() bool { return c.Healthy() || c == Lagging || c == Stalled }

// Replica is the classification of one replica.
type Replica struct {
	Condition Condition
	// Lag is the number of offsets by which the replica trails its leader.
	Lag kafka.Value[int64]
	// Cause explains an unhealthy condition, if the cluster reveals why.
	Cause string
}

// Of classifies the partition's replica on a broker. The snapshot must come from [kafka.Client.Inspect].
func Of(s *kafka.Snapshot, _ *kafka.Topic, p *kafka.Partition, broker int32) Replica {
	l, leader := p.Log(broker), p.Log(p.Leader)
	switch {
	case !s.Broker(broker).Alive:
		return Replica{Condition: Offline, Cause: "the broker is offline"}
	case p.Leader == kafka.None:
		return Replica{Condition: Unknown, Cause: "no leader"}
	case slices.Contains(p.ISR, broker):
		return Replica{Condition: InSync}
	case l.Diverged:
		return Replica{Condition: Diverged}
	case !l.End.Known || !leader.End.Known || l.Problem != "":
		return Replica{Condition: Unknown, Cause: cmp.Or(l.Problem, leader.Problem)}
	case l.End.V < leader.End.V:
		return Replica{Condition: Lagging, Lag: kafka.Known(leader.End.V - l.End.V)}
	}
	return Replica{Condition: CaughtUp, Lag: kafka.Known[int64](0)}
}

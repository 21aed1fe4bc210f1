package status

import (
	"cmp"
	"fmt"
	"slices"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/textutil"
)

// ReplicaLag is the position of one replica relative to its leader.
type ReplicaLag struct {
	Partition string `json:"partition"`
	Broker    int32  `json:"broker"`
	// Role is "leader", "in sync", "follower" (outside the ISR) or "observer".
	Role string `json:"role"`
	// LogEnd is the log end offset.
	LogEnd kafka.Value[int64] `json:"logEnd"`
	// Behind is the lag in records. It is never negative.
	Behind kafka.Value[int64] `json:"behind"`
	// BehindMs is the lag in milliseconds; see [kafka.Log].
	BehindMs  kafka.Value[int64] `json:"behindMs"`
	Condition health.Condition   `json:"condition"`
	// Problem explains an unhealthy condition or an unknown log, if the cluster reveals why.
	Problem string `json:"problem"`
}

// Lag returns the lag of the selected partitions' replicas, in a snapshot from [kafka.Client.Inspect]. With an empty
// selector, it returns only those that are unhealthy or unreadable.
func Lag(s *kafka.Snapshot, selector operate.Selector) []ReplicaLag {
	lags := []ReplicaLag{}
	for t, p := range s.Partitions() {
		name := health.Name(t, p)
		if !selector.Matches(t.Name, name) {
			continue
		}
		for _, l := range p.Logs {
			if leader := p.Log(p.Leader).End; leader.Known && l.End.Value > leader.Value { // even in the ISR, until it truncates
				l.Problem = "has records that the leader lost"
			}
			if r := health.Of(s, t, p, l.Broker); len(selector) > 0 || !r.Condition.Healthy() || l.Problem != "" {
				lags = append(lags, ReplicaLag{
					Partition: name, Broker: l.Broker, Role: role(s, t, p, l.Broker), LogEnd: l.End, Behind: r.Lag,
					BehindMs:  kafka.Value[int64]{Value: r.Delay.Milliseconds(), Known: r.Lag.Known},
					Condition: r.Condition, Problem: cmp.Or(r.Cause, l.Problem),
				})
			}
		}
	}
	return lags
}

func role(s *kafka.Snapshot, t *kafka.Topic, p *kafka.Partition, broker int32) string {
	switch {
	case broker == p.Leader:
		return "leader"
	case s.Observer(t, p, broker):
		return "observer"
	case slices.Contains(p.ISR, broker):
		return "in sync"
	}
	return "follower"
}

// ObserverLag is the recovery point objective that the observers meet now: the worst partition's best observer.
type ObserverLag struct {
	// MaxRecords and MaxMs cover the Measured partitions, and are unknown if there are none.
	MaxRecords kafka.Value[int64] `json:"maxRecords"`
	MaxMs      kafka.Value[int64] `json:"maxMs"`
	Measured   int                `json:"measured"`
	// Unknown counts the partitions that have observers, but none whose lag is known.
	Unknown int `json:"unknown"`
}

func (l *ObserverLag) add(s *kafka.Snapshot, t *kafka.Topic, p *kafka.Partition) {
	var best health.Replica
	observed := s.Observers.Unknown
	for _, id := range p.Replicas {
		if s.Observer(t, p, id) || health.PresumedObserver(s, t, p, id) {
			observed = true
			r := health.Of(s, t, p, id)
			if r.Lag.Known && !health.OnlyInSync(p, id) && (!best.Lag.Known || r.Lag.Value < best.Lag.Value) {
				best = r
			}
		}
	}
	if best.Lag.Known {
		l.Measured++
		l.MaxRecords = kafka.Known(max(l.MaxRecords.Value, best.Lag.Value))
		l.MaxMs = kafka.Known(max(l.MaxMs.Value, best.Delay.Milliseconds()))
	} else if observed {
		l.Unknown++
	}
}

// String summarizes the lag in one line.
func (l ObserverLag) String() string {
	measured := fmt.Sprintf("at most %s, %s", textutil.Count(l.MaxRecords.Value, "record"), FormatDelay(l.MaxMs.Value))
	switch {
	case l.Measured+l.Unknown == 0:
		return "no observers"
	case l.Measured == 0:
		return "unknown"
	case l.Unknown > 0:
		return fmt.Sprintf("unknown on %s; elsewhere %s", partitions(l.Unknown), measured)
	}
	return measured + " (your RPO if all in-sync replicas are lost now)"
}

package status

import (
	"cmp"
	"fmt"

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
	// LogEnd is the log end offset at the time when Behind was measured.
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
	for p := range health.Partitions(s) {
		if !selector.Selects(p) {
			continue
		}

		leaderEnd := p.Log(p.Leader).End
		for _, log := range p.Logs {
			problem := log.Problem
			// Even a member of the ISR can be ahead of its leader, until it truncates.
			if leaderEnd.Known && log.End.Value > leaderEnd.Value {
				problem = "has records that the leader lost"
			}

			replica := p.Replica(log.Broker)
			if len(selector) == 0 && replica.Condition.Healthy() && problem == "" {
				continue
			}

			// A healthy follower is read until it has caught up, but its lag is that of the first reading.
			if replica.Condition.Healthy() && log.Trail > 0 {
				log.End.Value = leaderEnd.Value - log.Trail
			}

			lags = append(lags, ReplicaLag{
				Partition: p.Name(),
				Broker:    log.Broker,
				Role:      role(p, log.Broker),
				LogEnd:    log.End,
				Behind:    replica.Lag,
				BehindMs:  kafka.Value[int64]{Value: replica.Delay.Milliseconds(), Known: replica.Lag.Known},
				Condition: replica.Condition,
				Problem:   cmp.Or(replica.Cause, problem),
			})
		}
	}
	return lags
}

func role(p health.Partition, broker int32) string {
	switch {
	case broker == p.Leader:
		return "leader"
	case p.IsObserver(broker):
		return "observer"
	case p.InISR(broker):
		return "in sync"
	}
	return "follower"
}

// ObserverLag is the recovery point objective that the cluster meets now: the lag of the worst partition's best
// remote copy; see [health.Partition.RemoteCopies].
type ObserverLag struct {
	// MaxRecords and MaxMs cover the Measured partitions, and are unknown if there are none.
	MaxRecords kafka.Value[int64] `json:"maxRecords"`
	MaxMs      kafka.Value[int64] `json:"maxMs"`
	Measured   int                `json:"measured"`
	// Unknown counts the partitions that have observers, but no remote copy whose lag is known.
	Unknown int `json:"unknown"`
	// Stretched counts the partitions whose lag stands for the loss of the leader's rack, and not of the whole ISR.
	Stretched int `json:"stretched,omitempty"`
}

func (l *ObserverLag) add(p health.Partition) {
	copies := p.RemoteCopies()
	var best health.Replica
	for _, id := range copies {
		r := p.Replica(id)
		better := !best.Lag.Known || r.Lag.Value < best.Lag.Value
		if r.Lag.Known && !p.IsPrimaryCopy(id) && better {
			best = r
		}
	}

	if p.IsStretched() {
		l.Stretched++
	}

	if best.Lag.Known {
		l.Measured++
		l.MaxRecords = kafka.Known(max(l.MaxRecords.Value, best.Lag.Value))
		l.MaxMs = kafka.Known(max(l.MaxMs.Value, best.Delay.Milliseconds()))
	} else if len(copies) > 0 || p.Snapshot.Observers.Unknown {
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
	case l.Stretched > 0:
		return measured + " (your RPO if the rack of a leader is lost now)"
	}
	return measured + " (your RPO if all in-sync replicas are lost now)"
}

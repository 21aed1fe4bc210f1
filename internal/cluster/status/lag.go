package status

import (
	"cmp"
	"fmt"
	"time"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/textutil"
)

// ReplicaLag is the position of one replica relative to its leader.
type ReplicaLag struct {
	Partition string `json:"partition"`
	Broker    int32  `json:"broker"`
	// Role is "leader", "follower" or "observer".
	Role string `json:"role"`
	// LogEnd is the log end offset at the time when Behind was measured.
	LogEnd kafka.Value[int64] `json:"logEnd"`
	// Behind is the lag in records. It is never negative.
	Behind kafka.Value[int64] `json:"behind"`
	// BehindMs is an upper bound on the lag in milliseconds. If it is unknown, EstimatedMs may be set; see [kafka.Delay].
	BehindMs    kafka.Value[int64] `json:"behindMs"`
	EstimatedMs kafka.Value[int64] `json:"estimatedMs"`
	Condition   health.Condition   `json:"condition"`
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

			// A follower's log end is polled until it has caught up, but its lag comes from the first poll. Report the log end
			// from that poll too, so that the two values are consistent.
			if replica.Lag.Known && log.Trail > 0 {
				log.End.Value = leaderEnd.Value - log.Trail
			}

			lags = append(lags, ReplicaLag{
				Partition:   p.Name(),
				Broker:      log.Broker,
				Role:        role(p, log.Broker),
				LogEnd:      log.End,
				Behind:      replica.Lag,
				BehindMs:    milliseconds(replica.Delay.Max),
				EstimatedMs: milliseconds(replica.Delay.Estimate),
				Condition:   replica.Condition,
				Problem:     cmp.Or(replica.Cause, problem),
			})
		}
	}
	return lags
}

func milliseconds(d kafka.Value[time.Duration]) kafka.Value[int64] {
	return kafka.Value[int64]{Value: (d.Value + time.Millisecond - 1).Milliseconds(), Known: d.Known} // rounded up
}

func role(p health.Partition, broker int32) string {
	switch {
	case broker == p.Leader:
		return "leader"
	case p.IsObserver(broker):
		return "observer"
	}
	return "follower"
}

// ObserverLag describes how much data a failover would lose now (the RPO). A partition's lag is the lag of its most
// up-to-date remote copy; see [health.Partition.RemoteCopies]. The fields report the maximum over all partitions.
type ObserverLag struct {
	// MaxRecords is an upper bound on the lag in records, at the moment when the leaders were read. It covers only the
	// partitions whose lag is known.
	MaxRecords kafka.Value[int64] `json:"maxRecords"`
	// MaxMs is an upper bound on the age of the oldest missing record. It is known only if it holds for all partitions.
	MaxMs kafka.Value[int64] `json:"maxMs"`
	// EstimatedMs is that age according to record timestamps, for the partitions that have no such bound.
	EstimatedMs kafka.Value[int64] `json:"estimatedMs"`
	// Measured counts the partitions whose lag is known.
	Measured int `json:"measured"`
	// Unknown counts the partitions that have observers, but no remote copy whose lag is known.
	Unknown int `json:"unknown"`
	// Stretched counts the partitions whose remote copies include full replicas in other racks. Their lag is what would be
	// lost with the leader's rack, rather than with the whole ISR.
	Stretched int `json:"stretched,omitempty"`
}

func (l *ObserverLag) add(p health.Partition) {
	copies := p.RemoteCopies()
	var best health.Replica
	for _, id := range copies {
		if r := p.Replica(id); r.Lag.Known && !p.IsPrimaryCopy(id) && isBetterCopy(r, best) {
			best = r
		}
	}
	if !lo.EveryBy(copies, p.IsObserver) && p.IsStretched() {
		l.Stretched++
	}

	allBounded := l.MaxMs.Known || l.Measured+l.Unknown == 0
	switch {
	case best.Lag.Known:
		l.Measured++
	case len(copies) > 0 || p.Snapshot.Observers.Unknown:
		l.Unknown++
	default:
		return
	}

	l.MaxRecords = larger(l.MaxRecords, best.Lag)
	l.EstimatedMs = larger(l.EstimatedMs, milliseconds(best.Delay.Estimate))
	l.MaxMs = larger(l.MaxMs, milliseconds(best.Delay.Max))
	l.MaxMs.Known = allBounded && best.Delay.Max.Known
}

// isBetterCopy reports whether the first replica is more up to date than the second. A replica whose lag in time has a
// known upper bound is better than one without. Otherwise, the replica that lacks fewer records is better.
func isBetterCopy(r, than health.Replica) bool {
	if r.Delay.Max.Known != than.Delay.Max.Known {
		return r.Delay.Max.Known
	}
	return !than.Lag.Known || r.Lag.Value < than.Lag.Value
}

func larger(a, b kafka.Value[int64]) kafka.Value[int64] {
	return kafka.Value[int64]{Value: max(a.Value, b.Value), Known: a.Known || b.Known}
}

// String summarizes the lag in one line. It says "at most" only if that is proven for all partitions.
func (l ObserverLag) String() string {
	records := textutil.Count(l.MaxRecords.Value, "record")
	switch {
	case l.Measured+l.Unknown == 0:
		return "no observers"
	case l.Measured == 0:
		return "unknown"
	case l.Unknown > 0:
		return fmt.Sprintf("unknown on %s; elsewhere %s", partitions(l.Unknown), records)
	case l.EstimatedMs.Known:
		return fmt.Sprintf("%s of unknown age (estimated from timestamps: %s)", records, FormatDelay(l.EstimatedMs.Value))
	case !l.MaxMs.Known:
		return records + " of unknown age"
	}

	event := "all in-sync replicas are"
	if l.Stretched > 0 {
		event = "the rack of a leader is"
	}
	return fmt.Sprintf("at most %s, %s (your RPO if %s lost now)", records, FormatDelay(l.MaxMs.Value), event)
}

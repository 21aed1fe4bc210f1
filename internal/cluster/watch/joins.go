package watch

import (
	"cmp"
	"slices"
	"time"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
)

// joinTimeout is how long the watcher waits for a caught-up full replica to join the ISR before it promotes an observer
// instead. It equals the default of replica.lag.time.max.ms. A timeout is needed because a partition that rejects
// writes does not grow, so a replica that has stopped fetching can appear caught up indefinitely.
const joinTimeout = 30 * time.Second

type replicaID struct {
	partition kafka.PartitionID
	broker    int32
}

// joins tracks the full replicas that are caught up but not yet in the ISR, in partitions below min.insync.replicas.
type joins struct {
	// now is the time of the latest scan.
	now time.Time
	// since maps each tracked replica to the time when a scan first saw it caught up.
	since map[replicaID]time.Time
}

// update returns the joins after a scan.
func (j joins) update(s *kafka.Snapshot, now time.Time) joins {
	next := joins{now: now, since: map[replicaID]time.Time{}}
	for p := range health.Partitions(s) {
		if p.State() == health.BelowMinISR {
			for _, id := range joining(p) {
				next.since[id] = cmp.Or(j.since[id], now)
			}
		}
	}
	return next
}

// expected counts the replicas that are about to join the ISR. It omits those that have not joined within joinTimeout.
func (j joins) expected(p health.Partition) int {
	return len(slices.DeleteFunc(joining(p), func(id replicaID) bool {
		since, seen := j.since[id]
		return seen && j.now.Sub(since) >= joinTimeout
	}))
}

// joining returns the full replicas that are caught up, but outside the ISR. It includes those on responsive
// brokers whose logs cannot be read, because that may be due to the watcher's own credentials.
func joining(p health.Partition) (ids []replicaID) {
	for _, b := range p.Replicas {
		condition := p.Replica(b).Condition
		unreadable := condition == health.Unknown && !p.Snapshot.Broker(b).Unresponsive
		if !p.TreatsAsObserver(b) && (condition == health.CaughtUp || unreadable) {
			ids = append(ids, replicaID{partition: p.PartitionID(), broker: b})
		}
	}
	return ids
}

package watch

import (
	"cmp"
	"slices"
	"time"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
)

// joinTimeout is how long a caught-up full replica is expected to join the ISR; it is the default of
// replica.lag.time.max.ms. A partition that rejects writes does not grow, so a replica that has stopped fetching can
// appear caught up indefinitely.
const joinTimeout = 30 * time.Second

type replicaID struct {
	topic             string
	partition, broker int32
}

// joins records, as of now, since when each replica of a partition below min.insync.replicas has been about to join.
type joins struct {
	now   time.Time
	since map[replicaID]time.Time
}

// update returns the joins after a scan.
func (j joins) update(s *kafka.Snapshot, now time.Time) joins {
	next := joins{now, map[replicaID]time.Time{}}
	for t, p := range s.Partitions() {
		if health.StateNow(t, p) == health.BelowMinISR {
			for _, id := range joining(s, t, p) {
				next.since[id] = cmp.Or(j.since[id], now)
			}
		}
	}
	return next
}

// expected counts the replicas that are about to join the ISR, and are not overdue.
func (j joins) expected(s *kafka.Snapshot, t *kafka.Topic, p *kafka.Partition) int {
	return len(slices.DeleteFunc(joining(s, t, p), func(id replicaID) bool {
		since, seen := j.since[id]
		return seen && j.now.Sub(since) >= joinTimeout
	}))
}

// joining returns the full replicas that are caught up, but outside the ISR.
func joining(s *kafka.Snapshot, t *kafka.Topic, p *kafka.Partition) (ids []replicaID) {
	for _, b := range p.Replicas {
		if health.Of(s, t, p, b).Condition == health.CaughtUp && !health.Established(s, t, p, b) &&
			!health.PresumedObserver(s, t, p, b) {
			ids = append(ids, replicaID{t.Name, p.ID, b})
		}
	}
	return ids
}

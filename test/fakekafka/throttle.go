package fakekafka

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// The configuration keys of replication throttles (KIP-73).
const (
	leaderReplicas   = "leader.replication.throttled.replicas"
	followerReplicas = "follower.replication.throttled.replicas"
	leaderRate       = "leader.replication.throttled.rate"
	followerRate     = "follower.replication.throttled.rate"
)

// quotaWindow is the span over which Kafka averages a replication rate.
const quotaWindow = 11 * time.Second

// throttledSide is one end of a fetch, with the keys that configure its throttle.
type throttledSide struct {
	broker   *node
	replicas string
	rate     string
}

// spendQuota reports whether a follower that is behind may fetch a batch now, and charges both sides if so. As in
// Kafka, a fetch is admitted until the quota is exceeded, so the first batch always passes.
func (c *Cluster) spendQuota(p *partition, follower int32, bytes int) bool {
	if slices.Contains(p.ISR, follower) {
		return true
	}
	now := time.Now()
	sides := []throttledSide{
		{broker: c.broker(follower), replicas: followerReplicas, rate: followerRate},
		{broker: c.broker(p.Leader), replicas: leaderReplicas, rate: leaderRate},
	}
	var charges []func() // neither side is charged unless both admit the fetch
	for _, side := range sides {
		value := cmp.Or(side.broker.configs[side.rate], c.defaults[side.rate])
		if value == "" || !listsReplica(p.topic.configs[side.replicas], p.index, side.broker.id) {
			continue
		}
		spent := max(side.broker.quotas[side.rate+value].Sub(now), -quotaWindow)
		if spent > 0 {
			return false
		}
		rate, _ := strconv.Atoi(value)
		cost := time.Duration(bytes) * time.Second / time.Duration(max(rate, 1))
		charges = append(charges, func() { side.broker.quotas[side.rate+value] = now.Add(spent + cost) })
	}
	for _, charge := range charges {
		charge()
	}
	return true
}

// listsReplica reports whether a throttled-replicas list includes a replica. Like
// TopicConfigHandler.parseThrottledPartitions, it compares numbers rather than text.
func listsReplica(list string, partition, broker int32) bool {
	for entry := range strings.SplitSeq(list, ",") {
		left, right, _ := strings.Cut(strings.TrimSpace(entry), ":")
		p, _ := strconv.Atoi(left)
		b, _ := strconv.Atoi(right)
		if left == "*" || p == int(partition) && b == int(broker) {
			return true
		}
	}
	return false
}

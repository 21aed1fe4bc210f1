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

// spendQuota reports whether a follower that is behind may fetch a batch now, and charges both sides if so. As in
// Kafka, a fetch is admitted until the quota is exceeded, so the first batch always passes.
func (c *Cluster) spendQuota(p *partition, follower int32, bytes int) bool {
	if slices.Contains(p.ISR, follower) {
		return true
	}
	now := time.Now()
	var charges []func()
	for _, side := range []struct {
		broker         *node
		replicas, rate string
	}{{c.broker(follower), followerReplicas, followerRate}, {c.broker(p.Leader), leaderReplicas, leaderRate}} {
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

// listsReplica is TopicConfigHandler.parseThrottledPartitions, which compares numbers rather than text.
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

package drill

import (
	"fmt"
	"slices"
)

// Brokers 1 to 3 hold the full replicas, and 4 is an observer. Broker 5 is a second observer or a spare.
var (
	brokers     = []int32{1, 2, 3, 4, 5}
	fullBrokers = brokers[:3:3]
)

const (
	throttledReplicas = "follower.replication.throttled.replicas"
	throttledRate     = "follower.replication.throttled.rate"
	maxLagKey         = "observer.max.lag.ms"
	ampleRate         = "10000000" // bytes per second
)

// One seed in largeEvery, starting with firstLarge, has a topic with largePartitions.
const (
	largeEvery      = 5000
	firstLarge      = 50
	largePartitions = 1200
)

// setUp creates a healthy cluster with some history.
func (d *drill) setUp() {
	if slices.Contains(brokers, d.layout.Controllers[0]) {
		d.note("cluster", "combined controllers")
	} else {
		d.note("cluster", "dedicated controllers")
	}
	if d.layout.LogDirs > 1 {
		d.note("cluster", "several log directories")
	}
	d.configureObservers()
	d.createTopics()
	d.write(d.active, 2)
	if d.vary(5, "cluster", "earlier leader change") {
		id := pick(d, fullBrokers...)
		d.stop(id)
		d.start(id)
	}
	if d.vary(5, "cluster", "foreign throttle") {
		d.throttle(d.active[0].Topic, pick(d, "*", "0:1,0:2,0:3,0:4"), ampleRate, brokers...)
	}
}

func (d *drill) configureObservers() {
	d.observers = []int32{4}
	ids := "4"
	racks := "zone-4"
	if d.vary(3, "cluster", "two observers") {
		d.observers = []int32{4, 5}
		ids = "4,5"
		racks = "zone-4,zone-5"
	}
	if d.vary(4, "cluster", "observers listed by rack") {
		d.cluster.SetDefault("observer.racks", racks)
	} else {
		d.cluster.SetDefault("observer.broker.ids", ids)
	}
	if policy := pick(d, "", "", "", "under-min-isr", "under-replicated"); policy != "" {
		d.note("cluster", "promotion "+policy)
		d.cluster.SetDefault("observer.promotion", policy)
	}
	// On real brokers these take effect after a time that Settle does not wait for.
	if _, simulated := d.cluster.(Model); !simulated {
		return
	}
	if d.seed%5 == 3 {
		d.note("cluster", "bounded RPO and lease")
		d.cluster.SetDefault(maxLagKey, "5000")
		d.cluster.SetDefault("observer.lease.ms", "9000")
	}
	if d.seed%11 == 7 {
		d.note("cluster", "maintenance")
		d.cluster.SetDefault("observer.promotion", "always")
	}
}

func (d *drill) createTopics() {
	count := 1 + d.random.IntN(3)
	if d.seed%largeEvery == firstLarge {
		d.note("cluster", "more than 1,000 partitions")
		count = largePartitions
	}
	d.active = d.createTopic("orders", count, fullBrokers, d.observers)
	if d.vary(4, "cluster", "min.insync.replicas=1") {
		logs := d.createTopic("logs", 1, fullBrokers, d.observers)
		d.cluster.SetTopicConfig(logs[0].Topic, "min.insync.replicas", "1")
		d.active = append(d.active, logs...)
	}
	if d.vary(8, "cluster", "unprotected topic") {
		d.active = append(d.active, d.createTopic("unprotected", 1, fullBrokers, nil)...)
	}
	if d.vary(5, "cluster", "empty topic") {
		d.createTopic("empty", 1, fullBrokers, d.observers)
	}
	if d.vary(5, "cluster", "expired topic") {
		expired := d.createTopic("expired", 1, fullBrokers, d.observers)
		d.write(expired, 2)
		d.settle()
		d.cluster.Expire(expired[0].Topic)
		delete(d.acknowledged, expired[0])
	}
	if d.vary(4, "cluster", "compacted topic") {
		d.createCompactedTopic()
	}
}

// createCompactedTopic leaves a log with a gap. Later records have unique keys, so that none of them may disappear.
func (d *drill) createCompactedTopic() {
	compacted := d.createTopic("compacted", 1, fullBrokers, d.observers)
	p := compacted[0]
	d.cluster.SetTopicConfig(p.Topic, "cleanup.policy", "compact")
	d.cluster.SetTopicConfig(p.Topic, "segment.ms", "1")
	for range 3 {
		delete(d.acknowledged, p)
		d.produce(compacted, "balance", "")
	}
	d.cluster.Settle()
	d.write(compacted, 1) // rolls the segment
	d.cluster.Compact(p.Topic)
	d.active = append(d.active, p)
}

func (d *drill) createTopic(prefix string, count int, full, observers []int32) (created []Partition) {
	name := fmt.Sprintf("%s.%d", prefix, d.seed)
	assignments := make([][]int32, count)
	for i := range assignments {
		assignments[i] = append(d.shuffled(full), observers...)
		created = append(created, Partition{Topic: name, Index: int32(i)})
	}
	d.cluster.CreateAssigned(name, assignments...)
	d.partitions = append(d.partitions, created...)
	return created
}

// throttle sets a follower throttle as another tool would.
func (d *drill) throttle(topic, replicas, rate string, on ...int32) {
	d.cluster.SetTopicConfig(topic, throttledReplicas, replicas)
	d.foreignThrottles[topic] = replicas
	for _, id := range d.running(on) {
		d.cluster.SetBrokerConfig(id, throttledRate, rate)
	}
}

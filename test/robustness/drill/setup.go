// This file creates the topics and the configuration with which a drill starts.

package drill

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/samber/lo"

	"observer-patch/internal/cli/exit"
)

// Brokers 1 to 3 hold the full replicas, although some drills use only 1 and 2. Broker 4 is an observer.
// Broker 5 is a second observer or a spare. The stretched topology has other roles.
var (
	brokers     = []int32{1, 2, 3, 4, 5}
	fullBrokers = brokers[:3:3]
)

const (
	throttledReplicas = "follower.replication.throttled.replicas"
	throttledRate     = "follower.replication.throttled.rate"
	maxLagKey         = "observer.max.lag.ms"
	minISRKey         = "min.insync.replicas"
	promotionKey      = "observer.promotion"
	ampleRate         = "10000000" // bytes per second
)

// Two of every 5,000 seeds create a topic with many partitions. firstLarge and firstLargeSites are the first such
// seeds, and the latter produces a cluster with two sites.
const (
	largeEvery      = 5000
	firstLarge      = 50
	firstLargeSites = 520
	largePartitions = 1200
)

// setUp creates a healthy cluster with some history.
func (d *drill) setUp() {
	if d.layout.hasCombinedNodes() {
		d.recordEvent("cluster", "combined controllers")
	} else {
		d.recordEvent("cluster", "dedicated controllers")
	}
	if d.layout.LogDirs > 1 {
		d.recordEvent("cluster", "several log directories")
	}
	d.configureObservers()
	d.createTopics()
	if d.layout.Applications {
		d.startApplications()
	}
	d.write(d.active, 2)
	d.work()
	if d.vary(5, "cluster", "earlier leader change") {
		id := pick(d, d.full...)
		d.stop(id)
		d.start(id)
	}
	if d.vary(5, "cluster", "foreign throttle") {
		d.throttle(d.active[0].Topic, pick(d, "*", "0:1,0:2,0:3,0:4"), ampleRate, brokers...)
	}
}

// setUpTwoSites creates a healthy cluster whose only setting is the list of observers.
func (d *drill) setUpTwoSites() {
	d.observers = []int32{4, 5}
	d.cluster.SetDefault("observer.racks", west)
	d.active = d.createTopic("orders", 3, d.full, d.observers)
	d.startApplications()
	d.timeout = time.Minute // the default of transaction.timeout.ms
	d.restartProducer()

	d.write(d.active, 2)
	d.work()
}

func (d *drill) configureObservers() {
	d.observers = []int32{4}
	ids := "4"
	twoObservers := d.random.IntN(3) == 0
	if d.layout.hasSites() {
		d.recordEvent("cluster", "two sites")
		twoObservers = !twoObservers // raises the probability from one third to two thirds
		d.full = fullBrokers[:pick(d, 2, 3)]
	}
	if twoObservers {
		d.recordEvent("cluster", "two observers")
		d.observers = []int32{4, 5}
		ids = "4,5"
	}
	racks := strings.Join(lo.Uniq(lo.Map(d.observers, func(id int32, _ int) string { return d.layout.rackOf(id) })), ",")
	if d.layout.Topology != "" {
		d.recordEvent("cluster", d.layout.Topology)
	}
	switch d.layout.Topology {
	case twoPlusOne:
		d.full = fullBrokers[:2]
	case stretched:
		d.full, d.observers, ids = []int32{1, 4}, []int32{5, 2}, "2,5"
	}
	if d.layout.Topology != stretched && d.vary(4, "cluster", "observers listed by rack") {
		d.cluster.SetDefault("observer.racks", racks)
	} else {
		d.cluster.SetDefault("observer.broker.ids", ids)
	}
	if policy := pick(d, "", "", "", "under-min-isr", "under-replicated"); policy != "" {
		d.recordEvent("cluster", "promotion "+policy)
		d.cluster.SetDefault(promotionKey, policy)
	}
	if len(d.layout.Linked) > 0 && d.vary(2, "cluster", "lease") {
		longLease := "3000"
		if d.hasSimulatedClock() {
			longLease = "60000"
		}
		d.cluster.SetDefault("observer.lease.ms", pick(d, "3000", longLease))
	}
	// On real brokers, the following settings take effect after a delay that Settle does not wait for.
	if !d.isSimulated() {
		return
	}
	if d.seed%5 == 3 {
		d.recordEvent("cluster", "bounded RPO and lease")
		d.cluster.SetDefault(maxLagKey, "5000")
		d.cluster.SetDefault("observer.lease.ms", "9000")
	}
	if d.seed%11 == 7 {
		d.recordEvent("cluster", "maintenance")
		d.cluster.SetDefault(promotionKey, "always")
	}
}

func (d *drill) createTopics() {
	count := 1 + d.random.IntN(3)
	if d.seed%largeEvery == firstLarge || d.seed%largeEvery == firstLargeSites {
		d.recordEvent("cluster", "more than 1,000 partitions")
		count = largePartitions
	}
	d.active = d.createTopic("orders", count, d.full, d.observers)
	if d.vary(4, "cluster", "min.insync.replicas=1") {
		logs := d.createTopic("logs", 1, d.full, d.observers)
		d.lowerMinISR(logs[0].Topic)
		d.active = append(d.active, logs...)
	}
	if d.vary(8, "cluster", "unprotected topic") {
		d.active = append(d.active, d.createTopic("unprotected", 1, d.full, nil)...)
	}
	if d.vary(5, "cluster", "empty topic") {
		d.createTopic("empty", 1, d.full, d.observers)
	}
	if d.vary(5, "cluster", "expired topic") {
		expired := d.createTopic("expired", 1, d.full, d.observers)
		d.write(expired, 2)
		d.settle()
		d.cluster.Expire(expired[0].Topic)
		delete(d.acknowledged, expired[0])
	}
	if d.vary(4, "cluster", "compacted topic") {
		d.createCompactedTopic()
	}
	if d.varyWith(d.extra, 4, "cluster", "a topic with another layout") {
		d.createTopicWithOwnList()
	}
}

// createTopicWithOwnList creates a topic whose roles differ from the cluster's. It is led from the other side, has a
// full replica on each side, or has another observer.
func (d *drill) createTopicWithOwnList() {
	type roles struct {
		full, observers []int32
		list            string
	}
	chosen := pick(d,
		roles{full: []int32{4, 5}, observers: []int32{1, 2}, list: "1,2,3"},
		roles{full: []int32{2, 5}, observers: []int32{1, 4}, list: "1,4"},
		roles{full: []int32{1, 3}, observers: []int32{5}, list: "5"},
	)
	d.cluster.SetDefault(fmt.Sprintf("observer.topic.reports.%d.broker.ids", d.seed), chosen.list)
	d.write(d.createTopic("reports", 2, chosen.full, chosen.observers), 2)
}

// storeLayout sometimes stores the shape that a topic already has, so that status also reports drift.
func (d *drill) storeLayout(ctx context.Context) {
	wouldSpreadToWest := d.layout.hasSites() && len(d.observers) == 1
	if !wouldSpreadToWest && d.varyWith(d.extra, 3, "cluster", "a stored layout") {
		output := d.command(ctx, "protect", d.active[0].Topic, "--replicas", fmt.Sprint(len(d.full)))
		if output.Code != exit.Done {
			d.violate(fmt.Errorf("the layout could not be stored: %s", output.Stderr))
		}
	}
}

// createCompactedTopic creates a topic from which compaction has already removed records. Later records have unique
// keys, so compaction cannot remove them.
func (d *drill) createCompactedTopic() {
	compacted := d.createTopic("compacted", 1, d.full, d.observers)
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

func (d *drill) lowerMinISR(topic string) {
	d.minISR[topic] = "1"
	d.cluster.SetTopicConfig(topic, minISRKey, "1")
}

func (d *drill) createTopic(prefix string, count int, full, observers []int32) []Partition {
	created := d.createAssigned(fmt.Sprintf("%s.%d", prefix, d.seed), count, full, observers)
	d.partitions = append(d.partitions, created...)
	return created
}

func (d *drill) createAssigned(name string, count int, full, observers []int32) (created []Partition) {
	assignments := make([][]int32, count)
	for i := range assignments {
		assignments[i] = append(d.shuffled(full), observers...)
		created = append(created, Partition{Topic: name, Index: int32(i)})
	}
	d.cluster.CreateAssigned(name, assignments...)
	return created
}

// throttle sets a follower throttle as another tool would.
func (d *drill) throttle(topic, replicas, rate string, on ...int32) {
	d.cluster.SetTopicConfig(topic, throttledReplicas, replicas)
	d.injectedThrottles[topic] = replicas
	for _, id := range d.running(on) {
		d.cluster.SetBrokerConfig(id, throttledRate, rate)
	}
}

package throughput

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"observer-patch/test/evidence"
	"observer-patch/test/framework"
	"observer-patch/test/framework/localtest"
)

// layout describes a cluster and its series.
type layout struct {
	name string
	// share is the layout's part of the total duration.
	share float64
	// measured are the brokers that are compared. In each series, half of them get the tested jars.
	measured []int32
	// partners are stock brokers that keep running, so that they add no variance between launches. Each measured broker
	// has one topic, whose other replicas are on these brokers.
	partners []int32
	// observer is the only broker on the observer list, which stock brokers ignore. It need not exist.
	observer int32
	// phases run in order. The follower comes first, because a restarted broker follows until it is elected.
	phases []phase
}

// phase is the part of a series that measures one role.
type phase struct {
	role evidence.ThroughputRole
	// warmUp is the time in which the restarted brokers compile the role's code. Its samples are discarded.
	warmUp   time.Duration
	duration time.Duration
}

// layouts give most of the time to the leader, which does most of the work for a write. One cluster for all roles would
// have so many replicas that its restarts would take most of the time.
var layouts = []layout{
	{
		name: "two replicas", share: 0.8, measured: []int32{2, 3, 4, 5}, partners: []int32{controller}, observer: 99,
		phases: []phase{
			{evidence.AsFollower, 6 * time.Second, 8 * time.Second},
			{evidence.AsLeader, 10 * time.Second, 16 * time.Second},
		},
	},
	{
		name: "four replicas", share: 0.2, measured: []int32{4, 5}, partners: []int32{controller, 2, 3}, observer: 3,
		phases: []phase{{evidence.WithObserver, 10 * time.Second, 10 * time.Second}},
	},
}

const (
	controller = 1
	partitions = 1000
)

func topicOf(broker int32) string { return fmt.Sprint("broker-", broker) }

// replicas returns the assignment of each partition of a measured broker's topic. No two topics share a fetcher.
func (l layout) replicas(broker int32) []int32 { return append([]int32{broker}, l.partners...) }

type cluster struct {
	framework.Fixture
	layout
}

const testedJars = "tested"

// start starts a stock cluster with an observer list, and writes one record to each partition.
func start(t *testing.T, l layout, tested []string) cluster {
	c := cluster{layout: l, Fixture: framework.Start(t, localtest.Spec{
		Brokers:  int(slices.Max(l.measured)),
		Voters:   1,
		JVMFlags: jvmFlags,
		// An explicit class path disables the class data archive, which would benefit only one side.
		Classpath: framework.Stock(t, framework.Version).Stock,
		Jars:      map[string][]string{testedJars: tested},
		Properties: map[string]string{
			"auto.leader.rebalance.enable": "false",
			// The fetches of the topics that are waiting for their turn would disturb the others.
			"replica.fetch.wait.max.ms": "2000",
			// Each completed fetch stays on the heap until a purge, so a broker's speed would vary in long cycles.
			"fetch.purgatory.purge.interval.requests": "50",

			// Logs are on tmpfs, so keep segments small and retention short.
			"log.segment.bytes":               "8388608",
			"log.retention.bytes":             "8388608",
			"log.index.size.max.bytes":        "32768",
			"log.initial.task.delay.ms":       "0",
			"log.retention.check.interval.ms": "30000",
			"log.segment.delete.delay.ms":     "100",
		},
	})}
	list := fmt.Sprint(l.observer)
	require.NoError(t, c.Cluster.Configure(t.Context(), map[string]*string{"observer.broker.ids": &list}))

	producer := c.Client(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	defer producer.Close()
	for _, broker := range c.measured {
		c.CreatePartitions(topicOf(broker), slices.Repeat([][]int32{c.replicas(broker)}, partitions))
		records := lo.Times(partitions, func(i int) *kgo.Record {
			return &kgo.Record{Topic: topicOf(broker), Partition: int32(i)}
		})
		require.NoError(t, producer.ProduceSync(t.Context(), records...).FirstErr())
	}
	return c
}

// restart restarts the measured brokers on their data. The given ones get the tested jars.
func (c cluster) restart(tested []int32) {
	var stops sync.WaitGroup
	for _, id := range c.measured {
		stops.Go(func() { assert.NoError(c, c.Cluster.Node(id).Stop(c.Context())) })
	}
	stops.Wait()
	for _, id := range c.measured {
		classpath := framework.StockJars
		if slices.Contains(tested, id) {
			classpath = testedJars
		}
		require.NoError(c, c.Cluster.SetClasspath(id, classpath))
	}
	c.Restart(c.measured...)
}

// awaitRole elects the leaders that the role requires, and waits until every partition has the expected leader and ISR.
func (c cluster) awaitRole(role evidence.ThroughputRole, tested []int32) {
	c.Await("the measured brokers have the role "+string(role), func(t *assert.CollectT) {
		var electable kadm.TopicsSet
		unsettled := 0
		for _, broker := range c.measured {
			leader, isr := broker, c.replicas(broker)
			if role == evidence.AsFollower {
				leader = controller
			}
			if slices.Contains(tested, broker) && *jars != framework.StockJars {
				isr = lo.Without(isr, c.observer)
			}
			for _, p := range c.Describe(t, controller, topicOf(broker)).Partitions {
				if p.Leader != leader && slices.Contains(p.ISR, leader) {
					electable.Add(topicOf(broker), p.Partition)
				}
				if p.Leader != leader || len(p.ISR) != len(isr) || !lo.Every(p.ISR, isr) {
					unsettled++
				}
			}
		}
		if len(electable) > 0 {
			_, err := c.Admin.ElectLeaders(c.Context(), kadm.ElectPreferredReplica, electable)
			require.NoError(t, err)
		}
		require.Zero(t, unsettled)
	})
}

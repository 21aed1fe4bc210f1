// This file tests the patch on a KRaft cluster with five brokers in three racks. It checks leader elections,
// throttles, per-topic observer lists, replica placement, and the effects of an offline observer.

package broker

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"observer-patch/internal/localkafka"
	"observer-patch/test/framework"
	"observer-patch/test/framework/localtest"
	"observer-patch/test/framework/tier"
)

func TestKRaft(t *testing.T) {
	tier.Shard(t, "broker")
	f := start(t, localtest.Spec{
		Brokers:    5,
		Racks:      map[int32]string{1: "east", 2: "east", 3: "west", 4: "west", 5: "north"},
		Properties: map[string]string{"log.cleaner.backoff.ms": "500"},
	})
	f.Set("observer.broker.ids", "3,4,5")
	f.Subtest("PreferredElection", testPreferredElection)
	f.Subtest("Throttle", testThrottle)
	f.Subtest("TwoSites", testTwoSites)
	f.Subtest("PlacementSpreadsRacks", func(f framework.Fixture) {
		for _, p := range place(f, "spread", 4) {
			require.ElementsMatch(f, []int32{1, 2}, p.Replicas[:2])
			require.Contains(f, p.Replicas[2:], int32(5), "one observer in each rack")
		}
	})
	f.Subtest("PlacementCount", func(f framework.Fixture) {
		f.Set("observer.topic.counted.racks", "west")
		f.Set("observer.topic.counted.count", "2")
		for _, p := range place(f, "counted", 4) {
			require.ElementsMatch(f, []int32{3, 4}, p.Replicas[2:])
		}
	})
	f.Subtest("CompactedEpoch", func(f framework.Fixture) { testCompactedEpoch(f, 4) })
	f.Subtest("OfflineObserver", testOfflineObserver)
}

// place returns where the controller places the partitions of a new topic.
func place(f framework.Fixture, topic string, replicationFactor int16) (partitions []localkafka.Partition) {
	f.Helper()
	const count = 18
	_, err := f.Admin.CreateTopic(f.Context(), count, replicationFactor, nil, topic)
	require.NoError(f, err)
	f.Await(topic+" exists", func(t *assert.CollectT) {
		partitions = f.Describe(t, 1, topic).Partitions
		require.Len(t, partitions, count)
	})
	f.Delete(topic)
	return partitions
}

// testPreferredElection checks preferred leader election when observer 3 is first in the assignment.
func testPreferredElection(f framework.Fixture) {
	const topic = "preferred"
	f.Create(topic, []int32{3, 2, 1})
	f.AwaitLeader(topic, 2)
	f.Reassign(topic, 3, 1, 2)
	require.NoError(f, f.ElectPreferred(topic))
	f.AwaitLeader(topic, 1)
	require.ErrorIs(f, f.ElectPreferred(topic), kerr.ElectionNotNeeded)
}

// testThrottle checks that an observer keeps up although the in-sync follower alone exceeds the leader's replication
// throttle, which would starve a throttled replica.
func testThrottle(f framework.Fixture) {
	const topic = "throttled"
	f.SetOnBrokers("leader.replication.throttled.rate", "10000", 1, 2)
	f.Create(topic, []int32{1, 2, 3}, "leader.replication.throttled.replicas=*")
	w := f.StartTraffic(topic, 10_000)
	keepsUp := func(f framework.Fixture) {
		for range 5 { // five rounds take longer than replica.lag.time.max.ms
			f.AwaitWrites(w, 50)
			want := w.Acknowledged.Load()
			f.Await("the observer keeps up", func(t *assert.CollectT) {
				end := f.Gauge(t, 3, "kafka.log:type=Log,name=LogEndOffset,partition=0,topic="+topic)
				require.GreaterOrEqual(t, end, want)
			})
		}
	}
	f.Subtest("FirstLeader", keepsUp)
	f.MoveLeader(topic, 2, 1, 3)
	f.Subtest("NextLeader", keepsUp)
}

// testTwoSites lets each site lead one topic and observe the other, and switches one topic over and back.
func testTwoSites(f framework.Fixture) {
	f.Set("observer.topic.orders.eu.racks", "west")
	f.Set("observer.topic.orders.us.racks", "east")
	f.Create("orders.eu", []int32{1, 2, 3, 4}, "min.insync.replicas=2")
	f.Create("orders.us", []int32{1, 2, 3, 4}, "min.insync.replicas=2")
	eu := f.StartTraffic("orders.eu", 10)
	us := f.StartTraffic("orders.us", 10)
	servedBy := func(isr ...int32) {
		f.AwaitISR("orders.eu", isr...)
		f.AwaitISR("orders.us", 3, 4)
		f.AwaitWrites(eu, 40)
		f.AwaitWrites(us, 10)
	}
	servedBy(1, 2)
	f.Set("observer.topic.orders.eu.racks", "east")
	servedBy(3, 4)
	f.Set("observer.topic.orders.eu.racks", "west")
	servedBy(1, 2)
	f.RequireAcknowledged("orders.eu", eu)
	f.RequireAcknowledged("orders.us", us)
	for _, broker := range []int32{2, 3, 4} {
		f.AwaitReplicated(broker, "orders.eu", 0)
		f.AwaitReplicated(broker, "orders.us", 0)
	}
}

// testOfflineObserver stops observer 4 once, and runs all subtests that need an offline observer.
func testOfflineObserver(f framework.Fixture) {
	const underReplicated = "kafka.cluster:type=Partition,name=UnderReplicated,topic=idle,partition=0"
	f.Create("idle", []int32{1, 4})
	f.Write("idle", 1)
	f.AwaitCommitted(4, "idle", 1)
	f.AwaitGauges(1, framework.Gauges{underReplicated: 0})

	// Broker 4 is a full replica of "excluded" and an observer of "included", so it can be elected only for "excluded".
	clearObservers(f, "excluded")
	f.Create("excluded", []int32{2, 4}, "unclean.leader.election.enable=true")
	f.Create("included", []int32{2, 4}, "unclean.leader.election.enable=true")

	f.Kill(4)
	f.Converge()
	f.Subtest("IdlePartitionIsUnderReplicated", func(f framework.Fixture) {
		f.AwaitGauges(1, framework.Gauges{underReplicated: 1})
	})
	f.Subtest("PlacementPrefersLiveObservers", func(f framework.Fixture) {
		for _, p := range place(f, "live", 3) {
			require.Contains(f, []int32{3, 5}, p.Replicas[2])
		}
	})

	f.Stop(2)
	f.Restart(4)
	f.Subtest("ControllerHonorsOverride", func(f framework.Fixture) {
		f.AwaitLeader("excluded", 4)
		f.AwaitLeader("included", -1)
	})
}

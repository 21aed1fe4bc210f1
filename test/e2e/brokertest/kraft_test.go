//go:build cluster

package brokertest

import (
	"errors"
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"observer-patch/internal/localkafka"
	"observer-patch/internal/upstream/release"
)

func TestKRaft(t *testing.T) {
	f := newFixture(t, clusterDir(t), localkafka.Spec{
		Mode: release.KRaft, Brokers: 5,
		Racks:      map[int32]string{1: "east", 2: "east", 3: "west", 4: "west", 5: "north"},
		Properties: map[string]string{"observer.broker.ids": "1", "log.cleaner.backoff.ms": "500"},
	})
	f.run("StaticConfig", testStaticConfig)
	f.set("observer.broker.ids", "3,4,5")
	f.run("InvalidConfigs", testInvalidConfigs)
	f.run("LegacyAlterConfigs", func(f fixture) { testLegacyAlterConfigs(f, "3,4,5") })
	f.run("PreferredElection", testPreferredElection)
	f.run("Throttle", testThrottle)
	f.run("TwoSites", testTwoSites)
	f.run("PlacementSpreadsRacks", func(f fixture) {
		for _, p := range f.place("spread", 4) {
			require.ElementsMatch(f, []int32{1, 2}, p.Replicas[:2])
			require.Contains(f, p.Replicas[2:], int32(5), "one observer in each rack")
		}
	})
	f.run("PlacementCount", func(f fixture) {
		f.set("observer.topic.counted.racks", "west")
		f.set("observer.topic.counted.count", "2")
		for _, p := range f.place("counted", 4) {
			require.ElementsMatch(f, []int32{3, 4}, p.Replicas[2:])
		}
	})
	f.run("OfflineObserver", testOfflineObserver)
}

// place returns where the controller places the partitions of a new topic.
func (f fixture) place(topic string, replicationFactor int16) (partitions []localkafka.Partition) {
	f.Helper()
	const count = 18
	_, err := f.admin.CreateTopic(f.Context(), count, replicationFactor, nil, topic)
	require.NoError(f, err)
	f.await(topic+" exists", func(t *assert.CollectT) {
		partitions = f.describe(t, 1, topic).Partitions
		require.Len(t, partitions, count)
	})
	f.delete(topic)
	return partitions
}

// testPreferredElection puts observer 3 first in the assignment.
func testPreferredElection(f fixture) {
	const topic = "preferred"
	f.create(topic, []int32{3, 2, 1})
	f.awaitLeader(topic, 2)
	f.reassign(topic, 3, 1, 2)
	require.NoError(f, f.electPreferred(topic))
	f.awaitLeader(topic, 1)
	require.ErrorIs(f, f.electPreferred(topic), kerr.ElectionNotNeeded)
}

// testThrottle lets the in-sync follower alone exceed the leader's throttle, which starves any throttled replica.
func testThrottle(f fixture) {
	const topic = "throttled"
	resp, err := f.admin.AlterBrokerConfigs(f.Context(),
		[]kadm.AlterConfig{{Name: "leader.replication.throttled.rate", Value: new("10000")}}, 1, 2)
	require.NoError(f, err)
	require.NoError(f, errors.Join(resp[0].Err, resp[1].Err))
	f.create(topic, []int32{1, 2, 3}, "leader.replication.throttled.replicas=*")
	w := f.startTraffic(topic, 10_000)
	keepsUp := func(f fixture) {
		for range 5 { // in all, longer than replica.lag.time.max.ms
			f.awaitWrites(w, 50)
			want := w.acknowledged.Load()
			f.await("the observer keeps up", func(t *assert.CollectT) {
				end := f.gauge(t, 3, "kafka.log:type=Log,name=LogEndOffset,partition=0,topic="+topic)
				require.GreaterOrEqual(t, end, want)
			})
		}
	}
	f.run("FirstLeader", keepsUp)
	f.moveLeader(topic, 2, 1, 3)
	f.run("NextLeader", keepsUp)
}

// testTwoSites lets each site lead one topic and observe the other, and switches one topic over and back.
func testTwoSites(f fixture) {
	f.set("observer.topic.orders.eu.racks", "west")
	f.set("observer.topic.orders.us.racks", "east")
	f.create("orders.eu", []int32{1, 2, 3, 4}, "min.insync.replicas=2")
	f.create("orders.us", []int32{1, 2, 3, 4}, "min.insync.replicas=2")
	eu := f.startTraffic("orders.eu", 10)
	us := f.startTraffic("orders.us", 10)
	servedBy := func(isr ...int32) {
		f.awaitISR("orders.eu", isr...)
		f.awaitISR("orders.us", 3, 4)
		f.awaitWrites(eu, 40)
		f.awaitWrites(us, 10)
	}
	servedBy(1, 2)
	f.set("observer.topic.orders.eu.racks", "east")
	servedBy(3, 4)
	f.set("observer.topic.orders.eu.racks", "west")
	servedBy(1, 2)
	f.requireAcknowledged("orders.eu", eu)
	f.requireAcknowledged("orders.us", us)
	for _, broker := range []int32{2, 3, 4} {
		f.awaitReplicated(broker, "orders.eu", 0)
		f.awaitReplicated(broker, "orders.us", 0)
	}
}

// testOfflineObserver has the cases that share one outage of observer 4.
func testOfflineObserver(f fixture) {
	const underReplicated = "kafka.cluster:type=Partition,name=UnderReplicated,topic=idle,partition=0"
	f.create("idle", []int32{1, 4})
	f.write("idle", 1)
	f.awaitCommitted(4, "idle", 1)
	f.awaitGauges(1, gauges{underReplicated: 0})

	f.unlist("excluded")
	f.create("excluded", []int32{2, 4}, "unclean.leader.election.enable=true")
	f.create("included", []int32{2, 4}, "unclean.leader.election.enable=true")

	// Offset 1 is the only record of its leader epoch. The cleaner would retain the batch of an idempotent producer.
	f.create("compacted", []int32{2, 1, 4}, "cleanup.policy=compact", "segment.ms=100", "min.cleanable.dirty.ratio=0")
	client := f.client(kgo.DisableIdempotentWrite())
	require.NoError(f, f.produce(client, "compacted", "constant", 10))
	f.moveLeader("compacted", 1, 2, 4)
	require.NoError(f, f.produce(client, "compacted", "overwritten", 10))
	f.awaitCommitted(4, "compacted", 2)

	f.kill(4)
	require.NoError(f, f.cluster.AwaitConvergence(f.Context()))
	f.run("IdlePartitionIsUnderReplicated", func(f fixture) { f.awaitGauges(1, gauges{underReplicated: 1}) })
	f.run("PlacementPrefersLiveObservers", func(f fixture) {
		for _, p := range f.place("live", 3) {
			require.Contains(f, []int32{3, 5}, p.Replicas[2])
		}
	})

	f.reassign("compacted", 2, 4)
	f.await("the cleaner removes offset 1", func(t *assert.CollectT) {
		require.NoError(t, f.produce(client, "compacted", "overwritten", 10))
		log := f.replica(t, 2, "compacted")
		require.Contains(t, log, int64(0))
		require.NotContains(t, log, int64(1))
	})
	f.reassign("compacted", 1, 4) // the new replica never learns of that epoch
	f.stop(2)
	f.start(4)
	f.run("CompactedEpochDoesNotStopObserver", func(f fixture) {
		f.awaitLogLine(4, "Truncating partition compacted-0 with TruncationState(offset=1,")
		f.awaitReplicated(4, "compacted", slices.Max(slices.Collect(maps.Keys(f.replica(f, 1, "compacted")))))
		f.awaitGauges(4, gauges{"ObserverDivergedCount": 0})
	})
	f.run("ControllerHonorsOverride", func(f fixture) {
		f.awaitLeader("excluded", 4)
		f.awaitLeader("included", -1)
	})
}

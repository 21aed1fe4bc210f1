// This file tests the basic behavior of the patch on a cluster with three brokers: config handling, metrics, rolling
// restarts, and keeping the records that a leader has lost.
//
// A framework.Ledger is a topic with one full replica on broker 1 and one observer. NewLedger(topic, observer) creates
// it with framework.Written records, and PowerLoss(offset, ...) kills broker 1 and truncates its log to that offset,
// usually framework.Kept.

package broker

import (
	"context"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/localkafka"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework"
	"observer-patch/test/framework/localtest"
	"observer-patch/test/framework/tier"
)

func TestObserversWithKRaft(t *testing.T) {
	tier.CI(t)
	// The long timeouts prevent ISR shrinks and leader changes on a busy machine.
	f := startMinimal(t, localtest.Spec{
		Brokers: 3,
		Properties: map[string]string{
			"replica.lag.time.max.ms":   "120000",
			"broker.session.timeout.ms": "18000",
			"log.cleaner.backoff.ms":    "500",
			pluginKey:                   "secret",
		},
	})
	f.Set("observer.broker.ids", "2,3")
	f.Subtest("Configs", testConfigs)
	f.Subtest("FullOnlyConfigs", testFullOnlyConfigs)
	f.Subtest("LeaderGauges", testLeaderGauges)
	f.Subtest("RollingRestartOfObservers", testRollingRestart)
	f.Set("observer.broker.ids", "3")
	f.Subtest("CompactedEpoch", func(f framework.Fixture) { testCompactedEpoch(f, 3) })
	f.Subtest("LastCopy", testLastCopy)
}

// TestFullProfile tests the parts of the patch that the full profile replaces.
func TestFullProfile(t *testing.T) {
	tier.CI(t)
	for _, mode := range []versions.Mode{versions.KRaft, versions.ZK} {
		t.Run(string(mode), func(t *testing.T) {
			f := start(t, localtest.Spec{Mode: mode, Brokers: 3, Properties: map[string]string{
				"observer.broker.ids":       "1",
				"replica.lag.time.max.ms":   "120000",
				"broker.session.timeout.ms": "18000",
				pluginKey:                   "secret",
			}})
			f.Subtest("StaticConfig", testStaticConfig)
			f.Set("observer.broker.ids", "3")
			f.Subtest("Configs", testConfigs)
			if mode == versions.ZK {
				f.Subtest("KRaftOnlyConfigs", testKRaftOnlyConfigs)
			}
			f.Subtest("Save", testSave)
		})
	}
}

// testLeaderGauges checks the leader's observer metrics. The cluster must have no topics, and observers 2 and 3.
func testLeaderGauges(f framework.Fixture) {
	f.Create("promoted", []int32{1, 2}, "min.insync.replicas=2")
	f.Create("observed", []int32{1, 2, 3})
	f.Write("observed", 3)
	healthy := framework.Gauges{
		"ObserverCount":             3,
		"ObserverInIsrCount":        1,
		"ObserverCaughtUpCount":     3,
		"ObserverMaxLagRecords":     0,
		"ObserverMaxLagMs":          0,
		"ObserverDivergedCount":     0,
		"ObserverListed":            0,
		"ObserverPatchGeneration":   versions.Generation,
		"UnderReplicatedPartitions": 0,
	}
	f.AwaitGauges(1, healthy)
	f.AwaitGauges(3, framework.Gauges{
		"ObserverCount": 0, "ObserverListed": 1, "ObserverPatchGeneration": versions.Generation,
	})

	stopped := time.Now()
	f.Stop(3)
	f.Write("observed", 7)
	f.AwaitGauges(1, framework.Gauges{
		"ObserverCount":             3,
		"ObserverCaughtUpCount":     2,
		"ObserverMaxLagRecords":     7,
		"UnderReplicatedPartitions": 1,
	})
	f.Await("the lag in milliseconds grows", func(t *assert.CollectT) {
		lag := f.Gauge(t, 1, "ObserverMaxLagMs")
		require.Greater(t, lag, int64(1000))
		require.Less(t, lag, (time.Since(stopped) + time.Minute).Milliseconds())
	})
	f.Restart(3)
	f.AwaitGauges(1, healthy)
}

// testRollingRestart restarts the observers of a partition that has fewer full replicas than min.insync.replicas.
func testRollingRestart(f framework.Fixture) {
	const topic = "minimal"
	f.Create(topic, []int32{1, 2, 3}, "min.insync.replicas=2")
	f.AwaitISR(topic, 1, 2, 3)
	w := f.StartTraffic(topic, 10)
	for _, observer := range []int32{2, 3} {
		f.AwaitWrites(w, 10)
		f.Stop(observer)
		f.AwaitWrites(w, 10)
		f.Restart(observer)
		f.AwaitISR(topic, 1, 2, 3)
	}
	f.RequireAcknowledged(topic, w)
	// The client retries, so only the leader knows whether it rejected a write.
	rejected, err := framework.CountLogLines(f.Cluster.Node(1), 0, "NotEnoughReplicas")
	require.NoError(f, err)
	require.Zero(f, rejected, "rejected writes")
}

// testLastCopy gives the only full replica a new disk. Observer 3 must keep its log, also after a restart, and after a
// promotion.
func testLastCopy(f framework.Fixture) {
	l := f.NewLedger("ledger", 3)
	requireKept := func() {
		epoch := f.Describe(f, 1, l.Topic).Partitions[0].LeaderEpoch
		f.Await("the observer has stopped", func(t *assert.CollectT) {
			require.Equal(t, fmt.Sprint(epoch, ":0:unsaved"), f.ObserverState(3)["diverged.ledger-0"])
			require.Positive(t, f.Gauge(t, 3, "ObserverDivergedCount"))
		})
		require.Equal(f, l.Acknowledged, f.Replica(f, 3, l.Topic))
	}

	f.Stop(1)
	require.NoError(f, f.Cluster.ReplaceDisk(1))
	f.Restart(1)
	f.Write(l.Topic, 1)
	requireKept()

	// The leader's log becomes longer than the observer's.
	f.Stop(3)
	f.Write(l.Topic, framework.Written)
	f.Restart(3)
	requireKept()

	// A new leader epoch restarts the fetcher.
	f.Set("observer.broker.ids", "")
	f.Stop(1)
	f.Restart(1)
	f.Write(l.Topic, 1)
	requireKept()
}

// testCompactedEpoch lets compaction remove all records of a leader epoch while the observer is down. Stock Kafka then
// truncates the observer below its high watermark, although no record was lost. The observer must simply follow.
func testCompactedEpoch(f framework.Fixture, observer int32) {
	const topic = "compacted"
	// Make offset 1 the only record of its leader epoch. Idempotence is disabled, because the cleaner retains the last
	// batch of an idempotent producer.
	f.Create(topic, []int32{2, 1, observer}, "cleanup.policy=compact", "segment.ms=100", "min.cleanable.dirty.ratio=0")
	client := f.Client(kgo.DisableIdempotentWrite())
	require.NoError(f, f.Produce(client, topic, "constant", 10))
	f.MoveLeader(topic, 1, 2, observer)
	require.NoError(f, f.Produce(client, topic, "overwritten", 10))
	f.AwaitCommitted(observer, topic, 2)
	f.Stop(observer)

	f.Reassign(topic, 2, observer)
	f.Await("the cleaner removes offset 1", func(t *assert.CollectT) {
		require.NoError(t, f.Produce(client, topic, "overwritten", 10))
		log := f.Replica(t, 2, topic)
		require.Contains(t, log, int64(0))
		require.NotContains(t, log, int64(1))
	})
	f.Reassign(topic, 1, observer) // only an empty batch tells the new replica of that epoch

	truncations := func() int {
		lines, err := framework.CountLogLines(f.Cluster.Node(observer), 0, "Truncating partition compacted-0")
		require.NoError(f, err)
		return lines
	}
	before := truncations()
	f.Restart(observer)
	f.AwaitReplicated(observer, topic, slices.Max(slices.Collect(maps.Keys(f.Replica(f, 1, topic)))))
	f.AwaitGauges(observer, framework.Gauges{"ObserverDivergedCount": 0})
	assert.Equal(f, before, truncations())
	assert.Empty(f, f.Glob(observer, topic+"-0/observer-old-copy-*"))
}

// testSave makes the leader lose records. The observer must stop fetching, and save the lost records to files.
func testSave(f framework.Fixture) {
	l := f.NewLedger("ledger", 3)
	f.PowerLoss(framework.Kept, l)
	f.Restart(1)
	f.AwaitFetchingStopped(l)
	f.AwaitSaved(l, framework.Kept)
	var size int64
	entries := map[string]string{}
	for _, file := range f.Glob(3, "*.saved.log") {
		info, err := os.Stat(file)
		require.NoError(f, err)
		size += info.Size()
		entries["saved."+strings.TrimSuffix(info.Name(), ".saved.log")] = fmt.Sprint(info.Size())
	}
	f.AwaitGauges(3, framework.Gauges{"ObserverDivergedCount": 1, "ObserverSavedBytes": size})

	f.Subtest("ClientsSeeSavedRecords", func(f framework.Fixture) {
		want := map[string]string{"generation": fmt.Sprint(versions.Generation)}
		assert.Equal(f, want, f.ObserverState(1))
		maps.Copy(want, entries)
		want["diverged."+l.Topic+"-0"] = awaitDiverged(f, l, kafka.TailSaved)
		assert.Equal(f, want, f.ObserverState(3))
	})
	f.Subtest("ConsumersLeaveDivergedObserver", func(f framework.Fixture) {
		// Consumers must be sent to the leader, because the observer holds records that the leader has lost.
		require.EqualValues(f, 1, f.PreferredReadReplica(3, l.Topic, framework.Kept))

		f.Write(l.Topic, 3)
		ctx, cancel := context.WithTimeout(f.Context(), framework.Patience)
		defer cancel()
		consumer := f.Client(kgo.ConsumeTopics(l.Topic), kgo.Rack(localkafka.Rack(3)))
		read := 0
		for read < framework.Kept+3 {
			fetches := consumer.PollFetches(ctx)
			require.NoError(f, fetches.Err())
			read += fetches.NumRecords()
		}
		require.Equal(f, framework.Kept+3, read)
	})
	f.Subtest("TruncationInPlace", func(f framework.Fixture) { testTruncationInPlace(f, l) })
}

package minimal

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"observer-patch/internal/localkafka"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework"
	"observer-patch/test/framework/tier"
)

// TestLeaderWithoutTheObserversEpoch gives observer 3 a leader that lacks its last epoch. The leader reports the same
// epochs whether compaction has removed those records or it has never had them, but only the second case is a loss.
func TestLeaderWithoutTheObserversEpoch(t *testing.T) {
	tier.Shard(t, "by-hand")
	inBothModes(t, func(t *testing.T, mode versions.Mode) {
		spec := localkafka.Spec{Mode: mode, Brokers: 3, Properties: map[string]string{"log.cleaner.backoff.ms": "200"}}
		if mode == versions.KRaft {
			spec.Controllers = 1
		}
		f := framework.StartMinimal(t, spec)
		f.Set("observer.broker.ids", "3")
		f.Subtest("it has copied a compacted log", followCompactedCopy)
		f.Subtest("it is stale", refuseStaleLeader)
	})
}

func followCompactedCopy(f framework.Fixture) {
	const topic = "copied"
	createCompacted(f, topic, "segment.bytes=1048576", "min.cleanable.dirty.ratio=0")
	f.MoveLeader(topic, 2, 1, 3)
	writeKeys(f, topic, "overwritten", 10)
	f.AwaitCommitted(3, topic, 20)
	f.Stop(3)

	f.MoveLeader(topic, 1, 2, 3)
	writeKeys(f, topic, "overwritten", 200)
	writeKeys(f, topic, "later", 200)
	f.Await("the cleaner has removed the observer's last epoch", func(t *assert.CollectT) {
		for offset := range f.Replica(t, 1, topic) {
			require.False(t, 10 <= offset && offset < 20, "the leader has offset %d", offset)
		}
	})
	f.Stop(2)
	require.NoError(f, f.Cluster.ReplaceDisk(2))
	f.Restart(2)
	f.AwaitISR(topic, 1, 2)
	f.MoveLeader(topic, 2, 1, 3)

	// A throttled leader returns no records, which is no sign of a loss.
	f.ConfigureTopics("leader.replication.throttled.replicas", "*", topic)
	f.SetOnBrokers("leader.replication.throttled.rate", "1", 2)
	traffic := f.StartTraffic(topic, 100)
	f.Restart(3)
	f.Await("the observer has asked repeatedly", func(t *assert.CollectT) {
		require.Greater(t, f.LogLines(t, 3, "Truncating partition "+topic), 2)
	})
	traffic.Stop()
	f.SetOnBrokers("leader.replication.throttled.rate", "1000000000", 2)
	f.AwaitCommitted(3, topic, 420+traffic.Acknowledged.Load())
	f.Delete(topic)
}

func refuseStaleLeader(f framework.Fixture) {
	const topic = "stale"
	electUncleanly := func(broker int32) {
		f.AwaitLeader(topic, -1)
		f.Converge()
		_, err := kadm.NewClient(f.Client()).ElectLeaders(f.Context(), kadm.ElectLiveReplica, nil)
		require.NoError(f, err)
		f.AwaitLeader(topic, broker)
	}

	createCompacted(f, topic)
	f.Stop(2, 3)
	writeKeys(f, topic, "only-on-1", 40)
	f.Kill(1)
	f.Restart(2, 3)
	electUncleanly(2)
	writeKeys(f, topic, "acknowledged", 20)
	f.AwaitCommitted(3, topic, 30)
	kept := f.Replica(f, 3, topic)

	f.Kill(2)
	f.Restart(1)
	electUncleanly(1)
	f.Await("the observer has stopped", func(t *assert.CollectT) {
		require.Contains(t, f.ObserverState(3), "diverged."+topic+"-0")
	})
	require.Equal(f, kept, f.Replica(f, 3, topic))
}

// createCompacted creates a topic with leader 1, and with ten records that all replicas have.
func createCompacted(f framework.Fixture, topic string, settings ...string) {
	f.Create(topic, []int32{1, 2, 3}, append(settings, "cleanup.policy=compact", "min.insync.replicas=1")...)
	writeKeys(f, topic, "first", 10)
	f.AwaitCommitted(3, topic, 10)
}

// writeKeys writes records of 10 kB. It disables idempotence, because the cleaner keeps a producer's last batch.
func writeKeys(f framework.Fixture, topic, prefix string, count int) {
	client := f.Client(kgo.DisableIdempotentWrite(), kgo.ProducerBatchCompression(kgo.NoCompression()))
	defer client.Close()
	for i := range count {
		require.NoError(f, f.Produce(client, topic, fmt.Sprint(prefix, "-", i), 10_000))
	}
}

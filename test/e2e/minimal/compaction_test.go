package minimal

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/localkafka"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework"
	"observer-patch/test/framework/localtest"
	"observer-patch/test/framework/segment"
	"observer-patch/test/framework/tier"
)

// TestSilentLeaderOfACompactedTopic gives observer 3 a leader that lacks its last epoch, because compaction had removed
// it before the leader copied the log. That leader goes silent when it has reported the divergence. Like a stock
// follower, the observer must still be able to change its role in other partitions, and must follow the leader later.
func TestSilentLeaderOfACompactedTopic(t *testing.T) {
	tier.Shard(t, "promotion")
	spec := func(mode versions.Mode) localtest.Spec {
		return localtest.Spec{Mode: mode, Brokers: 3, Properties: map[string]string{
			"log.cleaner.backoff.ms":       "200",
			"request.timeout.ms":           framework.Never,
			"zookeeper.session.timeout.ms": framework.Never,
		}}
	}
	t.Run("stock", func(t *testing.T) {
		inBothModes(t, func(t *testing.T, mode versions.Mode) { followSilentLeader(startControl(t, spec(mode))) })
	})
	inBothProfiles(t, func(_ *testing.T, mode versions.Mode, start starter) {
		f := start(spec(mode))
		f.Set("observer.broker.ids", "3")
		followSilentLeader(f)
	})
}

func followSilentLeader(f framework.Fixture) {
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
	f.Stop(2)
	require.NoError(f, segment.DropEmptyBatches(f.ReplicaDir(f, 2, topic)))
	f.Restart(2)
	f.AwaitISR(topic, 1, 2)
	f.MoveLeader(topic, 2, 1, 3)

	f.FreezeAfterOneFetch(2, 3)
	create := kmsg.NewPtrCreateTopicsRequest()
	create.Topics = append(create.Topics, localkafka.Topic("unrelated", [][]int32{{3}}))
	_, err := create.RequestWith(f.Context(), f.Broker(1))
	require.NoError(f, err)
	f.Await("broker 3 leads a new partition", func(t *assert.CollectT) {
		_, err := framework.LogEnd(f.Context(), f.Cluster, 3, "unrelated")
		require.NoError(t, err)
	})

	require.NoError(f, f.Cluster.Node(2).Resume())
	f.AwaitCommitted(3, topic, 420)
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

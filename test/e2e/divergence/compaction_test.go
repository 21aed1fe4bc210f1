// east, west and bystander are the broker IDs of the old leader, its observer and a third broker. The failover loses
// the offsets from cut to eastEnd; see fixture_test.go.

package divergence

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"observer-patch/test/framework"
	"observer-patch/test/framework/clitest"
	"observer-patch/test/framework/localtest"
	"observer-patch/test/framework/segment"
	"observer-patch/test/framework/tier"
)

const compacted = "compacted"

// TestLeaderWithACompactedCopy fails over a compacted topic, and then elects a new replica that has copied the log
// after compaction. That replica assumes that the new leader epoch starts at the first remaining batch, so Kafka cannot
// see that east's log has diverged. East must still stop fetching, and salvage must export its lost records.
func TestLeaderWithACompactedCopy(t *testing.T) {
	tier.Shard(t, "guard")
	f := start(t, framework.ClusterDir(t), localtest.Spec{Properties: map[string]string{"log.cleaner.backoff.ms": "200"}})
	f.Create(compacted, []int32{east, west}, "cleanup.policy=compact")
	fallBehind(f, compacted)
	loseEast(f, compacted)
	run(f, "failover", "--to", "west", "--fenced")

	// Let the cleaner remove the first new records. Idempotence is disabled, because the cleaner keeps the last batch of
	// an idempotent producer.
	f.ConfigureTopics("segment.bytes", "1048576", compacted)
	f.ConfigureTopics("min.cleanable.dirty.ratio", "0", compacted)
	client := f.Client(kgo.DisableIdempotentWrite(), kgo.ProducerBatchMaxBytes(20*valueBytes))
	produce(f, client, compacted, slices.Concat(fresh, fresh, fresh))
	f.Await("the cleaner has removed the new records at the lost offsets", func(t *assert.CollectT) {
		requireNoOffsetOfLostRecords(t, f, west)
	})

	f.Reassign(compacted, bystander, west, east)
	f.AwaitISR(compacted, west, bystander)
	f.Stop(bystander)
	require.NoError(f, segment.DropEmptyBatches(f.ReplicaDir(f, bystander, compacted)))
	f.Restart(bystander)
	f.AwaitISR(compacted, west, bystander)
	require.NoError(f, f.ElectPreferred(compacted))
	f.AwaitLeader(compacted, bystander)

	f.Restart(east)
	require.Regexp(f, fmt.Sprintf(`^\d+:%d:`, cut), awaitStopOrCatchUp(f, compacted))
	run(f, "salvage", "--export-dir", "export")
	require.Len(f, slices.Collect(strings.Lines(clitest.MustRun(f, "salvage", "show", "export"))), len(lost))
	f.AwaitSameLogs()
	requireNoOffsetOfLostRecords(f, f, east) // AwaitSameLogs ignores offsets that may have been compacted
}

func requireNoOffsetOfLostRecords(t require.TestingT, f framework.Fixture, broker int32) {
	for offset := range f.Replica(t, broker, compacted) {
		require.False(t, cut <= offset && offset < eastEnd, "broker %d has offset %d", broker, offset)
	}
}

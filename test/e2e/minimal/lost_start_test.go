package minimal

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cluster/status"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework"
	"observer-patch/test/framework/tier"
)

// TestReplicasKeepTheSegmentsThatALeaderHasLost removes the first two segments of broker 1, and lets it lead again.
// Broker 2 has only the first record by then, and brokers 3 and 4 have all.
func TestReplicasKeepTheSegmentsThatALeaderHasLost(t *testing.T) {
	tier.Shard(t, "refusal")
	inBothProfiles(t, func(_ *testing.T, mode versions.Mode, start starter) {
		const restored, givenUp = "restored", "given-up"
		topics := []string{restored, givenUp}
		c := newGuardedCluster(start(guardedSpec(mode)))
		for _, topic := range topics {
			c.Create(topic, []int32{1, 2, 3, 4}, "segment.bytes=1048576", "min.insync.replicas=1")
			c.writeSegments(topic, 1)
			c.AwaitCommitted(2, topic, 1)
		}
		c.Stop(2)
		for _, topic := range topics {
			c.writeSegments(topic, 2)
		}
		c.Stop(1)
		for _, topic := range topics {
			c.loseFirstSegments(1, topic, 2)
		}
		c.Restart(1)

		logs := map[string]framework.Batches{}
		for _, topic := range topics {
			c.AwaitISR(topic, 1, 3)
			require.NoError(c, c.ElectPreferred(topic))
			c.AwaitLeader(topic, 1)
			c.commit(topic, 3, 4, 3, 4)
			logs[topic] = c.log(c, 3, topic)
			for _, broker := range []int32{3, 4} {
				require.Zero(c, c.logStart(broker, topic), "the start of %s on broker %d", topic, broker)
			}
		}
		c.Restart(2)
		for _, topic := range topics {
			c.awaitFetches(2, topic)
			require.Equal(c, framework.Batches{0: logs[topic][0]}, c.log(c, 2, topic))
		}
		var report status.Report
		c.CommandJSON(c, &report, "status")
		require.Contains(c, report.Findings.IDs(), status.ID("leader-starts-late"))

		var offsets kadm.Offsets
		offsets.AddOffset(givenUp, 0, 2, -1)
		deleted, err := c.Admin.DeleteRecords(c.Context(), offsets)
		require.NoError(c, err)
		require.NoError(c, deleted.Error())
		c.requireFollowing(givenUp, logs[givenUp].From(2), 2)
		require.EqualValues(c, 2, c.logStart(3, givenUp))

		c.Stop(1)
		require.NoError(c, os.RemoveAll(c.ReplicaDir(c, 1, restored)))
		c.Restart(1)
		c.requireFollowing(restored, logs[restored], 1, 2, 3, 4)
	})
}

// writeSegments writes records that are so large that each gets a segment of its own.
func (c guardedCluster) writeSegments(topic string, count int) {
	client := c.Client()
	defer client.Close()
	for range count {
		require.NoError(c, c.Produce(client, topic, "filler", segmentFiller))
	}
}

// loseFirstSegments removes the oldest segments of a broker that is not running, with their indexes.
func (c guardedCluster) loseFirstSegments(broker int32, topic string, count int) {
	for _, segment := range c.Segments(c, broker, topic)[:count] {
		files, err := filepath.Glob(strings.TrimSuffix(segment, "log") + "*")
		require.NoError(c, err)
		for _, file := range files {
			require.NoError(c, os.Remove(file))
		}
	}
}

// logStart asks a replica for its log start offset. Its files cannot tell, because Kafka deletes them later.
func (c guardedCluster) logStart(broker int32, topic string) int64 {
	const debuggingReplica, earliest = -2, -2
	partition := kmsg.NewListOffsetsRequestTopicPartition()
	partition.Timestamp = earliest
	req := kmsg.NewPtrListOffsetsRequest()
	req.ReplicaID = debuggingReplica
	req.Topics = []kmsg.ListOffsetsRequestTopic{
		{Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{partition}},
	}
	resp, err := c.Cluster.RequestPatiently(c.Context(), broker, req)
	require.NoError(c, err)
	listed := resp.(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0]
	require.NoError(c, kerr.ErrorForCode(listed.ErrorCode))
	return listed.Offset
}

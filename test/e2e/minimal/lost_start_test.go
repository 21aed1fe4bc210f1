package minimal

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/status"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework"
	"observer-patch/test/framework/tier"
)

// TestReplicasKeepTheSegmentsThatALeaderHasLost removes the first two segments of broker 1, and lets it lead again.
// Broker 2 has only the first record by then, and brokers 3 and 4 have all.
func TestReplicasKeepTheSegmentsThatALeaderHasLost(t *testing.T) {
	tier.Shard(t, "lost-start")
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

		c.deleteBefore(givenUp, 2)
		c.requireFollowing(givenUp, logs[givenUp].From(2), 2)
		require.EqualValues(c, 2, c.logStart(3, givenUp))

		c.Stop(1)
		require.NoError(c, os.RemoveAll(c.ReplicaDir(c, 1, restored)))
		c.Restart(1)
		c.requireFollowing(restored, logs[restored], 1, 2, 3, 4)
	})
}

// TestFollowersDeleteOnlyWhatALeaderHasDeleted lets broker 1 lead with a log that starts late, although it has no sign
// of a loss.
func TestFollowersDeleteOnlyWhatALeaderHasDeleted(t *testing.T) {
	tier.Shard(t, "lost-start")
	inBothProfiles(t, func(_ *testing.T, mode versions.Mode, start starter) {
		const damaged, purged, empty = "damaged", "purged", "empty"
		c := newGuardedCluster(start(guardedSpec(mode)))
		c.Create(damaged, []int32{1, 2, 4}, "segment.bytes=1048576", "min.insync.replicas=1")
		c.Create(purged, []int32{1, 2, 4}, "min.insync.replicas=1")
		c.Create(empty, []int32{1, 3}, "min.insync.replicas=1")
		c.writeSegments(damaged, 3)
		c.AwaitCommitted(4, damaged, 3)
		c.commit(purged, 0, 10, 4)
		c.commit(empty, 0, 10, 3)

		// The observer misses a deletion, and must learn of it from a leader that has restarted since.
		c.Stop(4)
		c.deleteBefore(purged, 5)
		c.deleteBefore(empty, 10)
		c.Stop(1)
		c.loseFirstSegments(1, damaged, 2)
		require.NoError(c, os.Remove(filepath.Join(c.ReplicaDir(c, 1, damaged), "leader-epoch-checkpoint")))

		// The last replica of the empty topic loses its log, and uses the deleted offsets again.
		c.Stop(3)
		require.NoError(c, os.RemoveAll(c.ReplicaDir(c, 3, empty)))
		c.Restart(3)
		c.AwaitLeader(empty, 3)
		c.commit(empty, 0, 15, 3)

		c.Restart(1)
		for topic, follower := range map[string]int32{damaged: 2, purged: 2, empty: 3} {
			c.AwaitISR(topic, 1, follower)
			require.NoError(c, c.ElectPreferred(topic))
			c.AwaitLeader(topic, 1)
		}
		c.Restart(4)
		c.commit(damaged, 3, 4, 2, 4)
		c.commit(purged, 10, 11, 4)
		c.commit(empty, 15, 16, 3)

		require.Zero(c, c.logStart(2, damaged))
		require.Zero(c, c.logStart(4, damaged))
		require.EqualValues(c, 5, c.logStart(4, purged))
		require.Zero(c, c.logStart(3, empty))
		require.Equal(c, c.log(c, 3, empty), c.log(c, 1, empty))
	})
}

// TestAFollowerBelowTheLeadersStartKeepsItsLog lets the observer return when its whole log lies below the leader's.
// Retention must also keep the segments of a leader whose time indexes are padded with zeros.
func TestAFollowerBelowTheLeadersStartKeepsItsLog(t *testing.T) {
	tier.Shard(t, "stopped")
	inBothModes(t, func(t *testing.T, mode versions.Mode) {
		const lost, purged, padded, active, expired = "lost", "purged", "padded", "active", "expired"
		spec := guardedSpec(mode)
		spec.Properties["log.retention.check.interval.ms"] = "500"
		c := newGuardedCluster(framework.StartMinimal(t, spec))
		for _, topic := range []string{lost, purged, padded, active, expired} {
			c.Create(topic, []int32{1, 4}, "segment.bytes=1048576", "min.insync.replicas=1")
			c.writeSegments(topic, 1)
			c.AwaitCommitted(4, topic, 1)
		}
		c.Stop(4)
		for _, topic := range []string{lost, purged, padded} {
			c.writeSegments(topic, 2)
		}
		c.deleteBefore(purged, 2)
		c.Stop(1)
		c.loseFirstSegments(1, lost, 2)
		require.NoError(c, os.Remove(filepath.Join(c.ReplicaDir(c, 1, lost), "leader-epoch-checkpoint")))
		for _, segment := range append(c.Segments(c, 1, padded), c.Segments(c, 1, active)...) {
			const untrimmedSize = 10485756
			require.NoError(c, os.Truncate(strings.TrimSuffix(segment, "log")+"timeindex", untrimmedSize))
		}
		c.Restart(1, 4)

		oldCopies := func(t require.TestingT, topic string) []string {
			segments, err := filepath.Glob(filepath.Join(c.ReplicaDir(t, 4, topic), "observer-old-copy-*", "*.log"))
			require.NoError(t, err)
			return segments
		}
		c.Await("the observer keeps only the records that nobody has deleted", func(t *assert.CollectT) {
			require.Contains(t, c.log(t, 4, purged), int64(2))
			require.Contains(t, c.log(t, 4, lost), int64(2))
			require.Empty(t, oldCopies(t, purged))
		})
		require.Len(c, oldCopies(c, lost), 1)
		c.Await("the observer reports them", func(t *assert.CollectT) {
			require.Contains(t, c.ObserverState(4), "old-copy."+lost+"-0")
		})
		c.deleteBefore(lost, 2)
		c.Await("DeleteRecords has given them up", func(t *assert.CollectT) { require.Empty(t, oldCopies(t, lost)) })

		client := c.Client()
		defer client.Close()
		backfill := &kgo.Record{Topic: active, Timestamp: time.Now().AddDate(0, -1, 0)}
		require.NoError(c, client.ProduceSync(c.Context(), backfill).FirstErr())

		// The second deletion shows that retention has made a whole pass over the logs.
		c.ConfigureTopics("retention.ms", "1", expired)
		for range 2 {
			start := c.logStart(1, expired)
			c.writeSegments(expired, 1)
			c.Await("retention has run", func(t *assert.CollectT) { require.Greater(t, c.logStart(1, expired), start) })
		}
		for _, topic := range []string{padded, active} {
			require.Zero(c, c.logStart(1, topic), topic)
			require.Zero(c, c.logStart(4, topic), topic)
		}
	})
}

// TestAnEligibleReplicaSkipsNoReusedOffset lets an empty member of the ELR follow a leader that has lost its disk.
func TestAnEligibleReplicaSkipsNoReusedOffset(t *testing.T) {
	tier.Shard(t, "stopped")
	c := newGuardedCluster(framework.StartMinimal(t, guardedSpec(versions.KRaft)))
	ends := map[string]int{"shorter": 5, "longer": 25}
	for topic := range ends {
		c.Create(topic, []int32{1, 2}, "min.insync.replicas=2")
		c.commit(topic, 0, 20, 2)
		c.deleteBefore(topic, 20)
	}
	c.Stop(2)
	c.Stop(1)
	for topic := range ends {
		require.NoError(c, os.RemoveAll(c.ReplicaDir(c, 1, topic)))
	}
	c.Restart(1)

	client := c.Client(kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
	defer client.Close()
	for topic, end := range ends {
		c.AwaitLeader(topic, 1)
		for range end {
			require.NoError(c, c.Produce(client, topic, "reused", 100))
		}
	}
	c.Restart(2)
	for topic := range ends {
		c.AwaitISR(topic, 1, 2)
		require.Zero(c, c.logStart(2, topic), topic)
		c.requireFollowing(topic, c.log(c, 1, topic), 2)
	}
}

// TestReplicasThatStartAfterTheForkCopyTheRestoredLog restores records at offsets that the other replicas have reused,
// and then deleted.
func TestReplicasThatStartAfterTheForkCopyTheRestoredLog(t *testing.T) {
	tier.Shard(t, "stopped")
	inBothModes(t, func(t *testing.T, mode versions.Mode) {
		// The other replicas write up to the end, and delete the records below the start.
		topics := map[string]struct{ start, end int64 }{"longer": {25, 30}, "empty": {15, 15}}
		c := newGuardedCluster(framework.StartMinimal(t, guardedSpec(mode)))
		kept := map[string]framework.Batches{}
		for topic := range topics {
			c.Create(topic, []int32{1, 2, 4}, "min.insync.replicas=1")
			kept[topic] = c.commit(topic, 0, 20, 4)
		}
		c.Kill(1, 2)
		for topic := range topics {
			c.loseFrom(10, topic, 1, 2)
		}
		c.Converge()
		c.Restart(1, 2)
		for topic, log := range topics {
			c.requireKept(topic, kept[topic], 10, 4)
			c.AwaitISR(topic, 1, 2)
			c.commit(topic, 10, log.end, 1, 2)
			c.deleteBefore(topic, log.start)
		}

		c.Stop(1, 2)
		c.Command(exit.Done, "elect", "--fenced", "--yes")
		c.Restart(1, 2)
		for topic := range topics {
			c.requireFollowing(topic, kept[topic], 1, 2, 4)
		}

		c.Kill(1) // before Kafka's next checkpoint of the log start offsets
		c.Converge()
		c.Restart(1)
		for topic := range topics {
			c.AwaitISR(topic, 1, 2, 4)
			for _, broker := range []int32{1, 2, 4} {
				require.Zero(c, c.logStart(broker, topic), "the start of %s on broker %d", topic, broker)
			}
		}
	})
}

func (c guardedCluster) deleteBefore(topic string, offset int64) {
	var offsets kadm.Offsets
	offsets.AddOffset(topic, 0, offset, -1)
	deleted, err := c.Admin.DeleteRecords(c.Context(), offsets)
	require.NoError(c, err)
	require.NoError(c, deleted.Error())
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

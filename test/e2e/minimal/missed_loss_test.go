package minimal

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework"
	"observer-patch/test/framework/tier"
)

// TestAReplicaMissesALoss has replicas that are offline while their leader loses records, or compacts its log.
func TestAReplicaMissesALoss(t *testing.T) {
	tier.Shard(t, "absence")
	inBothModes(t, func(t *testing.T, mode versions.Mode) {
		spec := guardedSpec(mode)
		spec.Properties["transaction.state.log.num.partitions"] = "1"
		spec.Properties["transaction.state.log.min.isr"] = "1"
		c := newGuardedCluster(framework.StartMinimal(t, spec))
		c.subtest("AnAbortIsNotMissed", returnAfterAnAbort)
		c.subtest("ACommitIsNotMissed", returnAfterACommit)
		c.subtest("EmptySegmentsDoNotHideTheLoss", returnToEmptySegments)
		c.subtest("CompactionDoesNotHideTheFork", returnToAHiddenFork)
		c.subtest("AnUnfinishedCopyStartsOver", returnWithAnUnfinishedCopy)
	})
}

// returnAfterAnAbort stops a full replica and the observer while a transaction overwrites a key. They return when the
// transaction was aborted, its producer has committed another one, and tombstones of the same age have expired.
func returnAfterAnAbort(c guardedCluster) {
	const topic = "aborted-while-away"
	c.Create(topic, []int32{1, 2, 4}, eagerCompaction(tombstonesLast(shortRetention))...)
	plain := c.Client(kgo.DisableIdempotentWrite())
	producer := c.Client(kgo.TransactionalID(topic), kgo.TransactionTimeout(10*time.Minute))
	require.NoError(c, c.Produce(plain, topic, "key", 1))
	require.NoError(c, producer.BeginTransaction())
	require.NoError(c, c.Produce(producer, topic, "key", 1))
	c.AwaitCommitted(2, topic, 2)
	c.AwaitCommitted(4, topic, 2)
	c.Stop(2, 4)

	require.NoError(c, producer.EndTransaction(c.Context(), kgo.TryAbort))
	require.NoError(c, producer.BeginTransaction())
	require.NoError(c, c.Produce(producer, topic, "other", 1))
	require.NoError(c, producer.EndTransaction(c.Context(), kgo.TryCommit))
	for range 2 { // the marker would outlast the first tombstone
		tombstone := &kgo.Record{Topic: topic, Key: []byte("deleted")}
		require.NoError(c, plain.ProduceSync(c.Context(), tombstone).FirstErr())
		c.Await("the tombstone has expired", func(t *assert.CollectT) {
			require.NoError(t, c.Produce(plain, topic, "filler", segmentFiller))
			require.Empty(t, c.keys(t, 1, topic, "deleted"))
		})
	}

	c.Restart(2, 4)
	for _, broker := range []int32{2, 4} {
		c.Await("the replica has cleaned its log", func(t *assert.CollectT) {
			require.NoError(t, c.Produce(plain, topic, "filler", segmentFiller))
			require.Len(t, c.keys(t, broker, topic, "other"), 1)
			require.Len(t, c.keys(t, broker, topic, "key"), 1)
		})
		assert.Contains(c, c.log(c, broker, topic), int64(0), "broker %d has the committed value", broker)
	}
	c.Delete(topic)
}

// returnAfterACommit stops a full replica while a transaction deletes a key. It returns when the tombstone and the
// commit marker have expired, so that the next marker of that producer is an abort.
func returnAfterACommit(c guardedCluster) {
	const topic = "committed-while-away"
	c.Create(topic, []int32{1, 2, 4}, eagerCompaction(tombstonesLast(shortRetention))...)
	plain := c.Client(kgo.DisableIdempotentWrite())
	producer := c.Client(kgo.TransactionalID(topic), kgo.TransactionTimeout(10*time.Minute))
	remove := func(client *kgo.Client, key string) {
		require.NoError(c, client.ProduceSync(c.Context(), &kgo.Record{Topic: topic, Key: []byte(key)}).FirstErr())
	}
	require.NoError(c, c.Produce(plain, topic, "key", 1))
	require.NoError(c, producer.BeginTransaction())
	remove(producer, "key")
	c.AwaitCommitted(2, topic, 2)
	c.Stop(2)

	require.NoError(c, producer.EndTransaction(c.Context(), kgo.TryCommit))
	require.NoError(c, producer.BeginTransaction())
	require.NoError(c, c.Produce(producer, topic, "aborted", 1))
	require.NoError(c, producer.EndTransaction(c.Context(), kgo.TryAbort))
	for range 3 { // the marker expires only after the transaction's tombstone has
		remove(plain, "deleted")
		c.Await("the tombstone has expired", func(t *assert.CollectT) {
			require.NoError(t, c.Produce(plain, topic, "filler", segmentFiller))
			require.Empty(t, c.keys(t, 1, topic, "deleted"))
		})
	}

	c.Restart(2)
	c.AwaitISR(topic, 1, 2)
	c.Await("the deleted key has not returned", func(t *assert.CollectT) {
		require.NoError(t, c.Produce(plain, topic, "filler", segmentFiller))
		require.Empty(t, c.keys(t, 2, topic, "key"))
	})
	c.Delete(topic)
}

// returnToEmptySegments lets the leader lose power right after it has begun a segment at the end of the observer's log.
func returnToEmptySegments(c guardedCluster) {
	const topic = "emptied-while-away"
	c.Create(topic, []int32{1, 4}, "segment.bytes=1048576", "min.insync.replicas=1")
	c.writeSegments(topic, 2)
	c.AwaitCommitted(4, topic, 2)
	acknowledged := c.log(c, 4, topic)
	c.Stop(4)
	c.writeSegments(topic, 1)
	c.Kill(1)
	for _, unflushed := range c.Segments(c, 1, topic)[1:] {
		require.NoError(c, os.Truncate(unflushed, 0))
	}
	checkpoint := filepath.Join(filepath.Dir(c.ReplicaDir(c, 1, topic)), "recovery-point-offset-checkpoint")
	require.NoError(c, os.WriteFile(checkpoint, []byte("0\n1\n"+topic+" 0 1\n"), 0o644))

	c.Converge()
	c.Restart(1)
	c.AwaitLeader(topic, 1)
	c.Restart(4)
	c.requireKept(topic, acknowledged, 1, 4)
	c.Delete(topic)
}

// returnToAHiddenFork lets the observer return to a leader that has copied the log after compaction had removed the
// records that reused the lost offsets.
func returnToAHiddenFork(c guardedCluster) {
	const topic = "hidden-while-away"
	c.Create(topic, []int32{1, 4}, eagerCompaction()...)
	acknowledged := c.commit(topic, 0, 30, 4, 1)
	c.Stop(4)
	c.Kill(1)
	c.loseFrom(20, topic, 1)
	c.Converge()
	c.Restart(1)
	c.AwaitLeader(topic, 1)

	for range 3 {
		writeKeys(c.Fixture, topic, "new", 10)
	}
	c.compactAway(topic, 20, 40)
	c.MoveLeader(topic, 5, 1, 4)
	c.Restart(4)
	c.requireKept(topic, acknowledged, 20, 4)
	c.Delete(topic)
}

// returnWithAnUnfinishedCopy lets broker 3 copy the gap at offsets 0 to 9, but not the records that have overwritten
// them. The election gives those records up.
func returnWithAnUnfinishedCopy(c guardedCluster) {
	const topic = "unfinished"
	c.Create(topic, []int32{1, 3, 4}, eagerCompaction("follower.replication.throttled.replicas=0:3")...)
	c.SetOnBrokers("follower.replication.throttled.rate", "1000", 3)
	c.Stop(3)
	writeKeys(c.Fixture, topic, "key", 10)
	client := c.Client(kgo.DisableIdempotentWrite())
	for i := range 8 {
		require.NoError(c, c.Produce(client, topic, fmt.Sprint("large-", i), segmentFiller))
	}
	c.AwaitCommitted(4, topic, 18)
	c.Stop(4)
	writeKeys(c.Fixture, topic, "key", 10)
	c.compactAway(topic, 0, 10)

	c.Restart(3)
	c.Await("the copy has begun", func(t *assert.CollectT) { require.NotEmpty(t, c.log(t, 3, topic)) })
	c.Kill(1, 3)
	require.Empty(c, c.log(c, 3, topic).From(18), "the throttle has kept the copy short")
	c.Converge()
	c.Restart(3)
	c.AwaitLeader(topic, -1)
	plan := c.Command(exit.Done, "elect", topic, "--fenced", "--dry-run")
	assert.Contains(c, plan, topic+"-0 on broker 3 is unfinished")

	c.Stop(3)
	c.Restart(4)
	elected := c.log(c, 4, topic)
	c.Command(exit.Done, "elect", topic, "--fenced", "--yes")
	c.ConfigureTopics("follower.replication.throttled.replicas", "0:9", topic)
	c.Restart(1, 3)
	c.requireFollowing(topic, elected, 1, 3, 4)
	c.AwaitISR(topic, 1, 3, 4)
	c.Command(exit.Done, "elect", "--restore", "--yes")
	c.Await("the old copies are gone", func(t *assert.CollectT) {
		require.Empty(t, c.Glob(3, topic+"-0/observer-old-copy-*"))
	})
}

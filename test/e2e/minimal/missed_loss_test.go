package minimal

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework"
	"observer-patch/test/framework/tier"
)

// TestAReplicaMissesALoss has replicas of compacted topics that are offline while their leader loses records.
func TestAReplicaMissesALoss(t *testing.T) {
	tier.Shard(t, "compaction")
	inBothModes(t, func(t *testing.T, mode versions.Mode) {
		c := newGuardedCluster(framework.StartMinimal(t, guardedSpec(mode)))
		c.subtest("CompactionDoesNotHideTheFork", returnToAHiddenFork)
		c.subtest("AnUnfinishedCopyStartsOver", returnWithAnUnfinishedCopy)
	})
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

package minimal

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework/segment"
	"observer-patch/test/framework/tier"
)

// recopyMessage is part of the warning that a replica logs when it empties a log to copy it again.
const recopyMessage = "may have missed tombstones"

// Values of delete.retention.ms. Every restart takes longer than the first, and less than the second.
const (
	shortRetention = time.Second
	longRetention  = time.Minute
)

func tombstonesLast(d time.Duration) string {
	return fmt.Sprint("delete.retention.ms=", d.Milliseconds())
}

// TestCompactionWhileTheObserverIsAway loses no record. The observer must never stop, and must copy a log again only if
// it may have missed tombstones.
func TestCompactionWhileTheObserverIsAway(t *testing.T) {
	tier.Shard(t, "absence")
	inBothProfiles(t, func(_ *testing.T, mode versions.Mode, start starter) {
		const (
			deleted = "with-deleted-keys"
			idle    = "idle-while-away"
			resumed = "idle-until-restart"
		)
		c := newGuardedCluster(start(guardedSpec(mode)))
		for topic, retention := range map[string]time.Duration{
			deleted: shortRetention, idle: shortRetention, resumed: longRetention,
		} {
			c.Create(topic, []int32{5, 4}, eagerCompaction(tombstonesLast(retention))...)
			writeKeys(c.Fixture, topic, "kept", 10)
		}
		idleSince := time.Now()

		c.subtest("SlowFirstCopyIsNotRepeated", copySlowly)
		c.subtest("MissedEpochsAreNoLoss", func(c guardedCluster) { truncateAGap(c, "epochs", false) })
		c.subtest("TruncatingAGapIsNoLoss", func(c guardedCluster) { truncateAGap(c, "gaps", true) })
		c.subtest("IdleTopicIsNotCopiedAgain", func(c guardedCluster) { // the observer has been away several times by now
			writeKeys(c.Fixture, idle, "later", 10)
			c.requireNoRecopy(idle)
		})
		c.subtest("MissedTombstonesLeaveNoKeys", func(c guardedCluster) { missTombstones(c, deleted) })
		c.subtest("ShortRestartCopiesNothingAgain", func(c guardedCluster) {
			time.Sleep(time.Until(idleSince.Add(longRetention))) // the age of the last record must not count
			restartBriefly(c, resumed)
		})
	})
}

// truncateAGap gives the observer and its next leader different parts of the history of epochs:
//
//  1. All replicas get offsets 0 to 9, in epoch A.
//  2. The observer misses epoch B, with offsets 10 to 19. Compaction removes them, and it copies epoch C.
//  3. Broker 2 has epoch B, but misses epoch C. Compaction removes that too, and broker 2 copies epoch D, and leads.
//  4. The observer truncates epoch C. Its log then ends at offset 20, but the leader's epoch A ends at 10.
//
// Only the cleaner of stock Kafka removes an epoch without a trace, so only then does step 4 take place.
func truncateAGap(c guardedCluster, topic string, hasStockCleaner bool) {
	c.Create(topic, []int32{1, 2, 3, 4}, eagerCompaction()...)
	writeKeys(c.Fixture, topic, "kept", 10)
	c.AwaitCommitted(4, topic, 10)
	kept := c.log(c, 4, topic)
	c.Stop(4)
	c.MoveLeader(topic, 2, 1, 3, 4)
	writeKeys(c.Fixture, topic, "overwritten", 10)

	c.Stop(2)
	c.AwaitLeader(topic, 1)
	writeKeys(c.Fixture, topic, "overwritten", 10)
	c.compactAway(topic, 10, 20)
	c.Restart(4)
	c.AwaitCommitted(4, topic, 32)
	c.Stop(4, 1)
	if hasStockCleaner {
		require.NoError(c, segment.DropEmptyBatches(c.ReplicaDir(c, 4, topic)))
	}

	c.AwaitLeader(topic, 3)
	writeKeys(c.Fixture, topic, "overwritten", 10)
	c.compactAway(topic, 10, 32)
	c.Restart(1, 2)
	c.AwaitISR(topic, 1, 2, 3)
	if hasStockCleaner {
		c.Stop(2)
		require.NoError(c, segment.DropEmptyBatches(c.ReplicaDir(c, 2, topic)))
		c.Restart(2)
		c.AwaitISR(topic, 1, 2, 3)
	}
	require.NoError(c, c.ElectPreferred(topic))
	c.AwaitLeader(topic, 2)
	c.Restart(4)

	c.awaitFetches(4, topic)
	c.requireOnSomeDisk(topic, kept)
	if c.profile == versions.Minimal || !hasStockCleaner { // the full profile takes the gap for a loss, and stops
		c.requireNoRecopy(topic)
		require.Empty(c, c.logLines(4, topic, refusalMessage))
	}
}

// restartBriefly lets the observer return to a gap, but before any tombstone can have expired.
func restartBriefly(c guardedCluster, topic string) {
	stopped := time.Now()
	c.Stop(4)
	for range 2 {
		writeKeys(c.Fixture, topic, "overwritten", 10)
	}
	c.compactAway(topic, 10, 20)
	c.Restart(4)
	c.awaitCaughtUp(topic)
	require.Less(c, time.Since(stopped), longRetention, "the machine is too slow for a short restart")
	c.requireNoRecopy(topic)
}

// copySlowly throttles the first copy of a log that has a gap before every record.
func copySlowly(c guardedCluster) {
	const (
		topic  = "throttled"
		rounds = 4
	)
	// Kafka averages the rate over ten seconds, so it sends half of the log at once, and then pauses.
	c.SetOnBrokers("leader.replication.throttled.rate", "300000", 5)
	c.SetOnBrokers("follower.replication.throttled.rate", "300000", 4) // a leader exempts an observer with little lag
	c.Create(topic, []int32{5}, eagerCompaction(tombstonesLast(shortRetention))...)
	c.ConfigureTopics("leader.replication.throttled.replicas", "*", topic)
	c.ConfigureTopics("follower.replication.throttled.replicas", "*", topic)
	client := c.Client(kgo.DisableIdempotentWrite())
	for round := range rounds {
		require.NoError(c, c.Produce(client, topic, "filler", 1))
		require.NoError(c, c.Produce(client, topic, fmt.Sprint(round), segmentFiller))
	}
	c.compactAway(topic, 2*rounds-2, 2*rounds-1)

	moved, err := c.Admin.AlterPartitionAssignments(c.Context(), kadm.AlterPartitionAssignmentsReq{topic: {0: {5, 4}}})
	require.NoError(c, err)
	require.NoError(c, moved.Error())
	c.Await("the copy has begun", func(t *assert.CollectT) { require.NotEmpty(t, c.log(t, 4, topic)) })
	began := time.Now()
	c.requireNoRecopy(topic)
	require.Greater(c, time.Since(began), 2*shortRetention, "the throttle has slowed the copy down")
	c.Delete(topic)
}

// missTombstones deletes ten keys, and keeps the observer away until the leader has removed their tombstones.
func missTombstones(c guardedCluster, topic string) {
	writeKeys(c.Fixture, topic, "deleted", 10)
	c.AwaitCommitted(4, topic, 20)
	c.Stop(4)
	client := c.Client(kgo.DisableIdempotentWrite())
	for i := range 10 {
		tombstone := &kgo.Record{Topic: topic, Key: fmt.Append(nil, "deleted-", i)}
		require.NoError(c, client.ProduceSync(c.Context(), tombstone).FirstErr())
	}
	c.Await("the tombstones have expired", func(t *assert.CollectT) {
		require.NoError(t, c.Produce(client, topic, "filler", segmentFiller)) // the cleaner skips a log that is clean
		require.Len(t, c.keys(t, 5, topic, "kept-"), 10)
		require.Empty(t, c.keys(t, 5, topic, "deleted-"))
	})

	c.Restart(4)
	c.awaitCaughtUp(topic)
	var deleted []string
	c.Await("the observer has the other keys", func(t *assert.CollectT) {
		deleted = c.keys(t, 4, topic, "deleted-")
		require.Len(t, c.keys(t, 4, topic, "kept-"), 10)
	})
	require.Empty(c, deleted)
	require.Len(c, c.logLines(4, topic, recopyMessage), 1)
}

// awaitCaughtUp waits until the observer has the leader's last batch, and fails as soon as it stops instead.
func (c guardedCluster) awaitCaughtUp(topic string) {
	c.Helper()
	leader := c.leader(topic)
	c.Await("the observer catches up with "+topic+", or stops", func(t *assert.CollectT) {
		if c.divergence(4, topic) == "" {
			want := c.log(t, leader, topic)
			last := slices.Max(lo.Keys(want))
			require.Equal(t, want.From(last), c.log(t, 4, topic).From(last))
		}
	})
	require.Empty(c, c.divergence(4, topic), "the observer has stopped, although no record was lost")
}

func (c guardedCluster) requireNoRecopy(topic string) {
	c.Helper()
	c.awaitCaughtUp(topic)
	require.Empty(c, c.logLines(4, topic, recopyMessage))
}

// keys returns the keys with a prefix in a replica's files.
func (c guardedCluster) keys(t require.TestingT, broker int32, topic, prefix string) []string {
	return lo.FilterMap(c.records(t, broker, topic), func(r segment.Record, _ int) (string, bool) {
		return r.Key, strings.HasPrefix(r.Key, prefix)
	})
}

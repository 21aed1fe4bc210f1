package minimal

import (
	"fmt"
	"maps"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework"
	"observer-patch/test/framework/tier"
)

// eagerCompaction returns the settings of a topic whose closed segments are compacted at once.
func eagerCompaction(more ...string) []string {
	return append(more,
		"cleanup.policy=compact", "segment.bytes=1048576", "min.cleanable.dirty.ratio=0", "min.insync.replicas=1")
}

// segmentFiller is the size of a value that fits into a segment of 1 MiB, but not together with writeKeys' ten records.
const segmentFiller = 990_000

// compactAway closes the active segment, and waits until the leader's cleaner has removed the offsets from to until-1.
// It writes two records with the same key, so that those of an earlier call are removed too.
func (c guardedCluster) compactAway(topic string, from, until int64) {
	c.Helper()
	client := c.Client(kgo.DisableIdempotentWrite())
	defer client.Close()
	for range 2 {
		require.NoError(c, c.Produce(client, topic, "filler", segmentFiller))
	}
	c.awaitCompacted(c.leader(topic), topic, from, until)
}

func (c guardedCluster) awaitCompacted(broker int32, topic string, from, until int64) {
	c.Helper()
	c.Await("the cleaner has removed the overwritten records", func(t *assert.CollectT) {
		log := c.log(t, broker, topic)
		require.NotEmpty(t, log.From(until))
		require.Len(t, log.From(from), len(log.From(until)))
	})
}

// TestCompactionAfterALoss lets the full replicas lose the last ten of 30 records. Writes and compaction then continue
// while the observer is stopped.
func TestCompactionAfterALoss(t *testing.T) {
	tier.Shard(t, "compaction")
	inBothProfiles(t, func(_ *testing.T, mode versions.Mode, start starter) {
		const (
			hidden   = "hidden"
			restored = "restored"
		)
		c := newGuardedCluster(start(guardedSpec(mode)))
		logs := map[string]framework.Batches{}
		for _, topic := range []string{hidden, restored} {
			c.Create(topic, []int32{1, 2, 3, 4}, eagerCompaction()...)
			for _, prefix := range []string{"first", "second", "lost"} {
				writeKeys(c.Fixture, topic, prefix, 10)
			}
			c.AwaitCommitted(4, topic, 30)
			logs[topic] = c.log(c, 4, topic)
		}
		c.Kill(1, 2, 3)
		for topic := range logs {
			c.loseFrom(20, topic, 1, 2, 3)
		}
		c.Converge()
		c.Restart(1, 2, 3)
		for topic, log := range logs {
			c.AwaitISR(topic, 1, 2, 3)
			c.awaitStopped(4, topic)
			require.Equal(c, log, c.log(c, 4, topic))
		}

		c.subtest("ObserverStaysStoppedIfTheLeaderCannotSeeTheFork", func(c guardedCluster) {
			hideTheFork(c, hidden, logs[hidden])
		})
		c.subtest("RestoreBringsBackOverwrittenKeys", func(c guardedCluster) {
			restoreOverwrittenKeys(c, restored, logs[restored])
		})
		c.subtest("AStaleLeaderIsNotTakenForCompaction", electALongerOlderLog)
	})
}

// hideTheFork lets broker 5 copy the log after compaction has removed the records that reused the lost offsets. To that
// broker, the observer's last epoch seems to end beyond the observer's log.
func hideTheFork(c guardedCluster, topic string, acknowledged framework.Batches) {
	defer c.Delete(topic)
	for range 3 {
		writeKeys(c.Fixture, topic, "new", 10)
	}
	c.compactAway(topic, 20, 40)
	c.MoveLeader(topic, 5, 1, 2, 3, 4)
	c.awaitFetches(4, topic)
	c.requireKept(topic, acknowledged, 20, 4)
}

// restoreOverwrittenKeys elects the observer after the others have compacted the first ten records away, in favor of
// records that the election gives up.
func restoreOverwrittenKeys(c guardedCluster, topic string, elected framework.Batches) {
	writeKeys(c.Fixture, topic, "first", 10)
	c.compactAway(topic, 0, 10)
	for _, broker := range []int32{1, 2, 3} {
		c.awaitCompacted(broker, topic, 0, 10)
	}
	c.Stop(1, 2, 3)
	c.AwaitLeader(topic, -1)
	givenUp := c.log(c, 3, topic).From(20)

	c.Command(exit.Done, "elect", topic, "--fenced", "--yes")
	c.Restart(1, 2, 3)
	if c.profile == versions.Full {
		for _, broker := range []int32{1, 2, 3} {
			c.Await("the replica has met the winner", func(t *assert.CollectT) {
				follows := maps.Equal(elected.From(20), c.log(t, broker, topic).From(20))
				require.True(t, follows || c.divergence(broker, topic) != "")
			})
		}
		c.requireOnSomeDisk(topic, elected)
		c.requireOnSomeDisk(topic, givenUp)
		return
	}

	c.requireFollowing(topic, elected, 1, 2, 3, 4)
	c.AwaitISR(topic, 1, 2, 3, 4)
	c.Command(exit.Done, "elect", "--restore", "--yes")
	c.requireNoNote("observer.note.elected.")
}

// electALongerOlderLog lets Kafka's own unclean election pick a former leader, which has other records where the
// observer has its last ten. The leader's epochs look as if compaction had removed those ten.
func electALongerOlderLog(c guardedCluster) {
	const topic = "stale-leader"
	replace := func(leader, successor int32) {
		c.Kill(leader)
		c.AwaitLeader(topic, -1)
		c.Restart(successor)
		_, err := c.Admin.ElectLeaders(c.Context(), kadm.ElectLiveReplica, kadm.TopicsSet{topic: {0: {}}})
		require.NoError(c, err)
		c.AwaitLeader(topic, successor)
	}
	c.Create(topic, []int32{1, 2, 4}, "cleanup.policy=compact", "min.insync.replicas=1")
	c.commit(topic, 0, 10, 1, 2, 4)
	c.Stop(2, 4)
	c.commit(topic, 10, 30, 1)

	replace(1, 2)
	c.Restart(4)
	acknowledged := c.commit(topic, 10, 20, 2, 4)
	replace(2, 1)
	c.requireKept(topic, acknowledged, 10, 4)
	if c.profile != versions.Minimal {
		return
	}

	// The former leader has written nothing since, so its log ends in an earlier epoch than the elected one.
	c.Stop(1)
	c.AwaitLeader(topic, -1)
	c.Command(exit.Done, "elect", topic, "--fenced", "--yes")
	c.Restart(1, 2)
	c.requireFollowing(topic, acknowledged, 1, 2, 4)
}

// requireNoNote requires that no cluster default has the prefix.
func (c guardedCluster) requireNoNote(prefix string) {
	c.Helper()
	for key := range c.Defaults(c, 5) {
		require.NotContains(c, key, prefix)
	}
}

// TestTheWinnerLosesRecordsDuringACopy stops broker 2 and the observer under a leader that has lost all records. The
// observer has more, and is elected. Broker 2 copies the log again, and the observer loses its records meanwhile.
func TestTheWinnerLosesRecordsDuringACopy(t *testing.T) {
	tier.Shard(t, "compaction")
	inBothModes(t, func(t *testing.T, mode versions.Mode) {
		const topic, throttled = "copied-again", "follower.replication.throttled.replicas"
		c := newGuardedCluster(framework.StartMinimal(t, guardedSpec(mode)))
		loseAll := func(leader int32) {
			c.Kill(leader)
			c.loseFrom(0, topic, leader)
			c.Converge()
			c.Restart(leader)
			c.AwaitLeader(topic, leader)
		}
		c.Create(topic, []int32{2, 1, 4}, "cleanup.policy=compact", "min.insync.replicas=1")
		client := c.Client(kgo.DisableIdempotentWrite())
		for i := range 10 {
			require.NoError(c, c.Produce(client, topic, fmt.Sprint(i), segmentFiller))
		}
		c.AwaitCommitted(2, topic, 10)
		acknowledged := c.log(c, 2, topic)
		c.Kill(2)
		c.AwaitLeader(topic, 1)
		c.commit(topic, 10, 14, 1, 4)
		loseAll(1)
		c.Restart(2)
		c.awaitStopped(2, topic)
		c.awaitStopped(4, topic)

		c.ConfigureTopics(throttled, "0:2", topic)
		c.SetOnBrokers("follower.replication.throttled.rate", "1000", 2)
		c.Stop(1)
		c.Converge()
		c.Command(exit.Done, "elect", topic, "--fenced", "--yes")
		c.Await("broker 2 has resumed", func(t *assert.CollectT) { require.Empty(t, c.divergence(2, topic)) })
		loseAll(4)
		c.ConfigureTopics(throttled, "0:9", topic)

		c.Await("broker 2 reports its old copy", func(t *assert.CollectT) {
			require.NotEmpty(t, c.ObserverState(2)["old-copy."+topic+"-0"])
		})
		assert.Equal(c, acknowledged, framework.ReadBatches(c, c.Glob(2, topic+"-0/observer-old-copy-*/*.log")...))
		c.Command(exit.Failed, "status")
	})
}

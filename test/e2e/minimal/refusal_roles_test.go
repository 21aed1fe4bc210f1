// The tests in this file change the roles of the brokers, which must not affect whether a replica keeps its records.

package minimal

import (
	"testing"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework"
	"observer-patch/test/framework/tier"
)

// TestAnElectionGivesUpNoOtherRecords lets the full replicas lose power, and elects the observer for two of three
// topics. The observer then loses power too, and with it records of one elected log.
func TestAnElectionGivesUpNoOtherRecords(t *testing.T) {
	tier.Shard(t, "refusal")
	inBothProfiles(t, func(_ *testing.T, mode versions.Mode, start starter) {
		const (
			elected      = "elected"
			lostByWinner = "lost-by-winner"
			waiting      = "waiting"
		)
		c := newGuardedCluster(start(guardedSpec(mode)))
		logs := map[string]framework.Batches{}
		for _, topic := range []string{elected, lostByWinner, waiting} {
			c.Create(topic, []int32{1, 2, 3, 4})
			logs[topic] = c.commit(topic, 0, 100, 1, 2, 3, 4)
		}
		c.Kill(1, 2, 3)
		c.loseFrom(50, elected, 1, 2, 3)
		c.loseFrom(50, waiting, 1, 2, 3)
		c.Command(exit.Done, "elect", elected, lostByWinner, "--fenced", "--yes")
		c.AwaitLeader(lostByWinner, 4)

		c.Kill(4)
		c.loseFrom(50, lostByWinner, 4)
		c.Converge()
		c.Restart(4)
		c.AwaitLeader(lostByWinner, 4)
		c.Restart(1, 2, 3)

		c.subtest("ObserverKeepsATopicThatWasNotElected", func(c guardedCluster) {
			c.requireKept(waiting, logs[waiting], 50, 4)
		})
		c.subtest("ReplicasKeepWhatTheWinnerHasLost", func(c guardedCluster) {
			c.requireKept(lostByWinner, logs[lostByWinner], 50, 1, 2, 3)
		})
		c.subtest("ReplicasFollowAnIntactWinner", func(c guardedCluster) {
			c.requireFollowing(elected, logs[elected], 1, 2, 3, 4)
		})
		c.Command(exit.Failed, "status")
	})
}

// TestFullReplicasKeepTheLastCopy lets broker 4 lose records while it is the only replica in the ISR.
func TestFullReplicasKeepTheLastCopy(t *testing.T) {
	tier.Shard(t, "refusal")
	inBothProfiles(t, func(_ *testing.T, mode versions.Mode, start starter) {
		c := newGuardedCluster(start(guardedSpec(mode)))
		c.subtest("AfterTheObserverHasLeftTheISR", restartWithTheLastCopy)
		c.subtest("AfterTheObserverWasTakenOffTheList", loseTheLogOfAFormerObserver)
	})
}

func restartWithTheLastCopy(c guardedCluster) {
	const topic = "last-copy"
	c.Set("observer.promotion", "under-min-isr")
	defer c.Set("observer.promotion", "none")
	c.Create(topic, []int32{1, 2, 3, 4})
	defer c.Delete(topic)
	c.commit(topic, 0, 10, 2, 3)
	c.Stop(2, 3)
	c.AwaitISR(topic, 1, 4)
	acknowledged := c.commit(topic, 10, 20, 1, 4)
	c.Kill(1)
	c.AwaitLeader(topic, 4)

	c.Kill(4)
	c.loseFrom(10, topic, 4)
	c.Converge()
	c.Restart(4)
	c.Restart(1) // with eligible leader replicas, the observer is not elected before
	c.requireKept(topic, acknowledged, 10, 1)

	c.Stop(1)
	c.Restart(2, 3)
	c.AwaitISR(topic, 2, 3)
	c.Restart(1)
	c.awaitFetches(1, topic)
	c.requireKept(topic, acknowledged, 10, 1)
}

func loseTheLogOfAFormerObserver(c guardedCluster) {
	const topic = "emptied"
	// With a higher minimum, the last replica to stop would remain eligible (KIP-966), and Kafka would elect it.
	c.Create(topic, []int32{1, 2, 3, 4}, "min.insync.replicas=1")
	acknowledged := c.commit(topic, 0, 20, 1, 2, 3, 4)
	c.Command(exit.Done, "promote", "4", "--yes")
	c.AwaitISR(topic, 1, 2, 3, 4)
	c.Stop(3, 2, 1)
	c.AwaitISR(topic, 4)

	c.Kill(4)
	c.loseFrom(0, topic, 4)
	c.Converge()
	c.Restart(1, 2, 3, 4)
	c.AwaitLeader(topic, 4)
	c.requireKept(topic, acknowledged, 0, 1, 2, 3)
	c.Command(exit.Failed, "status")
	if c.profile == versions.Full {
		return
	}

	require.Equal(c, "true", c.ObserverState(1)["node.guarded"], "an empty list is still a list")
	c.Stop(4)
	c.Command(exit.Done, "elect", topic, "--fenced", "--yes")
	c.Restart(4)
	c.requireFollowing(topic, acknowledged, 1, 2, 3, 4)
	c.RequireSequence(topic, 20)
}

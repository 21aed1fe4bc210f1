package observerctl_test

import (
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/status"
	"observer-patch/test/fakekafka"
	"observer-patch/test/framework/ctltest"
)

// These tests cover what else can happen before and after an election on the minimal profile.

func TestStatusStartsNoStaleBrokerThatKafkaWouldElect(t *testing.T) {
	ctltest.WithIncident(t, minimalSpecs[0], 1, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.SetTopicConfig("orders", "unclean.leader.election.enable", "true")
		c.Stop(1)
		c.WriteOrders(10)
		c.Kill(2)
		c.Kill(3)

		start := c.Status(exit.Failed).Advice[0].Steps[0]
		require.Equal(t, []int32{3}, start.Targets.Brokers)
		require.True(t, start.Forecast.LosslessIfDisksIntact)
	})
}

func TestStatusUnblocksThePartitionThatAnElectionHasLeftOut(t *testing.T) {
	onMinimalClusters(t, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.Run(exit.Done, "promote 5")
		c.Stop(5)
		require.NoError(c.T, c.Reassign("orders", 0, 1, 2, 5, 4))
		c.Kill(1, 2, 3)
		c.Start(5)

		runElect(c, exit.Failed, "--fenced")
		procedures := c.Status(exit.Failed).Advice
		for _, step := range procedures[len(procedures)-1].Steps {
			c.Perform(step)
		}

		require.EqualValues(c.T, 4, c.Partition("orders", 0).Leader)
		require.EqualValues(c.T, 4, c.Partition("orders", 1).Leader)
	})
}

func TestARestoreOfRecordsRewindsGroupsThatHaveReadDiscardedOnes(t *testing.T) {
	onMinimalClusters(t, ctltest.OneObserver, func(c *ctltest.Incident) {
		before := c.Partition("orders", 0).LeaderEpoch
		c.Kill(1, 2, 3)
		c.LoseTail(3, 1, 2, 3)
		c.Start(1, 2, 3)
		c.CreateTopic(fakekafka.OffsetsTopic, 1, ctltest.OneObserver)
		require.NoError(c.T, c.CommitOffset("original", "orders", 0, 4, before))
		c.Write("orders", 1)
		require.NoError(c.T, c.CommitOffset("discarded", "orders", 0, 3, c.Partition("orders", 0).LeaderEpoch))
		require.NoError(c.T, c.CommitOffset("unknown", "orders", 0, 3, -1))
		c.Stop(1, 2, 3)

		runElect(c, exit.Done, "--fenced")

		require.EqualValues(c.T, 4, c.CommittedOffset("original", "orders", 0))
		require.EqualValues(c.T, 2, c.CommittedOffset("discarded", "orders", 0))
		require.EqualValues(c.T, 2, c.CommittedOffset("unknown", "orders", 0))
	})
}

func TestAnElectionThatDidNotHappenRewindsNoGroup(t *testing.T) {
	ctltest.WithIncident(t, minimalSpecs[0], 1, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.CreateTopic(fakekafka.OffsetsTopic, 1, ctltest.OneObserver)
		c.PauseTopics(4, "orders")
		c.Write("orders", 3)
		require.NoError(c.T, c.CommitOffset("group", "orders", 0, 8, -1))
		for _, broker := range []int32{1, 2, 3} {
			c.Kill(broker)
		}
		c.Resume(4)
		require.True(t, c.Crash("elect --fenced", 2))
		require.NotContains(t, c.Run(exit.Failed, "status"), "off the observer list")
		c.Start(1)

		runElect(c, exit.Done, "--fenced")

		require.EqualValues(t, 8, c.CommittedOffset("group", "orders", 0))
	})
}

func TestRestoreLeavesARecreatedTopicAlone(t *testing.T) {
	onMinimalClusters(t, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.SetTopicConfig("orders", kafka.MinISRKey, "3")
		c.Kill(1, 2, 3)
		runElect(c, exit.Done, "--fenced")
		c.Start(1, 2, 3)
		c.DeleteTopic("orders")
		c.CreateTopic("orders", 1, []int32{3, 2, 1, 4})
		c.SetTopicConfig("orders", kafka.MinISRKey, "1")

		c.Run(exit.Done, "elect --restore")

		require.Equal(c.T, "1", c.TopicConfigs("orders")[kafka.MinISRKey])
		c.RequireReplicas("orders", 3, 2, 1, 4)
	})
}

func TestNewBrokersGetTheRolesAndPositionsOfTheLostOnes(t *testing.T) {
	spec := fakekafka.Spec{Racks: strings.Fields("a b c d e a b c d"), Minimal: []int32{1, 2, 3, 4, 5, 6, 7, 8, 9}}
	ctltest.WithOrders(t, spec, ctltest.Lists{"broker.ids": "4,5"}, func(c ctltest.Console) {
		c.Start(5, 6, 7, 8, 9)
		for partition := range int32(2) {
			require.NoError(t, c.Reassign("orders", partition, 1, 2, 3, 4, 5))
		}
		c.Write("orders", 5)
		c.Kill(1, 2, 3)
		c.Run(exit.Done, "elect --fenced")
		c.Kill(4)
		c.Run(exit.Done, "elect --fenced")
		c.Run(exit.Refused, "drain 1 2 3 4 --to 6,7,8,9")

		for _, want := range []advice.Kind{advice.Demote, advice.Drain} {
			procedures := c.Status(exit.Failed).Advice
			step := procedures[len(procedures)-1].Steps[0]
			require.Equal(t, want, step.Kind)
			c.Perform(step)
		}
		c.Run(exit.Done, "elect --restore")

		for partition := range int32(2) {
			require.ElementsMatch(t, []int32{9, 5}, c.Partition("orders", partition).Replicas[3:])
		}
		require.Subset(t, strings.Split(c.Defaults()["observer.broker.ids"], ","), []string{"5", "9"})
	})
}

func TestStatusPrefersTheBrokerWhoseStartDeletesNothing(t *testing.T) {
	onMinimalClusters(t, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.Run(exit.Done, "protect --all")
		c.Stop(3)
		c.Kill(1, 2)
		c.Start(3)
		runElect(c, exit.Done, "--fenced")
		require.NotContains(c.T, c.Status(exit.Failed).Findings.IDs(), status.ID("layout-drift"))

		c.Kill(4)

		require.Equal(c.T, []int32{4}, c.Status(exit.Failed).Advice[0].Steps[0].Targets.Brokers)
	})
}

func TestASecondElectionRemembersAGroupThatWasNotRewound(t *testing.T) {
	onMinimalClusters(t, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.CreateTopic(fakekafka.OffsetsTopic, 1, ctltest.OneObserver)
		c.CreateTopic("other", 1, ctltest.OneObserver)
		c.PauseTopics(4, "orders")
		c.Write("orders", 3)
		running := c.NewConsumer(fakekafka.ConsumerSpec{Group: "running", Topics: []string{"orders"}, Earliest: true})
		running.Poll()
		require.NoError(c.T, running.Commit())
		c.Kill(1, 2, 3)
		c.Resume(4)
		runElect(c, exit.Failed, "--fenced orders "+fakekafka.OffsetsTopic)
		running.Close()

		runElect(c, exit.Done, "--fenced")

		require.EqualValues(c.T, 5, c.CommittedOffset("running", "orders", 0))
	})
}

func TestARestoreOfRecordsRewindsGroupsAfterTheWinnerHasRestarted(t *testing.T) {
	onMinimalClusters(t, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.Diverge()
		c.CreateTopic(fakekafka.OffsetsTopic, 1, ctltest.OneObserver)
		require.NoError(c.T, c.CommitOffset("group", "orders", 0, 4, c.Partition("orders", 0).LeaderEpoch))
		c.Stop(1, 2, 3)
		c.Kill(4)
		c.Start(4)

		runElect(c, exit.Done, "--fenced")

		require.EqualValues(c.T, 2, c.CommittedOffset("group", "orders", 0))
	})
}

func TestElectFailsIfAGroupHasReadAForkThatNoReplicaHasSeen(t *testing.T) {
	onMinimalClusters(t, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.CreateTopic(fakekafka.OffsetsTopic, 1, ctltest.OneObserver)
		c.PauseTopics(4, "orders")
		c.Diverge()
		require.NoError(c.T, c.CommitOffset("group", "orders", 0, 4, c.Partition("orders", 0).LeaderEpoch))
		c.Kill(1, 2, 3)
		c.Resume(4)

		require.Equal(c.T, []string{"group"}, runElect(c, exit.Done, "--fenced --dry-run").Unverified)
		for range 2 {
			require.Equal(c.T, []string{"group"}, runElect(c, exit.Failed, "--fenced").Unverified)
		}
		require.NoError(c.T, c.CommitOffset("group", "orders", 0, 0, -1))
		runElect(c, exit.Done, "--fenced")
	})
}

// The last leader is running, so it has left the ELR by an unclean shutdown. Kafka elects it once the others have too.
func TestStatusPromisesNothingIfTheLastLeaderHasCrashed(t *testing.T) {
	spec := fakekafka.Spec{Minimal: allBrokers, Version: "4.1", ELR: true}
	ctltest.WithIncident(t, spec, 1, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.SetDefault("observer.promotion", "under-min-isr")
		c.Kill(1, 2)
		c.WriteOrders(5)
		c.Kill(3)
		c.Kill(4)
		c.Truncate("orders", 0, 4, 7)
		c.Start(4)
		require.Equal(t, kafka.None, c.Partition("orders", 0).Leader)

		start := c.Status(exit.Failed).Advice[0].Steps[0]
		require.False(t, start.Forecast.LosslessIfDisksIntact)
	})
}

func TestARefusedElectionGivesUpNoRecords(t *testing.T) {
	onMinimalClusters(t, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.Kill(1, 2, 3)
		isRecorded := func() bool { return c.Defaults()["observer.note.elected.0"] != "" }
		var once sync.Once
		c.Intercept(func(int, int32, kmsg.Request) error {
			if isRecorded() {
				once.Do(func() { c.Start(1) })
			}
			return nil
		})

		runElect(c, exit.Refused, "--fenced")

		require.False(c.T, isRecorded())
	})
}

package observerctl_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/test/fakekafka"
	"observer-patch/test/framework/ctltest"
	"observer-patch/test/framework/segment"
)

// These tests elect a partition again, usually with a log that the first election has given up.

// electTheLaggingObserver gives up offsets 5 to 9 of orders, and writes seven other records. The groups' coordinator is
// broker 5.
func electTheLaggingObserver(c *ctltest.Incident) {
	c.CreateTopic(fakekafka.OffsetsTopic, 1, []int32{5})
	c.SetTopicConfig(fakekafka.OffsetsTopic, kafka.MinISRKey, "1")
	c.Stop(4)
	c.Write("orders", 5)
	c.Kill(1, 2, 3)
	c.Start(4)
	runElect(c, exit.Done, "--fenced")
	c.Write("orders", 7)
}

func TestElectingAnOldLogRewindsGroupsToWhereItWasGivenUp(t *testing.T) {
	onMinimalClusters(t, ctltest.OneObserver, func(c *ctltest.Incident) {
		before := c.Partition("orders", 0).LeaderEpoch
		electTheLaggingObserver(c)
		require.NoError(c.T, c.CommitOffset("new", "orders", 0, 12, c.Partition("orders", 0).LeaderEpoch))
		require.NoError(c.T, c.CommitOffset("unknown", "orders", 0, 8, -1))
		c.Stop(4)
		c.Start(1)

		runElect(c, exit.Done, "--fenced")

		require.EqualValues(c.T, 5, c.CommittedOffset("new", "orders", 0))
		require.EqualValues(c.T, 5, c.CommittedOffset("unknown", "orders", 0))

		// The operator returns to the observer's log.
		require.NoError(c.T, c.CommitOffset("old", "orders", 0, 8, before))
		c.Stop(1)
		c.Start(4)
		runElect(c, exit.Done, "--fenced")
		require.EqualValues(c.T, 5, c.CommittedOffset("old", "orders", 0))
	})
}

func TestASecondElectionDuringARestoreKeepsTheFork(t *testing.T) {
	onMinimalClusters(t, ctltest.TwoObservers, func(c *ctltest.Incident) {
		c.Kill(1, 2, 3)
		c.LoseTail(3, 1, 2, 3)
		c.Start(1, 2, 3)
		c.CreateTopic(fakekafka.OffsetsTopic, 1, []int32{1, 2, 3})
		c.Write("orders", 5)
		require.NoError(c.T, c.CommitOffset("group", "orders", 0, 7, c.Partition("orders", 0).LeaderEpoch))
		c.Stop(1, 2, 3)
		runElect(c, exit.Failed, "--fenced orders") // the coordinator is offline
		follower := 4 + 5 - c.Partition("orders", 0).Leader
		c.Stop(follower)
		c.Kill(4, 5)
		c.Start(follower)
		runElect(c, exit.Failed, "--fenced orders")
		c.Start(1, 2, 3)

		runElect(c, exit.Done, "")

		require.EqualValues(c.T, 2, c.CommittedOffset("group", "orders", 0))
	})
}

func TestANewGroupCoordinatorGetsTheRewindsOfAnEarlierElection(t *testing.T) {
	onMinimalClusters(t, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.CreateTopic(fakekafka.OffsetsTopic, 1, ctltest.TwoObservers)
		c.CreateTopic("urgent", 1, ctltest.TwoObservers)
		c.PauseTopics(4, "orders")
		c.Write("orders", 5)
		require.NoError(c.T, c.CommitOffset("group", "orders", 0, 10, -1))
		c.Stop(5)
		c.Kill(1, 2, 3)
		c.Resume(4)
		runElect(c, exit.Done, "--fenced")
		require.EqualValues(c.T, 5, c.CommittedOffset("group", "orders", 0))
		c.Write("orders", 7)
		c.Stop(4)
		c.Start(5)
		runElect(c, exit.Failed, "--fenced urgent") // the coordinator has no leader yet

		runElect(c, exit.Done, "--fenced "+fakekafka.OffsetsTopic)

		require.EqualValues(c.T, 5, c.CommittedOffset("group", "orders", 0))
	})
}

func TestASecondLoweringThatDoesNotHappenStrandsNoSetting(t *testing.T) {
	atEachCrash(t, ctltest.TwoObservers, func(c *ctltest.Incident, crash func()) {
		c.SetTopicConfig("orders", kafka.MinISRKey, "3")
		c.Kill(1, 2, 3)
		runElect(c, exit.Done, "--fenced")
		require.Equal(c.T, "2", c.TopicConfigs("orders")[kafka.MinISRKey])
		c.Stop(5)
		c.Kill(4)
		c.Start(5)
		crash()
		c.Start(1, 2, 3, 4)

		obeyStatus(c, func() {})

		require.Equal(c.T, "3", c.TopicConfigs("orders")[kafka.MinISRKey])
	})
}

// atEachCrash runs a test until its call of crash no longer kills elect, which it does one request later each time.
func atEachCrash(t *testing.T, replicas []int32, test func(c *ctltest.Incident, crash func())) {
	for _, spec := range minimalSpecs {
		for request, hasCrashed := int32(1), true; hasCrashed && !t.Failed(); request++ {
			ctltest.WithIncident(t, spec, 1, replicas, func(c *ctltest.Incident) {
				test(c, func() {
					t.Logf("Kafka %s, crash at request %d", spec.Version, request)
					hasCrashed = c.Crash("elect --fenced", request)
				})
			})
		}
	}
}

func TestAWithheldSecondElectionKeepsThePendingRewind(t *testing.T) {
	onMinimalClusters(t, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.CreateTopic(fakekafka.OffsetsTopic, 1, []int32{1, 2, 3})
		c.Stop(4)
		c.Write("orders", 5)
		consumer := c.NewConsumer(fakekafka.ConsumerSpec{Group: "group", Topics: []string{"orders"}, Earliest: true})
		consumer.Poll()
		require.NoError(c.T, consumer.Commit())
		c.Kill(1, 2, 3)
		c.Start(4)
		runElect(c, exit.Failed, "--fenced") // the coordinator is offline
		c.Write("orders", 7)
		c.Stop(4)
		c.Start(1, 2, 3)
		require.NotEmpty(c.T, runElect(c, exit.Failed, "--fenced").Withheld)
		consumer.Close()
		c.Start(4)

		runElect(c, exit.Done, "")

		require.EqualValues(c.T, 5, c.CommittedOffset("group", "orders", 0))
	})
}

func TestAKilledSecondElectionKeepsTheFork(t *testing.T) {
	atEachCrash(t, ctltest.OneObserver, func(c *ctltest.Incident, crash func()) {
		electTheLaggingObserver(c)
		require.NoError(c.T, c.CommitOffset("group", "orders", 0, 12, c.Partition("orders", 0).LeaderEpoch))
		c.Stop(4)
		c.Start(1)
		crash()
		if c.Partition("orders", 0).Leader == kafka.None { // the first winner leads for a while
			c.Stop(1)
			c.Start(4)
			runElect(c, exit.Done, "")
			c.Kill(4)
			c.Start(1)
		}

		runElect(c, exit.Done, "--fenced")

		require.EqualValues(c.T, 5, c.CommittedOffset("group", "orders", 0))
	})
}

func TestAWithheldTopicThatKafkaElectsKeepsItsEnd(t *testing.T) {
	onMinimalClusters(t, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.SetTopicConfig("orders", "unclean.leader.election.enable", "true")
		consumer := readLostRecords(c)
		c.Kill(1, 2, 3)
		c.Resume(4)
		require.NotEmpty(c.T, runElect(c, exit.Failed, "--fenced").Withheld)
		consumer.Close()
		c.Stop(4) // stands for the controller's periodic unclean election
		c.Start(4)
		c.Write("orders", 7)

		runElect(c, exit.Done, "--fenced")

		require.EqualValues(c.T, 5, c.CommittedOffset("billing", "orders", 0))
	})
}

const uncommitted = "never committed"

// sendAfterRestart starts the producer again, so that it gets a new epoch, and sends one record.
func sendAfterRestart(c *ctltest.Incident, value string) *fakekafka.Producer {
	time.Sleep(5 * time.Second)
	producer := c.NewProducer(fakekafka.ProducerSpec{TransactionalID: "transfers"})
	require.NoError(c.T, producer.Send("orders", 0, segment.Record{Value: value}))
	time.Sleep(5 * time.Second)
	return producer
}

func requireStillUncommitted(c *ctltest.Incident) {
	time.Sleep(2 * time.Minute) // longer than the transaction's timeout
	records, _, _ := c.ReadCommitted("orders", 0)
	require.NotContains(c.T, values(records), uncommitted)
}

// In the next three tests, the first election makes the coordinator hand out the same producer epoch twice.

func TestAnOldLogOfTheCoordinatorCommitsNoNewTransaction(t *testing.T) {
	onMinimalClusters(t, ctltest.TwoObservers, func(c *ctltest.Incident) {
		c.CreateTopic(fakekafka.TransactionsTopic, 1, ctltest.OneObserver)
		require.NoError(c.T, sendAfterRestart(c, "first").Commit())
		c.Stop(4, 5)
		require.NoError(c.T, sendAfterRestart(c, "lost").Commit())
		c.Kill(1, 2, 3)
		c.Start(4, 5)
		runElect(c, exit.Done, "--fenced")
		sendAfterRestart(c, uncommitted)
		c.Kill(4)
		c.Start(1)

		runElect(c, exit.Done, "--fenced")

		requireStillUncommitted(c)
	})
}

func TestAKilledSecondElectionRemembersTheCoordinatorsLoss(t *testing.T) {
	atEachCrash(t, ctltest.OneObserver, func(c *ctltest.Incident, crash func()) {
		c.CreateTopic(fakekafka.TransactionsTopic, 1, ctltest.OneObserver)
		require.NoError(c.T, sendAfterRestart(c, "first").Commit())
		c.Stop(4)
		sendAfterRestart(c, uncommitted)
		c.Kill(1, 2, 3)
		c.Start(4)
		runElect(c, exit.Done, "--fenced")
		require.NoError(c.T, sendAfterRestart(c, "new").Commit())
		c.Kill(4)
		c.Start(1)
		crash()
		c.Start(4)

		c.Try(c.T.Context(), "elect", "--fenced") // it fails if broker 4 has stopped to keep its records

		requireStillUncommitted(c)
	})
}

func TestRestoredRecordsAreNotCommittedByALaterTransaction(t *testing.T) {
	onMinimalClusters(t, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.CreateTopic(fakekafka.TransactionsTopic, 1, []int32{2, 3, 5})
		require.NoError(c.T, sendAfterRestart(c, "first").Commit())
		c.Stop(4, 5)
		sendAfterRestart(c, uncommitted)
		c.Kill(1, 2, 3)
		c.Start(4, 5)
		runElect(c, exit.Done, "--fenced")
		c.Start(2, 3)
		c.Run(exit.Done, "elect --restore")
		require.NoError(c.T, sendAfterRestart(c, "new").Commit())
		c.Start(1)
		c.Stop(4, 3, 2)
		runElect(c, exit.Failed, "--fenced orders") // the coordinator rejects writes
		c.Start(2, 3, 4)

		runElect(c, exit.Done, "")

		requireStillUncommitted(c)
	})
}

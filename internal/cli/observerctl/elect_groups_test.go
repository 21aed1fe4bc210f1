package observerctl_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/group"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/test/fakekafka"
	"observer-patch/test/framework/ctltest"
)

// loseWhatAMemberHasRead returns a member of the group billing that has committed offset 5 of orders, and read up to 8.
// Only the observer is left, whose logs end at 5.
func loseWhatAMemberHasRead(c *ctltest.Incident) *fakekafka.Consumer {
	c.CreateTopic(fakekafka.OffsetsTopic, 1, ctltest.OneObserver)
	member := c.NewConsumer(billingOnOrders)
	member.Poll()
	require.NoError(c.T, member.Commit())
	c.PauseTopics(4, "orders")
	c.Write("orders", 3)
	member.Poll()
	c.Kill(1, 2, 3)
	c.Resume(4)
	return member
}

var billingOnOrders = fakekafka.ConsumerSpec{
	Group: "billing", Topics: []string{"orders"}, Earliest: true, NoEpochs: true,
}

func TestAMemberThatHasReadBeyondItsCommitMustLeave(t *testing.T) {
	tests := map[string]func(c *ctltest.Incident){
		"its topic was elected without the coordinator": func(c *ctltest.Incident) {
			runElect(c, exit.Failed, "--fenced orders")
			require.Equal(c.T, []string{"billing"}, runElect(c, exit.Failed, "--fenced").Failed)
		},
		"Kafka elects its topic": func(c *ctltest.Incident) {
			c.SetTopicConfig("orders", "unclean.leader.election.enable", "true")
			runElect(c, exit.Failed, "--fenced")
			c.Stop(4) // stands for the controller's periodic unclean election
			c.Start(4)
		},
	}
	for name, electWithMember := range tests {
		t.Run(name, func(t *testing.T) {
			onMinimalClusters(t, ctltest.OneObserver, func(c *ctltest.Incident) {
				member := loseWhatAMemberHasRead(c)
				electWithMember(c)
				require.NoError(c.T, member.Commit())
				member.Close()

				runElect(c, exit.Done, "--fenced")

				require.EqualValues(c.T, 5, c.CommittedOffset("billing", "orders", 0))
			})
		})
	}
}

// A commit below the start of the log would send the group to auto.offset.reset.
func TestARewindStopsAtTheStartOfTheLog(t *testing.T) {
	t.Run("elect", func(t *testing.T) {
		onMinimalClusters(t, ctltest.OneObserver, func(c *ctltest.Incident) {
			c.Diverge()
			c.CreateTopic(fakekafka.OffsetsTopic, 1, ctltest.OneObserver)
			require.NoError(c.T, c.CommitOffset("billing", "orders", 0, 4, -1))
			c.ExpireOn("orders", 3, 4)
			c.Stop(1, 2, 3)

			planned := runElect(c, exit.Done, "--fenced --dry-run").Rewinds

			require.Equal(c.T, planned, runElect(c, exit.Done, "--fenced").Rewinds)
			require.EqualValues(c.T, 3, c.CommittedOffset("billing", "orders", 0))
		})
	})
	t.Run("accept-loss", func(t *testing.T) {
		onMinimalClusters(t, ctltest.OneObserver, func(c *ctltest.Incident) {
			loseReadRecords(c)
			c.ExpireOn("orders", 3, 1, 2, 3)

			runAcceptLoss(c, exit.Done, "")

			require.EqualValues(c.T, 3, c.CommittedOffset("billing", "orders", 0))
		})
	})
}

func TestThePlanPromisesNoRewindOfAGroupWithMembers(t *testing.T) {
	onMinimalClusters(t, ctltest.OneObserver, func(c *ctltest.Incident) {
		readLostRecords(c)
		c.Kill(1, 2, 3)
		c.Resume(4)
		runElect(c, exit.Failed, "--fenced orders")
		c.Start(1, 2, 3)

		planned := runElect(c, exit.Done, "--dry-run").Rewinds

		require.Equal(c.T, planned, runElect(c, exit.Failed, "").Rewinds)
		require.Equal(c.T, group.ErrHasMembers.Error(), planned[0].Problem)
	})
}

func TestThePlanCountsNoAbortedCommit(t *testing.T) {
	type end = func(*fakekafka.Producer) error
	for rewinds, finish := range []end{(*fakekafka.Producer).Abort, (*fakekafka.Producer).Commit} {
		onMinimalClusters(t, ctltest.OneObserver, func(c *ctltest.Incident) {
			c.CreateTopic(fakekafka.OffsetsTopic, 1, ctltest.OneObserver)
			c.CreateTopic(fakekafka.TransactionsTopic, 1, ctltest.OneObserver)
			require.NoError(c.T, c.CommitOffset("billing", "orders", 0, 3, -1))
			c.PauseTopics(4, "orders")
			c.Write("orders", 3)
			producer := c.NewProducer(fakekafka.ProducerSpec{TransactionalID: "transfers"})
			require.NoError(c.T, producer.SendOffset("billing", "orders", 0, 8))
			require.NoError(c.T, finish(producer))
			c.Kill(1, 2, 3)
			c.Resume(4)

			require.Len(c.T, runElect(c, exit.Done, "--fenced --dry-run").Rewinds, rewinds)
		})
	}
}

func TestAGroupThatHasReadNewRecordsNeedNotStopForALaterRun(t *testing.T) {
	onMinimalClusters(t, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.CreateTopic(fakekafka.OffsetsTopic, 1, ctltest.OneObserver)
		c.CreateTopic(fakekafka.TransactionsTopic, 1, ctltest.OneObserver)
		c.Kill(1, 2, 3)
		runElect(c, exit.Failed, "--fenced orders "+fakekafka.OffsetsTopic)
		member := c.NewConsumer(fakekafka.ConsumerSpec{Group: "billing", Topics: []string{"orders"}, Earliest: true})
		c.Write("orders", 2)
		member.Poll()
		require.NoError(c.T, member.Commit())

		runElect(c, exit.Done, "--fenced")
	})
}

// The brokers that have to stop for the restore leave the coordinator below min.insync.replicas.
func TestARestoreRewindsGroupsWhoseCoordinatorRejectsWrites(t *testing.T) {
	for name, test := range map[string]struct {
		coordinators []int32
		promotion    string
	}{
		"a promoted observer leads it": {ctltest.OneObserver, "under-min-isr"},
		"a full replica leads it":      {[]int32{1, 2, 5, 4}, "none"},
	} {
		t.Run(name, func(t *testing.T) {
			onMinimalClusters(t, ctltest.OneObserver, func(c *ctltest.Incident) {
				c.SetDefault("observer.broker.ids", "4")
				c.Diverge()
				c.SetDefault("observer.promotion", test.promotion)
				c.CreateTopic(fakekafka.OffsetsTopic, 1, test.coordinators)
				require.NoError(c.T, c.CommitOffset("billing", "orders", 0, 4, -1))
				for _, broker := range []int32{3, 2, 1} {
					c.Stop(broker)
					time.Sleep(time.Minute)
				}

				require.Empty(c.T, runElect(c, exit.Done, "--fenced orders").Withheld)

				require.EqualValues(c.T, 2, c.CommittedOffset("billing", "orders", 0))
				c.Start(1, 2, 3)
				obeyStatus(c, func() {})
				require.NotContains(c.T, c.TopicConfigs(fakekafka.OffsetsTopic), kafka.MinISRKey)
			})
		})
	}
}

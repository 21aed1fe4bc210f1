package observerctl_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/test/fakekafka"
	"observer-patch/test/framework/ctltest"
	"observer-patch/test/framework/segment"
)

// loseFrom lets the full replicas of a topic's first partition lose their records from an offset on.
func loseFrom(c *ctltest.Incident, topic string, offset int64) {
	c.Kill(1, 2, 3)
	for _, broker := range []int32{1, 2, 3} {
		c.Truncate(topic, 0, broker, offset)
	}
	c.Start(1, 2, 3)
}

func TestAcceptLossWaitsForAMemberThatHasReadBeyondItsCommit(t *testing.T) {
	onMinimalClusters(t, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.CreateTopic(fakekafka.OffsetsTopic, 1, ctltest.OneObserver)
		require.NoError(c.T, c.CommitOffset("billing", "orders", 0, 2, -1))
		member := c.NewConsumer(billingOnOrders)
		member.Poll()
		loseFrom(c, "orders", 2)

		require.Equal(c.T, []string{"billing"}, runAcceptLoss(c, exit.Failed, "").Failed)

		require.NoError(c.T, member.Commit())
		member.Close()
		runAcceptLoss(c, exit.Done, "")
		require.EqualValues(c.T, 2, c.CommittedOffset("billing", "orders", 0))
	})
}

func TestAcceptLossRewindsBelowTheStartOfTheStoppedReplica(t *testing.T) {
	onMinimalClusters(t, ctltest.OneObserver, func(c *ctltest.Incident) {
		loseReadRecords(c)
		c.ExpireOn("orders", 4, 4)

		runAcceptLoss(c, exit.Done, "")

		require.EqualValues(c.T, 2, c.CommittedOffset("billing", "orders", 0))
	})
}

func TestAGroupThatHasLostCommitsSkipsNothing(t *testing.T) {
	for name, test := range map[string]struct {
		kept, lost, later []int64
		want              int64
	}{
		"its only commits":         {lost: []int64{2, 3}, want: 0},
		"progress":                 {kept: []int64{1}, lost: []int64{3}, want: 1},
		"a commit after that loss": {lost: []int64{2}, later: []int64{4}, want: 4},
	} {
		t.Run(name, func(t *testing.T) {
			onMinimalClusters(t, ctltest.OneObserver, func(c *ctltest.Incident) {
				commit := func(offsets []int64) {
					for _, offset := range offsets {
						require.NoError(c.T, c.CommitOffset("billing", "orders", 0, offset, -1))
					}
				}
				c.CreateTopic(fakekafka.OffsetsTopic, 1, ctltest.OneObserver)
				require.NoError(c.T, c.CommitOffset("other", "orders", 0, 1, -1))
				commit(test.kept)
				end := c.LogEnd(fakekafka.OffsetsTopic, 0, 1)
				commit(test.lost)
				loseFrom(c, fakekafka.OffsetsTopic, end)
				commit(test.later)
				planned := runAcceptLoss(c, exit.Done, "--dry-run").Rewinds

				require.Equal(c.T, planned, runAcceptLoss(c, exit.Done, "").Rewinds)

				require.Equal(c.T, test.want, c.CommittedOffset("billing", "orders", 0))
			})
		})
	}
}

func TestAcceptLossWaitsForAPartitionInWhichATransactionMayHang(t *testing.T) {
	onMinimalClusters(t, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.SetDefault("observer.broker.ids", "4")
		c.CreateTopic(fakekafka.TransactionsTopic, 1, ctltest.OneObserver)
		c.CreateTopic("payments", 1, []int32{5})
		c.SetTopicConfig("payments", kafka.MinISRKey, "1")
		producer := c.NewProducer(fakekafka.ProducerSpec{TransactionalID: "transfers"})
		require.NoError(c.T, producer.Send("orders", 0, segment.Record{Value: "committed"}))
		require.NoError(c.T, producer.Commit())
		end := c.LogEnd(fakekafka.TransactionsTopic, 0, 1)
		require.NoError(c.T, producer.Send("payments", 0, segment.Record{Value: "open"}))
		c.Stop(5)
		loseFrom(c, fakekafka.TransactionsTopic, end)

		c.RunReadOnly(exit.Refused, "accept-loss")

		c.Start(5)
		runAcceptLoss(c, exit.Done, "")
		_, isBlocked, err := c.ReadCommitted("payments", 0)
		require.NoError(c.T, err)
		require.False(c.T, isBlocked)
	})
}

func TestStatusLeadsToAcceptLossIfTheCoordinatorRejectsWrites(t *testing.T) {
	tests := map[string]func(c *ctltest.Incident){
		"a full replica leads": func(c *ctltest.Incident) {
			c.Stop(2, 3)
			c.Kill(1)
			c.Truncate("orders", 0, 1, 2)
			c.Start(1)
		},
		"an observer leads": func(c *ctltest.Incident) {
			c.SetDefault("observer.promotion", "under-min-isr")
			for _, broker := range []int32{3, 2, 1} {
				c.Stop(broker)
				time.Sleep(2 * time.Minute)
			}
			leader := c.Partition("orders", 0).Leader
			other := 4 + 5 - leader
			c.Stop(other)
			c.Kill(leader)
			c.Truncate("orders", 0, leader, 2)
			c.Start(leader)
			c.Start(other)
		},
	}
	for name, lose := range tests {
		t.Run(name, func(t *testing.T) {
			ctltest.WithIncident(t, minimalSpecs[0], 1, ctltest.TwoObservers, func(c *ctltest.Incident) {
				c.CreateTopic(fakekafka.OffsetsTopic, 1, ctltest.OneObserver)
				require.NoError(t, c.CommitOffset("billing", "orders", 0, 5, -1))
				lose(c)
				time.Sleep(time.Minute)
				c.RunReadOnly(exit.Refused, "accept-loss")

				alternatives := c.Status(exit.Failed).Advice
				accepting := slices.IndexFunc(alternatives, func(p advice.Procedure) bool { return p.Goal == advice.AcceptLoss })
				require.NotEqual(t, -1, accepting)
				for _, step := range alternatives[accepting].Steps {
					c.Perform(step)
				}

				require.EqualValues(t, 2, c.CommittedOffset("billing", "orders", 0))
			})
		})
	}
}

func TestStatusAdvisesNoPromotionThatLeavesTheCoordinatorFailing(t *testing.T) {
	onMinimalClusters(t, ctltest.TwoObservers, func(c *ctltest.Incident) {
		c.CreateTopic(fakekafka.OffsetsTopic, 1, []int32{1, 2, 3})
		c.Stop(2, 3)
		c.Kill(1)
		c.Truncate("orders", 0, 1, 2)
		c.Start(1)

		for _, alternative := range c.Status(exit.Failed).Advice {
			require.NotEqual(c.T, advice.AcceptLoss, alternative.Goal)
		}
	})
}

// The coordinator rejects writes until its replicas have resumed, and thereby deleted the group's only commit.
func TestAcceptLossRemembersALostCommitIfItIsKilledAtAnyRequest(t *testing.T) {
	for requests, wasKilled := 0, true; wasKilled && !t.Failed(); requests++ {
		ctltest.WithIncident(t, minimalSpecs[0], 1, ctltest.OneObserver, func(c *ctltest.Incident) {
			c.CreateTopic(fakekafka.OffsetsTopic, 1, ctltest.OneObserver)
			require.NoError(t, c.CommitOffset("other", "orders", 0, 1, -1))
			end := c.LogEnd(fakekafka.OffsetsTopic, 0, 1)
			require.NoError(t, c.CommitOffset("billing", "orders", 0, 2, -1))
			c.Kill(2, 3)
			c.Kill(1)
			c.Truncate(fakekafka.OffsetsTopic, 0, 1, end)
			c.Start(1, 2, 3)

			wasKilled = killAfter(c, requests, "accept-loss")
			runAcceptLoss(c, exit.Done, "")

			require.EqualValues(t, 0, c.CommittedOffset("billing", "orders", 0), "after %d requests", requests)
			c.Run(exit.Done, "status")
		})
	}
}

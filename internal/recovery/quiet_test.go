package recovery_test

import (
	"testing"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cluster/group"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/recovery"
	"observer-patch/internal/recovery/failover"
	"observer-patch/test/fakekafka"
)

// withQuietTopics adds the topics "empty" and "quiet". The second has three records from offset 2 on, in which no group
// has a commit.
func withQuietTopics(t *testing.T, test func(c *sites)) {
	withSites(t, func(c *sites) {
		c.CreateTopic("empty", 1, []int32{1, 2, 3, 4})
		c.CreateTopic("quiet", 1, []int32{1, 2, 3, 4})
		c.Write("quiet", 5)
		c.DeleteRecords("quiet", 2)
		test(c)
	})
}

func (c *sites) joinQuietTopics(spec fakekafka.ConsumerSpec) *fakekafka.Consumer {
	spec.Topics, spec.CommitsOnlyRead = []string{orders, "empty", "quiet"}, true
	consumer := c.NewConsumer(spec)
	consumer.Poll()
	return consumer
}

func TestAGroupSkipsNothingWhereItHasNoCommit(t *testing.T) {
	for name, consumerProtocol := range map[string]bool{"classic": false, "consumer": true} {
		t.Run(name, func(t *testing.T) {
			withQuietTopics(t, func(c *sites) {
				consumer := c.joinQuietTopics(fakekafka.ConsumerSpec{Group: "billing", ConsumerProtocol: consumerProtocol})
				c.write(1)
				consumer.Poll()
				require.NoError(c.t, consumer.Commit())
				c.killEast()

				retained := func(changes []group.Change) int64 {
					return lo.SumBy(changes, func(c group.Change) int64 { return c.Retained })
				}
				dryRun := failover.Options{Options: recovery.Options{DryRun: true}, Fenced: true}
				assert.EqualValues(c.t, 3, retained(c.run(toWest(dryRun)).Groups))

				result := c.run(toWest(fenced))
				written := append(c.Write("empty", 2), c.Write("quiet", 2)...)

				assert.Subset(c.t, recordsOf(consumer.Poll()), written)
				assert.Empty(c.t, result.UnprotectedGroups)
				assert.EqualValues(c.t, 3, retained(result.Groups))
				assert.Equal(c.t, map[string]int64{"billing": 3}, c.report().Replayed)
				for _, event := range c.events {
					if proposal, isProposal := event.(failover.Proposal); isProposal {
						assert.EqualValues(c.t, 3, retained(proposal.Groups.Offsets))
					}
				}
			})
		})
	}
}

func TestAGroupWithoutAnyCommitIsOnlyNamed(t *testing.T) {
	withQuietTopics(t, func(c *sites) {
		c.joinQuietTopics(fakekafka.ConsumerSpec{Group: "billing"})
		c.killEast()

		dryRun := failover.Options{Options: recovery.Options{DryRun: true}, Fenced: true}
		assert.Equal(c.t, []string{"billing"}, c.run(toWest(dryRun)).UnprotectedGroups)
		assert.Equal(c.t, []string{"billing"}, c.run(toWest(fenced)).UnprotectedGroups)
		assert.EqualValues(c.t, -1, c.CommittedOffset("billing", "quiet", 0))
	})
}

// The same records survive if the coordinator has lost the only member that reads the topic, so the group is named.
func TestATopicThatARunningGroupHasLeftGetsNoCommit(t *testing.T) {
	withSites(t, func(c *sites) {
		c.CreateTopic("former", 2, []int32{1, 2, 3, 4})
		c.Write("former", 5)
		require.NoError(c.t, c.CommitOffset("billing", "former", 0, 5, -1))
		c.NewConsumer(fakekafka.ConsumerSpec{Group: "billing", Topics: []string{orders}}).Poll()
		c.killEast()

		dryRun := failover.Options{Options: recovery.Options{DryRun: true}, Fenced: true}
		for _, change := range c.run(toWest(dryRun)).Groups {
			assert.NotEqual(c.t, kafka.PartitionID{Topic: "former", Partition: 1}, change.PartitionID)
		}
		assert.Equal(c.t, []string{"billing"}, c.run(toWest(fenced)).UnprotectedGroups)

		assert.EqualValues(c.t, -1, c.CommittedOffset("billing", "former", 1))
		assert.EqualValues(c.t, 0, c.CommittedOffset("billing", orders, 0))
	})
}

// Such a group is repaired in two passes, and its members are gone after the first.
func TestAGroupThatWaitsForATransactionKeepsItsSubscription(t *testing.T) {
	withQuietTopics(t, func(c *sites) {
		c.CreateTopic("former", 2, []int32{1, 2, 3, 4})
		require.NoError(c.t, c.CommitOffset("billing", "former", 0, 0, -1))
		c.joinQuietTopics(fakekafka.ConsumerSpec{Group: "billing"})
		producer := c.NewProducer(fakekafka.ProducerSpec{TransactionalID: "etl"})
		require.NoError(c.t, producer.SendOffset("billing", orders, 0, 1))
		c.killEast()

		c.run(toWest(fenced))

		assert.EqualValues(c.t, 0, c.CommittedOffset("billing", orders, 0), "its only commit was aborted")
		assert.EqualValues(c.t, 0, c.CommittedOffset("billing", "empty", 0))
		assert.EqualValues(c.t, -1, c.CommittedOffset("billing", "former", 1))
	})
}

func TestAGroupWhoseOnlyCommitIsAbortedIsNamed(t *testing.T) {
	withSites(t, func(c *sites) {
		c.NewConsumer(fakekafka.ConsumerSpec{Group: "etl", Topics: []string{orders}, CommitsOnlyRead: true}).Poll()
		producer := c.NewProducer(fakekafka.ProducerSpec{TransactionalID: "etl"})
		require.NoError(c.t, producer.SendOffset("etl", orders, 0, 1))
		c.killEast()

		assert.Equal(c.t, []string{"etl"}, c.run(toWest(fenced)).UnprotectedGroups)
	})
}

// Only the input is elected, so the transaction stays open. It may still be aborted.
func TestAGroupWhoseFirstCommitIsUndecidedIsNamed(t *testing.T) {
	withSites(t, func(c *sites) {
		c.leadFrom(2, fakekafka.OffsetsTopic, fakekafka.TransactionsTopic)
		c.leadFrom(1, orders)
		c.Write(orders, 1)
		c.NewConsumer(fakekafka.ConsumerSpec{Group: "etl", Topics: []string{orders}, CommitsOnlyRead: true}).Poll()
		producer := c.NewProducer(fakekafka.ProducerSpec{TransactionalID: "etl"})
		require.NoError(c.t, producer.SendOffset("etl", orders, 0, 1))
		c.Kill(1)

		assert.Equal(c.t, []string{"etl"}, c.run(elect(fenced)).UnprotectedGroups)
	})
}

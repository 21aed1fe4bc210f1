package recovery_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/recovery/state"
	"observer-patch/test/fakekafka"
	"observer-patch/test/framework/segment"
)

func TestAnotherTransactionDecidesNoLostOne(t *testing.T) {
	const coordinators = fakekafka.TransactionsTopic
	spec := fakekafka.ProducerSpec{TransactionalID: "payments", V2: true}
	open := segment.Record{Value: "never committed"}

	// openAndForget leaves a transaction open, and cuts the power of the brokers before its coordinator has flushed.
	openAndForget := func(c *sites, brokers ...int32) {
		end := c.LogEnd(coordinators, 0, brokers[0])
		require.NoError(c.t, c.NewProducer(spec).Send(orders, 0, open))
		c.Kill(brokers...)
		for _, broker := range brokers {
			c.Truncate(coordinators, 0, broker, end)
		}
		c.Resume(1, 2, 3, 4)
	}
	loseACommit := func(c *sites) {
		c.failOverLosing(func() { c.publish(c.NewProducer(spec), "in the same epoch") }, orders, coordinators)
		c.Start(east...)
		c.run(secure)
		c.Pause(east...)
	}

	tests := []struct {
		name      string
		incidents func(c *sites)
	}{
		{
			name: "the records turn up after the recovery",
			incidents: func(c *sites) {
				c.lagOn(orders, coordinators)
				openAndForget(c, east...)
				c.run(toWest(fenced))
				c.publish(c.NewProducer(spec), "in the same epoch")
				c.run(writeOff)

				closed := kafka.ConfigUpdates{"observer.note.recovery.0": nil, "observer.note.failovers.0": nil}
				require.NoError(c.t, kafka.NewClient(c.Cluster).UpdateObservers(c.t.Context(), closed))
				c.Start(east...)
			},
		},
		{
			name: "a power loss without a failover",
			incidents: func(c *sites) {
				end := c.LogEnd(orders, 0, 1)
				c.lagOn(coordinators)
				openAndForget(c, east...)
				c.Truncate(orders, 0, 1, end)
				c.Truncate(orders, 0, 2, end)
				c.Start(east...)
				c.publish(c.NewProducer(spec), "in the same epoch")
			},
		},
		{
			name: "an earlier incident has taken a commit",
			incidents: func(c *sites) {
				loseACommit(c)
				require.NoError(c.t, c.NewProducer(spec).Send(orders, 0, open))
				c.loseInWest()
			},
		},
		{
			name: "only the earlier incident's coordinator has left records",
			incidents: func(c *sites) {
				loseACommit(c)
				openAndForget(c, 3, 4)
				c.loseInWest()
			},
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			withSites(t, func(c *sites) {
				c.publish(c.NewProducer(spec), "first")
				test.incidents(c)

				c.run(secure)
				assert.Equal(c.t, state.Undecided, c.row(orders).Decision)

				c.run(salvage)
				row := c.row(orders)
				assert.NotContains(c.t, c.committed(), open)
				assert.Equal(c.t, unknown, row.Loss)
				assert.Contains(c.t, row.Actions, state.Action{Kind: state.CheckTransactions})
				assert.NotEmpty(c.t, row.Locations, "the export keeps the record")
				assert.Empty(c.t, c.status().Undecided)
			})
		})
	}
}

func TestATransactionThatIsAbortedInDoubtIsKept(t *testing.T) {
	withSites(t, func(c *sites) {
		producer := c.NewProducer(fakekafka.ProducerSpec{TransactionalID: "payments"})
		c.publish(producer, "within the same second")
		require.NoError(c.t, producer.Send(orders, 0, segment.Record{Value: "committed"}))
		c.failOverLosing(func() { require.NoError(c.t, producer.Commit()) }, orders)

		c.run(writeOff)

		row := c.row(orders)
		assert.Equal(c.t, unknown, row.Loss)
		assert.Contains(c.t, row.Actions, state.Action{Kind: state.CheckTransactions})
		assert.NotEmpty(c.t, row.Locations, "the export keeps the record")
	})
}

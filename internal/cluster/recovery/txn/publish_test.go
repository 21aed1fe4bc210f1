package txn_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"observer-patch/internal/cluster/recovery/txn"
	"observer-patch/test/fakekafka"
	"observer-patch/test/framework/segment"
)

// If an abort marker is lost, the producer's next commit would publish the aborted records, that is, make them
// visible. FindPublishers finds such producers, and fencing them makes the coordinator write the abort marker again.
func TestALiveCoordinatorWritesTheLostAbortMarker(t *testing.T) {
	tests := []struct {
		name string
		// fences is the number of calls to Fence with the same input. The first call increments the producer epoch, so a
		// second call uses an outdated epoch.
		fences int
	}{
		{name: "the producer is fenced in its current epoch", fences: 1},
		{name: "the producer is fenced again with an outdated epoch", fences: 2},
	}
	for _, test := range tests {
		run(t, test.name, func(c *cluster) {
			loseAbortMarker(c)
			publishers, err := c.search().FindPublishers(c.t.Context(), c.find())
			require.NoError(c.t, err)

			for range test.fences {
				c.fence(publishers)
			}

			assert.Empty(c.t, c.visible())
			assert.ErrorIs(c.t, c.producer.Send("orders", 0, segment.Record{}), kerr.ProducerFenced)
		})
	}

	run(t, "the producer of a committed transaction is not fenced", func(c *cluster) {
		loseCommitMarker(c)

		publishers, err := c.search().FindPublishers(c.t.Context(), c.find())

		require.NoError(c.t, err)
		assert.Empty(c.t, publishers)
	})
}

// A commit marker publishes all open records of its producer ID.
func TestFindPublished(t *testing.T) {
	commits := func(c *cluster) { c.commit("b") }
	tests := []struct {
		name            string
		incident, then  func(*cluster)
		published, open int
	}{
		{name: "the next commit publishes aborted records", incident: loseAbortMarker, then: commits, published: 1},
		{name: "the records were committed anyway", incident: loseCommitMarker, then: commits},
		{
			name:     "an abort precedes the next commit",
			incident: loseAbortMarker,
			then: func(c *cluster) {
				c.abort("b")
				c.commit("c")
			},
		},
		{
			name:     "only another producer commits",
			incident: loseAbortMarker,
			then: func(c *cluster) {
				c.producer = c.NewProducer(fakekafka.ProducerSpec{TransactionalID: "other"})
				c.commit("b")
			},
			open: 1,
		},
		{name: "the partition is offline", incident: loseAbortMarker, then: func(c *cluster) { c.Kill(1) }, open: 1},
	}
	for _, test := range tests {
		run(t, test.name, func(c *cluster) {
			test.incident(c)
			watched := []txn.Transaction{c.find()[0].Transaction}
			test.then(c)

			published, open, err := c.search().FindPublished(c.t.Context(), watched)

			require.NoError(c.t, err)
			assert.Len(c.t, published, test.published)
			assert.Len(c.t, open, test.open)
		})
	}
}

func TestOpenAtEndOf(t *testing.T) {
	run(t, "a transaction that has ended under the next leader", func(c *cluster) {
		c.commit("earlier")
		c.send("first")
		loseAbortMarker(c)
		c.commit("later")

		open, err := c.search().OpenAtEndOf(c.t.Context(), orders, 0)

		require.NoError(c.t, err)
		require.Len(c.t, open, 1)
		assert.EqualValues(c.t, 2, open[0].FirstOffset)
	})
}

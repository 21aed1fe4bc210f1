package txn_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cluster/txn"
	"observer-patch/test/fakekafka"
)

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

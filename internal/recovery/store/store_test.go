package store_test

import (
	"testing"
	"testing/synctest"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/recovery/state"
	"observer-patch/internal/recovery/store"
	"observer-patch/test/fakekafka"
	"observer-patch/test/framework/kafkatest"
)

var orders = kafka.PartitionID{Topic: "orders"}

func openStore(t *testing.T, c *fakekafka.Cluster) *store.Store {
	client := kafka.NewClient(c)
	s, err := client.Inspect(t.Context())
	require.NoError(t, err)

	st, err := store.Open(client, s)
	require.NoError(t, err)
	return st
}

func TestStore(t *testing.T) {
	run := func(name string, test func(*testing.T, *fakekafka.Cluster)) {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := fakekafka.New(fakekafka.Spec{Racks: []string{"a", "b"}})
				c.CreateTopic("orders", 1, []int32{1, 2})
				test(t, c)
			})
		})
	}

	run("another machine resumes what was saved", func(t *testing.T, c *fakekafka.Cluster) {
		first := openStore(t, c)
		first.State.RequireRewind(orders, 100)
		first.Findings.WrittenOff = true
		first.Settled.Add(1, kafka.SavedRecords{PartitionID: orders, Epoch: 1, From: 100, Until: 105})
		c.Kill(2)
		require.NoError(t, first.Save(t.Context()))

		second := openStore(t, c)

		assert.Equal(t, lo.Must(first.State.Clone()), lo.Must(second.State.Clone()))
		assert.Equal(t, first.Findings, second.Findings)
		assert.Equal(t, first.Settled, second.Settled)
	})

	run("a recovery leaves only its report behind", func(t *testing.T, c *fakekafka.Cluster) {
		c.SetDefault(state.QuorumRecoveredKey, "2000-01-01T00:00:00Z")
		st := openStore(t, c)
		require.NoError(t, st.Save(t.Context()))

		require.NoError(t, st.Close(t.Context()))

		assert.Equal(t, []string{"observer.note.report.0"}, lo.Keys(c.Defaults()))
	})

	run("a later run takes over", func(t *testing.T, c *fakekafka.Cluster) {
		first := openStore(t, c)
		require.NoError(t, first.Save(t.Context()))
		second := openStore(t, c)

		require.NoError(t, second.Save(t.Context()))

		assert.ErrorIs(t, first.Save(t.Context()), store.ErrTakenOver)
	})

	run("a run at its prompt notices that another has finished", func(t *testing.T, c *fakekafka.Cluster) {
		waiting := openStore(t, c)
		require.NoError(t, openStore(t, c).Close(t.Context()))

		assert.ErrorIs(t, waiting.Save(t.Context()), store.ErrTakenOver)
	})
}

// ZooKeeper keeps all cluster defaults in one node of at most 1 MB (jute.maxbuffer).
func TestCheckForeseesTheLimitOfZooKeeper(t *testing.T) {
	s := kafkatest.Snapshot(t, "broker 1 east\n orders-0 replicas=1 isr=1\n zookeeper")
	st, err := store.Open(nil, s)
	require.NoError(t, err)
	record := func(open *state.State) { open.RequireRewind(orders, 100) }

	assert.NoError(t, st.Check(s, record, nil, 1000))
	assert.ErrorAs(t, st.Check(s, record, nil, 1<<20), new(*kafka.CapacityError))
	late, _ := st.Admission.LateRewinds()
	assert.Empty(t, late, "a check changes nothing")
}

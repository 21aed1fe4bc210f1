//go:build cluster

// Package compatibility tests the claims of docs/compatibility.md about Kafka Streams and Kafka Connect.
package compatibility

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// Brokers 1 to 4 are in a zone each, and 4 is the observer. The dedicated controller survives.
func TestLossOfTwoZones(t *testing.T) {
	f := newFixture(t)
	f.mustRun("demote", "4", "--yes")
	for _, topic := range []string{"payments", "balances", "lines"} {
		require.NoError(t, f.cluster.CreateTopic(t.Context(), topic, [][]int32{{1, 2, 3}, {2, 3, 1}, {3, 1, 2}}))
	}
	streams := startStreams(f)
	connect := startConnect(f)
	streams.awaitProgress(f)
	connect.awaitProgress(f)

	require.ElementsMatch(t, []string{
		"payments", "balances", "lines", "__consumer_offsets", "__transaction_state",
		"ledger-accounts-repartition", "ledger-accounts-changelog", "connect-configs", "connect-offsets", "connect-status",
	}, f.status(t).Protection.UnprotectedTopics)
	if *protect {
		f.mustRun("protect", "--all", "--yes")
		f.await("all partitions are protected", func(t *assert.CollectT) {
			report := f.status(t)
			require.Equal(t, report.Partitions, report.Protection.Protected)
		})
	} else {
		f.mustRun("protect", "payments", "balances", "lines", "--yes")
	}
	f.mustRun("auto", "on", "--yes")
	streams.awaitProgress(f)
	connect.awaitProgress(f)

	require.NoError(t, f.cluster.Node(1).Kill())
	require.NoError(t, f.cluster.Node(2).Kill())
	f.logf("killed brokers 1 and 2")

	f.parallel("Streams", func(f fixture) {
		streams.awaitProgress(f)
		streams.restartWithoutState(f)
		streams.verify(f)
	})
	f.parallel("Connect", func(f fixture) {
		connect.addSourceWithNewTopic(f)
		connect.awaitProgress(f)
		connect.restart(f)
		connect.verify(f)
	})
}

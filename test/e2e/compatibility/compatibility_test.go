// Package compatibility tests the claims of docs/compatibility.md about Kafka Streams and Kafka Connect.
package compatibility

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/localkafka"
	"observer-patch/test/framework"
	"observer-patch/test/framework/tier"
)

// Brokers 1 to 4 are in a rack each, and 4 is the observer. The dedicated controller survives.
func TestLossOfTwoRacks(t *testing.T) {
	tier.Long(t)
	f := framework.Start(t, localkafka.Spec{Brokers: 4, Properties: map[string]string{"default.replication.factor": "3"}})
	f.Command(exit.Done, "demote", "4", "--yes")
	for _, topic := range []string{"payments", "balances", "lines"} {
		f.CreatePartitions(topic, [][]int32{{1, 2, 3}, {2, 3, 1}, {3, 1, 2}})
	}
	streams := startStreams(f)
	connect := startConnect(f)
	streams.awaitProgress(f)
	connect.awaitProgress(f)

	require.ElementsMatch(t, []string{
		"payments", "balances", "lines", "__consumer_offsets", "__transaction_state",
		"ledger-accounts-repartition", "ledger-accounts-changelog", "connect-configs", "connect-offsets", "connect-status",
	}, protection(t, f).Protection.UnprotectedTopics)
	if *protect {
		f.Command(exit.Done, "protect", "--all", "--yes")
		f.Await("all partitions are protected", func(t *assert.CollectT) {
			report := protection(t, f)
			require.Equal(t, report.Partitions, report.Protection.Protected)
		})
	} else {
		f.Command(exit.Done, "protect", "payments", "balances", "lines", "--yes")
	}
	f.Command(exit.Done, "auto", "on", "--yes")
	streams.awaitProgress(f)
	connect.awaitProgress(f)

	f.Kill(1, 2)

	f.Subtest("Streams", func(f framework.Fixture) {
		f.Parallel()
		streams.awaitProgress(f)
		streams.restartWithoutState(f)
		streams.verify(f)
	})
	f.Subtest("Connect", func(f framework.Fixture) {
		f.Parallel()
		connect.addSourceWithNewTopic(f)
		connect.awaitProgress(f)
		connect.restart(f)
		connect.verify(f)
	})
}

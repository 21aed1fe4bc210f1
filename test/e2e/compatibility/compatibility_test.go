// Package compatibility tests the claims of docs/reference/configuration.md about Kafka Streams and Kafka Connect.
package compatibility

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/test/framework"
	"observer-patch/test/framework/localtest"
	"observer-patch/test/framework/tier"
)

// internalTopics are created with three replicas once the applications run.
var internalTopics = []string{
	"__consumer_offsets", "__transaction_state", "ledger-accounts-repartition", "ledger-accounts-changelog",
	"connect-configs", "connect-offsets", "connect-status",
}

// startWatch starts 'observerctl watch'. Nothing else in this test adds observers to topics.
func startWatch(f framework.Fixture) {
	args := []string{
		"watch", "--protect", "--state-dir", path(f, "watch"), "--listen", "127.0.0.1:0",
		"--bootstrap-server", f.Bootstrap(),
	}
	if !*protect {
		args = append(args, "--ignore-topic", strings.Join(internalTopics, ","))
	}
	framework.StartDaemon(f, framework.Observerctl(f), args...)
}

// TestLossOfTwoRacks checks that a Streams application and a Connect worker keep working when two racks fail. Brokers 1
// to 4 are each in their own rack, and 4 is the observer. The dedicated controller survives.
func TestLossOfTwoRacks(t *testing.T) {
	tier.Shard(t, "integrations")
	f := framework.StartMinimal(t, localtest.Spec{
		Brokers:    4,
		Properties: map[string]string{"default.replication.factor": "3"},
	})
	f.Command(exit.Done, "demote", "4", "--yes")
	for _, topic := range []string{"payments", "balances", "lines"} {
		f.CreatePartitions(topic, [][]int32{{1, 2, 3}, {2, 3, 1}, {3, 1, 2}})
	}
	startWatch(f)
	streams := startStreams(f)
	connect := startConnect(f)
	streams.awaitProgress(f)
	connect.awaitProgress(f)

	f.Await("watch has protected the topics", func(t *assert.CollectT) {
		report := protection(t, f)
		if *protect {
			require.Equal(t, report.Partitions, report.Protection.Protected)
		} else {
			require.Equal(t, report.Partitions, report.Protection.Protected+report.Protection.Unprotected)
			require.ElementsMatch(t, internalTopics, report.Protection.UnprotectedTopics)
		}
	})
	for _, topic := range internalTopics {
		require.Equal(t, *protect, slices.Contains(f.Describe(t, 3, topic).Partitions[0].Replicas, 4), topic)
	}
	f.Command(exit.Done, "policy", "on", "--yes")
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
		connect.awaitProgress(f)
		connect.restart(f)
		// Before its restart, the worker can hang when it starts a source task, because its admin client has cached the lost
		// leaders (KAFKA-20673 and KAFKA-20064).
		connect.addSourceWithNewTopic(f)
		connect.verify(f)
	})
}

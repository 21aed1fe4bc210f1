package operate

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/status"
	"observer-patch/internal/localkafka"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework"
	"observer-patch/test/framework/tier"
)

// TestMinimalProfile runs observerctl against real brokers with the minimal profile of the patch. Commands that change
// the cluster must refuse, while status and lag still report. Package observerctl tests all commands on a simulation.
func TestMinimalProfile(t *testing.T) {
	tier.Shard(t, "operate")
	t.Run("kraft", func(t *testing.T) { operateMinimal(t, versions.KRaft) })
	t.Run("zk", func(t *testing.T) { operateMinimal(t, versions.ZK) })
}

func operateMinimal(t *testing.T, mode versions.Mode) {
	f := framework.StartMinimal(t, localkafka.Spec{
		Mode:       mode,
		Brokers:    2,
		Racks:      map[int32]string{1: "east", 2: "west"},
		Properties: map[string]string{"min.insync.replicas": "1"},
	}, 2)
	t.Chdir(t.TempDir())
	f.Create("orders", []int32{1, 2})
	f.AwaitISR("orders", 1)
	f.Write("orders", 10)
	f.AwaitReplicated(2, "orders", 0)

	requireOnlyLagWorks(f, status.Unknown, health.CaughtUp)

	f.Stop(1)
	f.AwaitLeader("orders", -1)
	// With ZooKeeper, a broker reports a dead leader as missing before the controller has changed the partition.
	f.Await("the controller has ended the leader's epoch", func(t *assert.CollectT) {
		require.Positive(t, f.Describe(t, 2, "orders").Partitions[0].LeaderEpoch)
	})
	requireOnlyLagWorks(f, status.Failing, health.Unknown)
}

func requireOnlyLagWorks(f framework.Fixture, verdict status.Severity, observer health.Condition) {
	defaults := f.Defaults(f, 2)
	partitions := f.Describe(f, 2, "orders").Partitions
	for _, line := range []string{
		"promote 2", "demote 2", "policy on", "protect --all", "drain 2", "switchover --to west --all",
		"failover --to west --rehearse", "failover --to west --fenced", "salvage",
	} {
		assert.Contains(f, f.Command(exit.Refused, strings.Fields(line+" --yes")...), "help minimal-profile")
	}
	assert.Equal(f, defaults, f.Defaults(f, 2))
	assert.Equal(f, partitions, f.Describe(f, 2, "orders").Partitions)

	f.Await("status and lag have read the cluster", func(t *assert.CollectT) {
		var report status.Report
		f.CommandJSON(t, &report, "status")
		assert.Zero(f, report.Protection.Protected)
		require.Equal(t, verdict, report.Verdict)
		require.Empty(t, report.Advice)

		var lags []status.ReplicaLag
		f.CommandJSON(t, &lags, "lag", "orders")
		require.Len(t, lags, 2)
		require.Equal(t, kafka.Known[int64](10), lags[1].LogEnd)
		require.Equal(t, observer, lags[1].Condition)
	})
}

package minimal

import (
	"testing"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/status"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework"
	"observer-patch/test/framework/localtest"
	"observer-patch/test/framework/tier"
)

// TestUpgradeWithInvalidSettings stores a bad value for each kind of key through stock nodes, and then installs the
// patch. Each node must start, as it does with stock jars. Broker 1 is also the controller.
func TestUpgradeWithInvalidSettings(t *testing.T) {
	tier.Shard(t, "promotion")
	inBothProfiles(t, func(t *testing.T, mode versions.Mode, start starter) {
		o := &operator{Fixture: start(localtest.Spec{
			Mode:     mode,
			Brokers:  2,
			Voters:   1,
			NodeJars: map[int32]string{1: framework.StockJars, 2: framework.StockJars},
		})}
		o.Create("orders", []int32{1, 2}, "min.insync.replicas=1")
		const policy = "observer.promotion"
		o.Set(policy, "on")
		o.Set("observer.broker.ids", "2;")
		others := []string{
			"racks", "count", "max.lag.ms", "lease.ms", "saved.max.bytes", "release.0", "topic.orders.promotion", "typo",
		}
		for _, key := range others {
			o.Set("observer."+key, "[99999999999999999999")
		}
		restart := func(id int32, jars string) {
			o.Stop(id)
			require.NoError(t, o.Cluster.SetClasspath(id, jars))
			o.Restart(id)
			o.AwaitISR("orders", 1, 2)
			o.Write("orders", 1)
		}

		restart(2, framework.StockJars)
		for _, id := range []int32{2, 1} {
			restart(id, "")
			require.Positive(t, o.LogLines(t, id, policy))
			o.awaitStatus(status.Degraded, "roles-ambiguous")
		}

		o.Command(exit.Done, "policy", "reset", "--invalid", "--yes")
		o.Command(exit.Done, "demote", "2", "--yes")
		o.AwaitISR("orders", 1)
	})
}

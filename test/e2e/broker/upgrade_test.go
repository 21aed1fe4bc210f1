package broker

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/localkafka"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework"
	"observer-patch/test/framework/localtest"
	"observer-patch/test/framework/tier"
)

// TestRollingUpgradeThroughTheProfiles upgrades a cluster under load from unpatched jars to the minimal profile of the
// patch, then to the full profile, and back. No record may be lost, and the observer must stay out of the ISR on
// patched jars. The test uses only Kafka's own requests, and stores the list while all nodes are unpatched.
func TestRollingUpgradeThroughTheProfiles(t *testing.T) {
	tier.Shard(t, "broker")
	t.Run("kraft", func(t *testing.T) { rollThroughProfiles(t, framework.Version, versions.KRaft) })
	t.Run("zk", func(t *testing.T) { rollThroughProfiles(t, framework.MinimalZooKeeperModeVersion, versions.ZK) })
}

func rollThroughProfiles(t *testing.T, version string, mode versions.Mode) {
	const observer = int32(3)
	f := framework.StartVersion(t, version, localtest.Spec{
		Mode:      mode,
		Brokers:   3,
		Classpath: framework.Stock(t, version).Stock,
		Jars: map[string][]string{
			"minimal": framework.PatchedWith(t, version, versions.Minimal).Patched,
			"full":    framework.Patched(t, version).Patched,
		},
		Properties: map[string]string{"min.insync.replicas": "1"},
	})
	require.NoError(f, f.Cluster.Configure(f.Context(), map[string]*string{"observer.broker.ids": new("3")}))
	f.Create("orders", []int32{1, 2, observer})
	f.AwaitISR("orders", 1, 2, observer)
	traffic := f.StartTraffic("orders", 100)

	nodes := f.Cluster.BrokerIDs()
	if mode == versions.KRaft {
		nodes = append(f.Cluster.ControllerIDs(), nodes...)
	}

	for _, jars := range []string{"minimal", "full", "minimal", framework.StockJars} {
		for _, node := range nodes {
			f.Stop(node)
			require.NoError(f, f.Cluster.SetClasspath(node, jars))
			f.Restart(node)
			f.AwaitPartitions("orders", "the full replicas are in sync", func(p localkafka.Partition) bool {
				return slices.Contains(p.ISR, 1) && slices.Contains(p.ISR, 2)
			})
			f.AwaitWrites(traffic, 20)
		}

		// The observer has just restarted, so even unpatched brokers keep it out of the ISR until it has caught up. Wait for
		// it to catch up before checking the ISR.
		acknowledged := traffic.Acknowledged.Load()
		f.Await("the observer has caught up", func(t *assert.CollectT) {
			require.NotEmpty(t, f.Replica(t, observer, "orders").From(acknowledged))
		})
		f.AwaitWrites(traffic, 20)
		if jars == framework.StockJars {
			f.AwaitISR("orders", 1, 2, observer)
		} else {
			f.AwaitISR("orders", 1, 2)
		}
		require.Equal(f, jars != framework.StockJars, len(f.ObserverState(1)) > 0, "both profiles report their state")
	}

	f.RequireAcknowledged("orders", traffic)
	f.Logf("%d records; the slowest took %v", traffic.Acknowledged.Load(), time.Duration(traffic.LongestWait.Load()))
	for _, broker := range []int32{2, observer} {
		f.AwaitReplicated(broker, "orders", 0)
	}
}

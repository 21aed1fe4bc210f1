package minimal

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/localkafka"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework"
	"observer-patch/test/framework/tier"
)

// TestStartWithAnInvalidList stores a typo through stock brokers, stops the whole cluster, and repairs it on patched
// ones. Broker 1 is started as the guide describes.
func TestStartWithAnInvalidList(t *testing.T) {
	tier.Shard(t, "by-hand")
	inBothModes(t, func(t *testing.T, mode versions.Mode) {
		f := framework.StartMinimal(t, localkafka.Spec{
			Mode:         mode,
			Brokers:      2,
			Voters:       1,
			NodeJars:     map[int32]string{1: framework.StockJars, 2: framework.StockJars},
			NodeJVMFlags: map[int32][]string{1: {"-Dobserver.force.start=true"}},
			NodeEnv:      map[int32][]string{1: {"KAFKA_OBSERVER_BROKER_IDS=2"}},
		})
		const key = "observer.broker.ids"
		f.Create("orders", []int32{1, 2}, "min.insync.replicas=1")
		f.Set(key, "2;")
		for _, id := range []int32{2, 1} {
			f.Stop(id)
			require.NoError(t, f.Cluster.SetClasspath(id, ""))
		}

		f.Restart(1)
		require.NoError(t, f.Cluster.Node(2).Start())
		f.Await("broker 2 has exited", func(t *assert.CollectT) { require.False(t, f.Cluster.Node(2).Running()) })
		require.Positive(t, f.LogLines(t, 2, key+"=2;"))

		f.Set(key, "2")
		f.Restart(2)
		f.Write("orders", 3)
		f.AwaitCommitted(2, "orders", 3)
		f.AwaitISR("orders", 1)
	})
}

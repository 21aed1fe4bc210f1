package broker

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/localkafka"
	"observer-patch/internal/upstream/release"
	"observer-patch/test/framework"
	"observer-patch/test/framework/tier"
)

// generation3 is a commit of this repository that has generation 3 of the patch.
const generation3 = "7c4dc38d9e6ea143f632e8d9e69ae4c1b60cc69b"

// TestUpgradeFromGeneration3 restarts one node after the other on the current patch, with a lease and a bound. The
// order gives old and new leaders both old and new followers.
func TestUpgradeFromGeneration3(t *testing.T) {
	tier.Long(t)
	const (
		old        = "old"
		controller = localkafka.FirstController
	)
	f := framework.Start(t, localkafka.Spec{
		Brokers:    4,
		Racks:      map[int32]string{1: "east", 2: "east", 3: "west", 4: "west"},
		Jars:       map[string][]string{old: framework.PatchedAt(t, generation3, framework.Release)},
		NodeJars:   map[int32]string{controller: old, 1: old, 2: old, 3: old, 4: old},
		Properties: map[string]string{"min.insync.replicas": "1"},
	})
	f.Set("observer.racks", "west")
	f.Set("observer.lease.ms", "9000")
	f.Set("observer.max.lag.ms", "10000")
	f.Create("orders", []int32{1, 2, 3, 4})
	traffic := f.StartTraffic("orders", 100)

	upgrade := func(node int32) {
		f.Stop(node)
		require.NoError(f, f.Cluster.SetClasspath(node, ""))
		f.Restart(node)
		f.AwaitISR("orders", 1, 2)
		f.AwaitWrites(traffic, 20)
	}

	upgrade(controller)

	for _, broker := range []int32{3, 1, 2, 4} {
		require.Equal(f, "3", f.ObserverState(broker)["generation"])
		assert.Contains(f, f.Command(exit.Refused, "policy", "--lease", "20s", "--yes"), "generation 3")
		assert.Contains(f, f.Command(exit.Refused, "policy", "--max-lag", "20s", "--yes"), "generation 3")
		assert.Contains(f, f.TryCommand("status").Output(), "generation 3")
		f.Await("the broker can restart", func(t *assert.CollectT) {
			result := f.TryCommand("status", "--can-restart", fmt.Sprint(broker))
			require.Equal(t, exit.Done, result.Code, result.Output())
		})

		upgrade(broker)
		require.Equal(f, fmt.Sprint(release.Generation), f.ObserverState(broker)["generation"])
	}

	f.RequireAcknowledged("orders", traffic)
	f.Logf("%d records; the slowest took %v", traffic.Acknowledged.Load(), time.Duration(traffic.LongestWait.Load()))
	for _, broker := range []int32{2, 3, 4} {
		f.AwaitReplicated(broker, "orders", 0)
	}

	f.Command(exit.Done, "policy", "--lease", "20s", "--max-lag", "20s", "--yes")
	assert.NotContains(f, f.Command(exit.Done, "status"), "generation 3")
}

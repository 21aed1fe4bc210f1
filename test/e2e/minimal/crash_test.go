package minimal

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework"
	"observer-patch/test/framework/tier"
)

// TestAFullDiskDoesNotEmptyALogAfterACrash starts the only replica while its recovery cannot write a producer snapshot.
func TestAFullDiskDoesNotEmptyALogAfterACrash(t *testing.T) {
	tier.Shard(t, "stopped")
	inBothModes(t, func(t *testing.T, mode versions.Mode) {
		const topic = "ledger"
		c := newGuardedCluster(framework.StartMinimal(t, guardedSpec(mode)))
		c.Create(topic, []int32{1}, "min.insync.replicas=1")
		acknowledged := c.commit(topic, 0, 20, 1)
		c.Kill(1)
		c.Converge()

		snapshot := filepath.Join(c.ReplicaDir(c, 1, topic), "00000000000000000020.snapshot")
		require.NoError(t, os.Symlink("/dev/full", snapshot))
		node := c.Cluster.Node(1)
		require.NoError(t, node.Start())
		c.Await("broker 1 exits, or truncates its log", func(t *assert.CollectT) {
			require.False(t, node.Running() && len(c.log(t, 1, topic)) == len(acknowledged))
		})
		require.Equal(t, acknowledged, c.log(t, 1, topic))

		require.NoError(t, os.Remove(snapshot))
		c.Restart(1)
		c.requireFollowing(topic, acknowledged, 1)
	})
}

// TestACrashAtTheEndOfAMoveKeepsTheLog kills the observer while it waits for the controller to confirm a move between
// log directories. The copy has all records, but its observer-committed is from before the last one.
func TestACrashAtTheEndOfAMoveKeepsTheLog(t *testing.T) {
	tier.Shard(t, "stopped")
	const topic = "ledger"
	spec := guardedSpec(versions.KRaft)
	spec.LogDirs = 2
	spec.Properties["broker.session.timeout.ms"] = "20000"
	c := newGuardedCluster(framework.StartMinimal(t, spec))
	c.Create(topic, []int32{1, 4}, "min.insync.replicas=1")
	client := c.Client()
	defer client.Close()
	commit := func(end int64) {
		require.NoError(t, c.Produce(client, topic, "key", 100))
		c.Await("the observer sees the commit", func(t *assert.CollectT) {
			require.Equal(t, end, c.HighWatermark(t, 4, topic))
		})
	}
	commit(1)

	controller := c.Cluster.Node(c.Cluster.ControllerIDs()[0])
	require.NoError(t, controller.Pause())
	source, target := c.StartMove(4, topic)
	inCopy := func(t require.TestingT, pattern string) []string {
		files, err := filepath.Glob(filepath.Join(target, topic+"-0.*-future", pattern))
		require.NoError(t, err)
		require.NotEmpty(t, files)
		return files
	}
	c.Await("the copy catches up", func(t *assert.CollectT) { inCopy(t, "observer-committed") })
	commit(2)
	acknowledged := c.log(c, 4, topic)
	c.Await("the copy has the last record", func(t *assert.CollectT) {
		require.Equal(t, acknowledged, framework.ReadBatches(t, inCopy(t, "*.log")...))
	})

	c.Kill(1, 4)
	require.NoError(t, controller.Resume())
	c.loseFrom(1, topic, 1)
	c.Converge()
	c.Restart(1, 4)
	c.requireKept(topic, acknowledged, 1, 4)
	require.Equal(t, source, filepath.Dir(c.ReplicaDir(c, 4, topic)))
	setAside := c.ObserverState(4)["old-copy."+topic+"-0"]
	require.Equal(t, target, filepath.Dir(setAside))
	require.Equal(t, acknowledged, framework.ReadBatches(t, filepath.Join(setAside, "00000000000000000000.log")))
}

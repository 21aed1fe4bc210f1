package framework

import (
	"fmt"
	"path/filepath"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
)

// ReplicaDir returns the directory of a broker's replica of partition 0 of a topic, in any of its log directories.
func (f Fixture) ReplicaDir(t require.TestingT, broker int32, topic string) string {
	dir, err := f.Cluster.Node(broker).PartitionDir(topic, 0)
	require.NoError(t, err)
	return dir
}

// Segments returns the paths of the segments in [Fixture.ReplicaDir], in order.
func (f Fixture) Segments(t require.TestingT, broker int32, topic string) []string {
	files, err := filepath.Glob(filepath.Join(f.ReplicaDir(t, broker, topic), "*.log"))
	require.NoError(t, err)
	return files
}

// MoveToOtherLogDir moves a broker's replica of partition 0 of a topic to another log directory (KIP-113), and waits
// until the copy has replaced the original. It requires Spec.LogDirs.
func (f Fixture) MoveToOtherLogDir(broker int32, topic string) {
	f.Helper()
	source, target := f.StartMove(broker, topic)
	f.Await(fmt.Sprintf("broker %d has moved %s", broker, topic), func(t *assert.CollectT) {
		require.DirExists(t, filepath.Join(target, topic+"-0"))
		require.NoDirExists(t, filepath.Join(source, topic+"-0"))
	})
}

// StartMove is like [Fixture.MoveToOtherLogDir], but does not wait. It returns the two log directories.
func (f Fixture) StartMove(broker int32, topic string) (source, target string) {
	f.Helper()
	source = filepath.Dir(f.ReplicaDir(f, broker, topic))
	target = lo.Without(f.Cluster.Node(broker).LogDirs(), source)[0]
	var req kadm.AlterReplicaLogDirsReq
	req.Add(target, kadm.TopicsSet{topic: {0: {}}})
	resp, err := f.Admin.AlterBrokerReplicaLogDirs(f.Context(), broker, req)
	require.NoError(f, err)
	require.NoError(f, resp[topic][0].Err)
	return source, target
}

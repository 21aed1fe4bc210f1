package broker

import (
	"fmt"
	"os"
	"slices"
	"testing"

	"github.com/prometheus/procfs"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/localkafka"
	"observer-patch/test/framework"
	"observer-patch/test/framework/tier"
)

// TestGuardWithFrozenLeader checks that an unresponsive leader cannot block an observer. When a fetch response shows
// that their logs have diverged, the observer's truncation guard asks the leader about an earlier epoch. The test
// pauses the leader just before that request. The observer must still apply metadata, which needs the fetcher's lock.
func TestGuardWithFrozenLeader(t *testing.T) {
	tier.Shard(t, "guard")
	const never = "3600000"
	f := start(t, localkafka.Spec{Brokers: 2, Properties: map[string]string{"request.timeout.ms": never}})
	f.Set("observer.broker.ids", "2")
	l := divergeAcrossEpochs(f, "cleanup.policy=compact")
	leader := f.Cluster.Node(1)
	observer := f.Cluster.Node(2)

	// From now on, the controller must not fence a paused broker. The observer checks its log again when it restarts.
	f.Stop(2, localkafka.FirstController)
	path := f.Cluster.Node(localkafka.FirstController).ConfigPath()
	properties, err := os.ReadFile(path)
	require.NoError(f, err)
	require.NoError(f, os.WriteFile(path, append(properties, "\nbroker.session.timeout.ms="+never...), 0o600))
	f.Restart(localkafka.FirstController)

	// Pause the brokers alternately, so that the leader answers exactly one fetch.
	require.NoError(f, leader.Pause())
	f.Restart(2)
	awaitUnread(f, "the fetch request", leader)

	require.NoError(f, observer.Pause())
	require.NoError(f, leader.Resume())
	awaitUnread(f, "the fetch response", observer)

	require.NoError(f, leader.Pause())
	require.NoError(f, observer.Resume())
	awaitUnread(f, "the guard's request", leader)

	create := kmsg.NewPtrCreateTopicsRequest()
	create.Topics = append(create.Topics, localkafka.Topic("later", [][]int32{{2}}))
	resp, err := create.RequestWith(f.Context(), f.Broker(2))
	require.NoError(f, err)
	require.Zero(f, resp.Topics[0].ErrorCode)
	f.Await("the observer leads a new partition", func(t *assert.CollectT) { require.DirExists(t, f.Path(2, "later-0")) })
	require.NotContains(f, f.ObserverState(2), "diverged."+l.Topic+"-0", "the guard still waits for the leader")

	require.NoError(f, leader.Resume())
	awaitDiverged(f, l, kafka.TailCompacted)
}

// awaitUnread waits until a connection from broker 2 to broker 1 has data that one of them has not read.
func awaitUnread(f framework.Fixture, what string, receiver *localkafka.Node) {
	f.Helper()
	proc, err := procfs.NewDefaultFS()
	require.NoError(f, err)
	observer, err := proc.Proc(f.Cluster.Node(2).PID())
	require.NoError(f, err)
	leaderPort := uint64(f.Cluster.Node(1).Port)

	f.Await(what+" has arrived", func(t *assert.CollectT) {
		files, err := observer.FileDescriptorTargets()
		require.NoError(t, err)
		ipv4, err := proc.NetTCP() //nolint:staticcheck // Netlink is only faster.
		require.NoError(t, err)
		// The kernel may not have IPv6.
		ipv6, _ := proc.NetTCP6() //nolint:staticcheck // Netlink is only faster.
		sockets := slices.Concat(ipv4, ipv6)

		unread := map[int32]uint64{}
		for _, near := range sockets {
			if near.RemPort != leaderPort || !slices.Contains(files, fmt.Sprintf("socket:[%d]", near.Inode)) {
				continue
			}

			unread[2] += near.RxQueue
			for _, far := range sockets {
				if far.LocalPort == leaderPort && far.RemPort == near.LocalPort {
					unread[1] += far.RxQueue
				}
			}
		}
		require.Positive(t, unread[receiver.ID])
	})
}

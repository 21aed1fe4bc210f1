// This test interrupts a failover just before its elections, and restarts the old leader with an empty log. The
// observer must keep its log, and the failover must refuse to continue until the empty broker is stopped again.

package failover

import (
	"context"
	"os"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/recovery"
	"observer-patch/internal/recovery/failover"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework"
	"observer-patch/test/framework/kafkatest"
	"observer-patch/test/framework/localtest"
	"observer-patch/test/framework/tier"
)

// interrupter cancels a failover after it has changed the observer list, but before it elects leaders.
type interrupter struct{ cancel func() }

func (interrupter) Notify(recovery.Event) {}

func (i interrupter) Runner() *operate.Runner {
	return &operate.Runner{
		Confirm: func(context.Context, operate.Prompt) error { return nil },
		Progress: func(step string, _, _ int) {
			if step == "elect leaders" {
				i.cancel()
			}
		},
	}
}

func TestOldLeaderReturnsEmptyDuringAFailover(t *testing.T) {
	tier.Shard(t, "failover")
	spec := localtest.Spec{Mode: versions.KRaft, Brokers: 2, Racks: map[int32]string{1: "east", 2: "west"}}
	f := framework.StartVersion(t, framework.VersionFor(versions.KRaft), spec)
	t.Chdir(t.TempDir())
	f.Set("observer.racks", "west")
	f.Create("orders", []int32{1, 2}, "min.insync.replicas=1")
	f.Write("orders", 5)
	f.AwaitReplicated(2, "orders", 0)
	complete := f.Replica(f, 2, "orders")

	f.Kill(1)
	f.AwaitLeader("orders", kafka.None)
	interruptFailover(f)
	// Keep the ID of the log directory. With a new one, Kafka elects the broker only if it happens to report the
	// partition's new directory before it is unfenced.
	replica, err := f.Cluster.Node(1).PartitionDir("orders", 0)
	require.NoError(t, err)
	require.NoError(t, os.RemoveAll(replica))
	f.Restart(1)
	f.Await("the promoted observer has stopped", func(t *assert.CollectT) {
		require.Contains(t, f.ObserverState(2), "diverged.orders-0")
	})

	resume := []string{"failover", "--to", "west", "--fenced", "--yes"}
	f.Command(exit.Failed, "status")
	f.Command(exit.Refused, resume...)
	f.Kill(1)
	f.AwaitLeader("orders", kafka.None)
	f.Command(exit.Done, resume...)

	require.Equal(t, complete, f.Replica(f, 2, "orders"))
	f.Write("orders", 1)
}

func interruptFailover(f framework.Fixture) {
	client, err := kafka.Connect(kafka.Settings{Bootstrap: f.Cluster.Addrs(), Timeouts: kafkatest.Patient}, nil)
	require.NoError(f, err)
	defer client.Close()

	ctx, cancel := context.WithCancel(f.Context())
	defer cancel()
	s, err := client.Inspect(ctx)
	require.NoError(f, err)

	options := failover.Options{Fenced: true}
	_, err = failover.ToSite(ctx, client, s, []string{"west"}, options, interrupter{cancel: cancel})
	require.ErrorIs(f, err, context.Canceled)
}

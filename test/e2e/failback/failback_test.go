// Package failback tests on real brokers that the printed commands lead from an incident back to the original cluster.
// The brokers have Kafka's default settings, and a producer keeps running.
package failback

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cli/observerctl/recoverycmd"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/localkafka"
	"observer-patch/internal/recovery"
	"observer-patch/internal/recovery/failover"
	"observer-patch/internal/recovery/quorum"
	"observer-patch/internal/recovery/state"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework"
	"observer-patch/test/framework/kafkatest"
	"observer-patch/test/framework/link"
	"observer-patch/test/framework/localtest"
	"observer-patch/test/framework/tier"
)

// With a controller in each of the zones a, b and c, the loss of a and b also loses the quorum. Zone c holds full
// replicas both before and after the failover.
func TestTwoOfThreeZonesAreLost(t *testing.T) {
	tier.Shard(t, "failback")
	c := start(t, localtest.Spec{Mode: versions.KRaft, Controllers: 3}, "a b c d", 4)
	c.Kill(1, 2, 101, 102, 103)

	var recovered recoverycmd.QuorumOutcome
	args := []string{"quorum", "recover", "--config", c.Cluster.Node(103).ConfigPath(), "--fenced", "--yes"}
	c.CommandJSON(t, &recovered, args...)
	for copies := 0; recovered.Newer != nil && copies < 2; copies++ { // the command asks for a broker's newer metadata
		dir, id := t.TempDir(), recovered.Newer.Node
		framework.Exec(t, "cp", "-R", c.Path(id, "meta.properties"), c.Path(id, quorum.LogName), dir)
		args, recovered = append(args, "--from", dir), recoverycmd.QuorumOutcome{}
		c.CommandJSON(t, &recovered, args...)
	}
	require.NotEmpty(t, recovered.Next)
	require.NoError(t, c.Cluster.Node(103).Start())
	c.Await("the brokers follow the recovered controller", func(t *assert.CollectT) {
		require.Contains(t, c.Defaults(t, 3), state.QuorumRecoveredKey)
		require.Contains(t, c.Defaults(t, 4), state.QuorumRecoveredKey)
	})
	c.perform(recovered.Next[1:])
	c.AwaitISR(orders, 3, 4)
	c.AwaitWrites(c.traffic, 5)

	// These are the manual steps that 'quorum recover' prints for a static quorum.
	c.Kill(103)
	require.NoError(t, os.Remove(c.Path(103, filepath.Join(quorum.LogName, quorum.StateName))))
	require.NoError(t, c.Cluster.SetControllers(103, 101, 102, 103))
	for _, id := range []int32{101, 102} {
		require.NoError(t, os.RemoveAll(c.Path(id, quorum.LogName)))
	}
	c.Restart(101, 103)
	c.Await("the quorum commits", func(t *assert.CollectT) {
		require.NoError(t, c.Cluster.CreateTopic(c.Context(), "created-meanwhile", [][]int32{{3, 4}}))
	})
	c.Restart(102)

	c.followAdvice()
	c.requireAsBefore()
	c.AwaitISR("created-meanwhile", 1, 2, 3)
	c.RequireAcknowledged(orders, c.traffic)
}

// East crashes, and only broker 1 restarts. It is ahead of west on one topic, and has the same log on another.
func TestHalfOfTheOldSiteIsBack(t *testing.T) {
	tier.Shard(t, "failback")
	for _, mode := range []versions.Mode{versions.KRaft, versions.ZK} {
		t.Run(string(mode), func(t *testing.T) {
			c := start(t, localtest.Spec{Mode: mode, First: 4}, "east east west west", 3, 4)
			c.Create("ahead", []int32{2, 1, 3})
			c.Stop(3)
			c.writeSequence("ahead", 5)
			c.Stop(1) // broker 2 is then the last in sync
			c.Kill(2)
			c.Restart(3)
			c.AwaitLeader("ahead", kafka.None)
			// Without the marker of a clean shutdown, Kafka assumes a crash, and does not elect the broker.
			require.NoError(t, os.Remove(c.Path(1, ".kafka_cleanshutdown")))
			c.Restart(1)
			c.AwaitLeader("ahead", kafka.None)

			c.Command(exit.Done, "failover", "--to", "west", "--fenced", "--yes")
			c.AwaitWrites(c.traffic, 5)
			c.followAdvice()
			c.requireAsBefore()
			c.RequireSequence("ahead", 5)
			c.RequireAcknowledged(orders, c.traffic)
		})
	}
}

// The link returns when a failover has changed the roles, and is about to elect.
func TestLinkReturnsBeforeTheElections(t *testing.T) {
	tier.Shard(t, "failback")
	tier.Requires(t, link.Available())
	c := start(t, localtest.Spec{Mode: versions.KRaft, Network: link.To(1, 2, 3)}, "a b c d", 4)
	require.NoError(t, link.Of(c.Cluster).SetCut(link.CutAll))

	settings := kafka.Settings{Bootstrap: []string{c.Cluster.Node(4).Addr()}, Timeouts: kafkatest.Patient}
	client := lo.Must(kafka.Connect(settings, nil))
	defer client.Close()
	c.Await("the old site is fenced", func(t *assert.CollectT) {
		require.Equal(t, kafka.None, c.Describe(t, 4, orders).Partitions[0].Leader)
	})
	heal := beforeElections(func() {
		require.NoError(t, link.Of(c.Cluster).SetCut(link.CutNothing))
		c.AwaitPartitions(orders, "an old broker leads", func(p localkafka.Partition) bool { return p.Leader > 0 })
		c.AwaitWrites(c.traffic, 5)
	})
	options := failover.Options{Fenced: true}
	_, err := failover.ToSite(t.Context(), client, lo.Must(client.Inspect(t.Context())), []string{"d"}, options, heal)
	t.Log("the failover ends with:", err)

	c.followAdvice()
	c.requireAsBefore()
	c.RequireAcknowledged(orders, c.traffic)
}

// A leader that is alone has no follower whose fetch could advance the high watermark. It must still serve all its
// records once the failover has lowered min.insync.replicas, without waiting for another write.
func TestSoleSurvivorServesAnIdlePartition(t *testing.T) {
	tier.Shard(t, "failback")
	c := start(t, localtest.Spec{Mode: versions.KRaft}, "a b c d", 4)
	c.Stop(4)
	c.Kill(1, 2, 3)
	c.RewindCheckpoint(4, idle, idleRecords, 0)
	c.Restart(4)
	c.AwaitLeader(idle, kafka.None)

	alternatives := c.status(t).Advice
	c.perform(alternatives[len(alternatives)-1].Steps)
	c.RequireSequence(idle, idleRecords)
	c.followAdvice()
	c.requireAsBefore()
}

// beforeElections is an operator who confirms every plan, and calls the function before the step that elects.
type beforeElections func()

func (beforeElections) Notify(recovery.Event) {}

func (f beforeElections) Runner() *operate.Runner {
	return &operate.Runner{
		Confirm: func(context.Context, operate.Prompt) error { return nil },
		Progress: func(step string, _, _ int) {
			if step == "elect leaders" {
				f()
			}
		},
	}
}

package minimal

import (
	"testing"

	"github.com/samber/lo"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework"
	"observer-patch/test/framework/tier"
)

// TestAStaleLogIsNotTakenForTheElectedOne elects two replicas in turn that have the same 20 records. The first is
// frozen, so that its log keeps an empty leader epoch. Kafka's own unclean election then picks a former leader, which
// has other records from offset 10 on.
func TestAStaleLogIsNotTakenForTheElectedOne(t *testing.T) {
	tier.Shard(t, "refusal")
	inBothModes(t, func(t *testing.T, mode versions.Mode) {
		const longer, sameLength = "longer", "same-length"
		staleEnds := map[string]int64{longer: 30, sameLength: 20}
		c := newGuardedCluster(framework.StartMinimal(t, guardedSpec(mode)))
		awaitLeader := func(broker int32) {
			c.AwaitLeader(longer, broker)
			c.AwaitLeader(sameLength, broker)
		}
		c.Create(longer, []int32{1, 2, 4}, "min.insync.replicas=1")
		c.Create(sameLength, []int32{2, 1, 4}, "min.insync.replicas=1")
		c.MoveLeader(sameLength, 1, 2, 4)
		logs := lo.MapValues(staleEnds, func(_ int64, topic string) framework.Batches {
			return c.commit(topic, 0, 20, 2, 1, 4)
		})

		c.Stop(2, 4)
		c.Kill(1)
		c.loseFrom(10, longer, 1)
		c.loseFrom(10, sameLength, 1)
		c.Converge()
		c.Restart(1)
		awaitLeader(1)
		for topic, end := range staleEnds {
			c.commit(topic, 10, end, 1)
		}
		c.Stop(1)

		c.Restart(2)
		c.Command(exit.Done, "elect", longer, sameLength, "--fenced", "--yes")
		require.NoError(c, c.Cluster.Node(2).Pause())
		awaitLeader(-1)
		c.Restart(4)
		c.Command(exit.Done, "elect", longer, sameLength, "--fenced", "--yes")
		c.Stop(4)
		c.Restart(1)
		awaitLeader(-1)
		_, err := c.Admin.ElectLeaders(c.Context(), kadm.ElectLiveReplica,
			kadm.TopicsSet{longer: {0: {}}, sameLength: {0: {}}})
		require.NoError(c, err)
		awaitLeader(1)

		require.NoError(c, c.Cluster.Node(2).Resume())
		c.Restart(4)
		for topic, acknowledged := range logs {
			c.requireKept(topic, acknowledged, 10, 2, 4)
		}
	})
}

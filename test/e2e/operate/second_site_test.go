package operate

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework"
	"observer-patch/test/framework/localtest"
	"observer-patch/test/framework/tier"
)

// TestSecondSite adds observers in a second site, west, to the topics of a cluster in east. It then moves the leaders
// to west and back, and checks how they are distributed over the brokers.
func TestSecondSite(t *testing.T) {
	tier.Shard(t, "layout")
	f := startTwoSites(t, localtest.Spec{})
	f.Subtest("a throttle below the write rate", copyTooSlowly)
	f.Subtest("balanced leaders", changeSites)
}

func TestSecondSiteWithZooKeeper(t *testing.T) {
	tier.Shard(t, "layout")
	changeSites(startTwoSites(t, localtest.Spec{
		Mode:       versions.ZK,
		First:      4, // the controller must survive the loss of the east
		Properties: map[string]string{"zookeeper.session.timeout.ms": "9000"},
	}))
}

func startTwoSites(t *testing.T, spec localtest.Spec) framework.Fixture {
	spec.Brokers = 4
	spec.Racks = map[int32]string{1: "east", 2: "east", 3: "west", 4: "west"}
	f := framework.Start(t, spec)
	t.Chdir(t.TempDir())
	f.Command(exit.Done, "demote", "3", "4", "--yes")
	return f
}

// copyTooSlowly checks that protect warns if its throttle is below the topic's write rate.
func copyTooSlowly(f framework.Fixture) {
	f.Create("busy", []int32{1, 2}, "compression.type=uncompressed")
	defer f.Delete("busy")
	traffic := f.StartTraffic("busy", 300_000) // up to 6 MB/s
	defer traffic.Stop()
	f.AwaitWrites(traffic, 100)

	output := operator{f}.interrupt("cannot finish", "protect", "busy", "--throttle", "1", "--yes")
	require.Contains(f, output, "run it again with --throttle")
	f.Command(exit.Done, "protect", "busy", "--throttle", "50", "--yes")
}

func changeSites(f framework.Fixture) {
	create := func(topic string) {
		f.CreatePartitions(topic, slices.Repeat([][]int32{{1, 2}, {2, 1}}, 4))
		f.Write(topic, 10)
		f.Command(exit.Done, "protect", "--all", "--count", "2", "--yes")
	}
	// These map each broker to the number of partitions that it must lead.
	east := map[int32]int{1: 4, 2: 4}
	west := map[int32]int{3: 4, 4: 4}

	create("orders")
	f.Command(exit.Done, "switchover", "--to", "west", "--all", "--yes")
	requireLeaders(f, "orders", west)
	f.Command(exit.Done, "switchover", "--to", "east", "--all", "--yes")
	requireLeaders(f, "orders", east)

	create("payments") // unlike orders, this topic fails over without an earlier switchover
	f.AwaitSameLogs()
	f.Kill(1, 2)
	f.Command(exit.Done, "failover", "--to", "west", "--fenced", "--yes")
	requireLeaders(f, "orders", west)
	requireLeaders(f, "payments", west)
}

// requireLeaders checks how many partitions each broker leads, and that all leaders are the preferred ones.
func requireLeaders(f framework.Fixture, topic string, want map[int32]int) {
	f.Helper()
	var partitions kadm.TopicsSet
	f.Await("the leaders are balanced", func(t *assert.CollectT) {
		counts := map[int32]int{}
		for _, p := range f.Describe(t, 4, topic).Partitions {
			counts[p.Leader]++
			partitions.Add(topic, p.Partition)
		}
		require.Equal(t, want, counts)
	})

	admin := kadm.NewClient(f.Client(kgo.SeedBrokers(f.Cluster.Node(4).Addr())))
	results, err := admin.ElectLeaders(f.Context(), kadm.ElectPreferredReplica, partitions)
	require.NoError(f, err)
	require.Len(f, results[topic], len(partitions[topic]))
	for _, result := range results[topic] {
		require.ErrorIs(f, result.Err, kerr.ElectionNotNeeded)
	}
}

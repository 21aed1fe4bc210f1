package routine

import (
	"cmp"
	"flag"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework"
	"observer-patch/test/framework/tier"
)

var (
	seedFlag = flag.Uint64("seed", 0, "seed of the drill's choices; 0 for a random one")
	duration = flag.Duration("duration", 3*time.Minute, "length of each drill; it makes every change at least once")
)

func TestDrillWithKRaft(t *testing.T) {
	tier.Shard(t, "routine")
	runDrill(t, versions.KRaft)
}

func TestDrillWithZooKeeper(t *testing.T) {
	tier.Shard(t, "routine")
	runDrill(t, versions.ZK)
}

// drill makes random changes to a cluster.
type drill struct {
	cluster
	random *rand.Rand
}

// runDrill makes all changes in a random order, round after round, while it checks the reported lag in the background.
func runDrill(t *testing.T, mode versions.Mode) {
	seed := cmp.Or(*seedFlag, rand.Uint64())
	t.Logf("repeat these changes with -seed %d", seed)
	d := drill{cluster: startCluster(t, mode), random: rand.New(rand.NewPCG(seed, 0))}
	stopStatus := repeat(t, time.Second, d.checkStatus)
	stopReplicas := repeat(t, 2*time.Second, d.checkReplicas)

	var deck []change
	deadline := time.Now().Add(*duration)
	for i := 0; i < len(changes) || time.Now().Before(deadline); i++ {
		if i == len(deck) {
			deck = append(deck, shuffled(d.random, changes)...)
		}
		d.run(deck[i])
		if t.Failed() {
			return
		}
	}

	stopStatus()
	stopReplicas()
	d.finish()
	require.Zero(t, d.counts.get("status: verdict failing"), "false alarms, which are in the log")
	for _, command := range []string{"status", "lag"} {
		require.Positive(t, d.counts.get(command+": "+boundsOnAge), "%s has never reported an age", command)
		require.Positive(t, d.counts.get(command+": "+boundsOnRecords), "%s has never counted records", command)
	}
}

// run makes one change in a subtest, and waits until the cluster is healthy again.
func (d drill) run(c change) {
	d.Subtest(c.name, func(f framework.Fixture) {
		d.Fixture = f
		c.apply(d)
		d.awaitHealthy()
		d.requireNoRejectedWrite()
		d.counts.add("change: " + c.name)
	})
}

func shuffled[T any](random *rand.Rand, items []T) []T {
	items = slices.Clone(items)
	random.Shuffle(len(items), func(i, j int) { items[i], items[j] = items[j], items[i] })
	return items
}

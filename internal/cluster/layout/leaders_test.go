package layout_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/samber/lo"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cluster/layout"
)

// imbalance returns the sums of the squared leader counts, per topic and overall. An even spread minimizes them.
func imbalance(partitions []layout.Leadership, leaders []int32) []int {
	sums := []int{0, 0}
	for i := range leaders {
		for j := range leaders {
			if leaders[i] != leaders[j] {
				continue
			}
			sums[1]++
			if partitions[i].Topic == partitions[j].Topic {
				sums[0]++
			}
		}
	}
	return sums
}

// leastImbalance tries all choices for the partitions that have no leader yet.
func leastImbalance(partitions []layout.Leadership, leaders []int32) []int {
	if len(leaders) == len(partitions) {
		return imbalance(partitions, leaders)
	}
	return slices.MinFunc(lo.Map(partitions[len(leaders)].Candidates, func(broker int32, _ int) []int {
		return leastImbalance(partitions, append(leaders, broker))
	}), slices.Compare)
}

func randomLeaderships(random *rand.Rand, partitions, topics, brokers int) []layout.Leadership {
	return lo.Times(partitions, func(int) layout.Leadership {
		candidates := random.Perm(brokers)[:1+random.IntN(3)]
		slices.Sort(candidates)
		return layout.Leadership{
			Topic:      fmt.Sprint(random.IntN(topics)),
			Candidates: lo.Map(candidates, func(id, _ int) int32 { return int32(id) }),
		}
	})
}

func TestBalanceLeadersIsOptimalAndStable(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 3000 {
		partitions := randomLeaderships(random, random.IntN(11), 1+random.IntN(5), 3+random.IntN(4))
		leaders := layout.BalanceLeaders(partitions)
		require.Equal(t, leastImbalance(partitions, nil), imbalance(partitions, leaders), "%v", partitions)

		for i, p := range partitions {
			require.Contains(t, p.Candidates, leaders[i])
			partitions[i].Candidates = lo.Union(leaders[i:i+1], p.Candidates)
		}
		require.Equal(t, leaders, layout.BalanceLeaders(partitions), "%v", partitions)
	}
}

func BenchmarkBalanceLeaders(b *testing.B) {
	for _, topics := range []int{1, 2000, 100_000} {
		b.Run(fmt.Sprint(topics, " topics"), func(b *testing.B) {
			partitions := randomLeaderships(rand.New(rand.NewPCG(1, 2)), 100_000, topics, 20)
			for b.Loop() {
				layout.BalanceLeaders(partitions)
			}
		})
	}
}

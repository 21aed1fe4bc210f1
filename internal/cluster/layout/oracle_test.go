package layout

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/samber/lo"
	"github.com/stretchr/testify/require"
)

// cost orders assignments: first by how unevenly each role fills the racks, then by the replicas to copy.
func cost(pool Pool, from, to []int32) []int {
	perRack := map[Broker]int{}
	for _, id := range to {
		perRack[Broker{Rack: pool.Find(id).Rack, Observer: pool.Find(id).Observer}]++
	}
	return []int{lo.SumBy(lo.Values(perRack), func(n int) int { return n * n }), len(lo.Without(to, from...))}
}

// TestAssignIsOptimal compares Assign with a brute-force search over all sets of brokers.
func TestAssignIsOptimal(t *testing.T) {
	const brokers = 8
	random := rand.New(rand.NewPCG(4, 9))
	for range 2000 {
		var pool Pool
		for id := range int32(brokers) {
			pool = append(pool, Broker{
				ID:       id,
				Rack:     string(rune('a' + random.IntN(4))),
				Observer: random.IntN(3) == 0,
				Load:     &Usage{Replicas: random.IntN(5)},
			})
		}
		from := lo.Map(random.Perm(brokers)[:1+random.IntN(6)], func(id, _ int) int32 { return int32(id) })
		want := Counts{Full: 1 + random.IntN(4), Observers: random.IntN(3)}
		var best []int
		for set := range 1 << brokers {
			to := lo.Filter(lo.RangeFrom[int32](0, brokers), func(id int32, _ int) bool { return set>>id&1 == 1 })
			if pool.Count(to) == want && (best == nil || slices.Compare(cost(pool, from, to), best) < 0) {
				best = cost(pool, from, to)
			}
		}

		shape := Shape{Replicas: AnyRack(want.Full), Observers: AnyRack(want.Observers)}
		to, err := pool.Assign(from, shape)
		require.Equal(t, best == nil, err != nil, "%v: %v", pool, err)
		if err != nil {
			continue
		}
		require.Equal(t, want, pool.Count(to))
		require.Equal(t, best, cost(pool, from, to), "%v: %v -> %v", pool, from, to)
		again, err := pool.Assign(to, shape)
		require.NoError(t, err)
		require.Equal(t, to, again)
	}
}

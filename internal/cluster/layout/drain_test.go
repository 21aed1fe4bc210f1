package layout

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cluster/health"
)

func TestADrainKeepsTheNumbersAndTheRacks(t *testing.T) {
	tests := []struct {
		name    string
		drained int32
		// resumed lists the replicas of orders-0 when the drain is run again. Originally, they were 1, 2, 3 and 4.
		resumed  string
		want     []int32
		finished bool
	}{
		{name: "a full replica", drained: 1, resumed: "1,2,3,4", want: []int32{5, 2, 3, 4}},
		{name: "the only broker of its rack", drained: 3, resumed: "1,2,3,4", want: []int32{1, 2, 5, 4}},
		{name: "an observer", drained: 4, resumed: "1,2,3,4", want: []int32{1, 2, 3, 6}},
		{name: "its successor was added", drained: 4, resumed: "1,2,3,4,6", want: []int32{1, 2, 3, 6}},
		{name: "it was lost, and removed first", drained: 4, resumed: "1,2,3", want: []int32{1, 2, 3, 6}},
		{name: "both were promoted meanwhile", drained: 4, resumed: "1,2,3,4,6\n config racks=", want: []int32{1, 2, 3, 6}},
		{name: "it is replaced", drained: 4, resumed: "1,2,3,6", want: []int32{1, 2, 3, 6}, finished: true},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			const smallPartition = "\n orders-1 replicas=2,5"
			begun := planFor(t, nil, protected+smallPartition)
			begun.BeginDrain([]int32{test.drained}, nil)
			pl := planFor(t, begun, "orders-0 replicas="+test.resumed+smallPartition)
			p := health.PartitionsOf(pl.snapshot, orders(pl))[0]

			target, err := pl.Pool("orders").Extend(p.Replicas, pl.CountsOf(p))
			pl.Prune(pl.snapshot)

			require.NoError(t, err)
			assert.ElementsMatch(t, test.want, target)
			assert.Equal(t, test.finished, pl.Drain == nil)
			assert.Equal(t, slices.Contains(p.Replicas, test.drained), len(pl.Drift(nil).Undrained) > 0)
		})
	}
}

func TestAShortageNamesTheClosedBrokers(t *testing.T) {
	pl := planFor(t, nil, "broker 7 r dead\n broker 8 r cordoned\n"+protected)
	pl.BeginDrain([]int32{4, 6}, nil)

	_, err := pl.Pool("orders").Extend([]int32{1, 2, 3, 4}, Counts{Full: 3, Observers: 1})

	for _, closed := range []string{"offline broker 7", "cordoned broker 8", "drained brokers 4 and 6"} {
		assert.ErrorContains(t, err, closed)
	}
}

func TestRemoveShiftsNoPair(t *testing.T) {
	type ids = []int32
	tests := []struct {
		name        string
		to, removed ids
		want        []Run
	}{
		{name: "another broker", to: ids{11}, removed: ids{3}, want: []Run{{Brokers: ids{1, 2}, To: ids{11}}}},
		{name: "one of two pairs", to: ids{11, 12}, removed: ids{1}, want: []Run{{Brokers: ids{2}, To: ids{12}}}},
		{name: "an unpaired receiver would become paired", to: ids{11}, removed: ids{1}, want: []Run{{Brokers: ids{2}}}},
		{name: "all brokers", to: ids{11, 12}, removed: ids{1, 2}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			drain := Drain{Runs: []Run{{Brokers: ids{1, 2}, To: test.to}}}

			drain.Remove(test.removed)

			assert.ElementsMatch(t, test.want, drain.Runs)
		})
	}
}

func TestTheHomeFollowsADrainToANewRack(t *testing.T) {
	tests := []struct {
		name      string
		observers string
		want      []string
	}{
		{name: "of full replicas", observers: "r", want: []string{"a", "b", "c", "new"}},
		{name: "not of observers", observers: "r,new", want: []string{"a", "b", "c"}},
		{name: "of observers, after a switchover", observers: "a,b,c,new", want: []string{"a", "b", "c", "new"}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			pl := planFor(t, protect(t, protected), protected+"broker 7 new\n config racks="+test.observers)

			pl.ExtendHome(orders(pl), []int32{1, 2, 7, 4})

			assert.Equal(t, test.want, pl.Shapes[keyOf(orders(pl))].Home)
			assert.Empty(t, pl.Home, "there is no default")
		})
	}
}

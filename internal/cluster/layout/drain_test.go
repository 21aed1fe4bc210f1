package layout

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cluster/health"
)

// Clusters are described in the text format of kafkatest.Snapshot. [planFor] adds brokers 1 and 5 in rack a, 2 in b, 3
// in c, and observers 4 and 6 in r. The notation includes:
//
//	broker 1 a        broker 1 is in rack a
//	config KEY=VALUE  sets observer.KEY

// A drain moves all replicas off a broker. When it is resumed, it must still aim for the original numbers of full
// replicas and observers.
func TestADrainKeepsTheNumbersAndTheRacks(t *testing.T) {
	tests := []struct {
		name    string
		drained int32
		// resumed lists the replicas of orders-0 when the drain is run again. Originally, they were 1, 2, 3 and 4.
		resumed  string
		want     []int32
		finished bool
	}{
		{name: "a full replica moves within its rack", drained: 1, resumed: "1,2,3,4", want: []int32{5, 2, 3, 4}},
		{
			name:    "a full replica moves to another rack if its rack has no other broker",
			drained: 3,
			resumed: "1,2,3,4",
			want:    []int32{1, 2, 5, 4},
		},
		{name: "an observer is replaced by another observer", drained: 4, resumed: "1,2,3,4", want: []int32{1, 2, 3, 6}},
		{name: "the replacement observer was already added", drained: 4, resumed: "1,2,3,4,6", want: []int32{1, 2, 3, 6}},
		{
			name:    "the drained observer was removed before its replacement was added",
			drained: 4,
			resumed: "1,2,3",
			want:    []int32{1, 2, 3, 6},
		},
		{
			name:    "the drained observer and its replacement were promoted during the drain",
			drained: 4,
			resumed: "1,2,3,4,6\n config racks=",
			want:    []int32{1, 2, 3, 6},
		},
		{
			name:     "the drain is finished once the observer is replaced",
			drained:  4,
			resumed:  "1,2,3,6",
			want:     []int32{1, 2, 3, 6},
			finished: true,
		},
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

// If too few brokers are available, the error lists the brokers that cannot receive replicas.
func TestAShortageNamesTheClosedBrokers(t *testing.T) {
	pl := planFor(t, nil, "broker 7 r dead\n broker 8 r cordoned\n"+protected)
	pl.BeginDrain([]int32{4, 6}, nil)

	_, err := pl.Pool("orders").Extend([]int32{1, 2, 3, 4}, Counts{Full: 3, Observers: 1})

	for _, closed := range []string{"offline broker 7", "cordoned broker 8", "drained brokers 4 and 6"} {
		assert.ErrorContains(t, err, closed)
	}
}

// If Brokers and To have the same length, each drained broker is paired with the destination at the same index.
// Removing a broker from the drain must not create or change a pair.
func TestRemoveShiftsNoPair(t *testing.T) {
	type ids = []int32
	tests := []struct {
		name        string
		to, removed ids
		want        []Run
	}{
		{
			name:    "removing a broker that is not being drained changes nothing",
			to:      ids{11},
			removed: ids{3},
			want:    []Run{{Brokers: ids{1, 2}, To: ids{11}}},
		},
		{
			name:    "removing a broker also removes its destination",
			to:      ids{11, 12},
			removed: ids{1},
			want:    []Run{{Brokers: ids{2}, To: ids{12}}},
		},
		{
			name:    "a shared destination is dropped instead of becoming paired",
			to:      ids{11},
			removed: ids{1},
			want:    []Run{{Brokers: ids{2}}},
		},
		{name: "removing all brokers removes the run", to: ids{11, 12}, removed: ids{1, 2}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			drain := Drain{Runs: []Run{{Brokers: ids{1, 2}, To: test.to}}}

			drain.Remove(test.removed)

			assert.ElementsMatch(t, test.want, drain.Runs)
		})
	}
}

// Home lists the racks that held a topic's full replicas when its layout was stored.
func TestTheHomeFollowsADrainToANewRack(t *testing.T) {
	tests := []struct {
		name      string
		observers string
		want      []string
	}{
		{name: "a new rack of full replicas is added", observers: "r", want: []string{"a", "b", "c", "new"}},
		{name: "a new rack of observers is not added", observers: "r,new", want: []string{"a", "b", "c"}},
		{
			name:      "a new rack of observers is added if a switchover has made the home racks observers",
			observers: "a,b,c,new",
			want:      []string{"a", "b", "c", "new"},
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			pl := planFor(t, protect(t, protected), protected+"broker 7 new\n config racks="+test.observers)

			pl.ExtendHome(orders(pl), []int32{1, 2, 3, 4}, []int32{1, 2, 7, 4})

			assert.Equal(t, test.want, pl.Shapes[keyOf(orders(pl))].Home)
			assert.Empty(t, pl.Home, "there is no default")
		})
	}
}

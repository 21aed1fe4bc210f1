package layout

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/test/framework/kafkatest"
)

// A topic's shape is its desired number of replicas: "3+1" means three full replicas and one observer. Drift is a
// difference between the shape and the assignments.
//
// Clusters are described in the text format of kafkatest.Snapshot. For example:
//
//	broker 1 a        broker 1 is in rack a
//	config KEY=VALUE  sets observer.KEY
//	min=3             min.insync.replicas (min ISR), which is 2 by default

// sites has full replicas in the racks a, b and c, and observers in rack r.
const sites = `
	broker 1 a
	broker 2 b
	broker 3 c
	broker 4 r
	broker 5 a
	broker 6 r
	config racks=r
`

const protected = "orders-0 replicas=1,2,3,4\n"

// planFor returns a planner for the cluster in the constant "sites", with the given lines appended. If an earlier
// planner is given, its layout is stored in the cluster first.
func planFor(t *testing.T, earlier *Planner, lines string) *Planner {
	s := kafkatest.Snapshot(t, sites+lines)
	if earlier != nil {
		updates, err := earlier.Updates(s)
		require.NoError(t, err)
		s.Observers = s.Observers.With(updates)
	}

	pl, err := NewPlanner(s)
	require.NoError(t, err)
	return pl
}

// protect stores the shape of orders, as observerctl protect does.
func protect(t *testing.T, lines string) *Planner {
	pl := planFor(t, nil, lines)
	pl.Set(orders(pl), pl.ShapeOf(orders(pl)))
	return pl
}

func orders(pl *Planner) *kafka.Topic { return pl.snapshot.Topic("orders") }

func TestTheShapeOfANewTopic(t *testing.T) {
	tests := []struct {
		name     string
		cluster  string
		defaults Counts
		want     string
	}{
		{name: "at least one observer", cluster: "orders-0 replicas=1,2,3", want: "3+1"},
		{name: "existing extra replicas are kept", cluster: "orders-0 replicas=1,2,3,5,4,6", want: "4+2"},
		{
			name:    "extra replicas of only some partitions are not kept",
			cluster: protected + "orders-1 replicas=1,2,3,5,4,6",
			want:    "3+1",
		},
		{
			name:    "three full replicas if any partition has three",
			cluster: "orders-0 min=1 replicas=1,2,3\n orders-1 replicas=2,3,4",
			want:    "3+1",
		},
		{name: "one more full replica than min.insync.replicas", cluster: "orders-0 min=3 replicas=1,2,3", want: "4+1"},
		{name: "the only partition was placed on the observer", cluster: "orders-0 min=1 replicas=1,2,4", want: "3+1"},
		{name: "two replicas stay two", cluster: "orders-0 min=1 replicas=1,4", want: "2+1"},
		{name: "four replicas, placed during a promotion", cluster: "orders-0 replicas=1,4,2,3", want: "4+1"},
		{name: "four replicas, once on the observer", cluster: protected + "orders-1 replicas=1,2,3,5", want: "4+1"},
		{name: "observers fill up", cluster: "orders-0 replicas=4,1,2,3,5", want: "4+1"},
		{name: "placed by observer.count", cluster: "config count=1\n orders-0 min=1 replicas=1,2,4", want: "2+1"},
		{name: "an outage does not reduce it", cluster: "broker 7 ? dead\n orders-0 min=4 replicas=1,2,3", want: "5+1"},
		{
			name:    "no spare full replica if too few brokers accept replicas",
			cluster: "broker 8 b cordoned\n orders-0 min=4 replicas=1,2,3",
			want:    "4+1",
		},
		{name: "the cluster's observer.count", cluster: protected + "config count=2", want: "3+2"},
		{
			name:     "no spare full replica is added to explicit defaults",
			cluster:  protected,
			defaults: Counts{Full: 2, Observers: 2},
			want:     "2+2",
		},
		{
			name:     "the topic's own observer.count wins",
			cluster:  protected + "config topic.orders.count=1",
			defaults: Counts{Observers: 2},
			want:     "3+1",
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			pl := planFor(t, nil, test.cluster)
			pl.SetDefault(test.defaults)

			assert.Equal(t, test.want, pl.ShapeOf(orders(pl)).Counts().String())
		})
	}
}

func TestASwitchoverSwapsTheNumbers(t *testing.T) {
	const topic = "orders-0 min=1 replicas=1,2,3,4,6\n"
	byDefault := planFor(t, nil, topic)
	byDefault.SetDefault(Counts{Full: 3, Observers: 2})

	tests := []struct {
		name      string
		stored    *Planner
		observers string
		want      string
	}{
		{name: "a switchover swaps the counts of a topic", stored: protect(t, topic), observers: "a,b,c", want: "2+3"},
		{name: "a switchover swaps the default counts", stored: byDefault, observers: "a,b,c", want: "2+3"},
		{name: "demoting one rack does not swap the counts", stored: protect(t, topic), observers: "c,r", want: "3+2"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			pl := planFor(t, test.stored, topic+"config racks="+test.observers)

			assert.Equal(t, test.want, pl.ShapeOf(orders(pl)).Counts().String())
		})
	}
}

func TestDrift(t *testing.T) {
	tests := []struct {
		name string
		// cluster describes the current state of a topic that was stored with three full replicas and one observer.
		cluster string
		ignored []string
		// short counts the partitions that lack a replica, and misplaced those with a surplus or badly placed replica.
		short, misplaced int
		// unmet is whether the brokers cannot satisfy the shape, and promoted whether an observer seems to be promoted.
		unmet, promoted bool
	}{
		{name: "other brokers of the same racks", cluster: "orders-0 replicas=5,2,3,6"},
		{name: "2+2", cluster: "orders-0 replicas=1,2,4,6", short: 1},
		{name: "4+0, after a promotion", cluster: protected + "config racks=", short: 1, unmet: true, promoted: true},
		{name: "a surplus replica", cluster: "orders-0 replicas=1,2,3,5,4", misplaced: 1},
		{name: "two full replicas share a rack", cluster: "orders-0 replicas=1,5,2,4", misplaced: 1},
		{name: "a new partition", cluster: protected + "orders-1 replicas=1,2,3,5", short: 1},
		{name: "a reassignment is under way", cluster: "orders-0 replicas=1,2,3 adding=3"},
		{name: "a broker is offline", cluster: "broker 7 c dead\n orders-0 replicas=1,2,7"},
		{name: "an ignored topic", cluster: "orders-0 replicas=1,2,3", ignored: []string{"orders"}},
		{name: "an exempt topic", cluster: "orders-0 replicas=1,2,3,5\n config topic.orders.count=0"},
		{name: "a topic without a shape", cluster: "audit-0 replicas=1"},
		{name: "a higher min ISR is not drift", cluster: "orders-0 min=3 replicas=1,2,3,4"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			pl := planFor(t, protect(t, protected), test.cluster)

			found := pl.Drift(test.ignored)

			assert.Equal(t, test.short, found.Short)
			assert.Equal(t, test.misplaced, found.Misplaced)
			assert.Len(t, found.Topics, test.short+test.misplaced)
			assert.Equal(t, test.unmet, found.Unmet != "")
			assert.Equal(t, test.promoted, len(pl.PromotedFrom()) > 0)
		})
	}
}

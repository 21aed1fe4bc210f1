package ctltest

import (
	"cmp"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"observer-patch/test/fakekafka"
	"observer-patch/test/framework/segment"
)

// Incident is a simulated cluster with full replicas on brokers 1 to 3, observers 4 and 5, and the topic orders.
type Incident struct {
	Console
	Partitions   int32
	Replicas     []int32
	Acknowledged []segment.Record
}

// The assignments for [WithIncident].
var (
	OneObserver  = []int32{1, 2, 3, 4}
	TwoObservers = []int32{1, 2, 3, 4, 5}
)

// WithIncident runs test on a fake clock, in an empty directory. The topic orders has the given partition count and
// replicas, and five records in each partition.
func WithIncident(t *testing.T, spec fakekafka.Spec, partitions int32, replicas []int32, test func(*Incident)) {
	t.Chdir(t.TempDir())
	synctest.Test(t, func(t *testing.T) {
		spec.Racks = []string{"a", "b", "c", "d", "e"}
		c := &Incident{Partitions: partitions, Replicas: replicas}
		c.Console = Console{Cluster: fakekafka.New(spec), T: t, Input: "yes\n"}
		if spec.ObserverFile == nil {
			c.SetDefault("observer.broker.ids", "4,5")
		}
		c.CreateTopic("orders", int(partitions), replicas)
		c.WriteOrders(5)
		test(c)
	})
}

// WriteOrders writes n records to each partition of orders, and remembers those that were acknowledged.
func (c *Incident) WriteOrders(n int) {
	c.Acknowledged = append(c.Acknowledged, c.Write("orders", n)...)
}

// Diverge makes the full replicas lose three records of each partition, and reuses their offsets.
func (c *Incident) Diverge() {
	c.Kill(1, 2, 3)
	c.LoseTail(3, 1, 2, 3)
	c.Start(1, 2, 3)
	c.WriteOrders(3)
}

// RequireEachOnce requires the original configuration, and each acknowledged record exactly once: either on every
// replica, or in exported.
func (c *Incident) RequireEachOnce(exported []segment.Record) {
	c.T.Helper()
	settings := c.Settings()
	delete(settings, "observer.saved.max.bytes") // set by divergeUnsaved
	require.Equal(c.T, map[string]string{"observer.broker.ids": "4,5"}, settings)
	byKey := func(a, b segment.Record) int { return cmp.Compare(a.Key, b.Key) }
	slices.SortFunc(c.Acknowledged, byKey)
	for _, broker := range c.Replicas {
		records := slices.Clone(exported)
		for p := range c.Partitions {
			require.Equal(c.T, c.Replicas, c.Partition("orders", p).Replicas)
			records = append(records, c.Records("orders", p, broker)...)
		}
		slices.SortFunc(records, byKey)
		require.Equal(c.T, c.Acknowledged, records, "broker %d", broker)
	}
}

// CrossLogs leaves observer 4 ahead on partition 0, and observer 5 on partition 1.
func CrossLogs(c *Incident) {
	c.Kill(1, 2, 3, 4, 5)
	c.Truncate("orders", 0, 5, 2)
	c.Truncate("orders", 1, 4, 2)
	c.Start(4, 5)
}

// OnEachCluster runs test on Kafka versions with different election rules.
func OnEachCluster(t *testing.T, replicas []int32, test func(*Incident)) {
	for _, spec := range []fakekafka.Spec{{Version: "3.6"}, {Version: "3.9", LogDirs: 2}, {Version: "4.1", ELR: true}} {
		t.Run(spec.Version, func(t *testing.T) { WithIncident(t, spec, 2, replicas, test) })
	}
}

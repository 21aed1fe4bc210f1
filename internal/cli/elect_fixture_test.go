package cli_test

import (
	"cmp"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"observer-patch/test/fakekafka"
	"observer-patch/test/framework/segment"
)

// incident is a simulated cluster with full replicas on brokers 1 to 3, observers 4 and 5, and the topic orders.
type incident struct {
	console
	partitions   int32
	replicas     []int32
	acknowledged []segment.Record
}

var oneObserver, twoObservers = []int32{1, 2, 3, 4}, []int32{1, 2, 3, 4, 5}

// withIncident runs test on virtual time, in an empty directory, with five records in each partition.
func withIncident(t *testing.T, spec fakekafka.Spec, partitions int32, replicas []int32, test func(*incident)) {
	t.Chdir(t.TempDir())
	synctest.Test(t, func(t *testing.T) {
		spec.Racks = []string{"a", "b", "c", "d", "e"}
		c := &incident{partitions: partitions, replicas: replicas}
		c.console = console{Cluster: fakekafka.New(spec), t: t, input: "yes\n"}
		c.SetDefault("observer.broker.ids", "4,5")
		c.CreateTopic("orders", int(partitions), replicas...)
		c.write(5)
		test(c)
	})
}

func (c *incident) write(n int) { c.acknowledged = append(c.acknowledged, c.Write("orders", n)...) }

// diverge makes the full replicas lose three records of each partition, and reuses their offsets.
func (c *incident) diverge() {
	c.Kill(1, 2, 3)
	c.LoseTail(3, 1, 2, 3)
	c.Start(1, 2, 3)
	c.write(3)
}

// requireRecovered requires the original configuration, and each acknowledged record exactly once on each replica.
func (c *incident) requireRecovered() {
	c.t.Helper()
	require.Equal(c.t, map[string]string{"observer.broker.ids": "4,5"}, c.Defaults())
	byKey := func(a, b segment.Record) int { return cmp.Compare(a.Key, b.Key) }
	slices.SortFunc(c.acknowledged, byKey)
	for _, broker := range c.replicas {
		var records []segment.Record
		for p := range c.partitions {
			require.Equal(c.t, c.replicas, c.Partition("orders", p).Replicas)
			records = append(records, c.Records("orders", p, broker)...)
		}
		slices.SortFunc(records, byKey)
		require.Equal(c.t, c.acknowledged, records, "broker %d", broker)
	}
}

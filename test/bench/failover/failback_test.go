package failover_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cli/observerctl/recoverycmd"
	"observer-patch/test/framework"
	"observer-patch/test/framework/localtest"
	"observer-patch/test/framework/report"
	"observer-patch/test/framework/tier"
)

// TestFailbackTime fails over from east to west with one lost record in every partition. It then restarts east, and
// measures how long the salvage and the switchover back to east take.
func TestFailbackTime(t *testing.T) {
	tier.Benchmark(t, *measure)
	f := framework.Start(t, localtest.Spec{
		Brokers:    4,
		Racks:      map[int32]string{1: "east", 2: "east", 3: "west", 4: "west"},
		Properties: map[string]string{"log.index.size.max.bytes": "4096", "replica.lag.time.max.ms": "30000"},
	})
	t.Chdir(t.TempDir())
	f.Set("observer.racks", "west")
	f.CreatePartitions("orders", slices.Repeat([][]int32{{1, 2, 3, 4}, {2, 1, 4, 3}}, partitions/2))
	writeToEachPartition(f, 1)
	f.Await("the observers have caught up", func(t *assert.CollectT) {
		require.Equal(t, exit.Done, f.TryCommand("status").Code)
	})

	f.Stop(3, 4)
	writeToEachPartition(f, 1)
	f.Kill(1, 2)
	f.Restart(3, 4)
	f.Command(exit.Done, "failover", "--to", "west", "--fenced", "--yes")
	writeToEachPartition(f, 3)
	writeToEachPartition(f, 3) // west is now ahead of east, as after any real outage
	f.Restart(1, 2)

	began := time.Now()
	var salvage recoverycmd.Outcome
	f.CommandJSON(f, &salvage, "salvage", "--yes")
	require.Nil(f, salvage.Error)
	salvaged := time.Since(began)
	switchover := f.TryCommand("switchover", "--to", "east", "--all", "--yes")
	total := time.Since(began)
	require.Equal(f, exit.Done, switchover.Code, switchover.Output())
	f.AwaitSameLogs()

	table := report.NewTable("failback of 100 partitions", "time")
	for _, step := range salvage.Steps {
		table.Row("salvage: "+step.Name, fmt.Sprintf("%.1fs", step.Seconds))
	}
	table.Row("salvage, with its plan", salvaged.Round(100*time.Millisecond))
	table.Row("switchover", (total - salvaged).Round(100*time.Millisecond))
	table.Row("salvage and switchover", total.Round(100*time.Millisecond))
	fmt.Printf("%sThe bound for a failback: 8 s.\n", table)
}

func writeToEachPartition(f framework.Fixture, seed int32) {
	client := f.Client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.SeedBrokers(f.Cluster.Node(seed).Addr()))
	defer client.Close()

	var records []*kgo.Record
	for partition := range int32(partitions) {
		records = append(records, &kgo.Record{Topic: "orders", Partition: partition})
	}
	require.NoError(f, client.ProduceSync(f.Context(), records...).FirstErr())
}

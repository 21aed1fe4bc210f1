// Package protect_test measures how 'observerctl protect' affects producers.
package protect_test

import (
	"flag"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"observer-patch/internal/cli/exit"
	"observer-patch/test/framework"
	"observer-patch/test/framework/link"
	"observer-patch/test/framework/localtest"
	"observer-patch/test/framework/report"
	"observer-patch/test/framework/tier"
)

var measure = flag.Bool("measure", false, "measure the latency of writes during protect")

const (
	roundTrip      = 100 * time.Millisecond
	bytesPerSecond = 700_000
	bulkPartitions = 8
	bulkBytes      = 40_000_000
)

// TestProtectLatency adds a distant observer to a topic under traffic, while other partitions keep its fetcher busy.
func TestProtectLatency(t *testing.T) {
	tier.Benchmark(t, *measure)
	tier.Requires(t, link.Available())
	f := framework.Start(t, localtest.Spec{
		Brokers:    3,
		Network:    link.To(3),
		Properties: map[string]string{"min.insync.replicas": "1"},
	})
	f.Set("observer.broker.ids", "3")
	f.Create("live", []int32{1, 2})
	f.CreatePartitions("bulk", slices.Repeat([][]int32{{1, 2}}, bulkPartitions))
	client := f.Client(kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	for range bulkBytes / framework.RecordSize {
		require.NoError(f, f.Produce(client, "bulk", "", framework.RecordSize))
	}
	require.NoError(f, link.Of(f.Cluster).SetLatency(roundTrip/2))
	require.NoError(f, link.Of(f.Cluster).SetBandwidth(8*bytesPerSecond))

	w := f.StartTraffic("live", 100)
	f.AwaitWrites(w, 100) // the first writes wait for a connection and a producer ID
	table := report.NewTable("protect: phase", "duration", "writes", "longest wait")
	phase := func(name string, run func()) {
		began := time.Now()
		before := w.Acknowledged.Load()
		w.LongestWait.Store(0)
		run()
		f.AwaitWrites(w, 1) // the write in flight counts, too
		longest := time.Duration(w.LongestWait.Load()).Round(time.Millisecond)
		table.Row(name, time.Since(began).Round(time.Second), w.Acknowledged.Load()-before, longest)
	}
	phase("before", func() { f.AwaitWrites(w, 400) })
	copying := fmt.Sprintf("copying %d MB at %d kB/s, round trip %v", bulkBytes/1_000_000, bytesPerSecond/1000, roundTrip)
	phase(copying, func() { f.Command(exit.Done, "protect", "--all", "--yes") })
	f.RequireAcknowledged("live", w)
	f.AwaitReplicated(3, "bulk", 0)
	fmt.Printf("%sThe bound: no write waits more than 0.5 s longer than before.\n", table)
}

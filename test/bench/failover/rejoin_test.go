package failover_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/test/framework"
	"observer-patch/test/framework/localtest"
	"observer-patch/test/framework/report"
	"observer-patch/test/framework/segment"
	"observer-patch/test/framework/tier"
)

// TestRejoinTraffic measures how many bytes the brokers transfer when a former leader with diverged records rejoins
// after a failover. It reads the brokers' own metrics.
func TestRejoinTraffic(t *testing.T) {
	tier.Benchmark(t, *measure)
	const (
		east, west = 1, 2
		name       = "ledger"
		oldRecords = 1_000_000_000 / framework.RecordSize
		newRecords = 200
	)

	f := framework.Start(t, localtest.Spec{
		Brokers:    2,
		Racks:      map[int32]string{east: "east", west: "west"},
		JMX:        true,
		Properties: framework.LedgerProperties(nil),
	})
	t.Chdir(t.TempDir())
	f.Set("observer.racks", "west")
	f.Create(name, []int32{east, west})
	f.Write(name, oldRecords)
	f.AwaitCommitted(west, name, oldRecords)

	f.Stop(west)
	f.Write(name, 1)
	f.AwaitCommitted(east, name, oldRecords+1)
	f.Kill(east)
	f.Restart(west)
	shared := summarize(f, west, name)
	require.EqualValues(f, oldRecords, shared.End, "west must lack the last record")

	f.Command(exit.Done, "failover", "--to", "west", "--fenced", "--yes")
	f.Write(name, newRecords)
	leader := summarize(f, west, name)

	// Both brokers have restarted since the old records were replicated, so their meters began at zero.
	f.Restart(east)
	f.Command(exit.Done, "salvage", "--yes")
	f.Await("east has caught up", func(t *assert.CollectT) {
		end, err := framework.LogEnd(f.Context(), f.Cluster, east, name)
		require.NoError(t, err)
		require.Equal(t, leader.End, end)
	})
	require.Equal(f, leader, summarize(f, east, name))

	const meter = "kafka.server:type=BrokerTopicMetrics,name="
	added := leader.Bytes - shared.Bytes
	replicated := f.Gauge(f, west, meter+"ReplicationBytesOutPerSec")
	read := f.Gauge(f, west, meter+"BytesOutPerSec") + f.Gauge(f, east, meter+"BytesOutPerSec")
	require.GreaterOrEqual(f, replicated, added, "the meter must include the new records")

	table := report.NewTable("rejoin: replica", "new records", "replicated beyond those", "read by the commands")
	table.Row(megabytes(shared.Bytes), megabytes(added), megabytes(replicated-added), megabytes(read))
	fmt.Printf("%sThe bound: 10 MB beyond the new records.\n", table)
}

func summarize(f framework.Fixture, broker int32, name string) segment.Summary {
	summary, err := segment.Summarize(f.Path(broker, name+"-0"))
	require.NoError(f, err)
	return summary
}

func megabytes(bytes int64) string { return fmt.Sprintf("%.1f MB", float64(bytes)/1e6) }

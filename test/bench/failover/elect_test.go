package failover_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"observer-patch/internal/cli/exit"
	"observer-patch/test/framework"
	"observer-patch/test/framework/clitest"
	"observer-patch/test/framework/localtest"
	"observer-patch/test/framework/report"
	"observer-patch/test/framework/tier"
)

// TestElectionTime measures 'observerctl elect' on the minimal profile, after the loss of all full replicas.
func TestElectionTime(t *testing.T) {
	tier.Benchmark(t, *measure)
	table := report.NewTable("elect: partitions", "start of the command to a write on every partition", "to the exit")

	large := size{topics: 30}
	var toWrite []time.Duration
	for i := range *trials {
		require.True(t, t.Run(fmt.Sprint(i), func(t *testing.T) {
			got := electObserver(t, large)
			toWrite = append(toWrite, got.written)
			table.Row(large.topics*partitions, got.written, got.returned)
		}))
	}
	fmt.Printf("%sThe bound: 8 s to the writes. The median: %s.\n", table, median(toWrite))
}

// electObserver leaves only one observer, so the command also has to lower min.insync.replicas of every topic. A group
// without members has read all partitions.
func electObserver(t *testing.T, s size) (got times) {
	f := framework.StartMinimal(t, localtest.Spec{
		Brokers:    3,
		Properties: map[string]string{"log.index.size.max.bytes": "4096", "replica.lag.time.max.ms": "30000"},
	})
	f.Set("observer.broker.ids", "3")
	for i := range s.topics {
		f.CreatePartitions(s.topic(i), slices.Repeat([][]int32{{1, 2, 3}, {2, 1, 3}}, partitions/2), "min.insync.replicas=2")
	}
	for _, topic := range []string{"__consumer_offsets", "__transaction_state"} {
		f.CreatePartitions(topic, slices.Repeat([][]int32{{1, 2, 3}, {2, 1, 3}}, 25), "min.insync.replicas=2")
	}
	var commits kadm.Offsets
	for _, r := range writeEverywhere(f, s) {
		commits.AddOffset(r.Topic, r.Partition, r.Offset+1, r.LeaderEpoch)
	}
	require.NoError(f, f.Admin.CommitAllOffsets(f.Context(), "stopped", commits))
	f.Await("the observer has caught up", func(t *assert.CollectT) {
		require.Equal(t, exit.Done, f.TryCommand("status").Code)
	})
	f.Kill(1, 2)
	f.Converge()

	began := time.Now()
	now := func() time.Duration { return time.Since(began).Round(100 * time.Millisecond) }
	exited := make(chan clitest.Result, 1)
	go func() {
		result := f.TryCommand("elect", "--fenced", "--yes")
		got.returned = now()
		exited <- result
	}()
	f.AwaitLeader(s.topic(0), 3)
	records := writeEverywhere(f, s)
	got.written = now()

	result := <-exited
	require.Equal(f, exit.Done, result.Code, result.Output())
	for _, r := range records {
		require.EqualValues(f, 1, r.Offset, "%s-%d", r.Topic, r.Partition)
	}
	return got
}

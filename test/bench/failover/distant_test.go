package failover_test

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/localkafka"
	"observer-patch/test/framework"
	"observer-patch/test/framework/link"
	"observer-patch/test/framework/localtest"
	"observer-patch/test/framework/report"
	"observer-patch/test/framework/tier"
)

var (
	binary     = flag.String("binary", "", "the absolute path of another observerctl for TestDistantFailback")
	requestLog = flag.String("request-log", "", "the absolute path of a file for the requests of TestDistantFailback")
)

const roundTrip = 50 * time.Millisecond

// TestDistantFailback measures a failback on the cluster of the comparison with MirrorMaker. The tool, a producer, the
// controller and broker 3 are in west. Brokers 1 and 2 are behind a link, and have a lost record in every partition.
func TestDistantFailback(t *testing.T) {
	tier.Benchmark(t, *measure)
	tier.Requires(t, link.Available())
	tool := *binary
	if tool == "" {
		tool = framework.Observerctl(t)
	}
	f := framework.Start(t, localtest.Spec{
		Brokers:    3,
		Network:    link.To(1, 2),
		Racks:      map[int32]string{1: "east", 2: "east", 3: "west"},
		Properties: map[string]string{"log.index.size.max.bytes": "4096", "replica.lag.time.max.ms": "30000"},
	})
	t.Chdir(t.TempDir())
	run := func(line string) (log string) {
		args := strings.Fields(line + " --yes --log-level debug --bootstrap-server " + f.Cluster.Node(3).Addr())
		output, err := exec.CommandContext(f.Context(), tool, args...).CombinedOutput()
		require.NoError(f, err, "%s", output)
		return string(output)
	}

	loseEast(f)
	run("failover --to west --fenced")
	writeToEachPartition(f, 3)
	f.Restart(1, 2)
	require.NoError(f, link.Of(f.Cluster).SetLatency(roundTrip/2))

	table := report.NewTable(fmt.Sprint("failback of 100 partitions, ", roundTrip, " away"),
		"requests across the link", "sequential", "time", "longest wait for an acknowledgment")
	var logs string
	for _, line := range []string{"salvage", "switchover --to east --all"} {
		stopWriting := keepWriting(f)
		began := time.Now()
		log := run(line)
		took := time.Since(began)
		pause := stopWriting()

		all, sequential := countCrossings(f, log)
		table.Row(line, all, sequential, took.Round(100*time.Millisecond), pause.Round(10*time.Millisecond))
		logs += log
	}
	if *requestLog != "" {
		require.NoError(f, os.WriteFile(*requestLog, []byte(logs), 0o644))
	}
	f.AwaitSameLogs()

	_, sequential := countCrossings(f, logs)
	fmt.Printf("%sThe bound for a failback: 150 sequential requests. It sent %d.\n", table, sequential)
}

// loseEast creates a topic and a group, and kills east while west lacks one record of each partition.
func loseEast(f framework.Fixture) {
	f.Set("observer.racks", "west")
	assignment := slices.Repeat([][]int32{{1, 2, 3}, {2, 1, 3}}, partitions/2)
	f.CreatePartitions("__consumer_offsets", assignment[:localkafka.OffsetsPartitions], "cleanup.policy=compact")
	f.CreatePartitions("orders", assignment)
	writeToEachPartition(f, 1)

	var offsets kadm.Offsets
	for p := range int32(partitions) {
		offsets.AddOffset("orders", p, 1, -1)
	}
	require.NoError(f, f.Admin.CommitAllOffsets(f.Context(), liveGroup, offsets))
	f.Await("the observer has caught up", func(t *assert.CollectT) {
		require.Equal(t, exit.Done, f.TryCommand("status").Code)
	})

	f.Stop(3)
	writeToEachPartition(f, 1)
	f.Kill(1, 2)
	f.Restart(3)
}

// keepWriting writes to every partition up to five times a second. stop returns the longest wait for a round.
func keepWriting(f framework.Fixture) (stop func() time.Duration) {
	// Retry after 100 ms, as Kafka's Java producer does.
	const backoff = 100 * time.Millisecond
	client := f.Client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.SeedBrokers(f.Cluster.Node(3).Addr()),
		kgo.MetadataMinAge(backoff), kgo.RetryBackoffFn(func(int) time.Duration { return backoff }))
	write := func() time.Duration {
		var records []*kgo.Record
		for partition := range int32(partitions) {
			records = append(records, &kgo.Record{Topic: "orders", Partition: partition})
		}
		began := time.Now()
		assert.NoError(f, client.ProduceSync(f.Context(), records...).FirstErr())
		return time.Since(began)
	}
	write() // connects

	ctx, cancel := context.WithCancel(f.Context())
	var writer sync.WaitGroup
	var longest time.Duration
	writer.Go(func() {
		for tick := time.Tick(200 * time.Millisecond); ctx.Err() == nil; <-tick {
			longest = max(longest, write())
		}
	})
	f.Cleanup(writer.Wait)
	return func() time.Duration {
		cancel()
		writer.Wait()
		return longest
	}
}

// loggedResponse matches the attributes of a request to east, or to a broker that the client library has chosen.
var loggedResponse = regexp.MustCompile(`time=(\S+) .* broker=(?:1|2|any) api=\S+ took=(\S+)`)

// countCrossings counts the requests in a debug log that have crossed the link, and the most of them that do not
// overlap in time. If the broker is not logged, a request counts if it took a round trip. The requests with which the
// client library opens a connection or finds a broker are part of the request that needs them.
func countCrossings(t require.TestingT, log string) (all, sequential int) {
	var busyUntil time.Time
	for _, match := range loggedResponse.FindAllStringSubmatch(log, -1) {
		end := lo.Must(time.Parse(time.RFC3339, match[1]))
		took := lo.Must(time.ParseDuration(match[2]))
		if took < roundTrip {
			continue
		}

		all++
		if start := end.Add(time.Millisecond - took); !start.Before(busyUntil) { // the log truncates to milliseconds
			sequential++
			busyUntil = end
		}
	}
	require.NotZero(t, all, "the log has no requests")
	return all, sequential
}

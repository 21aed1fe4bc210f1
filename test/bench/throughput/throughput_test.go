// This benchmark compares the producer throughput of patched and unpatched (stock) brokers in the same cluster.

package throughput

import (
	"context"
	"flag"
	"fmt"
	"log/slog"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/samber/lo"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"observer-patch/internal/localkafka"
	"observer-patch/test/bench/idle"
	"observer-patch/test/bench/paired"
	"observer-patch/test/evidence"
	"observer-patch/test/evidence/worktree"
	"observer-patch/test/framework"
	"observer-patch/test/framework/golden"
	"observer-patch/test/framework/tier"
	"observer-patch/test/robustness/lab"
)

var series = flag.Int("series", 0, "number of measurements, each on a new cluster and taking about two minutes")

const (
	rounds = 150
	turn   = 800 // the number of 1,000-byte records that a producer sends per round
	batch  = 16 << 10
	// observer hosts no replica of the measured topics.
	observer = 7
)

// groups splits the brokers. In each series one group is patched and the other is stock.
var groups = [][]int32{{1, 2, 3}, {4, 5, 6}}

// TestProducerThroughput alternates between patched and stock brokers to cancel out machine noise. Each series starts
// new JVMs, because performance varies between launches. With -update, the result is stored in evidence/.
func TestProducerThroughput(t *testing.T) {
	tier.Benchmark(t, *series > 0)
	commit, err := worktree.ReadCommit(framework.RepositoryPath(t, "."))
	if golden.Updating() {
		require.NoError(t, err)
		require.NoError(t, commit.RequireClean())
	}
	kafka := framework.Patched(t, framework.Version).Distribution
	digests, err := lab.Digests(kafka)
	require.NoError(t, err)
	require.NoError(t, idle.Wait(t.Context(), slog.New(slog.NewTextHandler(t.Output(), nil))))
	without := result{name: "no observers"}
	with := result{name: "the cluster has an observer"}
	for n := range *series {
		ok := t.Run(fmt.Sprintf("series %d", n+1), func(t *testing.T) { // scopes the cluster's lifetime
			patched := n % len(groups)
			f := start(t, kafka, groups[patched])
			c := f.Cluster
			producers := []*kgo.Client{newProducer(t, c, "measured-0"), newProducer(t, c, "measured-1")}
			runInterleaved(t, producers) // JIT warm-up
			without.measure(t, c, producers, patched)
			f.Set("observer.broker.ids", fmt.Sprint(observer))
			f.AwaitISR(fmt.Sprint("other-", patched), groups[patched][:2]...)
			with.measure(t, c, producers, patched)
		})
		require.True(t, ok)
		if n == 0 {
			continue // variance needs two pairs
		}
		record := evidence.Throughput{
			Patch:    evidence.Patch{Release: framework.Version, Jars: digests},
			Origin:   evidence.NewOrigin(commit),
			CPUs:     runtime.NumCPU(),
			Restarts: n + 1,
			Results:  []evidence.ThroughputResult{without.summary(t), with.summary(t)},
		}
		t.Log("\n" + evidence.SuitePage(record, evidence.Fresh))
		if golden.Updating() { // after every series, so that an interrupted run leaves a result
			require.NoError(t, evidence.StoreSuite("../../../evidence", record))
		}
	}
}

// result holds the patched and stock throughput of each series, and the profile.
type result struct {
	name    string
	patched []float64
	stock   []float64
	profile evidence.Profile
}

func (r *result) summary(t *testing.T) evidence.ThroughputResult {
	ratio, err := paired.Compare(r.patched, r.stock)
	require.NoError(t, err)
	return evidence.ThroughputResult{Name: r.name, Ratio: ratio, Profile: r.profile}
}

func (r *result) measure(t *testing.T, c *localkafka.Cluster, producers []*kgo.Client, patched int) {
	stop := startProfiler(t, c, slices.Concat(groups...)) // equal overhead for both groups
	speeds := runInterleaved(t, producers)
	printed := stop(groups[patched])
	diffFile := filepath.Join(framework.Bundle(t, framework.Version), "observer-patch.diff")
	countSamples(&r.profile, printed, patchedLines(t, diffFile))
	r.patched = append(r.patched, speeds[patched])
	r.stock = append(r.stock, speeds[1-patched])
	t.Logf("%s: patched to stock %.3f; in the patch %v", r.name, speeds[patched]/speeds[1-patched], r.profile)
}

// runInterleaved returns each producer's throughput in MB/s.
func runInterleaved(t *testing.T, producers []*kgo.Client) []float64 {
	took := make([]time.Duration, len(producers))
	for round := range rounds {
		for i := range producers {
			at := (i + round) % len(producers)
			began := time.Now()
			send(t, producers[at])
			took[at] += time.Since(began)
		}
	}
	var speeds []float64
	const megabytes = rounds * turn / 1e3
	for _, d := range took {
		speeds = append(speeds, megabytes/d.Seconds())
	}
	return speeds
}

// start starts a cluster. Each group has a topic of its own, and another one whose last replica is on the observer.
func start(t *testing.T, kafka localkafka.Distribution, patched []int32) framework.Fixture {
	stock := map[int32]string{}
	for _, id := range lo.Without(slices.Concat(groups...), patched...) {
		stock[id] = framework.StockJars
	}
	f := framework.Start(t, localkafka.Spec{
		Brokers: observer,
		// An explicit class path disables the class data archive, which would benefit only one of the groups.
		Classpath: kafka.Patched,
		NodeJars:  stock,
		// Logs are on tmpfs, so keep segments small and retention short.
		Properties: map[string]string{
			"log.segment.bytes":               "8388608",
			"log.retention.bytes":             "8388608",
			"log.initial.task.delay.ms":       "0",
			"log.retention.check.interval.ms": "200",
			"log.segment.delete.delay.ms":     "100",
		},
	})
	for n, g := range groups {
		f.CreatePartitions(fmt.Sprint("measured-", n), [][]int32{{g[0], g[1], g[2]}, {g[1], g[2], g[0]}, {g[2], g[0], g[1]}})
		f.Create(fmt.Sprint("other-", n), []int32{g[0], g[1], observer})
	}
	return f
}

// newProducer returns a client that writes to the topic.
func newProducer(t *testing.T, c *localkafka.Cluster, topic string) *kgo.Client {
	producer, err := kgo.NewClient(kgo.SeedBrokers(c.Addrs()...), kgo.DefaultProduceTopic(topic),
		kgo.RecordPartitioner(kgo.RoundRobinPartitioner()),
		kgo.ProducerLinger(100*time.Millisecond), kgo.ProducerBatchMaxBytes(batch),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	require.NoError(t, err)
	t.Cleanup(producer.Close)
	return producer
}

// send produces one turn with acks=all and waits for the acknowledgements.
func send(t *testing.T, producer *kgo.Client) {
	value := []byte(strings.Repeat("x", 1000))
	failed := make(chan error, turn)
	for range turn {
		producer.Produce(context.Background(), &kgo.Record{Value: value}, func(_ *kgo.Record, err error) { failed <- err })
	}
	require.NoError(t, producer.Flush(context.Background())) // the last batch does not linger
	for range turn {
		require.NoError(t, <-failed)
	}
}

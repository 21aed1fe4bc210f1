package throughput

import (
	"context"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/localkafka"
	"observer-patch/internal/upstream/release"
	"observer-patch/test/bench/paired"
	"observer-patch/test/evidence"
	"observer-patch/test/framework/golden"
	"observer-patch/test/framework/maventest"
	"observer-patch/test/framework/tier"
	"observer-patch/test/robustness/lab"
)

var (
	dist    = flag.String("dist", "", "directory with the bundle of the release")
	version = flag.String("release", "4.1.0", "release")
	series  = flag.Int("series", 2, "how often the cluster is started; each takes about two minutes")
)

const (
	rounds = 150
	turn   = 800 // records of 1,000 bytes: less than a tenth of a second
	batch  = 16 << 10
	// observer hosts no replica of the measured topics.
	observer = 7
)

// groups splits the brokers. In each series one group is patched and the other is stock.
var groups = [][]int32{{1, 2, 3}, {4, 5, 6}}

// Interleaving patched and stock brokers cancels out machine noise. Each series starts new JVMs, because performance
// varies between launches. With -update, the result is stored in evidence/.
func TestProducerThroughput(t *testing.T) {
	tier.Long(t)
	var jars lab.Jars
	for _, a := range maventest.Resolve(t.Context(), t, *version, "lab/2.13", nil) {
		jars.Stock = append(jars.Stock, a.Path)
	}
	var err error
	jars.Patched, err = lab.Overlay(jars.Stock, filepath.Join(*dist, *version+"-kraft"))
	require.NoError(t, err)
	digests, err := jars.Digests()
	require.NoError(t, err)
	without := result{name: "no observers"}
	with := result{name: "the cluster has an observer"}
	for n := range *series {
		ok := t.Run(fmt.Sprintf("series %d", n+1), func(t *testing.T) { // scopes the cluster's lifetime
			patched := n % len(groups)
			c := start(t, jars, groups[patched])
			producers := []*kgo.Client{newProducer(t, c, "measured-0"), newProducer(t, c, "measured-1")}
			runInterleaved(t, producers) // JIT warm-up
			without.measure(t, c, producers, patched)
			id := fmt.Sprint(observer)
			require.NoError(t, c.Configure(t.Context(), map[string]*string{"observer.broker.ids": &id}))
			require.NoError(t, c.Await(t.Context(), time.Minute, "the observer leaves the ISR", func(ctx context.Context) error {
				return checkNotInISR(ctx, c, fmt.Sprintf("other-%d", patched), observer)
			}))
			with.measure(t, c, producers, patched)
		})
		require.True(t, ok)
		if n == 0 {
			continue // variance needs two pairs
		}
		record := evidence.Throughput{
			Patch:    evidence.Patch{Release: *version, Jars: digests},
			Date:     evidence.Today(),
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
	countSamples(&r.profile, printed, addedLines(t, filepath.Join(*dist, *version+"-kraft", "observer-patch.diff")))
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
	for _, d := range took {
		speeds = append(speeds, rounds*turn/1e3/d.Seconds())
	}
	return speeds
}

// start starts a cluster. Each group has a topic of its own, and another one whose last replica is on the observer.
func start(t *testing.T, jars lab.Jars, patched []int32) *localkafka.Cluster {
	dir, err := os.MkdirTemp("", "throughput")
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, os.RemoveAll(dir)) })
	spec := localkafka.Spec{Mode: release.KRaft, Brokers: observer, Controllers: 1, Java: "java",
		Classpath: jars.Patched, Jars: map[string][]string{"stock": jars.Stock}, NodeJars: map[int32]string{},
		// Logs are on tmpfs, so keep segments small and retention short.
		Properties: map[string]string{
			"log.segment.bytes":               "8388608",
			"log.retention.bytes":             "8388608",
			"log.initial.task.delay.ms":       "0",
			"log.retention.check.interval.ms": "200",
			"log.segment.delete.delay.ms":     "100",
		}}
	var topics []kmsg.CreateTopicsRequestTopic // the same for both groups
	for n, g := range groups {
		topics = append(topics, localkafka.Topic(fmt.Sprintf("measured-%d", n), [][]int32{
			{g[0], g[1], g[2]}, {g[1], g[2], g[0]}, {g[2], g[0], g[1]},
		}),
			localkafka.Topic(fmt.Sprintf("other-%d", n), [][]int32{{g[0], g[1], observer}}))
		for _, id := range g {
			if !slices.Contains(patched, id) {
				spec.NodeJars[id] = "stock"
			}
		}
	}
	c, err := localkafka.Start(t.Context(), spec, dir, slog.New(slog.DiscardHandler))
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, c.Close()) })
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Topics = topics
	resp, err := c.Request(t.Context(), req)
	require.NoError(t, err)
	for _, topic := range resp.(*kmsg.CreateTopicsResponse).Topics {
		require.NoError(t, kerr.ErrorForCode(topic.ErrorCode))
	}
	return c
}

// checkNotInISR returns an error while the broker is in the ISR of the topic's partition.
func checkNotInISR(ctx context.Context, c *localkafka.Cluster, topic string, broker int32) error {
	adm, err := c.Admin()
	if err != nil {
		return err
	}
	found, err := adm.ListTopics(ctx, topic)
	if err != nil {
		return err
	}
	if isr := found[topic].Partitions[0].ISR; len(isr) == 0 || slices.Contains(isr, broker) {
		return fmt.Errorf("the ISR is %v", isr)
	}
	return nil
}

// newProducer returns a producer for a topic.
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

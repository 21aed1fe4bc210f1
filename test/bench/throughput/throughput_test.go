// Package throughput measures what the patch costs a producer. Pairs of stock and patched brokers take turns in one
// cluster, so that the machine's noise affects all of them alike.
package throughput

import (
	"flag"
	"fmt"
	"log/slog"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"observer-patch/internal/localkafka"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/bench/idle"
	"observer-patch/test/bench/paired"
	"observer-patch/test/evidence"
	"observer-patch/test/evidence/worktree"
	"observer-patch/test/framework"
	"observer-patch/test/framework/golden"
	"observer-patch/test/framework/tier"
	"observer-patch/test/robustness/lab"
)

var (
	series     = flag.Int("series", 0, "number of measurements, each on a new cluster and taking about five minutes")
	recordings = flag.String("profile", "", "write a Java Flight Recorder file of each leader to this `directory`")
)

const (
	// observer is also the controller. It hosts no replica of the measured topics.
	observer = 1

	// In each turn, a pair of brokers gets a burst of 1,000-byte records, and then single writes, one at a time.
	burst  = 800
	writes = 20
	batch  = 16 << 10

	firstWarmUp = 60 * time.Second
	warmUp      = 15 * time.Second
	measuring   = 25 * time.Second
)

// jvmFlags turn on the optimizing compiler, which local clusters normally do without.
var jvmFlags = []string{"-XX:TieredStopAtLevel=4"}

// contestants lists the jars of each pair of brokers. The first is the baseline, and the second the control.
var contestants = []string{framework.StockJars, framework.StockJars, string(versions.Minimal), string(versions.Full)}

// firstPatched is the index of the first contestant with patched jars.
const firstPatched = 2

// TestProducerThroughput starts new JVMs for each series, because their speed varies between launches. With -update,
// the result is stored in evidence/.
func TestProducerThroughput(t *testing.T) {
	tier.Benchmark(t, *series > 0)
	commit, err := worktree.ReadCommit(framework.RepositoryPath(t, "."))
	if golden.Updating() {
		require.NoError(t, err)
		require.NoError(t, commit.RequireClean())
	}

	record := evidence.Throughput{
		Origin: evidence.NewOrigin(commit), CPUs: runtime.NumCPU(), JVMFlags: localkafka.JVMFlags(jvmFlags),
	}
	jars := map[string][]string{}
	for _, profile := range versions.Profiles {
		kafka := framework.PatchedWith(t, framework.Version, profile).Distribution
		digests, err := lab.Digests(kafka)
		require.NoError(t, err)
		jars[string(profile)] = kafka.Patched
		record.Patches = append(record.Patches, evidence.Patch{Release: framework.Version, Profile: profile, Jars: digests})
	}
	require.NoError(t, idle.Wait(t.Context(), slog.New(slog.NewTextHandler(t.Output(), nil))))

	results := map[evidence.ThroughputCase][][]speed{}
	for n := range *series {
		require.True(t, t.Run(fmt.Sprintf("series %d", n+1), func(t *testing.T) { // scopes the cluster's lifetime
			for c, speeds := range start(t, jars, n).measureAll() {
				results[c] = append(results[c], speeds)
			}
		}))
		if n == 0 {
			continue // a variance needs two series
		}

		record.Restarts, record.Results = n+1, summarize(t, results)
		t.Log("\n" + evidence.SuitePage(record, evidence.Fresh))
		if golden.Updating() { // after every series, so that an interrupted run leaves a result
			require.NoError(t, evidence.StoreSuite("../../../evidence", record))
		}
	}
}

// cases are in the order of their measurement. The list is set once, and the large topics are created once.
var cases = []evidence.ThroughputCase{
	{Partitions: 3}, {Partitions: 1000}, {Partitions: 1000, HasList: true}, {Partitions: 3, HasList: true},
}

// speed is the result of one pair of brokers in one case.
type speed struct{ recordsPerSecond, medianSeconds float64 }

// summarize compares each contestant with the baseline. The results have the speeds of all contestants in each series.
func summarize(t *testing.T, results map[evidence.ThroughputCase][][]speed) (rows []evidence.ThroughputResult) {
	for _, c := range cases {
		compare := func(contestant int, of func(speed) float64) paired.Ratio {
			column := func(i int) []float64 { return lo.Map(results[c], func(s []speed, _ int) float64 { return of(s[i]) }) }
			ratio, err := paired.Compare(column(contestant), column(0))
			require.NoError(t, err)
			return ratio
		}
		for i := 1; i < len(contestants); i++ {
			rows = append(rows, evidence.ThroughputResult{
				ThroughputCase: c,
				Jars:           contestants[i],
				Throughput:     compare(i, func(s speed) float64 { return s.recordsPerSecond }),
				Latency:        compare(i, func(s speed) float64 { return s.medianSeconds }),
			})
		}
	}
	return rows
}

type cluster struct {
	framework.Fixture
	// pairs has the leader and the follower of each contestant.
	pairs [][]int32
}

// start starts a cluster. The contestants get other broker IDs in each series.
func start(t *testing.T, jars map[string][]string, series int) cluster {
	var c cluster
	nodeJars := map[int32]string{}
	for i, name := range contestants {
		leader := int32(2 + 2*((i+series)%len(contestants)))
		c.pairs = append(c.pairs, []int32{leader, leader + 1})
		nodeJars[leader], nodeJars[leader+1] = name, name
	}

	c.Fixture = framework.Start(t, localkafka.Spec{
		Brokers:  1 + len(nodeJars),
		Voters:   1,
		JVMFlags: jvmFlags,
		// An explicit class path disables the class data archive, which would benefit only one of the pairs.
		Classpath: jars[string(versions.Full)],
		Jars:      jars,
		NodeJars:  nodeJars,
		// Logs are on tmpfs, so keep segments small and retention short.
		Properties: map[string]string{
			"log.segment.bytes":               "8388608",
			"log.retention.bytes":             "8388608",
			"log.index.size.max.bytes":        "32768",
			"log.initial.task.delay.ms":       "0",
			"log.retention.check.interval.ms": "3000",
			"log.segment.delete.delay.ms":     "100",
		},
	})
	for i := range contestants {
		c.createTopic("measured", i, 3)
	}
	return c
}

func topicName(kind string, contestant int) string { return fmt.Sprint(kind, "-", contestant) }

// createTopic creates a topic that the contestant's leader leads, with one record in each partition.
func (c cluster) createTopic(kind string, contestant, partitions int) {
	topic := topicName(kind, contestant)
	c.CreatePartitions(topic, slices.Repeat([][]int32{c.pairs[contestant]}, partitions), "min.insync.replicas=2")
	records := lo.Times(partitions, func(i int) *kgo.Record { return &kgo.Record{Topic: topic, Partition: int32(i)} })
	producer := c.Client(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	defer producer.Close()
	require.NoError(c, producer.ProduceSync(c.Context(), records...).FirstErr())
}

// measureAll returns the speed of each contestant in each case.
func (c cluster) measureAll() map[evidence.ThroughputCase][]speed {
	producers := lo.Times(len(contestants), func(i int) *kgo.Client {
		return c.Client(kgo.DefaultProduceTopic(topicName("measured", i)), kgo.ProducerLinger(0),
			kgo.RecordPartitioner(kgo.RoundRobinPartitioner()), kgo.ProducerBatchMaxBytes(batch),
			kgo.ProducerBatchCompression(kgo.NoCompression()))
	})
	c.takeTurns(producers, firstWarmUp)

	results := map[evidence.ThroughputCase][]speed{}
	previous := cases[0]
	for _, next := range cases {
		c.change(previous, next)
		previous = next
		c.takeTurns(producers, warmUp) // a change makes the brokers run code that is not compiled yet

		stop := c.startProfiler(next)
		results[next] = c.takeTurns(producers, measuring)
		stop()
		c.Logf("%+v: %.4g", next, results[next])
	}
	return results
}

func (c cluster) change(from, to evidence.ThroughputCase) {
	for i := range contestants {
		if to.Partitions > from.Partitions {
			c.createTopic("idle", i, to.Partitions-from.Partitions)
		}
		if to.Partitions < from.Partitions {
			_, err := c.Admin.DeleteTopic(c.Context(), topicName("idle", i))
			require.NoError(c, err)
		}
	}
	if to.HasList && !from.HasList {
		list := fmt.Sprint(observer)
		require.NoError(c, c.Cluster.Configure(c.Context(), map[string]*string{"observer.broker.ids": &list}))
		for _, broker := range slices.Concat(c.pairs[firstPatched:]...) {
			c.Await("the list is applied", func(t *assert.CollectT) {
				require.Equal(t, &list, c.Defaults(t, broker)["observer.broker.ids"])
			})
		}
	}
}

// takeTurns writes with acks=all through each producer in turn, for the given time.
func (c cluster) takeTurns(producers []*kgo.Client, duration time.Duration) []speed {
	value := make([]byte, 1000)
	send := func(producer *kgo.Client, count int) time.Duration {
		records := lo.Times(count, func(int) *kgo.Record { return &kgo.Record{Value: value} })
		began := time.Now()
		require.NoError(c, producer.ProduceSync(c.Context(), records...).FirstErr())
		return time.Since(began)
	}

	bursts, singles := make([]time.Duration, len(producers)), make([][]time.Duration, len(producers))
	rounds := 0
	for end := time.Now().Add(duration); time.Now().Before(end); rounds++ {
		for turn := range producers {
			i := (turn + rounds) % len(producers)
			bursts[i] += send(producers[i], burst)
			for range writes {
				singles[i] = append(singles[i], send(producers[i], 1))
			}
		}
	}
	return lo.Times(len(producers), func(i int) speed {
		slices.Sort(singles[i])
		return speed{float64(rounds*burst) / bursts[i].Seconds(), singles[i][len(singles[i])/2].Seconds()}
	})
}

// startProfiler implements the flag -profile.
func (c cluster) startProfiler(of evidence.ThroughputCase) (stop func()) {
	jcmd := func(args func(contestant int) []string) {
		for i, pair := range c.pairs {
			pid := strconv.Itoa(c.Cluster.Node(pair[0]).PID())
			out, err := exec.CommandContext(c.Context(), "jcmd", append([]string{pid}, args(i)...)...).CombinedOutput()
			require.NoError(c, err, "%s", out)
		}
	}
	if *recordings == "" {
		return func() {}
	}

	jcmd(func(int) []string { return []string{"JFR.start", "name=throughput", "settings=profile"} })
	return func() {
		jcmd(func(i int) []string {
			name := fmt.Sprintf("%s-%d-%t.jfr", contestants[i], of.Partitions, of.HasList)
			return []string{"JFR.stop", "name=throughput", "filename=" + filepath.Join(*recordings, name)}
		})
	}
}

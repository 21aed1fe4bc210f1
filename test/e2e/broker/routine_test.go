// This file checks that routine operations, such as adding an observer, a rolling restart and a switchover, work under
// load without losing records or being mistaken for a data loss.

package broker

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sys/unix"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/status"
	"observer-patch/internal/localkafka"
	"observer-patch/test/framework"
	"observer-patch/test/framework/link"
	"observer-patch/test/framework/localtest"
	"observer-patch/test/framework/tier"
)

// racingPartitions is the number of partitions in tests of a race. It is large, so that they do not pass by chance.
const racingPartitions = 60

// TestRoutineWork runs its subtests on a healthy cluster with two sites. Broker 4 is 100 ms away from all others.
func TestRoutineWork(t *testing.T) {
	tier.Shard(t, "broker")
	tier.Requires(t, link.Available())
	f := start(t, localtest.Spec{
		Brokers: 4,
		Network: link.To(4),
		Racks:   map[int32]string{1: "east", 2: "east", 3: "west", 4: "west"},
	})
	f.Set("observer.broker.ids", "4")
	f.Subtest("Reassignment", func(f framework.Fixture) {
		testAddedObserver(f, "reassigned", []int32{1, 2}, 4, func() {
			slowDown(f, 1<<20)
			f.Reassign("reassigned", 1, 2, 4)
		})
	})
	f.Subtest("Protect", func(f framework.Fixture) {
		// The full replicas are in different racks. Otherwise, protect would also move a full replica, which would expand the
		// ISR and fail the check.
		testAddedObserver(f, "protected", []int32{1, 3}, 4, func() {
			slowDown(f, 1<<20)
			f.Command(exit.Done, "protect", "protected", "--yes")
		})
	})
	f.Subtest("ConsumerLeavesCutOffObserver", testCutOffObserver)
	f.Subtest("IdleObserverIsStalled", testIdleCutOffObserver)
	f.Subtest("RollingRestartSavesNothing", testRollingRestartUnderLoad)
	f.Subtest("SwitchoverSavesNothing", testSwitchoverUnderLoad)
	f.Subtest("Promotion", testPromotion)
	f.Subtest("LeadersChangeWhileSaving", testPendingSave)
	f.Subtest("RestartAfterMinISRChange", testRestartAfterMinISRChange)
}

// slowDown gives the link a round trip of 100 ms, and a bandwidth in bytes per second, until the test ends. Zero is
// unlimited.
func slowDown(f framework.Fixture, bandwidth int) {
	require.NoError(f, link.Of(f.Cluster).SetLatency(50*time.Millisecond))
	require.NoError(f, link.Of(f.Cluster).SetBandwidth(8*bandwidth))
	f.Cleanup(func() {
		assert.NoError(f, link.Of(f.Cluster).SetLatency(0))
		assert.NoError(f, link.Of(f.Cluster).SetBandwidth(0))
	})
}

// createRacing creates a topic with racingPartitions partitions by repeating the assignments. The topic is deleted when
// the test ends, because it would slow down later tests.
func createRacing(f framework.Fixture, topic string, assignments [][]int32, settings ...string) {
	f.Helper()
	f.CreatePartitions(topic, slices.Repeat(assignments, racingPartitions/len(assignments)), settings...)
	f.Cleanup(func() {
		_, err := f.Admin.DeleteTopic(context.WithoutCancel(f.Context()), topic)
		assert.NoError(f, err)
	})
}

// startLoad lets several clients write to every partition of a topic, with acks=all, and without waiting for each other
// or for answers. finish requires that every record is acknowledged, and that a consumer reads it once.
func startLoad(f framework.Fixture, topic string) (finish func()) {
	ctx, cancel := context.WithCancel(f.Context())
	var writers sync.WaitGroup
	var sent, acknowledged atomic.Int64
	for range 3 {
		client := f.Client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.DefaultProduceTopic(topic))
		writers.Go(func() {
			for tick := time.Tick(100 * time.Millisecond); ctx.Err() == nil; <-tick {
				for partition := range int32(racingPartitions) {
					record := &kgo.Record{Partition: partition, Key: fmt.Append(nil, sent.Add(1))}
					client.Produce(f.Context(), record, func(_ *kgo.Record, err error) {
						if err == nil {
							acknowledged.Add(1)
						}
					})
				}
			}
		})
	}
	f.Await("the load has begun", func(t *assert.CollectT) {
		require.Greater(t, acknowledged.Load(), int64(10*racingPartitions))
	})
	return func() {
		cancel()
		writers.Wait()
		f.Await("all records are acknowledged", func(t *assert.CollectT) {
			require.Equal(t, sent.Load(), acknowledged.Load())
		})
		requireKeys(f, topic, int(sent.Load()))
	}
}

// requireKeys consumes count records, which must all have different keys.
func requireKeys(f framework.Fixture, topic string, count int) {
	ctx, cancel := context.WithTimeout(f.Context(), framework.Patience)
	defer cancel()
	consumer := f.Client(kgo.ConsumeTopics(topic))
	defer consumer.Close()
	keys := map[string]bool{}
	for len(keys) < count {
		fetches := consumer.PollFetches(ctx)
		require.NoError(f, fetches.Err(), "record %d of %d", len(keys), count)
		for _, record := range fetches.Records() {
			require.False(f, keys[string(record.Key)], "duplicate of %s", record.Key)
			keys[string(record.Key)] = true
		}
	}
}

// testAddedObserver creates a topic under load, and calls add to assign an observer to it. The observer must not join
// the ISR even briefly, because writes would wait for it. Broker 1 must be the leader, and none of its other ISRs may
// be expanding during the test.
func testAddedObserver(f framework.Fixture, topic string, replicas []int32, observer int32, add func()) {
	createRacing(f, topic, [][]int32{replicas})
	finish := startLoad(f, topic)
	expansions := f.Gauge(f, 1, "IsrExpandsPerSec")
	add()
	finish()
	f.AwaitGauges(1, framework.Gauges{"ObserverMaxLagRecords": 0})
	f.AwaitReplicated(observer, topic, 0)
	require.Equal(f, expansions, f.Gauge(f, 1, "IsrExpandsPerSec"), "ISR expansions")
}

// testCutOffObserver lets a Java and a franz-go consumer fetch from observer 4, and then cuts the observer off from the
// leader. The consumers must return to the leader. Without the patch's help, that would take 5 and 30 minutes.
func testCutOffObserver(f framework.Fixture) {
	const topic = "nearby"
	f.Create(topic, []int32{1, 4})
	w := f.StartTraffic(topic, 1)
	f.AwaitWrites(w, 10)
	f.AwaitGauges(1, framework.Gauges{"kafka.cluster:type=Partition,name=UnderReplicated,partition=0,topic=" + topic: 0})
	consumer := framework.StartDaemon(f, f.Cluster.Spec.Java, "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC",
		"-cp", strings.Join(f.Cluster.Spec.Jars[framework.StockJars], ":"),
		"testdata/Consume.java", f.Bootstrap(), topic, "west")
	goConsumer := f.Client(kgo.ConsumeTopics(topic), kgo.Rack("west"))
	awaitConsumed := func() {
		offset := w.Acknowledged.Load() + 10
		ctx, cancel := context.WithTimeout(f.Context(), framework.Patience)
		defer cancel()
		for read := int64(0); read < offset; {
			fetches := goConsumer.PollFetches(ctx)
			require.NoError(f, fetches.Err(), "franz-go reads new records")
			fetches.EachRecord(func(r *kgo.Record) { read = r.Offset })
		}
		want := fmt.Sprintf("\n%d\n", offset)
		f.Await("the consumer reads new records", func(t *assert.CollectT) {
			keys, err := os.ReadFile(consumer.LogPath)
			require.NoError(t, err)
			require.True(t, strings.Contains(string(keys), want), "key %q", want)
		})
	}
	const servedBytes = "kafka.server:type=BrokerTopicMetrics,name=BytesOutPerSec,topic=" + topic
	awaitConsumed()
	require.Zero(f, f.Gauge(f, 1, servedBytes), "the consumer must read from the observer")

	require.NoError(f, link.Of(f.Cluster).SetCut(link.CutOutbound|link.CutControllers))
	defer f.Converge()
	defer func() { assert.NoError(f, link.Of(f.Cluster).SetCut(link.CutNothing)) }()
	awaitConsumed()
	assert.EqualValues(f, 1, f.PreferredReadReplica(4, topic, 0))
}

// testIdleCutOffObserver blocks the fetches of observer 4 on an idle topic, so its log end offset shows no lag.
func testIdleCutOffObserver(f framework.Fixture) {
	const topic = "idle"
	f.Create(topic, []int32{1, 4})
	f.Write(topic, 5)
	awaitCondition := func(want health.Condition) {
		f.Await("the observer is "+string(want), func(t *assert.CollectT) {
			var lags []status.ReplicaLag
			f.CommandJSON(t, &lags, "lag", topic)
			require.Len(t, lags, 2)
			require.Equal(t, want, lags[1].Condition)
			require.Equal(t, lags[0].LogEnd, lags[1].LogEnd)
		})
	}
	awaitCondition(health.CaughtUp)
	require.NoError(f, link.Of(f.Cluster).SetCut(link.CutOutbound))
	defer awaitCondition(health.CaughtUp)
	defer func() { assert.NoError(f, link.Of(f.Cluster).SetCut(link.CutNothing)) }()
	awaitCondition(health.Stalled)
}

// testRollingRestartUnderLoad checks that a rolling restart does not make an observer save records as if they were
// lost. The distant broker 4 is a full replica and takes over from each stopped leader, so the nearby observer 3 holds
// uncommitted records that the new leader lacks.
func testRollingRestartUnderLoad(f framework.Fixture) {
	const topic = "restarted"
	f.Set("observer.topic."+topic+".broker.ids", "3")
	createRacing(f, topic, [][]int32{{1, 4, 2, 3}, {2, 4, 1, 3}}, "min.insync.replicas=2")
	slowDown(f, 0)
	finish := startLoad(f, topic)
	for _, broker := range []int32{3, 1, 2, 4} {
		f.Stop(broker)
		f.Restart(broker)
		awaitISRs(f, topic, 1, 2, 4)
	}
	finish()
	requireTruncatedWithoutSaving(f, topic, 3)
}

// testSwitchoverUnderLoad moves the leaders to the distant broker and back. Each old leader becomes an observer, and
// must discard its uncommitted records without saving them.
func testSwitchoverUnderLoad(f framework.Fixture) {
	const topic = "switched"
	f.Set("observer.topic."+topic+".racks", "west")
	createRacing(f, topic, [][]int32{{1, 2, 4, 3}, {2, 1, 4, 3}}, "min.insync.replicas=2")
	slowDown(f, 0)
	finish := startLoad(f, topic)
	f.Command(exit.Done, "switchover", "--to", "west", topic, "--yes")
	f.Command(exit.Done, "switchover", "--to", "east", topic, "--yes")
	finish()
	requireTruncatedWithoutSaving(f, topic, 1, 2, 3, 4)
}

// requireTruncatedWithoutSaving requires that the observers have discarded records of a topic, and that no broker has
// saved any.
func requireTruncatedWithoutSaving(f framework.Fixture, topic string, observers ...int32) {
	f.Helper()
	truncations := 0
	for _, broker := range observers {
		node := f.Cluster.Node(broker)
		for partition := range racingPartitions {
			// Kafka has no metric for truncations. It logs this line only if a truncation removes records.
			line := fmt.Sprintf("partition=%s-%d, dir=%s] Truncating to offset", topic, partition, node.DataDir())
			count, err := framework.CountLogLines(node, 0, line)
			require.NoError(f, err)
			truncations += count
		}
	}
	f.Logf("%d truncations", truncations)
	assert.Positive(f, truncations, "without a truncation, the test shows nothing")
	for _, broker := range f.Cluster.BrokerIDs() {
		assert.Zero(f, len(f.Glob(broker, "*."+topic+"-*.saved.log")), "saved files on broker %d", broker)
	}
}

// awaitISRs waits until broker 1 reports that every ISR of the topic includes the members. It sends one request per
// poll, whereas AwaitISR queries every replica of every partition.
func awaitISRs(f framework.Fixture, topic string, members ...int32) {
	f.Helper()
	f.Await(fmt.Sprintf("the ISRs of %s have %v", topic, members), func(t *assert.CollectT) {
		partitions := f.Describe(t, 1, topic).Partitions
		require.NotEmpty(t, partitions)
		for _, p := range partitions {
			require.Subset(t, p.ISR, members, "partition %d", p.Partition)
		}
	})
}

// testPromotion runs the subtests of automatic promotion, which share two restarts of broker 3.
func testPromotion(f framework.Fixture) {
	for topic, settings := range map[string]struct{ observers, promotion string }{
		"stretched":  {observers: "2,4", promotion: "under-min-isr"},
		"held":       {observers: "2", promotion: "under-min-isr"},
		"maintained": {observers: "2", promotion: "none"},
	} {
		f.Set("observer.topic."+topic+".broker.ids", settings.observers)
		f.Set("observer.topic."+topic+".promotion", settings.promotion)
	}
	createRacing(f, "stretched", [][]int32{{1, 3, 2, 4}}, "min.insync.replicas=2")
	createRacing(f, "held", [][]int32{{1, 3, 2}}, "min.insync.replicas=2")
	f.Create("maintained", []int32{3, 2, 1})
	slowDown(f, 0)
	f.Subtest("AlwaysFillsTheISR", func(f framework.Fixture) {
		f.Set("observer.topic.maintained.promotion", "always")
		f.AwaitISR("maintained", 1, 2, 3)
	})

	f.Stop(3)
	f.Subtest("AlwaysStillLeadsLast", func(f framework.Fixture) {
		f.AwaitISR("maintained", 1, 2)
		f.AwaitLeader("maintained", 1)
	})
	// Observer 4 must be promoted, because it is in the stopped broker's rack. Observer 2 usually fetches first.
	f.Subtest("RestoresTheLostRack", func(f framework.Fixture) { awaitISRs(f, "stretched", 1, 4) })

	awaitISRs(f, "held", 1, 2)
	probe := f.ProbeWrites(1, "held")
	f.Restart(3)
	awaitISRs(f, "held", 1, 3)
	f.Subtest("SecondOutageRefusesNoWrite", func(f framework.Fixture) {
		defer f.Stop(3) // the code below needs broker 3 stopped, even if this subtest fails early
		returned := time.Now()
		f.RequireAcknowledgments(probe, returned, time.Second) // long enough for the observer to fetch
		for _, p := range f.Describe(f, 1, "held").Partitions {
			require.Contains(f, p.ISR, int32(2), "partition %d", p.Partition)
		}
		f.Stop(3)
		f.RequireAcknowledgments(probe, returned, time.Since(returned))
	})
	f.Restart(3)
	f.Subtest("ObserversLeaveInTheEnd", func(f framework.Fixture) {
		f.Set("observer.topic.maintained.promotion", "none")
		for _, topic := range []string{"held", "stretched", "maintained"} {
			f.AwaitISR(topic, 1, 3)
		}
	})
}

// testPendingSave blocks observer 2 while it saves diverged records, as a slow disk would. Leader changes of another
// partition must not wait for the save.
func testPendingSave(f framework.Fixture) {
	f.Set("observer.topic.slow.broker.ids", "2")
	// With unclean election, the observer truncates as soon as it has saved.
	l := f.NewLedger("slow", 2, "unclean.leader.election.enable=true")
	f.Create("other", []int32{2, 1})

	// A save opens the partition's earlier saved files to flush them. A file lease blocks that; see fcntl(2).
	leased, err := os.Create(f.Path(2, "0.0.0"+l.Suffix))
	require.NoError(f, err)
	defer leased.Close()
	_, err = unix.FcntlInt(leased.Fd(), unix.F_SETLEASE, unix.F_WRLCK)
	require.NoError(f, err)

	f.PowerLoss(framework.Kept, l)
	f.Restart(1)
	f.Await("the save waits", func(t *assert.CollectT) {
		lease, err := unix.FcntlInt(leased.Fd(), unix.F_GETLEASE, 0)
		require.NoError(t, err)
		require.NotEqual(t, unix.F_WRLCK, lease)
	})
	awaitISRs(f, "other", 1, 2)
	for _, replicas := range [][]int32{{1, 2}, {2, 1}} {
		f.MoveLeader("other", replicas...)
		f.Write("other", 1)
	}
	// The kernel breaks a file lease after 45 s. If the save had blocked the leader changes until then, the log would
	// already be truncated.
	require.Equal(f, l.Acknowledged, f.Replica(f, 2, l.Topic), "the truncation waits for the save")
	assert.Zero(f, f.Gauge(f, 2, "ObserverDivergedCount"))

	require.NoError(f, leased.Close())
	f.AwaitReplicated(2, l.Topic, 0)
	require.NoError(f, os.Remove(leased.Name()))
	f.AwaitSavedAndFollowing(l, framework.Kept)
}

// testRestartAfterMinISRChange makes nodes replay a ClearElrRecord after the creation and deletion of a topic. Stock
// Kafka 4.0.1 to 4.1.2 cannot start then.
func testRestartAfterMinISRChange(f framework.Fixture) {
	f.Create("deleted", []int32{1})
	f.Delete("deleted")
	f.Set("min.insync.replicas", "2")
	f.Set("min.insync.replicas", "1")
	f.Stop(2, localkafka.FirstController)
	f.Restart(2, localkafka.FirstController)
	f.Create("created", []int32{2})
	f.Write("created", 1)
}

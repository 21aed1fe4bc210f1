// This test runs drills on real brokers. Each drill injects a random incident, follows the advice of observerctl, and
// checks that the cluster recovers without losing further records.

package drill_test

import (
	"flag"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/localkafka"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework"
	"observer-patch/test/framework/link"
	"observer-patch/test/framework/localtest"
	"observer-patch/test/framework/tier"
	"observer-patch/test/robustness/drill"
)

var realCount = flag.Uint64("real-drills", drill.ShortRun, "number of consecutive seeds on real brokers")

// properties shorten every wait that a drill depends on.
var properties = map[string]string{
	"broker.session.timeout.ms":                                   "6000",
	"broker.heartbeat.interval.ms":                                "200",
	"replica.fetch.backoff.ms":                                    "50",
	"replica.fetch.wait.max.ms":                                   "50",
	"log.flush.offset.checkpoint.interval.ms":                     "500",
	"log.initial.task.delay.ms":                                   "100",
	"log.retention.check.interval.ms":                             "300",
	"log.segment.delete.delay.ms":                                 "1000",
	"log.cleaner.backoff.ms":                                      "200",
	"log.cleaner.min.cleanable.ratio":                             "1", // compact only when a drill asks for it
	"log.index.size.max.bytes":                                    "4096",
	"metadata.log.max.snapshot.interval.ms":                       "20000",
	"offsets.topic.num.partitions":                                fmt.Sprint(drill.CoordinatorPartitions),
	"transaction.state.log.num.partitions":                        fmt.Sprint(drill.CoordinatorPartitions),
	"transaction.abort.timed.out.transaction.cleanup.interval.ms": "500",
	"offsets.commit.timeout.ms":                                   "1000",
	// A throttled follower gets one small fetch, and no second one during the drill.
	"replica.fetch.max.bytes":      "4096",
	"replication.quota.window.num": "600",
}

// TestRealBrokers prints one line per seed. Seeds with the same layout share a cluster, unless one of them fails.
func TestRealBrokers(t *testing.T) {
	tier.Shard(t, "drills")
	launcher := framework.Patched(t, framework.Version)
	summary := drill.Summary{}
	var shared *realCluster
	discard := func(keepFiles bool) {
		if shared != nil {
			require.NoError(t, shared.cluster.Close())
			if !keepFiles {
				require.NoError(t, shared.cluster.Remove())
			}
			shared = nil
		}
	}
	defer discard(false)
	for seed := *firstSeed; seed < *firstSeed+*realCount; seed++ {
		layout := drill.NewLayout(seed)
		began := time.Now()
		// Coordinators do not expect their topics to be deleted, so a drill with applications needs its own cluster.
		if shared != nil && (layout.Applications || !reflect.DeepEqual(shared.layout, layout)) {
			discard(false)
		}
		var result drill.Result
		verdict := "ok"
		if !t.Run(fmt.Sprint(seed), func(t *testing.T) {
			defer func() {
				if t.Skipped() {
					verdict = "skipped"
				}
			}()
			if len(layout.Linked) > 0 {
				tier.Requires(t, link.Available())
			}
			if shared == nil {
				shared = startCluster(t, launcher, layout, properties)
			}
			shared.t = t
			t.Chdir(t.TempDir())
			result = drill.Run(t.Context(), seed, shared, inProcess(nil, strings.Join(shared.cluster.Addrs(), ",")))
			report(t, seed, result)
			if t.Failed() {
				t.Fatal("logs and data are in", shared.cluster.Dir)
			}
			framework.AwaitSameLogs(t, framework.LiveLogDirs(shared.cluster)...)
			if !layout.Applications {
				shared.reset()
			}
		}) {
			verdict = "FAILED"
			discard(true)
		}
		summary.Add(result)
		fmt.Printf("seed %d: %s in %.0f s (%s)\n", seed, verdict, time.Since(began).Seconds(), result.Scenario())
	}
	fmt.Print(summary)
	require.NoError(t, summary.Verify(drill.RequiredChecks(*firstSeed, *realCount)))
}

// startCluster uses the launcher directly, because the cluster outlives the subtest that starts it. If properties is
// nil, the brokers use Kafka's default settings.
func startCluster(
	t *testing.T, launcher framework.Launcher, layout drill.Layout, properties map[string]string,
) *realCluster {
	spec := localtest.Spec{
		Mode:          versions.KRaft,
		Brokers:       len(layout.Racks),
		LogDirs:       layout.LogDirs,
		Properties:    properties,
		KafkaDefaults: properties == nil,
		Network:       link.To(layout.Linked...),
		Racks:         map[int32]string{},
	}
	for i, rack := range layout.Racks {
		spec.Racks[int32(i+1)] = rack
	}
	if layout.Controllers[0] == localkafka.FirstController {
		spec.Controllers = len(layout.Controllers)
	} else {
		spec.Voters = len(layout.Controllers)
	}
	dir, err := os.MkdirTemp(framework.ClusterRoot(), "observer-patch-drill-")
	require.NoError(t, err)
	c, err := launcher.Launch(t.Context(), spec, dir, slog.New(slog.DiscardHandler))
	require.NoError(t, err)
	return &realCluster{cluster: c, layout: layout, voters: layout.Controllers}
}

// reset removes what a successful drill leaves behind.
func (r *realCluster) reset() {
	req := kmsg.NewPtrDeleteTopicsRequest()
	for p := range r.partitions {
		if p.Index == 0 {
			req.Topics = append(req.Topics, kmsg.DeleteTopicsRequestTopic{Topic: &p.Topic})
		}
	}
	r.request(r.anyBroker(), req)
	for key := range r.Defaults() {
		if strings.HasPrefix(key, "observer.") {
			r.configure(r.defaults(), key, nil)
		}
	}
	for _, id := range r.cluster.BrokerIDs() {
		n := r.cluster.Node(id)
		if failed, _ := filepath.Glob(filepath.Join(n.Dir, "*"+failedSuffix)); len(failed) > 0 || !n.Running() {
			// A log directory can still be offline if it held no replica, because status then recommends no restart.
			require.NoError(r.t, n.Kill())
			r.Start(id)
		}
		for _, file := range r.glob(id, "*"+savedSuffix) {
			require.NoError(r.t, os.Remove(file))
		}
		for key := range r.describe(id, brokerResource(id)) {
			r.configure(brokerResource(id), key, nil)
		}
	}
	r.Settle()
	require.Empty(r.t, r.partitions)
}

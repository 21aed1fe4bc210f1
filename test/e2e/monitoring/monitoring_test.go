// Package monitoring tests the files in monitoring/ with Prometheus.
package monitoring

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"observer-patch/test/framework"
	"observer-patch/test/framework/localtest"
	"observer-patch/test/framework/tier"
)

func TestAlertRules(t *testing.T) {
	tier.CI(t)
	tier.Program(t, "promtool")
	t.Chdir(framework.RepositoryPath(t, "monitoring"))
	framework.Exec(t, "promtool", "check", "config", "--lint-fatal", "prometheus.yaml")
	framework.Exec(t, "promtool", "test", "rules", "alerts_test.yaml")
}

// monitored is a cluster that Prometheus scrapes. Nodes 1 to 3 are also controllers; broker 4 is the observer.
type monitored struct {
	framework.Fixture
	prometheus
	auditLog string
	watch    *framework.Daemon
	// tested lists the alerts that a fault has fired.
	tested []string
}

func newMonitored(t *testing.T) *monitored {
	dir := framework.ClusterDir(t)
	watchAddr := reserveAddr(t)
	spec := localtest.Spec{
		Brokers:      4,
		Voters:       3,
		Properties:   framework.LedgerProperties(nil),
		NodeJVMFlags: map[int32][]string{},
	}
	targets := []string{"watch:9476", watchAddr}
	for id := int32(1); id <= 4; id++ {
		addr := reserveAddr(t)
		spec.NodeJVMFlags[id] = []string{exporterFlag(t, addr)}
		targets = append(targets, fmt.Sprintf("kafka-%d:9404", id), addr)
	}
	m := &monitored{Fixture: framework.StartIn(t, dir, spec), auditLog: filepath.Join(dir, "audit.jsonl")}
	m.Set("observer.broker.ids", "4")
	m.watch = framework.StartDaemon(t, framework.Observerctl(t), "watch", "--bootstrap-server", m.Bootstrap(),
		"--listen", watchAddr, "--interval", "1s", "--ignore-topic", "unobserved", "--partition-metrics",
		"--promote", "--cooldown", "0s", "--state-dir", filepath.Join(dir, "state"), "--audit-log", m.auditLog)
	m.prometheus = startPrometheus(t, dir, targets)
	return m
}

// TestMonitoring fires every alert in monitoring/ with a real fault. Expressions and thresholds are as shipped.
func TestMonitoring(t *testing.T) {
	tier.Shard(t, "integrations")
	tier.Program(t, "prometheus")
	m := newMonitored(t)
	m.Create("orders", []int32{2, 1, 4}, "min.insync.replicas=2", "leader.replication.throttled.replicas=*")
	m.Create("unobserved", []int32{2, 3})

	m.requireSilenceUnderTraffic()
	m.checkDashboard()
	m.checkMetricReference()

	m.inject("topic without an observer", func() { m.Create("new", []int32{1, 2}) },
		"watch/KafkaPartitionsUnprotected", "watch/KafkaClusterUnhealthy")
	m.Delete("new")
	m.awaitHealthy()

	m.inject("forgotten promotion", func() { m.Set("observer.broker.ids", "") }, "jmx/KafkaPartitionsUnprotected")
	m.Set("observer.broker.ids", "4")
	m.awaitHealthy()

	m.inject("offline observer of idle partitions", func() { m.Kill(4) },
		"watch/KafkaObserverUnhealthy", "jmx/KafkaObserverUnhealthy",
		"watch/KafkaBrokerOffline", "jmx/KafkaBrokerOffline", "jmx/KafkaNodeDown")
	m.awaitDocumentedQueries(require.NotEmpty)
	m.inject("throttled observer", func() {
		m.throttleLeader(2, "1")
		m.Write("orders", 100)
		m.Restart(4)
	}, "watch/KafkaObserverLagHigh", "jmx/KafkaObserverLagHigh")
	m.throttleLeader(2, "1000000000")
	m.awaitHealthy()

	m.inject("offline controller, and broker of a topic without an observer", func() { m.Kill(3) },
		"watch/KafkaPartitionsUnderReplicated", "jmx/KafkaPartitionsUnderReplicated",
		"watch/KafkaBrokerOffline", "jmx/KafkaBrokerOffline", "watch/KafkaControllerOffline", "watch/KafkaQuorumAtRisk")
	m.awaitDocumentedQueries(require.NotEmpty)
	m.Restart(3)
	m.awaitHealthy()

	m.injectRejections()

	// From here on, faults are not repaired. This topic is the first fault: its single full replica degrades the cluster.
	l := m.NewLedger("ledger", 4)
	m.ConfigureTopics("min.insync.replicas", "1", "orders")
	m.inject("power loss", func() { m.PowerLoss(framework.Kept, l) },
		"watch/KafkaPartitionsOffline", "jmx/KafkaPartitionsOffline")
	// watch attempts no action until it has recorded the loss of a broker, so the audit log must fail after that.
	m.inject("unwritable audit log", func() {
		require.NoError(t, os.Symlink(t.TempDir(), m.auditLog+".new"))
		require.NoError(t, os.Rename(m.auditLog+".new", m.auditLog))
	}, "watch/ObserverWatchAuditLogUnwritable")
	m.inject("too few in-sync replicas", func() { m.ConfigureTopics("min.insync.replicas", "2", "orders") },
		"watch/KafkaPartitionsUnderMinIsr", "jmx/KafkaPartitionsUnderMinIsr", "watch/ObserverWatchActionFailed")
	m.inject("automatic promotion", func() { m.Set("observer.promotion", "under-min-isr") },
		"watch/KafkaObserverPromoted", "jmx/KafkaObserverPromoted")
	m.inject("leader returns without its last records", func() { m.Restart(1) },
		"watch/KafkaObserverDiverged", "jmx/KafkaObserverDiverged",
		"watch/KafkaObserverRecordsSaved", "jmx/KafkaObserverRecordsSaved", "watch/KafkaRecoveryOpen")
	m.inject("stock jars", func() { m.RestartOnStockJars(4) }, "jmx/KafkaObserverPatchMissing")
	m.inject("two offline controllers", func() { m.Kill(1, 2) },
		"watch/KafkaQuorumLost", "jmx/KafkaQuorumLost", "watch/ObserverWatchScanIncomplete")
	m.checkFrozenMetadata()
	m.inject("offline cluster", func() { m.Kill(3, 4) }, "watch/ObserverWatchScanFailing")
	m.inject("offline watcher", m.watch.Kill, "watch/ObserverWatchDown")

	for _, alerts := range m.alertsByState(t) {
		require.Subset(t, m.tested, alerts, "every alert needs a fault")
	}
}

// inject causes a fault. The alerts must be inactive before the fault, and must all fire after it. Each alert is given
// as SOURCE/NAME, where the source of the metrics is "watch" (observerctl watch) or "jmx" (the JMX exporter).
func (m *monitored) inject(name string, fault func(), alerts ...string) {
	m.Helper()
	m.Await("silence before: "+name, func(t *assert.CollectT) {
		require.Subset(t, m.alertsByState(t)["inactive"], alerts)
	})
	start := time.Now()
	fault()
	m.Await(name, func(t *assert.CollectT) {
		require.Subset(t, m.alertsByState(t)["firing"], alerts)
	})
	m.Logf("%s: %v fired within %s", name, alerts, time.Since(start).Round(time.Second))
	m.tested = append(m.tested, alerts...)
}

// injectRejections makes leader 2 reject writes. It first stops the observer while a lag limit is set, and then also
// stops the controller quorum while a lease is set.
func (m *monitored) injectRejections() {
	m.AwaitLeader("orders", 2)
	m.Set("observer.topic.orders.max.lag.ms", "2000")
	m.Set("observer.topic.orders.lease.ms", "5000")
	const backoff = 100 * time.Millisecond // every scrape must see new rejections
	producer := m.Client(kgo.MetadataMinAge(backoff), kgo.RetryBackoffFn(func(int) time.Duration { return backoff }))
	m.inject("offline observer with a lag limit", func() {
		m.Stop(4)
		m.Await("the lag limit is exceeded", func(t *assert.CollectT) {
			require.NotEmpty(t, m.query(t, `observer_patch_partitions{state="max_lag_exceeded"} > 0`))
		})
		producer.Produce(m.Context(), &kgo.Record{Topic: "orders"}, nil)
	}, "watch/KafkaObserverMaxLagExceeded", "jmx/KafkaObserverMaxLagExceeded")
	m.inject("offline observer and quorum under a lease", func() {
		// Like a real client, the probe stops writing to a broker that says it does not lead.
		probe := m.ProbeWrites(2, "orders")
		m.Kill(1, 3)
		m.AwaitAnswer(probe, time.Now(), kerr.NotLeaderForPartition)
		probe.Stop()
	}, "watch/KafkaObserverLeaseExpired", "jmx/KafkaObserverLeaseExpired")
	producer.Close()
	m.Restart(1, 3, 4)
	m.Set("observer.topic.orders.max.lag.ms", "-1")
	m.Set("observer.topic.orders.lease.ms", "-1")
	m.awaitHealthy()
}

func (m *monitored) throttleLeader(broker int32, bytesPerSecond string) {
	m.SetOnBrokers("leader.replication.throttled.rate", bytesPerSecond, broker)
}

// awaitHealthy waits until all targets are scraped, and no alert is firing or pending.
func (m *monitored) awaitHealthy() {
	m.Helper()
	m.Await("all alerts resolve", func(t *assert.CollectT) {
		require.Len(t, m.query(t, "up == 1"), len(m.Cluster.Nodes)+1)
		// The absence of alerts is not enough: alerts lag behind their metrics.
		require.NotEmpty(t, m.query(t, `observer_patch_verdict{verdict="ok"} == 1`))
		require.Empty(t, m.query(t, "ALERTS"))
	})
	m.awaitDocumentedQueries(require.Empty)
}

// requireSilenceUnderTraffic requires that no alert fires while a healthy cluster takes writes.
func (m *monitored) requireSilenceUnderTraffic() {
	w := m.StartTraffic("orders", 100)
	m.awaitHealthy()
	start := time.Now()
	m.AwaitWrites(w, 300) // at least 15 s, several times what an alert needs to fire
	w.Stop()
	window := time.Since(start).Milliseconds()
	require.Empty(m, m.query(m, fmt.Sprintf(`count_over_time(ALERTS{alertstate="firing"}[%dms])`, window)))
}

// checkFrozenMetadata requires that watch distinguishes offline from online brokers when no controller can fence them.
// Brokers 1 and 2, which lead all partitions, must be offline.
func (m *monitored) checkFrozenMetadata() {
	start := time.Now()
	window := func() string { return fmt.Sprintf("[%dms]", time.Since(start).Milliseconds()+1) }
	m.Await("two more scans", func(t *assert.CollectT) {
		require.NotEmpty(t, m.query(t, "changes(observer_patch_last_success_timestamp_seconds"+window()+") >= 2"))
	})
	assert.Len(m, m.query(m, "min_over_time(observer_patch_broker_up"+window()+") == 1"), 2, "online brokers")
	assert.Len(m, m.query(m, "observer_patch_partition_writable == 0"), 3, "unwritable partitions")
	assert.NotEmpty(m, m.query(m, `observer_patch_partitions{state="unresponsive"} == 3`))
}

// awaitDocumentedQueries waits until check holds for the result of each query in docs/operate/monitoring.md.
func (m *monitored) awaitDocumentedQueries(check require.ValueAssertionFunc) {
	m.Helper()
	page := readRepositoryFile(m.T, "docs/operate/monitoring.md")
	queries := regexp.MustCompile("(?s)```promql\n(.*?)```").FindAllStringSubmatch(page, -1)
	require.NotEmpty(m, queries)
	for _, q := range queries {
		m.Await(q[1], func(t *assert.CollectT) { check(t, m.query(t, q[1])) })
	}
}

// checkDashboard requires that each query returns data, and only for the selected cluster.
func (m *monitored) checkDashboard() {
	for _, panel := range readPanels(m.T) {
		assert.Equal(m, panel.Type == "row", len(panel.Targets) == 0, "queries of %s", panel.Title)
		for _, target := range panel.Targets {
			samples := m.query(m, strings.ReplaceAll(target.Expr, "$cluster", "prod"))
			if assert.NotEmpty(m, samples, target.Expr) {
				assert.NotEqual(m, "NaN", samples[0].Value[1], target.Expr)
			}
			assert.Empty(m, m.query(m, strings.ReplaceAll(target.Expr, "$cluster", "other")), target.Expr)
		}
	}
}

// checkMetricReference requires that docs/operate/monitoring.md lists every metric of watch and of the broker patch.
func (m *monitored) checkMetricReference() {
	page := strings.ToLower(readRepositoryFile(m.T, "docs/operate/monitoring.md"))
	for prefix, pattern := range map[string]string{"observer_patch_": ".+", "kafka_server_replicamanager_": "observer.+"} {
		samples := m.query(m, fmt.Sprintf("group by (__name__) ({__name__=~%q})", prefix+pattern))
		assert.NotEmpty(m, samples, prefix)
		for _, s := range samples {
			name := strings.TrimPrefix(s.Metric["__name__"], prefix)
			assert.True(m, strings.Contains(page, "`"+name+"`"), "%s%s is not documented", prefix, name)
		}
	}
}

//go:build cluster && monitoring

package brokertest

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"observer-patch/internal/localkafka"
	"observer-patch/internal/upstream/release"
)

var watchBinary = flag.String("tool", "", "the observer-patch binary")

// monitored is a cluster that Prometheus scrapes. Nodes 1 to 3 are also controllers; broker 4 is the observer.
type monitored struct {
	fixture
	prometheus
	auditLog  string
	killWatch func()
	// tested lists the alerts that a fault has fired.
	tested []string
}

func newMonitored(t *testing.T) *monitored {
	dir := clusterDir(t)
	watchAddr := reserveAddr(t)
	spec := localkafka.Spec{Mode: release.KRaft, Brokers: 4, Voters: 3, NodeJVMFlags: map[int32][]string{}}
	targets := []string{"watch:9476", watchAddr}
	for id := int32(1); id <= 4; id++ {
		addr := reserveAddr(t)
		spec.NodeJVMFlags[id] = []string{exporterFlag(t, addr)}
		targets = append(targets, fmt.Sprintf("kafka-%d:9404", id), addr)
	}
	m := &monitored{fixture: newFixture(t, dir, spec), auditLog: filepath.Join(dir, "audit.jsonl")}
	m.set("observer.broker.ids", "4")
	m.killWatch = startDaemon(t, dir, *watchBinary, "watch", "--bootstrap-server", strings.Join(m.cluster.Addrs(), ","),
		"--listen", watchAddr, "--interval", "1s", "--ignore-topic", "unobserved", "--partition-metrics",
		"--promote", "--state-dir", filepath.Join(dir, "state"), "--audit-log", m.auditLog)
	m.prometheus = startPrometheus(t, dir, targets)
	return m
}

// TestMonitoring fires every alert in monitoring/ with a real fault. Expressions and thresholds are as shipped.
func TestMonitoring(t *testing.T) {
	m := newMonitored(t)
	m.create("orders", []int32{2, 1, 4}, "min.insync.replicas=2", "leader.replication.throttled.replicas=*")
	m.create("unobserved", []int32{2, 3})
	l := m.newLedger("ledger", 4)

	m.requireSilenceUnderTraffic()
	m.checkDashboard()
	m.checkMetricReference()

	m.inject("topic without an observer", func() { m.create("new", []int32{1, 2}) },
		"watch/KafkaPartitionsUnprotected", "watch/KafkaClusterUnhealthy")
	m.delete("new")
	m.awaitHealthy()

	m.inject("offline observer of idle partitions", func() { m.kill(4) },
		"watch/KafkaObserverUnhealthy", "jmx/KafkaObserverUnhealthy",
		"watch/KafkaBrokerOffline", "jmx/KafkaBrokerOffline", "jmx/KafkaNodeDown")
	m.awaitDocumentedQueries(require.NotEmpty)
	m.inject("throttled observer", func() {
		m.throttleLeader(2, "1")
		m.write("orders", 100)
		m.start(4)
	}, "watch/KafkaObserverLagHigh", "jmx/KafkaObserverLagHigh")
	m.throttleLeader(2, "1000000000")
	m.awaitHealthy()

	m.inject("offline controller, and broker of a topic without an observer", func() { m.kill(3) },
		"watch/KafkaPartitionsUnderReplicated", "jmx/KafkaPartitionsUnderReplicated",
		"watch/KafkaBrokerOffline", "jmx/KafkaBrokerOffline", "watch/KafkaControllerOffline", "watch/KafkaQuorumAtRisk")
	m.awaitDocumentedQueries(require.NotEmpty)
	m.start(3)
	m.awaitHealthy()

	// From here on, the faults accumulate.
	m.inject("unwritable audit log", func() {
		require.NoError(t, os.Symlink(t.TempDir(), m.auditLog+".new"))
		require.NoError(t, os.Rename(m.auditLog+".new", m.auditLog))
	}, "watch/ObserverWatchAuditLogUnwritable")
	m.inject("power loss", func() { m.powerLoss(kept, l) },
		"watch/KafkaPartitionsOffline", "jmx/KafkaPartitionsOffline",
		"watch/KafkaPartitionsUnderMinIsr", "jmx/KafkaPartitionsUnderMinIsr", "watch/ObserverWatchActionFailed")
	m.inject("automatic promotion", func() { m.set("observer.promotion", "under-min-isr") },
		"watch/KafkaObserverPromoted", "jmx/KafkaObserverPromoted")
	m.inject("leader returns without its last records", func() { m.start(1) },
		"watch/KafkaObserverDiverged", "jmx/KafkaObserverDiverged", "jmx/KafkaObserverRecordsSaved")
	m.inject("stock jars", func() {
		m.stop(4)
		require.NoError(t, m.cluster.SetClasspath(4, stockJars))
		m.start(4)
	}, "jmx/KafkaObserverPatchMissing")
	m.inject("two offline controllers", func() { m.kill(1); m.kill(2) },
		"watch/KafkaQuorumLost", "jmx/KafkaQuorumLost", "watch/ObserverWatchScanIncomplete")
	m.checkFrozenMetadata()
	m.inject("offline cluster", func() { m.kill(3); m.kill(4) }, "watch/ObserverWatchScanFailing")
	m.inject("offline watcher", m.killWatch, "watch/ObserverWatchDown")

	all, _ := m.alerts(t)
	require.Subset(t, m.tested, all, "every alert needs a fault")
}

// inject requires that the alerts are silent before the fault, and fire together after it.
func (m *monitored) inject(name string, fault func(), alerts ...string) {
	m.Helper()
	m.await("silence before: "+name, func(t *assert.CollectT) {
		_, firing := m.alerts(t)
		for _, alert := range alerts {
			require.NotContains(t, firing, alert)
		}
	})
	start := time.Now()
	fault()
	m.await(name, func(t *assert.CollectT) {
		_, firing := m.alerts(t)
		require.Subset(t, firing, alerts)
	})
	m.Logf("%s: %v fired within %s", name, alerts, time.Since(start).Round(time.Second))
	m.tested = append(m.tested, alerts...)
}

func (f fixture) throttleLeader(broker int32, bytesPerSecond string) {
	resp, err := f.admin.AlterBrokerConfigs(f.Context(),
		[]kadm.AlterConfig{{Name: "leader.replication.throttled.rate", Value: &bytesPerSecond}}, broker)
	require.NoError(f, err)
	require.NoError(f, resp[0].Err)
}

// awaitHealthy waits until all targets are scraped, and no alert is firing or pending.
func (m *monitored) awaitHealthy() {
	m.Helper()
	m.await("all alerts resolve", func(t *assert.CollectT) {
		require.Len(t, m.query(t, "up == 1"), len(m.cluster.Nodes)+1)
		require.Empty(t, m.query(t, "ALERTS"))
		require.NotEmpty(t, m.query(t, `observer_patch_verdict{verdict="ok"} == 1`))
	})
	m.awaitDocumentedQueries(require.Empty)
}

func (m *monitored) requireSilenceUnderTraffic() {
	w := m.startTraffic("orders", 100)
	m.awaitHealthy()
	start := time.Now()
	m.awaitWrites(w, 300)
	w.stop()
	window := time.Since(start).Milliseconds()
	require.Empty(m, m.query(m, fmt.Sprintf(`count_over_time(ALERTS{alertstate="firing"}[%dms])`, window)))
}

// checkFrozenMetadata requires that watch tells offline brokers from online ones when no controller can fence them.
// Brokers 1 and 2, which lead all partitions, must be offline.
func (m *monitored) checkFrozenMetadata() {
	start := time.Now()
	window := func() string { return fmt.Sprintf("[%dms]", time.Since(start).Milliseconds()+1) }
	m.await("two more scans", func(t *assert.CollectT) {
		require.NotEmpty(t, m.query(t, "changes(observer_patch_last_success_timestamp_seconds"+window()+") >= 2"))
	})
	assert.Len(m, m.query(m, "min_over_time(observer_patch_broker_up"+window()+") == 1"), 2, "online brokers")
	assert.Len(m, m.query(m, "observer_patch_partition_writable == 0"), 3, "unwritable partitions")
	assert.NotEmpty(m, m.query(m, `observer_patch_partitions{state="unresponsive"} == 3`))
}

// awaitDocumentedQueries waits until check holds for the result of each query in docs/monitoring.md.
func (m *monitored) awaitDocumentedQueries(check require.ValueAssertionFunc) {
	m.Helper()
	page := readRepositoryFile(m.T, "docs/monitoring.md")
	queries := regexp.MustCompile("(?s)```promql\n(.*?)```").FindAllStringSubmatch(page, -1)
	require.NotEmpty(m, queries)
	for _, q := range queries {
		m.await(q[1], func(t *assert.CollectT) { check(t, m.query(t, q[1])) })
	}
}

// checkDashboard requires that each query returns data, and only for the selected cluster.
func (m *monitored) checkDashboard() {
	var dashboard struct {
		Panels []struct {
			Type, Title string
			Targets     []struct{ Expr string }
		}
	}
	require.NoError(m, json.Unmarshal([]byte(readRepositoryFile(m.T, "monitoring/dashboard.json")), &dashboard))
	require.NotEmpty(m, dashboard.Panels)
	for _, panel := range dashboard.Panels {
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

// checkMetricReference requires that docs/monitoring.md names every metric of watch and of the broker patch.
func (m *monitored) checkMetricReference() {
	page := strings.ToLower(readRepositoryFile(m.T, "docs/monitoring.md"))
	for prefix, pattern := range map[string]string{"observer_patch_": ".+", "kafka_server_replicamanager_": "observer.+"} {
		samples := m.query(m, fmt.Sprintf("group by (__name__) ({__name__=~%q})", prefix+pattern))
		assert.NotEmpty(m, samples, prefix)
		for _, s := range samples {
			name := strings.TrimPrefix(s.Metric["__name__"], prefix)
			assert.True(m, strings.Contains(page, "`"+name+"`"), "%s%s is not documented", prefix, name)
		}
	}
}

// Package minimal follows docs/ship/minimal-profile.md on a cluster that nobody has prepared for observers.
package minimal

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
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
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/status"
	"observer-patch/internal/localkafka"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework"
	"observer-patch/test/framework/clitest"
	"observer-patch/test/framework/link"
	"observer-patch/test/framework/tier"
)

// TestMinimalProfile starts with four stock brokers, whose topics Kafka has placed, and with running applications. It
// installs the patch, makes broker 4 the observer, and twice loses the zones of brokers 2 and 3 without a sign.
func TestMinimalProfile(t *testing.T) {
	tier.Shard(t, "minimal")
	t.Run("kraft", func(t *testing.T) {
		operate(t, framework.Version, localkafka.Spec{Controllers: 3, Network: link.To(2, 3, localkafka.FirstController)})
	})
	t.Run("zk", func(t *testing.T) {
		operate(t, framework.MinimalZooKeeperModeVersion, localkafka.Spec{Mode: versions.ZK, Network: link.To(2, 3)})
	})
}

// topics lists the topics of the producers. Those without a replication factor are created automatically.
var topics = []struct {
	name       string
	partitions int32
	replicas   int16
	minISR     string
}{
	{name: "orders"},
	{name: "payments", partitions: 8, replicas: 3, minISR: "2"},
	{name: "audit", partitions: 4, replicas: 3, minISR: "3"},
	{name: "pairs", partitions: 4, replicas: 2, minISR: "2"},
	{name: "logs", partitions: 12, replicas: 2, minISR: "1"},
	{name: "scratch", partitions: 4, replicas: 1, minISR: "1"},
	{name: "single", partitions: 4, replicas: 1, minISR: "2"},
}

const (
	// withoutSpare lists the topics that already stop accepting writes when a stock broker restarts.
	withoutSpare = "audit,pairs,scratch,single"
	minimalJars  = "minimal"
	script       = "./distribute-observer-ids"
)

type operator struct {
	framework.Fixture
	version     string
	observerctl string
	watch       *framework.Daemon
	apps        *applications
	// topics lists the topics that have a producer now.
	topics []string
}

func operate(t *testing.T, version string, spec localkafka.Spec) {
	tier.Requires(t, link.Available())
	spec.Brokers, spec.JMX, spec.KafkaDefaults = 4, true, true
	spec.Properties = map[string]string{
		"default.replication.factor": "3", "min.insync.replicas": "2", "num.partitions": "4",
		"log.cleaner.dedupe.buffer.size": "4194304", // the default does not fit into the test's heaps
	}
	spec.Classpath = framework.Stock(t, version).Stock
	spec.Jars = map[string][]string{minimalJars: framework.PatchedWith(t, version, versions.Minimal).Patched}
	o := &operator{Fixture: framework.StartVersion(t, version, spec), version: version}
	o.observerctl = framework.Observerctl(t)
	o.Connection = []string{"--bootstrap-server", o.Cluster.Node(4).Addr()}

	example := clitest.ReadFile(t, framework.RepositoryPath(t, "examples/minimal/distribute-observer-ids"))
	t.Chdir(t.TempDir())
	require.NoError(t, os.WriteFile(script, []byte(example), 0o755))
	startHosts(o.Fixture)
	o.startApplications()

	o.install()
	o.setUp()
	o.missOneHost()
	o.damageOneFile()
	o.addTopic()

	o.loseTwoZones()
	o.regainTwoZones()
	o.loseTwoZones()
	o.regainTwoZones()
	o.awaitAuditLog("promote", "failed", "promoted", "demote", "demoted", "promote", "promoted", "demote", "demoted")

	o.apps.stop(append(o.topics, transactional))
	o.loseAllFullReplicas()
}

func (o *operator) startApplications() {
	for _, t := range topics {
		o.topics = append(o.topics, t.name)
		if t.replicas > 0 {
			_, err := o.Admin.CreateTopic(o.Context(), t.partitions, t.replicas,
				map[string]*string{"min.insync.replicas": &t.minISR}, t.name)
			require.NoError(o, err)
		}
		o.autoCreate(t.name)
	}
	o.autoCreate(transactional)
	o.apps = startApplications(o.Fixture, o.topics)
	o.awaitAllWrites()
	o.apps.startConsumer(append(o.topics, transactional))
	o.Await("the group has committed", func(t *assert.CollectT) {
		offsets, err := o.Admin.FetchOffsets(o.Context(), group)
		require.NoError(t, err)
		require.NotEmpty(t, offsets)
	})
}

// autoCreate asks for a topic as Kafka's Java client does, which creates it if necessary, and waits for its leaders.
func (o *operator) autoCreate(topic string) {
	_, err := o.Cluster.Request(o.Context(), &kmsg.MetadataRequest{
		Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}, AllowAutoTopicCreation: true,
	})
	require.NoError(o, err)
	o.AwaitPartitions(topic, "leaders", func(p localkafka.Partition) bool { return p.Leader >= 0 })
}

// partitionsWhere selects among the producers' partitions, as broker 1 knows them.
func (o *operator) partitionsWhere(match func(topic string, p localkafka.Partition) bool) (selected []partition) {
	o.Await("broker 1 knows the topics", func(t *assert.CollectT) {
		selected = nil
		for _, topic := range o.topics {
			partitions, err := o.Cluster.Partitions(o.Context(), 1, topic)
			require.NoError(t, err)
			for _, p := range partitions {
				if match(topic, p) {
					selected = append(selected, partition{topic, p.Partition})
				}
			}
		}
	})
	return selected
}

func (o *operator) awaitAllWrites() {
	o.apps.awaitWrites(o.partitionsWhere(func(string, localkafka.Partition) bool { return true }))
}

// install restarts the controllers and then the brokers with the patched jars, each as soon as the page's check passes.
func (o *operator) install() {
	check := o.commandsIn("Install")[0].words[1:]
	node := slices.Index(check, "--can-restart") + 1
	for _, n := range o.Cluster.Nodes {
		if n.ID == localkafka.ZooKeeperID {
			continue
		}
		check[node] = fmt.Sprint(n.ID)
		o.Await("node "+check[node]+" can restart", func(t *assert.CollectT) {
			result := clitest.RunContext(o.Context(), append(check, "--ignore-topic", withoutSpare)...)
			require.Equal(t, exit.Done, result.Code, result.Output())
		})
		o.Stop(n.ID)
		require.NoError(o, o.Cluster.SetClasspath(n.ID, minimalJars))
		o.Restart(n.ID)
	}
	o.awaitAllWrites()
	o.Await("all replicas are in sync", func(t *assert.CollectT) {
		require.Empty(t, o.partitionsWhere(func(_ string, p localkafka.Partition) bool {
			return len(p.ISR) < len(p.Replicas)
		}))
	})
}

func (o *operator) setUp() {
	require.LessOrEqual(o, len(o.commandsIn("Set up")), 5)
	o.follow("Set up")
	o.awaitObserver()
	o.awaitAllWrites()

	for _, n := range o.Cluster.Nodes {
		if n.ID != localkafka.ZooKeeperID {
			info, err := os.Stat(n.IDsPath())
			require.NoError(o, err)
			assert.EqualValues(o, 0o644, info.Mode().Perm(), "Kafka may run as another user")
		}
	}
}

// awaitObserver waits until broker 4 is the observer of every partition, and all other replicas are in sync.
func (o *operator) awaitObserver() {
	o.Await("broker 4 is the observer", func(t *assert.CollectT) {
		all, err := o.Admin.ListTopicsWithInternal(o.Context())
		require.NoError(t, err)
		all.EachPartition(func(p kadm.PartitionDetail) {
			require.Equal(t, []int32{4}, lo.Without(p.Replicas, p.ISR...), "%+v", p)
		})
	})
	o.AwaitGauges(4, framework.Gauges{"ObserverListedInFile": 1})
	o.awaitStatus(status.OK)
}

// awaitStatus waits for a report with the verdict, and with at least the given findings.
func (o *operator) awaitStatus(verdict status.Severity, ids ...status.ID) {
	o.Await(fmt.Sprint("status is ", verdict, ids), func(t *assert.CollectT) {
		var report status.Report
		o.CommandJSON(t, &report, "status")
		require.Equal(t, verdict, report.Verdict, report.Findings)
		require.Subset(t, report.Findings.IDs(), ids)
	})
}

func (o *operator) changeRole(command string) (code int, output string) {
	return o.run(slices.Concat([]string{command, "4", "--distribute", script}, o.Connection)...)
}

// missOneHost promotes the observer while the disk of one host is full. With KRaft, that is a standby controller.
func (o *operator) missOneHost() {
	active, err := o.Cluster.ActiveController(o.Context())
	require.NoError(o, err)
	missed, _ := lo.Find(o.Cluster.Nodes, func(n *localkafka.Node) bool {
		return n.ID != active && n.ID != localkafka.ZooKeeperID
	})
	fault := filepath.Join(missed.Dir, diskFull)
	require.NoError(o, os.WriteFile(fault, nil, 0o644))

	code, output := o.changeRole("promote")
	require.Equal(o, exit.Failed, code)
	require.Contains(o, output, hostName(missed))
	require.Equal(o, "4\n", clitest.ReadFile(o, missed.IDsPath()))

	require.NoError(o, os.Remove(fault))
	for _, command := range []string{"promote", "demote"} {
		code, _ = o.changeRole(command)
		require.Equal(o, exit.Done, code)
	}
	o.awaitObserver()
}

// damageOneFile requires that status reports a file which a broker cannot use, and that watch repairs it.
func (o *operator) damageOneFile() {
	require.NoError(o, os.WriteFile(o.Cluster.Node(1).IDsPath(), []byte("four\n"), 0o644))
	o.awaitStatus(status.Degraded, "file-unreadable")
	o.awaitStatus(status.OK)
}

func (o *operator) addTopic() {
	o.topics = append(o.topics, "created-later")
	o.autoCreate("created-later")
	o.apps.startProducer("created-later")
	o.awaitAllWrites()
	o.apps.consumer.AddConsumeTopics("created-later")
	o.awaitObserver()
}

// loseTwoZones drops all packets to the hosts of two zones, and requires that writes resume wherever broker 1 and the
// observer are enough.
func (o *operator) loseTwoZones() {
	restorable := o.partitionsWhere(func(topic string, p localkafka.Partition) bool {
		return slices.Contains(p.Replicas, 1) && topic != "audit"
	})
	stranded := o.partitionsWhere(func(_ string, p localkafka.Partition) bool { return !slices.Contains(p.Replicas, 1) })
	require.NotEmpty(o, stranded, "some partitions must lose their leader")

	require.NoError(o, link.Of(o.Cluster).SetCut(link.CutAll))
	o.Kill(link.Of(o.Cluster).Nodes...)
	lost := time.Now()
	require.NoError(o, o.Cluster.Await(o.Context(), framework.Patience, "an ISR shrinks", func(ctx context.Context) error {
		partitions, err := o.Cluster.Partitions(ctx, 1, "orders")
		if err == nil && lo.Some(partitions[0].ISR, link.Of(o.Cluster).Nodes) {
			return fmt.Errorf("the ISR is %v", partitions[0].ISR)
		}
		return err
	}))
	shrunk := time.Now()

	// The applications need longer, because they first wait for the lost brokers.
	probe := o.Client(kgo.SeedBrokers(o.Cluster.Node(1).Addr()), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.RetryBackoffFn(func(int) time.Duration { return 100 * time.Millisecond }))
	require.NoError(o, o.Produce(probe, "orders", "probe", 1))
	o.Logf("writes resumed %.1f s after the loss, and %.1f s after the ISR shrank",
		time.Since(lost).Seconds(), time.Since(shrunk).Seconds())
	probe.Close()

	o.apps.awaitWrites(restorable)
	o.Logf("all applications wrote again %.1f s after the loss", time.Since(lost).Seconds())
	o.AwaitGauges(4, framework.Gauges{"ObserverListedInFile": 0})
	o.Await("the demotion is refused", func(t *assert.CollectT) {
		code, _ := o.changeRole("demote")
		require.Equal(t, exit.Refused, code)
	})
}

// regainTwoZones starts the lost nodes, which have missed the promotion.
func (o *operator) regainTwoZones() {
	require.NoError(o, link.Of(o.Cluster).SetCut(link.CutNothing))
	o.Restart(link.Of(o.Cluster).Nodes...)
	o.awaitAllWrites()
	o.awaitObserver()
}

// awaitAuditLog waits until the audit log has the events in this order, with any others in between. The program's
// failure and the change of the ISRs can be seen in either order, so only the presence of "failed" is required.
func (o *operator) awaitAuditLog(events ...string) {
	o.Await(fmt.Sprint("the events ", events), func(t *assert.CollectT) {
		text, err := os.ReadFile("watch-state/audit.jsonl")
		require.NoError(t, err)
		var logged []string
		for line := range bytes.Lines(text) {
			var entry struct{ Event string }
			require.NoError(t, json.Unmarshal(line, &entry))
			logged = append(logged, entry.Event)
		}
		require.Subset(t, logged, events)
		actions := lo.Without(events, "failed")
		require.Equal(t, actions, lo.Filter(logged, func(e string, _ int) bool { return slices.Contains(actions, e) }))
	})
	o.Log(strings.TrimSpace(clitest.ReadFile(o, "watch-state/audit.jsonl")))
}

func (o *operator) loseAllFullReplicas() {
	var ahead kadm.Offsets
	ahead.AddOffset("orders", 0, 1<<30, -1)
	o.Await("the group has committed", func(t *assert.CollectT) {
		require.NoError(t, kadm.NewClient(o.Client()).CommitAllOffsets(o.Context(), group, ahead))
	})
	o.AwaitSameLogs()
	written, err := framework.LogEnd(o.Context(), o.Cluster, 4, "orders")
	require.NoError(o, err)

	// Under load, the observer's high watermark is below its log end when the leader fails.
	producer := o.Client(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	var load sync.WaitGroup
	load.Go(func() {
		for producer.ProduceSync(o.Context(), &kgo.Record{Topic: "orders"}).FirstErr() == nil {
		}
	})
	o.Await("the observer has new records", func(t *assert.CollectT) {
		require.NotEmpty(t, o.Replica(t, 4, "orders").From(written+100))
	})
	o.Kill(1, 2, 3)
	producer.Close()
	load.Wait()
	o.AwaitLeader("orders", -1)
	o.Converge()

	o.follow("Elect")
	end, err := framework.LogEnd(o.Context(), o.Cluster, 4, "orders")
	require.NoError(o, err)
	require.GreaterOrEqual(o, end, written)
	survivor := o.Client(kgo.SeedBrokers(o.Cluster.Node(4).Addr()))
	committed, err := kadm.NewClient(survivor).FetchOffsets(o.Context(), group)
	require.NoError(o, err)
	require.Equal(o, end, committed["orders"][0].At)
	require.NoError(o, o.Produce(survivor, "orders", "after the election", 100))
}

// Package minimal follows the README and docs/operate/adopt.md on clusters with Kafka's default settings.
package minimal

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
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

// TestReadme starts with four stock brokers, whose topics Kafka has placed, and with running applications. It installs
// the patch, and makes broker 4 the observer. It then loses the zones of brokers 2 and 3 and the active controller
// without a sign, once with automatic promotion and once with watch, and returns to stock jars.
func TestReadme(t *testing.T) {
	tier.Shard(t, "minimal")
	tier.Requires(t, link.Available())
	inBothModes(t, func(t *testing.T, mode versions.Mode) {
		o := &adopter{operator: newOperator(startStock(t, mode))}
		o.startApplications()
		nodes := append(lo.RangeFrom[int32](localkafka.FirstController, o.Cluster.Spec.Controllers), 1, 2, 3, 4)

		o.roll(minimalJars, nodes)
		o.follow(readme, "Use it on a cluster")
		o.follow(guide, "Rehearse")
		o.awaitObserver()
		o.addTopic()

		o.moveControllerBehindLink()
		o.loseTwoZones("policy on")
		o.regainTwoZones()
		o.awaitObserver()
		require.NoError(t, o.watch.Terminate())

		o.follow(guide, "Promote with an audit log")
		o.moveControllerBehindLink()
		o.loseTwoZones("watch")
		o.regainTwoZones()
		o.awaitAuditLog("promote", "promoted", "demote", "demoted")
		o.awaitObserver()
		require.NoError(t, o.watch.Terminate())

		o.follow("docs/ship/deploy.md", "Remove the patch")
		slices.Reverse(nodes)
		o.roll(framework.StockJars, nodes)
		for key := range o.Defaults(t, 1) {
			assert.NotContains(t, key, "observer.")
		}
		o.apps.stop(append(o.topics, transactional))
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
)

// An adopter is the operator of a cluster with running applications.
type adopter struct {
	*operator
	apps *applications
	// topics lists the topics that have a producer now.
	topics []string
}

func startStock(t *testing.T, mode versions.Mode) framework.Fixture {
	version := framework.MinimalVersionFor(mode)
	spec := usualCluster(mode)
	spec.Network = link.To(2, 3)
	if mode == versions.KRaft {
		spec.Controllers = 3
		spec.Network = link.To(2, 3, localkafka.FirstController)
	}
	spec.Classpath = framework.Stock(t, version).Stock
	spec.Jars = map[string][]string{minimalJars: framework.PatchedWith(t, version, versions.Minimal).Patched}
	return framework.StartVersion(t, version, spec)
}

func (o *adopter) startApplications() {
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
func (o *adopter) autoCreate(topic string) {
	_, err := o.Cluster.Request(o.Context(), &kmsg.MetadataRequest{
		Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}, AllowAutoTopicCreation: true,
	})
	require.NoError(o, err)
	o.AwaitPartitions(topic, "leaders", func(p localkafka.Partition) bool { return p.Leader >= 0 })
}

// partitionsWhere selects among the producers' partitions, as broker 1 knows them.
func (o *adopter) partitionsWhere(match func(topic string, p localkafka.Partition) bool) (selected []partition) {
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

func (o *adopter) awaitAllWrites() {
	o.apps.awaitWrites(o.partitionsWhere(func(string, localkafka.Partition) bool { return true }))
}

// roll restarts the nodes with other jars, each as soon as the guide's check passes.
func (o *adopter) roll(jars string, nodes []int32) {
	check := o.commandsIn(guide, "Install")[0].words[1:]
	node := slices.Index(check, "--can-restart") + 1
	for _, id := range nodes {
		check[node] = fmt.Sprint(id)
		o.Await("node "+check[node]+" can restart", func(t *assert.CollectT) {
			result := clitest.RunContext(o.Context(), append(check, "--ignore-topic", withoutSpare)...)
			require.Equal(t, exit.Done, result.Code, result.Output())
		})
		o.Stop(id)
		require.NoError(o, o.Cluster.SetClasspath(id, jars))
		o.Restart(id)
	}
	o.awaitAllWrites()
	o.Await("all replicas are in sync", func(t *assert.CollectT) {
		require.Empty(t, o.partitionsWhere(func(_ string, p localkafka.Partition) bool {
			return len(p.ISR) < len(p.Replicas)
		}))
	})
}

func (o *adopter) addTopic() {
	o.topics = append(o.topics, "created-later")
	o.autoCreate("created-later")
	o.apps.startProducer("created-later")
	o.awaitAllWrites()
	o.apps.consumer.AddConsumeTopics("created-later")
	o.awaitObserver()
}

// moveControllerBehindLink causes elections until the active controller is in one of the zones that will be lost.
func (o *adopter) moveControllerBehindLink() {
	for deadline := time.Now().Add(framework.Patience); ; {
		var active int32
		o.Await("a controller is active", func(t *assert.CollectT) {
			var err error
			active, err = o.Cluster.ActiveController(o.Context())
			require.NoError(t, err)
			require.Positive(t, active)
		})
		if slices.Contains(link.Of(o.Cluster).Nodes, active) {
			break
		}
		require.True(o, time.Now().Before(deadline), "node %d is still the active controller", active)

		if o.Cluster.Spec.Mode == versions.ZK {
			_, err := o.Cluster.Node(1).RunTool(o.Context(), "org.apache.zookeeper.ZooKeeperMain",
				"-server", o.Cluster.Node(localkafka.ZooKeeperID).Addr(), "delete", "/controller")
			require.NoError(o, err)
		} else {
			o.Kill(active)
			o.Restart(active)
		}
		o.awaitStatus(status.OK)
	}

	// Let broker 1 change ISRs through this controller, so that it has a connection to lose.
	o.follow(guide, "Rehearse")
	o.awaitAllWrites()
}

// loseTwoZones drops all packets to the hosts of two zones, and requires that writes resume wherever broker 1 and the
// observer are enough.
func (o *adopter) loseTwoZones(promoter string) {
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
	o.Logf("with %s, writes resumed %.1f s after the loss, and %.1f s after the ISR shrank",
		promoter, time.Since(lost).Seconds(), time.Since(shrunk).Seconds())
	probe.Close()

	o.apps.awaitWrites(restorable)
	o.Logf("all applications wrote again %.1f s after the loss", time.Since(lost).Seconds())
}

// regainTwoZones starts the lost nodes, which have missed the promotion.
func (o *adopter) regainTwoZones() {
	require.NoError(o, link.Of(o.Cluster).SetCut(link.CutNothing))
	o.Restart(link.Of(o.Cluster).Nodes...)
	o.awaitAllWrites()
}

// awaitAuditLog waits until the audit log has the events in this order, with any others in between.
func (o *operator) awaitAuditLog(events ...string) {
	require.EventuallyWithT(o, func(t *assert.CollectT) {
		var logged []string
		for line := range strings.Lines(o.auditLog(t)) {
			var entry struct{ Event string }
			require.NoError(t, json.Unmarshal([]byte(line), &entry))
			logged = append(logged, entry.Event)
		}
		require.Equal(t, events, lo.Filter(logged, func(e string, _ int) bool { return slices.Contains(events, e) }))
	}, 2*framework.Patience, time.Second) // longer than the default cooldown
	o.Log(strings.TrimSpace(o.auditLog(o)))
}

func (o *operator) auditLog(t require.TestingT) string {
	files, err := filepath.Glob(filepath.Join(o.home, ".local/state/*/*/audit.jsonl"))
	require.NoError(t, err)
	require.Len(t, files, 1)
	text, err := os.ReadFile(files[0])
	require.NoError(t, err)
	return string(text)
}

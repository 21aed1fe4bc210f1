//go:build cluster

// Package brokertest tests the broker patch on real clusters, through the Kafka protocol and JMX only. Starting JVMs
// dominates the cost, so the subtests of a test share one cluster and its restarts, and run in order.
package brokertest

import (
	"flag"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/localkafka"
	"observer-patch/internal/upstream/release"
	"observer-patch/test/framework/maventest"
	"observer-patch/test/framework/mounttest"
	"observer-patch/test/robustness/lab"
)

var (
	bundle    = flag.String("bundle", "", "bundle of the KRaft release")
	version   = flag.String("release", "4.1.0", "KRaft release")
	zkBundle  = flag.String("zk-bundle", "", "bundle of the ZooKeeper release")
	zkVersion = flag.String("zk-release", "3.9.2", "ZooKeeper release")
	patience  = flag.Duration("patience", 3*time.Minute, "timeout of each awaited condition")
)

func TestMain(m *testing.M) { os.Exit(mounttest.Main(m)) }

// stockJars names the published class path in Spec.Jars.
const stockJars = "stock"

// fixture is a cluster, bound to a test that its methods fail. Topics have one partition unless stated otherwise.
type fixture struct {
	*testing.T
	cluster *localkafka.Cluster
	admin   *kadm.Client
	jmx     *jmxClient
}

// clusterDir returns a temporary directory that is kept if the test fails.
func clusterDir(t *testing.T) string {
	dir, err := os.MkdirTemp("", "observer-patch-brokertest-")
	require.NoError(t, err)
	t.Cleanup(func() {
		if t.Failed() {
			t.Log("logs and data are in", dir)
			return
		}
		require.NoError(t, os.RemoveAll(dir))
	})
	return dir
}

// newFixture starts a cluster on the patched jars, with min.insync.replicas=1.
func newFixture(t *testing.T, dir string, spec localkafka.Spec) fixture {
	version := *version
	bundle := *bundle
	if spec.Mode == release.ZK {
		version = *zkVersion
		bundle = *zkBundle
		spec.First = 1
	} else if spec.Voters == 0 {
		spec.Controllers = 1
	}
	var stock []string
	for _, a := range maventest.Resolve(t.Context(), t, version, "lab/2.13", nil) {
		stock = append(stock, a.Path)
	}
	patched, err := lab.Overlay(stock, bundle)
	require.NoError(t, err)
	spec.Classpath = patched
	spec.Jars = map[string][]string{stockJars: stock}
	spec.Java = "java"
	spec.JMX = true
	properties := map[string]string{
		"min.insync.replicas": "1", "replica.high.watermark.checkpoint.interval.ms": "500",
	}
	maps.Copy(properties, spec.Properties)
	spec.Properties = properties
	c, err := localkafka.Start(t.Context(), spec, dir, slog.New(slog.NewTextHandler(t.Output(), nil)))
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, c.Close()) })
	admin, err := c.Admin()
	require.NoError(t, err)
	return fixture{T: t, cluster: c, admin: admin, jmx: newJMXClient(t)}
}

// run runs a subtest on the same cluster.
func (f fixture) run(name string, test func(fixture)) {
	f.Run(name, func(t *testing.T) {
		f.T = t
		test(f)
	})
}

// await polls check until its assertions hold.
func (f fixture) await(what string, check func(t *assert.CollectT)) {
	f.Helper()
	require.EventuallyWithT(f, check, *patience, 250*time.Millisecond, what)
}

// set sets a cluster default and waits until every live broker has it.
func (f fixture) set(key, value string) {
	f.Helper()
	require.NoError(f, f.cluster.Configure(f.Context(), map[string]*string{key: &value}))
	f.await(key+" is applied", func(t *assert.CollectT) {
		for _, id := range f.cluster.LiveBrokers() {
			require.Equal(t, &value, f.defaults(t, id)[key])
		}
	})
}

// defaults returns the cluster defaults as one broker knows them.
func (f fixture) defaults(t require.TestingT, broker int32) map[string]*string {
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeBroker}}
	resp, err := f.cluster.RequestBroker(f.Context(), broker, req)
	require.NoError(t, err)
	values := map[string]*string{}
	for _, c := range resp.(*kmsg.DescribeConfigsResponse).Resources[0].Configs {
		values[c.Name] = c.Value
	}
	return values
}

// unlist leaves a topic without observers.
func (f fixture) unlist(topic string) { f.set("observer.topic."+topic+".broker.ids", "") }

func (f fixture) create(topic string, replicas []int32, settings ...string) {
	f.Helper()
	require.NoError(f, f.cluster.CreateTopic(f.Context(), topic, [][]int32{replicas}, settings...))
}

// describe returns a topic as one broker knows it.
func (f fixture) describe(t require.TestingT, broker int32, topic string) kmsg.MetadataResponseTopic {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{{Topic: &topic}}
	resp, err := f.cluster.RequestBroker(f.Context(), broker, req)
	require.NoError(t, err)
	return resp.(*kmsg.MetadataResponse).Topics[0]
}

// awaitPartition waits until check holds in the metadata of every live broker, and the replicas have applied it.
func (f fixture) awaitPartition(topic string, check func(*assert.CollectT, localkafka.Partition)) {
	f.Helper()
	f.await("state of "+topic, func(t *assert.CollectT) {
		for _, id := range f.cluster.LiveBrokers() {
			partitions := f.describe(t, id, topic).Partitions
			require.Len(t, partitions, 1)
			check(t, partitions[0])
		}
	})
	require.NoError(f, f.cluster.AwaitPartitions(f.Context(), topic, 1, "current replicas",
		func(localkafka.Partition) bool { return true }))
}

func (f fixture) awaitISR(topic string, isr ...int32) {
	f.Helper()
	f.awaitPartition(topic, func(t *assert.CollectT, p localkafka.Partition) {
		require.Equal(t, isr, slices.Sorted(slices.Values(p.ISR)), "ISR")
		require.Contains(t, isr, p.Leader, "leader")
	})
}

func (f fixture) awaitLeader(topic string, leader int32) {
	f.Helper()
	f.awaitPartition(topic, func(t *assert.CollectT, p localkafka.Partition) {
		require.Equal(t, leader, p.Leader, "leader")
	})
}

// reassign changes the replicas and waits until the metadata lists them.
func (f fixture) reassign(topic string, replicas ...int32) {
	f.Helper()
	resp, err := f.admin.AlterPartitionAssignments(f.Context(), kadm.AlterPartitionAssignmentsReq{topic: {0: replicas}})
	require.NoError(f, err)
	require.NoError(f, resp.Error())
	f.await("the reassignment ends", func(t *assert.CollectT) {
		ongoing, err := f.admin.ListPartitionReassignments(f.Context(), kadm.TopicsSet{topic: {0: {}}})
		require.NoError(t, err)
		require.Empty(t, ongoing[topic])
	})
	f.awaitPartition(topic, func(t *assert.CollectT, p localkafka.Partition) { require.Equal(t, replicas, p.Replicas) })
}

// electPreferred returns the partition's error of a preferred election.
func (f fixture) electPreferred(topic string) error {
	f.Helper()
	resp, err := f.admin.ElectLeaders(f.Context(), kadm.ElectPreferredReplica, kadm.TopicsSet{topic: {0: {}}})
	require.NoError(f, err)
	require.Len(f, resp[topic], 1)
	return resp[topic][0].Err
}

// moveLeader reorders the replicas and elects the first.
func (f fixture) moveLeader(topic string, replicas ...int32) {
	f.Helper()
	f.reassign(topic, replicas...)
	require.NoError(f, f.electPreferred(topic))
	f.awaitLeader(topic, replicas[0])
}

func (f fixture) stop(broker int32) {
	f.Helper()
	require.NoError(f, f.cluster.Node(broker).Stop(f.Context()))
}

func (f fixture) kill(broker int32) {
	f.Helper()
	require.NoError(f, f.cluster.Node(broker).Kill())
}

func (f fixture) start(broker int32) {
	f.Helper()
	require.NoError(f, f.cluster.Restart(f.Context(), broker))
}

// awaitLogLine waits until the broker's current process has logged text.
func (f fixture) awaitLogLine(broker int32, text string) {
	f.Helper()
	node := f.cluster.Node(broker)
	f.await(fmt.Sprintf("broker %d logs %q", broker, text), func(t *assert.CollectT) {
		count, err := node.CountLines(node.LogStart(), text)
		require.NoError(t, err)
		require.Positive(t, count)
	})
}

// delete deletes a topic and waits until the live brokers have removed its replicas.
func (f fixture) delete(topic string) {
	f.Helper()
	_, err := f.admin.DeleteTopic(f.Context(), topic)
	require.NoError(f, err)
	f.await(topic+" is deleted", func(t *assert.CollectT) {
		for _, id := range f.cluster.LiveBrokers() {
			require.NoDirExists(t, f.path(id, topic+"-0"))
		}
	})
}

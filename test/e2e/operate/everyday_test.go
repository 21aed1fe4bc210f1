package operate

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/status"
	"observer-patch/internal/localkafka"
	"observer-patch/test/framework"
	"observer-patch/test/framework/localtest"
	"observer-patch/test/framework/tier"
)

// TestStatusOnOrdinaryDays checks 'observerctl status' in everyday situations that could mislead it, such as a slow
// broker, an exhausted quota or lowered retention. Brokers 1 and 2 are full replicas, and broker 3 is an observer.
func TestStatusOnOrdinaryDays(t *testing.T) {
	tier.Shard(t, "operate")
	f := framework.Start(t, localtest.Spec{
		Brokers:       3,
		Controllers:   3,
		KafkaDefaults: true,
		// Brokers apply retention at different times. These intervals make the observer delete its records first.
		Properties:     map[string]string{"log.retention.check.interval.ms": "3600000", "log.initial.task.delay.ms": "0"},
		NodeProperties: map[int32]map[string]string{3: {"log.retention.check.interval.ms": "500"}},
	})
	f.Set("observer.racks", localkafka.Rack(3))

	withTopic := func(topic string, test func(operator, string)) {
		f.Subtest(topic, func(f framework.Fixture) {
			f.Create(topic, []int32{1, 2, 3}, "min.insync.replicas=1")
			defer f.Delete(topic)
			f.Write(topic, 10)
			operator{f}.awaitVerdict(status.OK, 1)
			test(operator{f}, topic)
		})
	}
	withTopic("stopped-controller", testStoppedController)
	withTopic("busy-broker", testBusyBroker)
	withTopic("quota", testQuota)
	withTopic("lowered-retention", testLoweredRetention)
	withTopic("future-timestamp", testFutureTimestamp)
	withTopic("missing-rack", testMissingRack)
}

// testStoppedController checks that --can-restart fails for a controller while another controller is down.
func testStoppedController(o operator, _ string) {
	active, err := o.Cluster.ActiveController(o.Context())
	require.NoError(o, err)
	standby := lo.Without(o.Cluster.ControllerIDs(), active)
	gate := []string{"status", "--can-restart", fmt.Sprint(standby[1])}
	o.Command(exit.Done, gate...)

	stopped := o.Cluster.Node(standby[0])
	require.NoError(o, stopped.Kill())
	defer func() { require.NoError(o, stopped.Start()) }()
	result := o.TryCommand(gate...)
	require.Equal(o, exit.Failed, result.Code, result.Output())
}

// TestFrozenController checks that status does not report a lost quorum while the brokers wait for a former active
// controller, and that it does once a majority is frozen.
func TestFrozenController(t *testing.T) {
	tier.Shard(t, "operate")
	o := operator{framework.StartMinimal(t, localtest.Spec{Brokers: 2, Controllers: 3, KafkaDefaults: true})}
	o.Create("orders", []int32{1, 2})
	active, err := o.Cluster.ActiveController(o.Context())
	require.NoError(o, err)
	require.NoError(o, o.Cluster.Node(active).Pause())
	defer func() { require.NoError(o, o.Cluster.Node(active).Resume()) }()

	// The first run can end before the election does, and makes every broker wait for the frozen controller.
	o.Log(o.TryCommand("status").Output())
	var report status.Report
	o.CommandJSON(o, &report, "status")
	o.Log(report.Findings.IDs())
	require.NotEqual(o, status.QuorumLost, report.Quorum.State)

	other := lo.Without(o.Cluster.ControllerIDs(), active)[0]
	require.NoError(o, o.Cluster.Node(other).Pause())
	defer func() { require.NoError(o, o.Cluster.Node(other).Resume()) }()
	o.Await("status reports the lost quorum", func(t *assert.CollectT) {
		o.CommandJSON(t, &report, "status")
		require.Equal(t, status.QuorumLost, report.Quorum.State)
	})
}

// testBusyBroker checks that a broker that pauses for five seconds is not reported as a failure.
func testBusyBroker(o operator, _ string) {
	busy := o.Cluster.Node(2)
	require.NoError(o, busy.Pause())
	resumed := make(chan error, 1)
	time.AfterFunc(5*time.Second, func() { resumed <- busy.Resume() })
	defer func() { require.NoError(o, <-resumed) }()
	result := o.TryCommand("status")
	require.Equal(o, exit.Done, result.Code, result.Output())
}

// testQuota runs status under a client quota. A few runs exhaust it, and brokers then return empty fetch responses.
func testQuota(o operator, _ string) {
	const clientID = "shared"
	results, err := o.Admin.AlterClientQuotas(o.Context(), []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "client-id", Name: new(clientID)}},
		Ops:    []kadm.AlterClientQuotaOp{{Key: "request_percentage", Value: 0.1}},
	}})
	require.NoError(o, err)
	require.NoError(o, results[0].Err)
	o.Converge()

	config := o.File("shared.properties", "client.id="+clientID)
	for range 2 {
		o.Command(exit.Done, "status", "--command-config", config)
	}
}

// testLoweredRetention checks that status reports an observer that alone has applied a temporary retention.
func testLoweredRetention(o operator, topic string) {
	o.ConfigureTopics("retention.ms", "1", topic)
	o.Await("the observer deletes its records", func(t *assert.CollectT) { assert.Empty(t, o.Replica(t, 3, topic)) })
	o.ConfigureTopics("retention.ms", "604800000", topic)
	o.Converge()
	require.NotEmpty(o, o.Replica(o, 1, topic))

	o.Command(exit.Done, "status", "--can-restart", "2")
	report := o.awaitVerdict(status.Degraded, 1)
	assert.Contains(o, report.Findings.IDs(), status.ID("replica-starts-late"))
	assert.Zero(o, report.ObserverLag.MaxRecords.Value)
	assert.Empty(o, report.Advice)
}

// testFutureTimestamp checks that the lag in milliseconds is reported as unknown if the observer holds a record with a
// future timestamp.
func testFutureTimestamp(o operator, topic string) {
	record := &kgo.Record{Topic: topic, Timestamp: time.Now().Add(30 * time.Minute)}
	require.NoError(o, o.Client().ProduceSync(o.Context(), record).FirstErr())
	o.AwaitReplicated(3, topic, 0)

	// A throttle of one byte per second lets the restarted observer fetch only the first of these records.
	o.ConfigureTopics("follower.replication.throttled.replicas", "*", topic)
	o.SetOnBrokers("follower.replication.throttled.rate", "1", 3)
	o.Stop(3)
	client := o.Client(kgo.ProducerBatchCompression(kgo.NoCompression()))
	for range 20 {
		require.NoError(o, o.Produce(client, topic, "large", 600_000))
	}
	o.Restart(3)

	report := o.awaitStatus("the lag", func(t *assert.CollectT, r status.Report) {
		assert.Positive(t, r.ObserverLag.MaxRecords.Value)
	})
	assert.False(o, report.ObserverLag.MaxMs.Known, "%d ms cannot be proven", report.ObserverLag.MaxMs.Value)
	assert.False(o, report.ObserverLag.EstimatedMs.Known)
}

// testMissingRack checks that status reports an observer that restarts without broker.rack, and so joins the ISR.
func testMissingRack(o operator, topic string) {
	o.Stop(3)
	path := o.Cluster.Node(3).ConfigPath()
	config, err := os.ReadFile(path)
	require.NoError(o, err)
	require.NoError(o, os.WriteFile(path, []byte(strings.Replace(string(config), "broker.rack", "#", 1)), 0o600))
	o.Restart(3)
	o.AwaitISR(topic, 1, 2, 3)

	report := o.awaitVerdict(status.Degraded, 0)
	require.NotEmpty(o, report.Findings)
	assert.Equal(o, status.ID("broker-without-rack"), report.Findings[0].ID)
	assert.Equal(o, []int32{3}, report.Findings[0].Nodes)
}

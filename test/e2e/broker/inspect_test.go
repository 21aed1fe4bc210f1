// A framework.Ledger is a topic with one full replica on broker 1 and one observer. NewLedger(topic, observer) creates
// it with framework.Written records, and PowerLoss(offset, ...) kills broker 1 and truncates its log to that offset,
// usually framework.Kept.

package broker

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/test/framework"
	"observer-patch/test/framework/localtest"
	"observer-patch/test/framework/tier"
)

// TestInspect verifies that real brokers respond as kafka.Client.Inspect assumes. Broker 2 is the observer.
func TestInspect(t *testing.T) {
	tier.Shard(t, "broker")
	f := startMinimal(t, localtest.Spec{
		Brokers: 2,
		Properties: map[string]string{
			"log.retention.check.interval.ms": "500",
			"log.initial.task.delay.ms":       "0",
			"replica.fetch.max.bytes":         "1",
		},
	})
	f.Set("observer.broker.ids", "2")
	client, err := kafka.Connect(kafka.Settings{Bootstrap: f.Cluster.Addrs()}, func(string) {})
	require.NoError(t, err)
	defer client.Close()
	inspect := func(t require.TestingT, topic string) (*kafka.Topic, kafka.Log, health.Replica) {
		s, err := client.Inspect(f.Context(), topic)
		require.NoError(t, err)
		p, _ := health.Find(s, kafka.PartitionID{Topic: topic})
		return p.Topic, p.Log(2), p.Replica(2)
	}
	f.Create("expired", []int32{1, 2}, "retention.ms=1000")
	f.Write("expired", 5)
	f.NewLedger("idle", 2)
	diverged := f.NewLedger("diverged", 2)
	throttled := f.NewLedger("throttled", 2, kafka.ThrottledReplicas+"=0:2")
	f.PowerLoss(framework.Kept, diverged)

	f.Subtest("Leaderless", func(f framework.Fixture) {
		f.AwaitLeader("idle", kafka.None)
		topic, log, _ := inspect(f, "idle")
		assert.Equal(f, []kafka.EpochEnd{{Epoch: 0, End: framework.Written}}, log.Epochs)
		assert.NotZero(f, log.LastTime)
		assert.Equal(f, strings.HasPrefix(framework.Version, "3.6."), topic.StrictMinISR)
	})
	f.Subtest("Expired", func(f framework.Fixture) {
		f.Await("the empty log has its epoch", func(t *assert.CollectT) {
			_, log, _ := inspect(t, "expired")
			require.Equal(t, kafka.Known[int64](5), log.Start)
			require.True(t, log.LastEpoch.Known, log.Problem)
		})
	})
	f.Restart(1)
	f.AwaitFetchingStopped(diverged)
	f.Subtest("DivergedAtEqualLength", func(f framework.Fixture) {
		f.Write(diverged.Topic, framework.Written-framework.Kept)
		_, log, replica := inspect(f, diverged.Topic)
		assert.Equal(f, health.Diverged, replica.Condition, replica.Cause)
		assert.Equal(f, kafka.Known[int64](framework.Kept), log.Common)
	})
	f.Subtest("CaughtUp", func(f framework.Fixture) {
		f.Create("busy", []int32{1, 2})
		w := f.StartTraffic("busy", 10)
		f.AwaitWrites(w, 10)
		for _, topic := range []string{"idle", "expired", "busy"} {
			_, _, replica := inspect(f, topic)
			assert.Equal(f, health.CaughtUp, replica.Condition, "%s: %s", topic, replica.Cause)
		}
		f.RequireAcknowledged("busy", w)
	})
	f.Subtest("Throttled", func(f framework.Fixture) {
		require.NoError(f, client.AlterConfigs(f.Context(), kafka.ConfigChange{
			ResourceType: kmsg.ConfigResourceTypeBroker,
			ResourceName: "2",
			Configs:      []kafka.ConfigOp{{Name: "follower.replication.throttled.rate", Value: new("1")}},
		}))
		f.Stop(2) // Kafka throttles only lagging followers, so build up a backlog
		f.Write(throttled.Topic, 20)
		f.Restart(2)
		f.Await("the throttle stalls the observer", func(t *assert.CollectT) {
			_, _, replica := inspect(t, throttled.Topic)
			require.Equal(t, health.Stalled, replica.Condition)
			require.Equal(t, health.CauseThrottle, replica.Cause)
			require.Greater(t, replica.Delay.Estimate.Value, 2*kafka.CatchUpWindow, "the age of the oldest missing record")
		})
	})
}

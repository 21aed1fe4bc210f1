//go:build cluster

package brokertest

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/localkafka"
	"observer-patch/internal/upstream/release"
)

// TestInspect checks what kafka.Client.Inspect assumes about the protocol. Broker 2 is the observer.
func TestInspect(t *testing.T) {
	f := newFixture(t, clusterDir(t), localkafka.Spec{Mode: release.KRaft, Brokers: 2, Properties: map[string]string{
		"log.retention.check.interval.ms": "500", "log.initial.task.delay.ms": "0", "replica.fetch.max.bytes": "1",
	}})
	f.set("observer.broker.ids", "2")
	client, err := kafka.Connect(kafka.Settings{Bootstrap: f.cluster.Addrs()}, func(string) {})
	require.NoError(t, err)
	defer client.Close()
	inspect := func(t require.TestingT, topic string) (*kafka.Topic, kafka.Log, health.Replica) {
		s, err := client.Inspect(f.Context(), topic)
		require.NoError(t, err)
		p := s.Partition(topic, 0)
		return s.Topic(topic), p.Log(2), health.Of(s, s.Topic(topic), p, 2)
	}
	f.create("expired", []int32{1, 2}, "retention.ms=1000")
	f.write("expired", 5)
	f.newLedger("idle", 2)
	diverged := f.newLedger("diverged", 2)
	throttled := f.newLedger("throttled", 2, kafka.ThrottledReplicas+"=0:2")
	f.powerLoss(kept, diverged)

	f.run("Leaderless", func(f fixture) {
		f.awaitLeader("idle", kafka.None)
		topic, log, _ := inspect(f, "idle")
		assert.Equal(f, []kafka.EpochEnd{{Epoch: 0, End: written}}, log.Epochs)
		assert.NotZero(f, log.LastTime)
		assert.Equal(f, strings.HasPrefix(*version, "3.6."), topic.StrictMinISR)
	})
	f.run("Expired", func(f fixture) {
		f.await("the empty log has its epoch", func(t *assert.CollectT) {
			_, log, _ := inspect(t, "expired")
			require.Equal(t, kafka.Known[int64](5), log.Start)
			require.True(t, log.LastEpoch.Known, log.Problem)
		})
	})
	f.start(1)
	f.awaitStopped(diverged)
	f.run("DivergedAtEqualLength", func(f fixture) {
		f.write(diverged.topic, written-kept)
		_, log, replica := inspect(f, diverged.topic)
		assert.Equal(f, health.Diverged, replica.Condition, replica.Cause)
		assert.Equal(f, kafka.Known[int64](kept), log.Common)
	})
	f.run("CaughtUp", func(f fixture) {
		f.create("busy", []int32{1, 2})
		w := f.startTraffic("busy", 10)
		f.awaitWrites(w, 10)
		for _, topic := range []string{"idle", "expired", "busy"} {
			_, _, replica := inspect(f, topic)
			assert.Equal(f, health.CaughtUp, replica.Condition, "%s: %s", topic, replica.Cause)
		}
		f.requireAcknowledged("busy", w)
	})
	f.run("Throttled", func(f fixture) {
		require.NoError(f, client.AlterConfigs(f.Context(), kafka.ConfigChange{
			ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: "2",
			Configs: []kafka.ConfigOp{{Name: "follower.replication.throttled.rate", Value: new("1")}},
		}))
		f.stop(2) // a follower is throttled only once it lags
		f.write(throttled.topic, 20)
		f.start(2)
		f.await("the throttle stalls the observer", func(t *assert.CollectT) {
			_, _, replica := inspect(t, throttled.topic)
			require.Equal(t, health.Stalled, replica.Condition)
			require.Equal(t, health.CauseThrottle, replica.Cause)
			require.Greater(t, replica.Delay, 2*kafka.CatchUpWindow, "the age of the oldest missing record")
		})
	})
}

package broker

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"observer-patch/internal/cluster/status"
	"observer-patch/internal/localkafka"
	"observer-patch/test/framework"
	"observer-patch/test/framework/tier"
)

// TestBoundWithoutRemoteSite tests the lag limit, observer.max.lag.ms. It kills broker 3, the only broker in the remote
// site, and then moves leaders within the local site. Leaders must reject writes once the limit has passed. A local
// observer must not satisfy the limit, and a leader change must neither shorten nor extend it.
func TestBoundWithoutRemoteSite(t *testing.T) {
	tier.Shard(t, "broker")
	const (
		expiry   = 40 * time.Second // This leaves time to move the leader first.
		inFlight = time.Second      // The leader may handle west's last fetch after the loss.
	)
	f := start(t, localkafka.Spec{
		Brokers:    3,
		Racks:      map[int32]string{1: "east", 2: "east", 3: "west"},
		Properties: map[string]string{"transaction.state.log.num.partitions": "1"},
	})
	f.Set("observer.broker.ids", "3")
	create := func(topic string, bound time.Duration) {
		f.Set("observer.topic."+topic+".max.lag.ms", fmt.Sprint(bound.Milliseconds()))
		f.Create(topic, []int32{1, 2, 3})
	}

	f.Set("observer.topic.stretched.broker.ids", "2")
	f.Set("observer.topic.local-and-remote.broker.ids", "2,3")
	for _, topic := range []string{"stretched", "local-and-remote", "transactional"} {
		create(topic, limit)
	}
	for _, topic := range []string{"elected-idle", "elected-busy", "killed-idle", "killed-busy"} {
		create(topic, time.Hour)
	}
	create("expiring", expiry)
	elected := []string{"expiring", "elected-idle", "elected-busy"}
	for _, topic := range elected {
		f.Reassign(topic, 2, 1, 3)
	}

	f.Create("__transaction_state", []int32{1, 2})
	producer := f.Client(kgo.TransactionalID("open"), kgo.TransactionTimeout(10*time.Minute))
	require.NoError(f, producer.BeginTransaction())
	require.NoError(f, f.Produce(producer, "transactional", "key", 10))

	// About once a second, a leader sends its followers the time that remains until the lag limit.
	busy := []*framework.Probe{f.ProbeWrites(1, "elected-busy"), f.ProbeWrites(1, "killed-busy")}
	for _, probe := range busy {
		f.AwaitAnswer(probe, time.Now().Add(2*time.Second), nil)
	}
	refusals := f.ObserverState(1)
	delete(refusals, "generation")
	require.Empty(f, refusals, "refusals while west is there")

	f.Kill(3)
	lost := time.Now()
	f.Converge() // This takes a session timeout, so a new leader that restarted the timer would be noticeably late.
	for _, topic := range elected {
		require.NoError(f, f.ElectPreferred(topic))
		f.AwaitLeader(topic, 2)
	}
	expiring := f.ProbeWrites(2, "expiring")

	for _, topic := range []string{"stretched", "local-and-remote"} {
		f.Subtest("LocalObserverDoesNotCount/"+topic, func(f framework.Fixture) {
			require.ErrorIs(f, firstAnswer(f, f.ProbeWrites(1, topic), lost.Add(limit)), kerr.NotEnoughReplicas)
		})
	}
	f.Subtest("StatusClaimsNoRPO", func(f framework.Fixture) {
		var report struct {
			ObserverLag status.ObserverLag `json:"observerLag"`
		}
		f.CommandJSON(f, &report, "status")
		assert.Zero(f, report.ObserverLag.Measured)
		assert.Equal(f, 8, report.ObserverLag.Unknown)
	})
	f.Subtest("AbortMarkerPasses", func(f framework.Fixture) { testAbortOverLagLimit(f, producer) })

	requireWrites := func(topics ...string) {
		for _, topic := range topics {
			f.Subtest("NewLeaderKeepsTheBound/"+topic, func(f framework.Fixture) {
				f.AwaitLeader(topic, 2)
				f.RequireAcknowledgments(f.ProbeWrites(2, topic), time.Now(), time.Second)
			})
		}
	}
	requireWrites("elected-idle", "elected-busy")
	f.Kill(1)
	requireWrites("killed-idle", "killed-busy")

	f.Subtest("InheritedBoundExpiresOnTime", func(f framework.Fixture) {
		require.NotEmpty(f, acknowledged(expiring), "writes to the new leader")
		require.ErrorIs(f, firstAnswer(f, expiring, lost.Add(expiry+inFlight)), kerr.NotEnoughReplicas)
		accepted := acknowledged(expiring)
		f.Logf("the last write was accepted %v after the loss", accepted[len(accepted)-1].Sent.Sub(lost))
	})
}

// testAbortOverLagLimit checks that a leader accepts an abort marker although it rejects writes. The transaction
// coordinator would retry a rejected marker in a busy loop.
func testAbortOverLagLimit(f framework.Fixture, producer *kgo.Client) {
	const gauge = "ObserverMaxLagRefusedCount"
	require.Contains(f, f.ObserverState(1), "refused.transactional-0")
	before := f.Gauge(f, 1, gauge)

	require.NoError(f, producer.EndTransaction(f.Context(), kgo.TryAbort))

	f.Await("the marker is appended or refused", func(t *assert.CollectT) {
		require.True(t, len(f.Replica(t, 1, "transactional")) == 2 || f.Gauge(t, 1, gauge) > before)
	})
	assert.Zero(f, f.Gauge(f, 1, gauge)-before, "refusals")
}

// firstAnswer returns the error of the first request that a probe sends after a time, and stops the probe.
func firstAnswer(f framework.Fixture, probe *framework.Probe, since time.Time) error {
	f.Helper()
	f.Await("the broker answers", func(t *assert.CollectT) { require.NotEmpty(t, probe.Attempts(since)) })
	probe.Stop()
	return probe.Attempts(since)[0].Err
}

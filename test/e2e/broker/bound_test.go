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
	"observer-patch/test/framework"
	"observer-patch/test/framework/localtest"
	"observer-patch/test/framework/tier"
)

// TestBoundWithoutRemoteSite tests the lag limit, observer.max.lag.ms. A leader must reject writes when no replica in
// another site has caught up for that long.
//
// Brokers 1 and 2 are in the east site. The test kills broker 3, the only broker in the west site, and then moves
// leaders from broker 1 to broker 2. It checks that an observer in the leader's own site does not satisfy the lag
// limit, and that a new leader inherits the previous leader's deadline.
func TestBoundWithoutRemoteSite(t *testing.T) {
	tier.Shard(t, "broker")
	const (
		// expiry is the lag limit of the topic "expiring". It is long enough to move the leader before the deadline.
		expiry = 40 * time.Second
		// inFlight is a tolerance, because the leader may process broker 3's last fetch shortly after the kill.
		inFlight = time.Second
	)
	f := start(t, localtest.Spec{
		Brokers:    3,
		Racks:      map[int32]string{1: "east", 2: "east", 3: "west"},
		Properties: map[string]string{"transaction.state.log.num.partitions": "1"},
	})
	f.Set("observer.broker.ids", "3")
	create := func(topic string, lagLimit time.Duration) {
		f.Set("observer.topic."+topic+".max.lag.ms", fmt.Sprint(lagLimit.Milliseconds()))
		f.Create(topic, []int32{1, 2, 3})
	}

	// These two topics have an observer, broker 2, in the same site as their leader.
	f.Set("observer.topic.stretched.broker.ids", "2")
	f.Set("observer.topic.local-and-remote.broker.ids", "2,3")
	// These topics exceed their lag limit a few seconds after broker 3 is killed.
	for _, topic := range []string{"stretched", "local-and-remote", "transactional"} {
		create(topic, limit)
	}
	// These topics never exceed their lag limit. Their leader changes either through a preferred election ("elected") or
	// because broker 1 is killed ("killed"). Only the "busy" topics receive writes before the change.
	for _, topic := range []string{"elected-idle", "elected-busy", "killed-idle", "killed-busy"} {
		create(topic, time.Hour)
	}
	create("expiring", expiry)
	elected := []string{"expiring", "elected-idle", "elected-busy"}
	for _, topic := range elected {
		f.Reassign(topic, 2, 1, 3)
	}

	// Open a transaction, which a subtest aborts after the lag limit is exceeded.
	f.Create("__transaction_state", []int32{1, 2})
	producer := f.Client(kgo.TransactionalID("open"), kgo.TransactionTimeout(10*time.Minute))
	require.NoError(f, producer.BeginTransaction())
	require.NoError(f, f.Produce(producer, "transactional", "key", 10))

	// About once a second, a leader tells its followers how much time remains until the deadline. Write for two seconds,
	// so that broker 2 receives this information. A probe sends writes to one broker continuously.
	busy := []*framework.Probe{f.ProbeWrites(1, "elected-busy"), f.ProbeWrites(1, "killed-busy")}
	for _, probe := range busy {
		f.AwaitAnswer(probe, time.Now().Add(2*time.Second), nil)
	}
	// Apart from the patch generation, the broker's state lists only problems, such as partitions that reject writes.
	problems := f.ObserverState(1)
	delete(problems, "generation")
	require.Empty(f, problems, "no partition may reject writes while broker 3 is running")

	f.Kill(3)
	lost := time.Now()
	// Wait until broker 3 is fenced, which takes a session timeout. If a new leader wrongly restarted the timer, its
	// deadline would be late by at least this much, and the last subtest would fail.
	f.Converge()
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
	f.Subtest("StatusReportsLagAsUnknown", func(f framework.Fixture) {
		var report struct {
			ObserverLag status.ObserverLag `json:"observerLag"`
		}
		f.CommandJSON(f, &report, "status")
		assert.Zero(f, report.ObserverLag.Measured)
		assert.Equal(f, 8, report.ObserverLag.Unknown)
	})
	f.Subtest("AbortMarkerIsAccepted", func(f framework.Fixture) { testAbortOverLagLimit(f, producer) })

	requireWrites := func(topics ...string) {
		for _, topic := range topics {
			f.Subtest("NewLeaderAcceptsWritesWithinLagLimit/"+topic, func(f framework.Fixture) {
				f.AwaitLeader(topic, 2)
				f.RequireAcknowledgments(f.ProbeWrites(2, topic), time.Now(), time.Second)
			})
		}
	}
	requireWrites("elected-idle", "elected-busy")
	f.Kill(1)
	requireWrites("killed-idle", "killed-busy")

	f.Subtest("NewLeaderRejectsWritesAtOriginalDeadline", func(f framework.Fixture) {
		require.NotEmpty(f, acknowledged(expiring), "the new leader must accept writes before the deadline")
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

	f.Await("the marker is appended or rejected", func(t *assert.CollectT) {
		require.True(t, len(f.Replica(t, 1, "transactional")) == 2 || f.Gauge(t, 1, gauge) > before)
	})
	assert.Zero(f, f.Gauge(f, 1, gauge)-before, "the leader must not reject the abort marker")
}

// firstAnswer waits for the first request that the probe sends after since, stops the probe, and returns the error of
// that request.
func firstAnswer(f framework.Fixture, probe *framework.Probe, since time.Time) error {
	f.Helper()
	f.Await("the broker answers", func(t *assert.CollectT) { require.NotEmpty(t, probe.Attempts(since)) })
	probe.Stop()
	return probe.Attempts(since)[0].Err
}

// This file tests the two settings that limit data loss during a network partition. With observer.max.lag.ms (the lag
// limit), a leader must reject writes when its observer falls too far behind. With observer.lease.ms (the lease), a
// leader must stop accepting writes when it is cut off.
//
// A probe sends requests to one broker continuously, and records each result. The topics "bounded" and "unbounded" are
// configured with and without a lag limit.

package broker

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"observer-patch/internal/localkafka"
	"observer-patch/test/framework"
	"observer-patch/test/framework/link"
	"observer-patch/test/framework/localtest"
	"observer-patch/test/framework/tier"
)

const (
	// limit is both observer.max.lag.ms and observer.lease.ms.
	limit = 4 * time.Second
	// rounding allows for the broker's clocks, which count whole milliseconds.
	rounding = 5 * time.Millisecond

	offsetsTopic = "__consumer_offsets"
)

// TestGuarantees cuts off broker 3, which is the observer of the topics with a lag limit, and the leader of the topics
// with a lease.
func TestGuarantees(t *testing.T) {
	tier.CI(t)
	tier.Requires(t, link.Available())
	f := start(t, localtest.Spec{
		Brokers:    3,
		Network:    link.To(3),
		Properties: map[string]string{"offsets.topic.num.partitions": "1"},
	})
	milliseconds := fmt.Sprint(limit.Milliseconds())
	f.Set("observer.broker.ids", "3")
	f.Set("observer.lease.ms", milliseconds)
	for topic, replicas := range map[string][]int32{
		"bounded": {1, 3},
		"moved":   {1, 2, 3},
		"idle":    {2, 3},
		"retried": {2, 3},
	} {
		f.Set("observer.topic."+topic+".max.lag.ms", milliseconds)
		f.Create(topic, replicas)
	}
	f.Reassign("moved", 2, 1, 3)
	f.Create("unbounded", []int32{1, 3})
	for _, topic := range []string{"leased", offsetsTopic} {
		f.Set("observer.topic."+topic+".broker.ids", "2")
		f.Create(topic, []int32{3, 2})
	}
	require.NoError(f, link.Of(f.Cluster).SetLatency(25*time.Millisecond))

	bounded := f.ProbeWrites(1, "bounded")
	beforeMove := f.ProbeWrites(1, "moved")
	afterMove := f.ProbeWrites(2, "moved")
	unbounded := f.ProbeWrites(1, "unbounded")
	leased := f.ProbeWrites(3, "leased")
	commits := f.ProbeCommits(3, "leased")
	retried := f.StartTraffic("retried", 10)
	accepting := []*framework.Probe{bounded, beforeMove, unbounded, leased, commits}
	for _, probe := range accepting {
		f.AwaitAnswer(probe, time.Time{}, nil)
	}
	f.Subtest("NoRefusalWhileHealthy", func(f framework.Fixture) {
		began := time.Now()
		for _, probe := range accepting {
			f.RequireAcknowledgments(probe, began, limit+time.Second)
		}
		// Also check an idle partition, because incremental fetch requests omit partitions without new records.
		f.RequireAcknowledgments(f.ProbeWrites(2, "idle"), began, 0)
		assert.NotContains(f, f.ObserverState(1), "refused.bounded-0")
	})

	require.NoError(f, link.Of(f.Cluster).SetCut(link.CutAll))
	cut := time.Now()
	// Wait before moving the leader. If the new leader restarted the timer, it would exceed the lag limit by this second.
	f.Await("a second has passed", func(t *assert.CollectT) {
		require.NotEmpty(t, beforeMove.Attempts(cut.Add(time.Second)))
	})
	require.NoError(f, f.ElectPreferred("moved"))
	failOver(f, 2, 3, "leased", offsetsTopic)

	f.Subtest("BoundedRPO", func(f framework.Fixture) {
		f.AwaitAnswer(bounded, cut.Add(2*limit), kerr.NotEnoughReplicas)
		requireLossWithinLimit(f, "bounded", bounded)
		assert.Equal(f, "observer.max.lag.ms", f.ObserverState(1)["refused.bounded-0"])
	})
	f.Subtest("BoundedRPOAcrossLeaders", func(f framework.Fixture) {
		f.AwaitAnswer(afterMove, cut.Add(2*limit), kerr.NotEnoughReplicas)
		requireLossWithinLimit(f, "moved", beforeMove, afterMove)
	})
	f.Subtest("AcksOneBypassesTheBound", func(f framework.Fixture) {
		require.Contains(f, f.ObserverState(2), "refused.idle-0")
		client := f.Client(kgo.DisableIdempotentWrite(), kgo.RequiredAcks(kgo.LeaderAck()),
			kgo.Dialer(link.Of(f.Cluster).DialLocally))
		require.NoError(f, f.Produce(client, "idle", "key", 10))
	})
	f.Subtest("LeaseHoldsWithoutObservers", func(f framework.Fixture) {
		f.RequireAcknowledgments(unbounded, cut, 2*limit)
		assert.NotContains(f, f.ObserverState(1), "refused.unbounded-0")
	})
	f.Subtest("IsolatedLeaderRefuses", func(f framework.Fixture) {
		f.AwaitAnswer(leased, cut.Add(limit), kerr.NotLeaderForPartition)
		f.AwaitAnswer(commits, cut.Add(limit), kerr.NotCoordinator)
		assert.Equal(f, "observer.lease.ms", f.ObserverState(3)["refused.leased-0"])
	})

	require.NoError(f, link.Of(f.Cluster).SetCut(link.CutNothing))
	healed := time.Now()
	f.Subtest("NoAcknowledgmentAfterTheLease", func(f framework.Fixture) {
		f.Await("the old leader has learned of its successor", func(t *assert.CollectT) {
			require.EqualValues(t, 2, f.Describe(t, 3, "leased").Partitions[0].Leader)
		})
		f.AwaitAnswer(leased, time.Now(), kerr.NotLeaderForPartition)
		f.AwaitAnswer(commits, time.Now(), kerr.NotCoordinator)
		for name, probe := range map[string]*framework.Probe{"write": leased, "offset commit": commits} {
			probe.Stop()
			accepted := acknowledged(probe)
			require.NotEmpty(f, accepted, name)
			last := accepted[len(accepted)-1].Sent.Sub(cut)
			f.Logf("the last acknowledged %s was sent %v after the cut", name, last)
			assert.Positive(f, last, name)
			assert.LessOrEqual(f, last, limit+rounding, name)
		}
	})
	f.Subtest("WritesResume", func(f framework.Fixture) {
		f.AwaitAnswer(bounded, healed, nil)
		f.AwaitAnswer(afterMove, healed, nil)
		f.AwaitWrites(retried, 10)
		f.RequireAcknowledged("retried", retried)
		assert.NotContains(f, f.ObserverState(1), "refused.bounded-0")
	})
	f.Subtest("GaugeCountsRefusalsForLag", func(f framework.Fixture) {
		bounded.Stop()
		beforeMove.Stop()
		refused := refusals(bounded, kerr.NotEnoughReplicas) + refusals(beforeMove, kerr.NotEnoughReplicas)
		assert.Equal(f, refused, f.Gauge(f, 1, "ObserverMaxLagRefusedCount"))
		assert.Zero(f, f.Gauge(f, 1, "ObserverLeaseRefusedCount"))
	})

	// Broker 3 can fetch before it is unfenced. The last subtest kills it to make the leader's lease expire, which works
	// only if the leader sees it as unfenced.
	f.Await("the leader knows that broker 3 is unfenced", func(t *assert.CollectT) {
		require.Empty(t, f.Describe(t, 1, "unbounded").Partitions[0].OfflineReplicas)
	})
	f.Kill(localkafka.FirstController)
	f.Subtest("LeaseHoldsWithoutControllers", func(f framework.Fixture) {
		f.RequireAcknowledgments(unbounded, time.Now(), limit+2*time.Second)
	})
	f.Kill(3)
	f.Subtest("GaugeCountsRefusalsForLease", func(f framework.Fixture) {
		f.AwaitAnswer(unbounded, time.Now(), kerr.NotLeaderForPartition)
		f.AwaitAnswer(unbounded, time.Now(), kerr.NotLeaderForPartition)
		unbounded.Stop()
		// One write may have been appended just before the lease expired, and have failed while it waited.
		assert.InDelta(f, refusals(unbounded, kerr.NotLeaderForPartition), f.Gauge(f, 1, "ObserverLeaseRefusedCount"), 1)
		assert.Positive(f, f.Gauge(f, 1, "ObserverLeaseRefusedCount"))
	})
}

// failOver swaps the roles of an observer and an unreachable leader. It elects the observer once the leader is fenced.
func failOver(f framework.Fixture, observer, leader int32, topics ...string) {
	f.Helper()
	for _, topic := range topics {
		override := map[string]*string{"observer.topic." + topic + ".broker.ids": new(fmt.Sprint(leader))}
		f.Await(topic+" has no leader", func(t *assert.CollectT) {
			require.EqualValues(t, -1, f.Describe(t, observer, topic).Partitions[0].Leader)
		})
		require.NoError(f, f.Cluster.Configure(f.Context(), override))
		results, err := f.Admin.ElectLeaders(f.Context(), kadm.ElectLiveReplica, kadm.TopicsSet{topic: {0: {}}})
		require.NoError(f, err)
		require.NoError(f, results[topic][0].Err)
	}
}

// requireLossWithinLimit checks that the acknowledged records that observer 3 lacks were written within the lag limit.
// It measures from the response for the first record to the request for the last, so that a slow machine cannot
// lengthen the interval.
func requireLossWithinLimit(f framework.Fixture, topic string, probes ...*framework.Probe) {
	f.Helper()
	copied := f.Replica(f, 3, topic)
	lost := lo.Reject(acknowledged(probes...), func(a framework.Attempt, _ int) bool {
		return lo.HasKey(copied, a.Offset)
	})
	require.NotEmpty(f, lost, "acknowledged records that the observer lacks")
	window := lost[len(lost)-1].Sent.Sub(lost[0].Answered)
	f.Logf("the observer lacks %d records of %v", len(lost), window)
	assert.LessOrEqual(f, window, limit+rounding)
}

// acknowledged returns the successful attempts, by offset.
func acknowledged(probes ...*framework.Probe) (attempts []framework.Attempt) {
	for _, probe := range probes {
		attempts = append(attempts, probe.Attempts(time.Time{})...)
	}
	attempts = slices.DeleteFunc(attempts, func(a framework.Attempt) bool { return a.Err != nil })
	slices.SortFunc(attempts, func(a, b framework.Attempt) int { return int(a.Offset - b.Offset) })
	return attempts
}

func refusals(probe *framework.Probe, reason error) int64 {
	return int64(lo.CountBy(probe.Attempts(time.Time{}), func(a framework.Attempt) bool {
		return errors.Is(a.Err, reason)
	}))
}

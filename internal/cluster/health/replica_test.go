package health_test

import (
	"testing"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/test/framework/kafkatest"
)

// Clusters are described in the text format of kafkatest.Snapshot. For example:
//
//	ends=1:9,4:8      the log ends at offset 9 on broker 1 and at 8 on broker 4; other logs are unknown
//	diverged=4:5      the log of broker 4 differs from the leader's from offset 5 on
//	stalled=4         broker 4 has stopped fetching
//	offline=4         the log directory on broker 4 has failed
//
// observerctl marks its own throttle settings with a leading zero: "0:04" is its entry for partition 0 on broker 4.

// TestReplica checks the condition and the lag that are reported for observer 4.
func TestReplica(t *testing.T) {
	lag := kafka.Known[int64]
	lagging := health.Replica{Condition: health.Lagging, Lag: lag(1)}
	throttled := health.Replica{Condition: health.Lagging, Lag: lag(1), Cause: health.CauseThrottle}
	unknown := func(cause string) health.Replica { return health.Replica{Condition: health.Unknown, Cause: cause} }
	tests := []struct {
		name      string
		partition string
		// alter receives the logs of leader 1 and observer 4.
		alter func(leader, observer *kafka.Log)
		want  health.Replica
	}{
		{name: "in sync", partition: "isr=1,4 ends=1:9,4:7", want: health.Replica{Condition: health.InSync, Lag: lag(2)}},
		{
			name:      "in the ISR, with an unknown log end offset",
			partition: "isr=1,4 ends=1:9",
			want:      health.Replica{Condition: health.InSync},
		},
		{
			name:      "a failed log directory",
			partition: "isr=1,4 offline=4",
			want:      health.Replica{Condition: health.Offline, Cause: health.CauseLogDirectory},
		},
		{
			name:      "a throttle is not reported for a caught-up observer",
			partition: "ends=1:9,4:9 throttled=*",
			want:      health.Replica{Condition: health.CaughtUp, Lag: lag(0)},
		},
		{name: "a throttle of other replicas", partition: "ends=1:9,4:8 throttled=1:4,0:44", want: lagging},
		{name: "a throttle of this tool", partition: "ends=1:9,4:8 throttled=0:04", want: throttled},
		{name: "a throttle of all replicas", partition: "ends=1:9,4:8 throttled=*", want: throttled},
		{name: "a throttle on the leader", partition: "ends=1:9,4:8 leader-throttled=0:1", want: throttled},
		{
			name:      "stalled at the log end",
			partition: "ends=1:9,4:9 stalled=4",
			want:      health.Replica{Condition: health.Stalled, Lag: lag(0)},
		},
		{
			name:      "in the ISR of an idle partition, but the observer's fetches get no response",
			partition: "isr=1,4 ends=1:9,4:9",
			alter:     func(_, observer *kafka.Log) { observer.Detached = true },
			want:      health.Replica{Condition: health.Stalled, Lag: lag(0)},
		},
		{
			name:      "diverged within the ISR",
			partition: "isr=1,4 ends=1:9,4:9 diverged=4:5",
			want:      health.Replica{Condition: health.Diverged, Cause: "it has records that the leader lost"},
		},
		{name: "the observer's log was not read", partition: "ends=1:9", want: unknown("not read")},
		{
			name:      "the leader's log was not read",
			partition: "ends=4:0",
			want:      unknown("the leader's log is unknown: not read"),
		},
		{name: "no leader", partition: "ends=4:9 leader=none", want: unknown("no leader")},
		{
			name:      "only the observer's log end was read",
			partition: "ends=1:9,4:9",
			alter:     func(_, observer *kafka.Log) { observer.Problem = "denied" },
			want:      unknown("denied"),
		},
		{
			name:      "only the leader's log end was read",
			partition: "ends=1:9,4:9",
			alter:     func(leader, _ *kafka.Log) { leader.Problem = "denied" },
			want:      unknown("the leader's log is unknown: denied"),
		},
		{
			name:      "skipped records add to the lag",
			partition: "ends=1:9,4:8",
			alter:     skip(2, 5),
			want:      health.Replica{Condition: health.Lagging, Lag: lag(4), Cause: health.CauseIncomplete},
		},
		{
			name:      "an observer that skipped records is lagging even at the leader's log end",
			partition: "ends=1:9,4:9",
			alter:     skip(2, 5),
			want:      health.Replica{Condition: health.Lagging, Lag: lag(3), Cause: health.CauseIncomplete},
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			p := orders(t, kafkatest.Snapshot(t, racks+"orders-0 replicas=1,4 isr=1 delay=0s "+test.partition))
			if test.alter != nil {
				test.alter(&p.Logs[0], &p.Logs[1])
			}
			got := p.Replica(4)
			got.Delay = kafka.Delay{} // copied from the log
			assert.Equal(t, test.want, got)
			assert.Equal(t, test.want.Condition == health.Offline, p.IsOffline(4))
		})
	}
}

// skip makes the observer lack the leader's first records, which have the offsets [from, until).
func skip(from, until int64) func(leader, observer *kafka.Log) {
	return func(leader, observer *kafka.Log) {
		leader.Start = kafka.Known(from)
		observer.Start = kafka.Known(until)
		observer.Incomplete = true
	}
}

func TestConditions(t *testing.T) {
	healthy := lo.Filter(health.Conditions, func(c health.Condition, _ int) bool { return c.Healthy() })
	redundant := lo.Filter(health.Conditions, func(c health.Condition, _ int) bool { return c.Redundant() })
	assert.Equal(t, []health.Condition{health.InSync, health.CaughtUp}, healthy)
	assert.Equal(t, []health.Condition{health.InSync, health.CaughtUp, health.Lagging, health.Stalled}, redundant)
}

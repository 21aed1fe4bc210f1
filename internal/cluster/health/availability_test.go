package health_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/test/framework/kafkatest"
)

// Clusters are described in the text format of kafkatest.Snapshot. For example:
//
//	broker 1 a        broker 1 is in rack a; "?" is an unknown rack
//	silent            the broker is registered, but does not respond
//	config KEY=VALUE  sets observer.KEY
//	min=3             min.insync.replicas (min ISR), which is 2 by default
//	last=1            broker 1 is the last known leader
//	ends=1:9,4:8      the log ends at offset 9 on broker 1 and at 8 on broker 4; other logs are unknown
//	diverged=4:5      the log of broker 4 differs from the leader's from offset 5 on
//	stalled=4         broker 4 has stopped fetching
//	offline=4         the log directory on broker 4 has failed

// racks describes four brokers in four racks. Broker 4 is an observer.
const racks = "broker 1 a\nbroker 2 b\nbroker 3 c\nbroker 4 d observer\n"

// orders returns partition orders-0.
func orders(t *testing.T, s *kafka.Snapshot) health.Partition {
	p, found := health.Find(s, kafka.PartitionID{Topic: "orders"})
	require.True(t, found)
	return p
}

// TestStateAfter checks the predicted state of orders-0 after brokers are lost, started or promoted. Unless a case
// overrides it, the partition has replicas on brokers 1 to 4, and observer 4 is caught up.
func TestStateAfter(t *testing.T) {
	lost := func(b ...int32) health.Event { return health.Event{Lost: b} }
	started := func(b ...int32) health.Event { return health.Event{Started: b} }
	promoted := func(b ...int32) health.Event { return health.Event{Promoted: b} }
	const twoDead = "broker 1 a\nbroker 2 b dead\nbroker 3 c dead\nbroker 4 d observer\n"
	tests := []struct {
		name      string
		cluster   string
		partition string
		event     health.Event
		want      health.State
	}{
		{
			name:      "writable after losing one of three full replicas",
			cluster:   racks,
			partition: "isr=1,2,3",
			event:     lost(1),
			want:      health.Writable,
		},
		{
			name:      "writable after losing the observer",
			cluster:   racks,
			partition: "isr=1,2,3",
			event:     lost(4),
			want:      health.Writable,
		},
		{
			name:      "below min ISR after losing two of three full replicas",
			cluster:   racks,
			partition: "isr=1,2,3",
			event:     lost(1, 2),
			want:      health.BelowMinISR,
		},
		{
			name:      "automatic promotion keeps the partition writable after losing two full replicas",
			cluster:   racks + "auto-promotion",
			partition: "isr=1,2,3",
			event:     lost(1, 2),
			want:      health.Writable,
		},
		{
			name:      "the under-replicated policy keeps the partition writable after losing two full replicas",
			cluster:   racks + "config topic.orders.promotion=under-replicated",
			partition: "isr=1,2,3",
			event:     lost(1, 2),
			want:      health.Writable,
		},
		{
			name:      "no observer joins the ISR if the topic disables automatic promotion",
			cluster:   racks + "auto-promotion\nconfig topic.orders.promotion=none",
			partition: "isr=1,2,3",
			event:     lost(1, 2),
			want:      health.BelowMinISR,
		},
		{
			name:      "a restarted observer joins the ISR if there are fewer full replicas than min ISR",
			cluster:   twoDead + "config racks=b,c",
			partition: "replicas=1,2,3 isr=1",
			event:     started(2),
			want:      health.Writable,
		},
		{
			name:      "a restarted broker in an unknown rack may be an observer, so it is not counted",
			cluster:   "broker 1 a\nbroker 2 ? dead\nconfig racks=d",
			partition: "isr=1",
			event:     started(2),
			want:      health.BelowMinISR,
		},
		{
			name:      "leaderless after losing the entire ISR, even with automatic promotion",
			cluster:   racks + "auto-promotion",
			partition: "isr=1,2,3",
			event:     lost(1, 2, 3),
			want:      health.Leaderless,
		},
		{
			name:      "a diverged observer is not promoted automatically",
			cluster:   racks + "auto-promotion",
			partition: "isr=1,2,3 ends=3:5,4:9 diverged=4:3",
			event:     lost(1, 2),
			want:      health.BelowMinISR,
		},
		{
			name:      "a lagging observer is not promoted automatically",
			cluster:   racks + "auto-promotion",
			partition: "isr=1,2,3 ends=1:9,4:8",
			event:     lost(1, 2),
			want:      health.BelowMinISR,
		},
		{
			name:      "an observer whose log end offset is unknown is not counted",
			cluster:   racks + "auto-promotion",
			partition: "isr=1,2,3 ends=1:9",
			event:     lost(1, 2),
			want:      health.BelowMinISR,
		},
		{
			name:      "promoting an observer with a failed log directory does not restore writes",
			cluster:   twoDead,
			partition: "isr=1 offline=4",
			event:     promoted(4),
			want:      health.BelowMinISR,
		},
		{
			name:      "promoting a lagging observer restores writes once it has caught up",
			cluster:   twoDead,
			partition: "isr=1 ends=1:9,4:8",
			event:     health.Event{Promoted: []int32{4}, CatchUp: true},
			want:      health.Writable,
		},
		{
			name:      "promoting a stalled observer does not restore writes",
			cluster:   twoDead,
			partition: "isr=1 ends=1:9,4:8 stalled=4",
			event:     health.Event{Promoted: []int32{4}, CatchUp: true},
			want:      health.BelowMinISR,
		},
		{
			name:      "no promotion without a quorum",
			cluster:   racks + "auto-promotion\ncontrollers 1 2 3",
			partition: "isr=1,2,3",
			event:     lost(2, 3),
			want:      health.BelowMinISR,
		},
		{
			name:      "no election without a quorum",
			cluster:   racks + "controllers 1",
			partition: "isr=1,2,3",
			event:     lost(1),
			want:      health.Leaderless,
		},
		{
			name:      "Kafka 3.6 does not cap min ISR at the replication factor",
			cluster:   racks,
			partition: "min=9 strict=true",
			event:     lost(),
			want:      health.BelowMinISR,
		},
		{
			name:      "leaderless after losing the only ISR member",
			cluster:   twoDead,
			partition: "isr=1",
			event:     lost(1),
			want:      health.Leaderless,
		},
		{
			name:      "restarting a full replica restores writes",
			cluster:   twoDead,
			partition: "isr=1",
			event:     started(2),
			want:      health.Writable,
		},
		{
			name:      "restarting one full replica is not enough for min ISR 3",
			cluster:   twoDead,
			partition: "min=3 isr=1",
			event:     started(2),
			want:      health.BelowMinISR,
		},
		{
			name:      "restarting two full replicas is enough for min ISR 3",
			cluster:   twoDead,
			partition: "min=3 isr=1",
			event:     started(2, 3),
			want:      health.Writable,
		},
		{
			name:      "promoting a caught-up observer restores writes",
			cluster:   twoDead,
			partition: "isr=1",
			event:     promoted(4),
			want:      health.Writable,
		},
		{
			name:      "promoting an observer does not elect a leader",
			cluster:   twoDead,
			partition: "isr=2 leader=none",
			event:     promoted(4),
			want:      health.Leaderless,
		},
		{
			name:      "restarting the last ISR member restores writes",
			cluster:   twoDead,
			partition: "isr=2 leader=none",
			event:     started(2),
			want:      health.Writable,
		},
		{
			name:      "restarting a replica outside the ISR does not elect a leader",
			cluster:   twoDead,
			partition: "isr=2 leader=none",
			event:     started(3),
			want:      health.Leaderless,
		},
		{
			name:      "still leaderless after restarting one of two eligible leader replicas",
			cluster:   twoDead,
			partition: "isr= elr=2,3 leader=none",
			event:     started(3),
			want:      health.Leaderless,
		},
		{
			name:      "writable after restarting both eligible leader replicas",
			cluster:   twoDead,
			partition: "isr= elr=2,3 leader=none",
			event:     started(2, 3),
			want:      health.Writable,
		},
		{
			name:      "still leaderless after restarting an eligible leader replica but not the last leader",
			cluster:   twoDead,
			partition: "isr= elr=2 last=3 leader=none",
			event:     started(2),
			want:      health.Leaderless,
		},
		{
			name:      "min ISR is capped at the replication factor",
			cluster:   racks,
			partition: "min=9 isr=1,2,3,4",
			event:     lost(),
			want:      health.Writable,
		},
		{
			name:      "losing a broker without a replica changes nothing",
			cluster:   racks,
			partition: "isr=1,2,3",
			event:     lost(9),
			want:      health.Writable,
		},
		{
			name:      "still leaderless after restarting an ISR member but not the last leader",
			cluster:   twoDead,
			partition: "isr=2 last=3 leader=none",
			event:     started(2),
			want:      health.Leaderless,
		},
		{
			name:      "before KIP-966, restarting any ISR member elects a leader",
			cluster:   twoDead,
			partition: "isr=2,3 leader=none",
			event:     started(2),
			want:      health.Writable,
		},
		{
			name:      "observers are not expected to join the ISR of a restarted leader",
			cluster:   twoDead + "auto-promotion",
			partition: "replicas=2,3,4 isr=2 leader=none",
			event:     started(2),
			want:      health.BelowMinISR,
		},
		{
			name:      "a full replica with an unknown log end offset is not expected to join the ISR of a restarted leader",
			cluster:   twoDead,
			partition: "isr=2 leader=none ends=4:9",
			event:     started(2),
			want:      health.BelowMinISR,
		},
		{
			name:      "without a quorum, losing a follower outside the ISR does not stop writes",
			cluster:   racks + "no-controller",
			partition: "isr=1,2,3",
			event:     lost(4),
			want:      health.Writable,
		},
		{
			name:      "no leader returns without a quorum",
			cluster:   twoDead + "no-controller",
			partition: "isr=2 leader=none",
			event:     started(2),
			want:      health.Leaderless,
		},
		{
			name:      "a restarted observer stays outside the ISR",
			cluster:   "broker 1 a\nbroker 4 d observer dead",
			partition: "isr=1",
			event:     started(4),
			want:      health.BelowMinISR,
		},
		{
			name:      "a diverged ISR member does not count toward min ISR",
			cluster:   racks,
			partition: "isr=1,2,4 diverged=4:5",
			event:     lost(2),
			want:      health.BelowMinISR,
		},
		{
			name:      "a running full replica outside the ISR is not expected to join it",
			cluster:   racks,
			partition: "isr=1,2 ends=1:9,3:9",
			event:     lost(2),
			want:      health.BelowMinISR,
		},
		{
			name:      "promoting a broker that is already a full replica changes nothing",
			cluster:   racks,
			partition: "isr=1 ends=1:9,3:9",
			event:     promoted(3),
			want:      health.BelowMinISR,
		},
		{
			name:      "an ISR member with a failed log directory does not count toward min ISR",
			cluster:   racks,
			partition: "isr=1,2,3 offline=3",
			event:     lost(2),
			want:      health.BelowMinISR,
		},
	}
	for _, c := range tests {
		t.Run(c.name, func(t *testing.T) {
			s := kafkatest.Snapshot(t, c.cluster+"\norders-0 replicas=1,2,3,4 ends=1:9,4:9 "+c.partition)
			assert.Equal(t, c.want, orders(t, s).StateAfter(c.event))
		})
	}
}

// Starting or promoting a broker never makes a partition's state worse, and losing a broker never makes it better. A
// lower State value is better.
func TestRulesOnRandomClusters(t *testing.T) {
	for seed := range kafkatest.Seeds(3_000) {
		s := kafkatest.RandomSnapshot(t, seed)
		var offline, alive []int32
		for _, b := range s.Brokers {
			if b.Alive {
				alive = append(alive, b.ID)
			} else {
				offline = append(offline, b.ID)
			}
		}
		for p := range health.Partitions(s) {
			at := []any{"seed %d, %s: %+v", seed, p.Name(), p.Partition}
			now := p.State()
			require.Equal(t, now, p.StateAfter(health.Event{}), at...)
			for _, b := range offline {
				require.LessOrEqual(t, p.StateAfter(health.Event{Started: []int32{b}}), now, at...)
			}
			for _, b := range alive {
				require.LessOrEqual(t, p.StateAfter(health.Event{Promoted: []int32{b}}), now, at...)
				// With automatic promotion, the prediction may add an observer to the ISR, and so improve the state.
				if !p.AutoPromotes() {
					require.GreaterOrEqual(t, p.StateAfter(health.Event{Lost: []int32{b}}), now, at...)
				}
			}
			require.Equal(t, health.Leaderless, p.StateAfter(health.Event{Lost: alive}), at...)
		}
	}
}

// An Impact counts the partitions that stop accepting writes (Stops), accept writes again (Resumes), lose their leader
// (Leaderless) and regain a leader (LeadersReturn).
func TestImpactOf(t *testing.T) {
	const cluster = `broker 1 a
broker 2 b
broker 3 c dead
spare-0 min=1 replicas=1,2
tight-0 replicas=1,2
single-0 min=1 replicas=1
below-0 replicas=1,3 isr=1
offline-0 min=1 replicas=3 leader=none
offline-1 replicas=3 leader=none
`
	tests := []struct {
		name  string
		event health.Event
		want  health.Impact
	}{
		{name: "nothing happens"},
		{name: "a follower is lost", event: health.Event{Lost: []int32{2}}, want: health.Impact{Stops: 1}},
		{name: "a leader is lost", event: health.Event{Lost: []int32{1}}, want: health.Impact{Stops: 2, Leaderless: 2}},
		{
			name:  "a broker returns",
			event: health.Event{Started: []int32{3}},
			want:  health.Impact{Resumes: 3, LeadersReturn: 2},
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			assert.Equal(t, test.want, health.ImpactOf(kafkatest.Snapshot(t, cluster), test.event))
		})
	}
}

func TestAvailabilityOf(t *testing.T) {
	s := kafkatest.Snapshot(t, `broker 1 a
broker 2 b
broker 3 c silent
writable-0 replicas=1,2,3 isr=1,2
writable-1 replicas=1,2
below-0 replicas=1,2 isr=1
waiting-0 replicas=1,2,3
unknown-0 replicas=1,2
`)
	s.Topic("unknown").MinISR.Known = false
	got := health.AvailabilityOf(s)
	assert.Equal(t, health.Availability{Partitions: 5, Failing: 2, Unknown: 1}, got)
	assert.Equal(t, 2, got.Partitions-got.Failing-got.Unknown)
}

// With observer.lease.ms, a leader accepts writes only while its lease is renewed. Once the controller quorum is lost,
// renewal requires fetches from every follower that is not fenced, and these followers must run the patch.
func TestLeaseNeedsEveryUnfencedFollower(t *testing.T) {
	const cluster = `
		broker 1 a
		broker 2 b
		broker 3 c dead
		broker 4 d observer
		broker 5 e observer unpatched
		controllers 101
		config lease.ms=9000
		orders-0 isr=1,2 ends=1:9,4:9,5:9 replicas=`
	withoutQuorum := func(replicas string) health.State {
		return orders(t, kafkatest.Snapshot(t, cluster+replicas)).StateAfter(health.Event{Lost: []int32{101}})
	}

	assert.Equal(t, health.Writable, withoutQuorum("1,2,4"))
	assert.Equal(t, health.Writable, withoutQuorum("1,2,3,4"), "broker 3 is fenced, so the lease does not depend on it")
	assert.Equal(t, health.Refused, withoutQuorum("1,2,5"), "broker 5 is unpatched, so it cannot renew the lease")
}

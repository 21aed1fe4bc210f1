package health_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/test/framework/kafkatest"
)

const racks = "broker 1 a\nbroker 2 b\nbroker 3 c\nbroker 4 d observer\n"

// orders returns partition orders-0.
func orders(t *testing.T, s *kafka.Snapshot) health.Partition {
	p, found := health.Find(s, kafka.PartitionID{Topic: "orders"})
	require.True(t, found)
	return p
}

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
		{name: "one rack of three", cluster: racks, partition: "isr=1,2,3", event: lost(1), want: health.Writable},
		{name: "the observer's rack", cluster: racks, partition: "isr=1,2,3", event: lost(4), want: health.Writable},
		{name: "two racks of three", cluster: racks, partition: "isr=1,2,3", event: lost(1, 2), want: health.BelowMinISR},
		{
			name:      "two racks with automatic promotion",
			cluster:   racks + "auto-promotion",
			partition: "isr=1,2,3",
			event:     lost(1, 2),
			want:      health.Writable,
		},
		{
			name:      "under-replicated",
			cluster:   racks + "config topic.orders.promotion=under-replicated",
			partition: "isr=1,2,3",
			event:     lost(1, 2),
			want:      health.Writable,
		},
		{
			name:      "the topic opts out",
			cluster:   racks + "auto-promotion\nconfig topic.orders.promotion=none",
			partition: "isr=1,2,3",
			event:     lost(1, 2),
			want:      health.BelowMinISR,
		},
		{
			name:      "too few full replicas",
			cluster:   twoDead + "config racks=b,c",
			partition: "replicas=1,2,3 isr=1",
			event:     started(2),
			want:      health.Writable,
		},
		{
			name:      "an unknown rack may be listed",
			cluster:   "broker 1 a\nbroker 2 ? dead\nconfig racks=d",
			partition: "isr=1",
			event:     started(2),
			want:      health.BelowMinISR,
		},
		{
			name:      "all in-sync racks",
			cluster:   racks + "auto-promotion",
			partition: "isr=1,2,3",
			event:     lost(1, 2, 3),
			want:      health.Leaderless,
		},
		{
			name:      "an observer that has stopped replicating",
			cluster:   racks + "auto-promotion",
			partition: "isr=1,2,3 ends=3:5,4:9 diverged=4:3",
			event:     lost(1, 2),
			want:      health.BelowMinISR,
		},
		{
			name:      "a lagging observer",
			cluster:   racks + "auto-promotion",
			partition: "isr=1,2,3 ends=1:9,4:8",
			event:     lost(1, 2),
			want:      health.BelowMinISR,
		},
		{
			name:      "an unread observer",
			cluster:   racks + "auto-promotion",
			partition: "isr=1,2,3 ends=1:9",
			event:     lost(1, 2),
			want:      health.BelowMinISR,
		},
		{
			name:      "a failed log directory",
			cluster:   twoDead,
			partition: "isr=1 offline=4",
			event:     promoted(4),
			want:      health.BelowMinISR,
		},
		{
			name:      "a lagging observer catches up",
			cluster:   twoDead,
			partition: "isr=1 ends=1:9,4:8",
			event:     health.Event{Promoted: []int32{4}, CatchUp: true},
			want:      health.Writable,
		},
		{
			name:      "a stalled observer does not",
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
			name:      "Kafka 3.6 does not cap min.insync.replicas",
			cluster:   racks,
			partition: "min=9 strict=true",
			event:     lost(),
			want:      health.BelowMinISR,
		},
		{name: "the last leader", cluster: twoDead, partition: "isr=1", event: lost(1), want: health.Leaderless},
		{
			name:      "one that was in sync comes back",
			cluster:   twoDead,
			partition: "isr=1",
			event:     started(2),
			want:      health.Writable,
		},
		{
			name:      "min.insync.replicas 3 needs both",
			cluster:   twoDead,
			partition: "min=3 isr=1",
			event:     started(2),
			want:      health.BelowMinISR,
		},
		{name: "both of them", cluster: twoDead, partition: "min=3 isr=1", event: started(2, 3), want: health.Writable},
		{name: "promotion", cluster: twoDead, partition: "isr=1", event: promoted(4), want: health.Writable},
		{
			name:      "promotion without a leader",
			cluster:   twoDead,
			partition: "isr=2 leader=none",
			event:     promoted(4),
			want:      health.Leaderless,
		},
		{
			name:      "the last in-sync replica comes back",
			cluster:   twoDead,
			partition: "isr=2 leader=none",
			event:     started(2),
			want:      health.Writable,
		},
		{
			name:      "another one comes back",
			cluster:   twoDead,
			partition: "isr=2 leader=none",
			event:     started(3),
			want:      health.Leaderless,
		},
		{
			name:      "one of two eligible leader replicas",
			cluster:   twoDead,
			partition: "isr= elr=2,3 leader=none",
			event:     started(3),
			want:      health.Leaderless,
		},
		{
			name:      "both eligible leader replicas",
			cluster:   twoDead,
			partition: "isr= elr=2,3 leader=none",
			event:     started(2, 3),
			want:      health.Writable,
		},
		{
			name:      "without the last leader",
			cluster:   twoDead,
			partition: "isr= elr=2 last=3 leader=none",
			event:     started(2),
			want:      health.Leaderless,
		},
		{
			name:      "min.insync.replicas above the replication",
			cluster:   racks,
			partition: "min=9 isr=1,2,3,4",
			event:     lost(),
			want:      health.Writable,
		},
		{name: "a broker without a replica", cluster: racks, partition: "isr=1,2,3", event: lost(9), want: health.Writable},
		{
			name:      "the last known leader needs the ELR to be empty",
			cluster:   twoDead,
			partition: "isr=2 last=3 leader=none",
			event:     started(2),
			want:      health.Leaderless,
		},
		{
			name:      "before KIP-966, any member of the ISR will do",
			cluster:   twoDead,
			partition: "isr=2,3 leader=none",
			event:     started(2),
			want:      health.Writable,
		},
		{
			name:      "a returning leader does not count on observers",
			cluster:   twoDead + "auto-promotion",
			partition: "replicas=2,3,4 isr=2 leader=none",
			event:     started(2),
			want:      health.BelowMinISR,
		},
		{
			name:      "nor on a full replica that was not read",
			cluster:   twoDead,
			partition: "isr=2 leader=none ends=4:9",
			event:     started(2),
			want:      health.BelowMinISR,
		},
		{
			name:      "a lost follower outside the ISR without a quorum",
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
			name:      "a diverged member of the ISR does not count",
			cluster:   racks,
			partition: "isr=1,2,4 diverged=4:5",
			event:     lost(2),
			want:      health.BelowMinISR,
		},
		{
			name:      "a full replica that has not joined by now does not count",
			cluster:   racks,
			partition: "isr=1,2 ends=1:9,3:9",
			event:     lost(2),
			want:      health.BelowMinISR,
		},
		{
			name:      "promoting it changes nothing",
			cluster:   racks,
			partition: "isr=1 ends=1:9,3:9",
			event:     promoted(3),
			want:      health.BelowMinISR,
		},
		{
			name:      "a failed log directory of a follower in the ISR",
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
				if !p.AutoPromotes() { // a pending automatic promotion could improve the state
					require.GreaterOrEqual(t, p.StateAfter(health.Event{Lost: []int32{b}}), now, at...)
				}
			}
			require.Equal(t, health.Leaderless, p.StateAfter(health.Event{Lost: alive}), at...)
		}
	}
}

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
		{name: "a broker returns", event: health.Event{Started: []int32{3}}, want: health.Impact{Resumes: 3, Led: 2}},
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
	assert.Equal(t, 2, got.Writable())
}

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
	assert.Equal(t, health.Writable, withoutQuorum("1,2,3,4"), "a fenced broker")
	assert.Equal(t, health.Refused, withoutQuorum("1,2,5"), "a follower with stock jars")
}

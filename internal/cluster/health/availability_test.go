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
	for name, c := range map[string]struct {
		cluster, partition string
		event              health.Event
		want               health.State
	}{
		"one rack of three":                  {racks, "isr=1,2,3", lost(1), health.Writable},
		"the observer's rack":                {racks, "isr=1,2,3", lost(4), health.Writable},
		"two racks of three":                 {racks, "isr=1,2,3", lost(1, 2), health.BelowMinISR},
		"two racks with automatic promotion": {racks + "auto-promotion", "isr=1,2,3", lost(1, 2), health.Writable},
		"under-replicated": {
			racks + "config topic.orders.promotion=under-replicated", "isr=1,2,3", lost(1, 2), health.Writable,
		},
		"the topic opts out": {
			racks + "auto-promotion\nconfig topic.orders.promotion=none", "isr=1,2,3", lost(1, 2), health.BelowMinISR,
		},
		"too few full replicas": {twoDead + "config racks=b,c", "replicas=1,2,3 isr=1", started(2), health.Writable},
		"an unknown rack may be listed": {
			"broker 1 a\nbroker 2 ? dead\nconfig racks=d", "isr=1", started(2), health.BelowMinISR,
		},
		"all in-sync racks": {
			racks + "auto-promotion", "isr=1,2,3", lost(1, 2, 3), health.Leaderless,
		},
		"an observer that has stopped replicating": {
			racks + "auto-promotion", "isr=1,2,3 ends=3:5,4:9 diverged=4:3", lost(1, 2), health.BelowMinISR,
		},
		"a lagging observer":     {racks + "auto-promotion", "isr=1,2,3 ends=1:9,4:8", lost(1, 2), health.BelowMinISR},
		"an unread observer":     {racks + "auto-promotion", "isr=1,2,3 ends=1:9", lost(1, 2), health.BelowMinISR},
		"a failed log directory": {twoDead, "isr=1 offline=4", promoted(4), health.BelowMinISR},
		"a lagging observer catches up": {
			twoDead, "isr=1 ends=1:9,4:8", health.Event{Promoted: []int32{4}, CatchUp: true}, health.Writable,
		},
		"a stalled observer does not": {
			twoDead, "isr=1 ends=1:9,4:8 stalled=4", health.Event{Promoted: []int32{4}, CatchUp: true}, health.BelowMinISR,
		},
		"no promotion without a quorum": {
			racks + "auto-promotion\ncontrollers 1 2 3", "isr=1,2,3", lost(2, 3), health.BelowMinISR,
		},
		"no election without a quorum":               {racks + "controllers 1", "isr=1,2,3", lost(1), health.Leaderless},
		"Kafka 3.6 does not cap min.insync.replicas": {racks, "min=9 strict=true", lost(), health.BelowMinISR},
		"the last leader":                            {twoDead, "isr=1", lost(1), health.Leaderless},
		"one that was in sync comes back":            {twoDead, "isr=1", started(2), health.Writable},
		"min.insync.replicas 3 needs both":           {twoDead, "min=3 isr=1", started(2), health.BelowMinISR},
		"both of them":                               {twoDead, "min=3 isr=1", started(2, 3), health.Writable},
		"promotion":                                  {twoDead, "isr=1", promoted(4), health.Writable},
		"promotion without a leader":                 {twoDead, "isr=2 leader=none", promoted(4), health.Leaderless},
		"the last in-sync replica comes back":        {twoDead, "isr=2 leader=none", started(2), health.Writable},
		"another one comes back":                     {twoDead, "isr=2 leader=none", started(3), health.Leaderless},
		"one of two eligible leader replicas":        {twoDead, "isr= elr=2,3 leader=none", started(3), health.Leaderless},
		"both eligible leader replicas":              {twoDead, "isr= elr=2,3 leader=none", started(2, 3), health.Writable},
		"without the last leader": {
			twoDead, "isr= elr=2 last=3 leader=none", started(2), health.Leaderless,
		},
		"min.insync.replicas above the replication": {racks, "min=9 isr=1,2,3,4", lost(), health.Writable},
		"a broker without a replica":                {racks, "isr=1,2,3", lost(9), health.Writable},
	} {
		t.Run(name, func(t *testing.T) {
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
				if !p.PromotesItself() { // it may be about to help
					require.GreaterOrEqual(t, p.StateAfter(health.Event{Lost: []int32{b}}), now, at...)
				}
			}
			require.Equal(t, health.Leaderless, p.StateAfter(health.Event{Lost: alive}), at...)
		}
	}
}

package health_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/test/framework/kafkatest"
)

const racks = "broker 1 a\nbroker 2 b\nbroker 3 c\nbroker 4 d observer\n"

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
			assert.Equal(t, c.want, health.StateAfter(s, &s.Topics[0], &s.Topics[0].Partitions[0], c.event))
		})
	}
}

// randomSnapshot generates an arbitrary valid cluster state.
func randomSnapshot(t *testing.T, r *rand.Rand) *kafka.Snapshot {
	text := ""
	alive := map[int]bool{}
	for b := 1; b <= 5; b++ {
		text += fmt.Sprintf("broker %d %c", b, 'a'+rune(r.IntN(3)))
		alive[b] = r.IntN(3) > 0
		if !alive[b] {
			text += " dead"
		}
		if r.IntN(3) == 0 {
			text += " observer"
		}
		text += "\n"
	}
	if r.IntN(2) == 0 {
		text += "auto-promotion\n"
	}
	for p := range 4 {
		replicas := r.Perm(5)[:1+r.IntN(4)]
		var list, isr, ends []int
		for _, b := range replicas {
			list = append(list, b+1)
		}
		leader := "none"
		for _, b := range list {
			if alive[b] && r.IntN(2) == 0 {
				isr = append(isr, b)
				leader = fmt.Sprint(b)
			}
			if alive[b] {
				ends = append(ends, b)
			}
		}
		if leader == "none" { // the last member stays in the ISR when it dies
			for _, b := range list {
				if !alive[b] {
					isr = []int{b}
				}
			}
			if len(isr) == 0 {
				continue
			}
		}
		text += fmt.Sprintf("t-%d min=%d leader=%s replicas=%s isr=%s ends=", p, 1+r.IntN(3), leader, join(list), join(isr))
		for _, b := range ends {
			text += fmt.Sprintf("%d:%d/%d,", b, r.IntN(4), r.IntN(3))
		}
		text += "\n"
	}
	return kafkatest.Snapshot(t, text)
}

func join(ids []int) string {
	text := ""
	for _, id := range ids {
		text += fmt.Sprintf("%d,", id)
	}
	return text
}

func TestRulesOnRandomClusters(t *testing.T) {
	for seed := range uint64(3_000) {
		r := rand.New(rand.NewPCG(seed, 0))
		s := randomSnapshot(t, r)
		var offline, alive []int32
		for _, b := range s.Brokers {
			if b.Alive {
				alive = append(alive, b.ID)
			} else {
				offline = append(offline, b.ID)
			}
		}
		for topic, p := range s.Partitions() {
			at := []any{"seed %d, %s: %+v", seed, health.Name(topic, p), p}
			now := health.StateNow(topic, p)
			require.Equal(t, now, health.StateAfter(s, topic, p, health.Event{}), at...)
			for _, b := range offline {
				require.LessOrEqual(t, health.StateAfter(s, topic, p, health.Event{Started: []int32{b}}), now, at...)
			}
			for _, b := range alive {
				require.LessOrEqual(t, health.StateAfter(s, topic, p, health.Event{Promoted: []int32{b}}), now, at...)
				if !health.PromotesItself(s, topic, p) { // it may be about to help
					require.GreaterOrEqual(t, health.StateAfter(s, topic, p, health.Event{Lost: []int32{b}}), now, at...)
				}
			}
			require.Equal(t, health.Leaderless, health.StateAfter(s, topic, p, health.Event{Lost: alive}), at...)
		}
		for _, e := range operate.PlanElections(s) {
			p := s.Partition(e.Topic, e.Partition)
			if e.Leader == kafka.None {
				require.NotEmpty(t, e.Problem)
				continue
			}
			best := p.Log(e.Leader)
			require.ElementsMatch(t, p.Replicas, e.Replicas, "seed %d", seed)
			first := slices.IndexFunc(e.Replicas, func(b int32) bool { return s.Broker(b).Alive })
			require.Equal(t, e.Leader, e.Replicas[first], "seed %d: the controller takes the first live replica", seed)
			for _, l := range p.Logs {
				require.False(t, l.LastEpoch.Value > best.LastEpoch.Value || l.LastEpoch.Value == best.LastEpoch.Value && l.End.Value > best.End.Value,
					"seed %d: %d has a better log", seed, l.Broker)
			}
		}
	}
}

package operate_test

import (
	"cmp"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/safety"
	"observer-patch/internal/errkind"
	"observer-patch/test/framework/kafkatest"
)

func TestPlanPromotionRefusals(t *testing.T) {
	for name, c := range map[string]struct{ cluster, refusal string }{
		"writes fail":  {racks + "orders-0 replicas=1,2,3,4 isr=1 ends=1:5,4:5", ""},
		"it is behind": {racks + "orders-0 replicas=1,2,3,4 isr=1 ends=1:100,4:10", ""},
		"it is dead": {
			"broker 1 a\nbroker 4 d observer dead\norders-0 replicas=1,4 isr=1", "broker 4 is not running",
		},
		"it is gone":              {"broker 1 a\nbroker 4 d observer dead\norders-0 replicas=1", ""},
		"it is not registered":    {"broker 1 a\nlisted 4\norders-0 replicas=1", ""},
		"there is no such broker": {"broker 1 a\nbroker 2 b", "there is no broker 4; the cluster has 1 and 2"},
		"nobody tells the list": {
			racks + "missing observers: REQUEST_TIMED_OUT",
			"the current list of observers cannot be read, and would be lost: observers: REQUEST_TIMED_OUT",
		},
		"a leader has lost records": {
			racks + "orders-0 replicas=1,2,3,4 isr=1,2,3 ends=1:62,4:100 diverged=4:60",
			"has records of orders-0 that the leader lacks",
		},
		"nobody leads one partition": {racks + "orders-1 replicas=1,2,3,4 isr=2 leader=none ends=4:5",
			"has records of orders-1 that no remaining leader is known to have"},
	} {
		t.Run(name, func(t *testing.T) {
			s := kafkatest.Snapshot(t, c.cluster)
			change, err := operate.PlanPromotion(s, operate.Request{Brokers: []int32{4}})
			err = cmp.Or(err, safety.Refuse(safety.Losses(s, safety.Plan{Config: change.Updates})))
			if c.refusal != "" {
				require.Equal(t, errkind.Refused, errkind.Of(err))
				assert.Contains(t, err.Error(), c.refusal)
				return
			}
			require.NoError(t, err)
			assert.Equal(t, []int32{4}, change.Edits[0].Before.IDs)
			assert.Empty(t, change.After.Union().IDs)
		})
	}
}

func TestDemotionCost(t *testing.T) {
	const four = "broker 1 a\nbroker 2 b\nbroker 3 c\nbroker 4 d\n"
	for name, c := range map[string]struct {
		partition string
		want      operate.Cost
		pending   int
	}{
		"others are enough":          {"isr=1,2,3,4", operate.Cost{Shrunk: 1}, 1},
		"just enough":                {"isr=1,2,4", operate.Cost{Shrunk: 1, AtMinISR: 1}, 1},
		"it leads":                   {"isr=4,1,2,3", operate.Cost{Shrunk: 1, LeaderChanges: 1}, 1},
		"others are not enough":      {"isr=1,4", operate.Cost{Deferred: 1}, 0},
		"it is not in sync":          {"isr=1,2,3", operate.Cost{}, 0},
		"the only one that is led":   {"isr=4", operate.Cost{Deferred: 1}, 0},
		"no leader":                  {"isr=4 leader=none", operate.Cost{}, 0},
		"too few full replicas":      {"replicas=1,4", operate.Cost{Permanent: 1}, 0},
		"too few after a move":       {"removing=2,3", operate.Cost{Permanent: 1}, 0},
		"under-replicated":           {"isr=1,2,4\nconfig promotion=under-replicated", operate.Cost{Deferred: 1}, 0},
		"the topic has its own list": {"\nconfig topic.orders.racks=", operate.Cost{}, 0},
		"no other replica":           {"replicas=4 isr=4", operate.Cost{NoObserver: 1}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			s := kafkatest.Snapshot(t, four+"orders-0 replicas=1,2,3,4 "+c.partition)
			change, err := operate.PlanDemotion(s, operate.Request{Brokers: []int32{4}})
			require.NoError(t, err)
			assert.Equal(t, []int32{4}, change.After.Union().IDs)
			assert.Equal(t, c.want, operate.CostOf(s, change))
			s.Observers = change.After
			left, topics := operate.Pending(s, change)
			assert.Equal(t, c.pending, left)
			assert.Len(t, topics, c.pending)
		})
	}
	_, err := operate.PlanDemotion(kafkatest.Snapshot(t, "broker 1 a\nbroker 2 b dead\nbroker 4 d observer"),
		operate.Request{Brokers: []int32{1}})
	assert.ErrorContains(t, err, "no other broker is running that is not an observer")
}

func TestPendingOfflineBroker(t *testing.T) {
	change, err := operate.PlanPromotion(kafkatest.Snapshot(t, racks+"orders-0 replicas=1,2,3,4 isr=1"),
		operate.Request{Brokers: []int32{4}})
	require.NoError(t, err)
	left, _ := operate.Pending(kafkatest.Snapshot(t, "broker 1 a\nbroker 4 d dead\norders-0 replicas=1,4 isr=1"), change)
	assert.Equal(t, 1, left)
}

func TestUncovered(t *testing.T) {
	const fine = "orders-0 replicas=1,2,3,4 isr=1,2,3\n"
	for name, c := range map[string]struct {
		cluster string
		want    []string
	}{
		"none": {racks + fine, nil},
		"nobody observes": {
			"broker 1 a\nbroker 2 b\norders-0 replicas=1,2 isr=1,2", []string{
				"It does not help topics that have partitions without an observer: orders",
			},
		},
		"no observer": {
			racks + fine + "__consumer_offsets-0 replicas=1,2,3 isr=1,2,3", []string{
				"It does not help topics that have partitions without an observer: __consumer_offsets",
			},
		},
		"one is enough": {
			racks + fine + "logs-0 replicas=1,2,3,4 isr=1,2,3 min=1", []string{
				"It does not help topics that have min.insync.replicas=1, so that a single broker acknowledges writes: logs",
			},
		},
		"under-replicated": {racks + "config topic.logs.promotion=under-replicated\nlogs-0 replicas=1,2,4 min=1", nil},
		"nobody knows":     {racks + "missing observers: REQUEST_TIMED_OUT\n" + fine, nil},
	} {
		assert.Equal(t, c.want, operate.Uncovered(kafkatest.Snapshot(t, "auto-promotion\n"+c.cluster), nil), name)
	}
}

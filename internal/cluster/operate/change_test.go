package operate_test

import (
	"cmp"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/safety"
	"observer-patch/internal/errkind"
	"observer-patch/test/framework/kafkatest"
)

// Clusters are described in the text format of kafkatest.Snapshot. For example:
//
//	broker 1 a        broker 1 is in rack a
//	config KEY=VALUE  sets observer.KEY
//	listed 9          broker 9 is on the observer list
//	text-file         no observer list is stored, so the brokers' observer.ids files apply
//	min=3             min.insync.replicas (min ISR), which is 2 by default
//	ends=1:9,4:8      the log ends at offset 9 on broker 1 and at 8 on broker 4; other logs are unknown
//	diverged=4:5      the log of broker 4 differs from the leader's from offset 5 on

// Each case promotes observer 4. refusal is part of the expected error, or empty if the promotion is allowed.
func TestPlanPromotionRefusals(t *testing.T) {
	tests := []struct {
		name    string
		cluster string
		refusal string
	}{
		{name: "allowed while writes fail", cluster: racks + "orders-0 replicas=1,2,3,4 isr=1 ends=1:5,4:5"},
		{name: "allowed for a lagging observer", cluster: racks + "orders-0 replicas=1,2,3,4 isr=1 ends=1:100,4:10"},
		{
			name:    "refused for an offline observer with replicas",
			cluster: "broker 1 a\nbroker 4 d observer dead\norders-0 replicas=1,4 isr=1",
			refusal: "broker 4 is not running",
		},
		{
			name:    "allowed for an offline observer without replicas",
			cluster: "broker 1 a\nbroker 4 d observer dead\norders-0 replicas=1",
		},
		{name: "allowed for an unregistered observer", cluster: "broker 1 a\nlisted 4\norders-0 replicas=1"},
		{
			name:    "refused for an unknown broker",
			cluster: "broker 1 a\nbroker 2 b",
			refusal: "there is no broker 4; the cluster has 1 and 2",
		},
		{
			name:    "refused if the observer list cannot be read",
			cluster: racks + "missing observers: REQUEST_TIMED_OUT",
			refusal: "the current list of observers cannot be read, and would be lost: observers: REQUEST_TIMED_OUT",
		},
		{
			name:    "refused if the leader has lost records that the observer has",
			cluster: racks + "orders-0 replicas=1,2,3,4 isr=1,2,3 ends=1:62,4:100 diverged=4:60",
			refusal: "has records of orders-0 that the leader lacks",
		},
		{
			name:    "refused if a partition has no leader",
			cluster: racks + "orders-1 replicas=1,2,3,4 isr=2 leader=none ends=4:5",
			refusal: "has records of orders-1 that no remaining leader is known to have",
		},
	}
	for _, c := range tests {
		t.Run(c.name, func(t *testing.T) {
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

// Each case demotes broker 4. The fields of [operate.Cost] count the affected partitions. pending is the number of
// partitions whose ISR the command waits for broker 4 to leave.
func TestDemotionCost(t *testing.T) {
	const four = "broker 1 a\nbroker 2 b\nbroker 3 c\nbroker 4 d\n"
	tests := []struct {
		name      string
		partition string
		want      operate.Cost
		pending   int
	}{
		{
			name:      "the ISR shrinks and stays above min ISR",
			partition: "isr=1,2,3,4",
			want:      operate.Cost{Shrunk: 1},
			pending:   1,
		},
		{name: "the ISR shrinks to min ISR", partition: "isr=1,2,4", want: operate.Cost{Shrunk: 1, AtMinISR: 1}, pending: 1},
		{
			name:      "demoting the leader changes the leader",
			partition: "isr=4,1,2,3",
			want:      operate.Cost{Shrunk: 1, LeaderChanges: 1},
			pending:   1,
		},
		{
			name:      "with automatic promotion, the broker stays in the ISR while min ISR depends on it",
			partition: "isr=1,4\nconfig promotion=under-min-isr",
			want:      operate.Cost{Deferred: 1, AtMinISR: 1},
		},
		{name: "demoting a broker outside the ISR costs nothing", partition: "isr=1,2,3", want: operate.Cost{}},
		{name: "the ISR is at min ISR already", partition: "isr=1,2", want: operate.Cost{AtMinISR: 1}},
		{name: "too few full replicas", partition: "replicas=1,4 isr=1,4", want: operate.Cost{Permanent: 1, AtMinISR: 1}},
		{name: "too few after a move", partition: "removing=2,3", want: operate.Cost{Permanent: 1}},
		{
			name:      "under-replicated",
			partition: "isr=1,2,4\nconfig promotion=under-replicated",
			want:      operate.Cost{Deferred: 1},
		},
		{name: "the topic has its own list", partition: "\nconfig topic.orders.racks=", want: operate.Cost{}},
		{name: "no other replica", partition: "replicas=4 isr=4", want: operate.Cost{NoObserver: 1, AtMinISR: 1}},
	}
	for _, c := range tests {
		t.Run(c.name, func(t *testing.T) {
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
	assert.ErrorContains(t, err, "this would make every running broker an observer")
}

func TestPendingOfflineBroker(t *testing.T) {
	change, err := operate.PlanPromotion(kafkatest.Snapshot(t, racks+"orders-0 replicas=1,2,3,4 isr=1"),
		operate.Request{Brokers: []int32{4}})
	require.NoError(t, err)
	left, _ := operate.Pending(kafkatest.Snapshot(t, "broker 1 a\nbroker 4 d dead\norders-0 replicas=1,4 isr=1"), change)
	assert.Equal(t, 1, left)
}

// Uncovered warns about the topics that automatic promotion cannot help.
func TestUncovered(t *testing.T) {
	const fine = "orders-0 replicas=1,2,3,4 isr=1,2,3\n"
	tests := []struct {
		name    string
		cluster string
		want    []string
	}{
		{name: "no warning if every partition has an observer", cluster: racks + fine},
		{
			name:    "the cluster has no observers",
			cluster: "broker 1 a\nbroker 2 b\norders-0 replicas=1,2 isr=1,2",
			want: []string{
				"Promotion cannot help topics that have partitions without an observer: orders",
			},
		},
		{
			name:    "one topic has no observer",
			cluster: racks + fine + "__consumer_offsets-0 replicas=1,2,3 isr=1,2,3",
			want: []string{
				"Promotion cannot help topics that have partitions without an observer: __consumer_offsets",
			},
		},
		{
			name:    "a topic has min.insync.replicas=1",
			cluster: racks + fine + "logs-0 replicas=1,2,3,4 isr=1,2,3 min=1",
			want: []string{
				"Promotion cannot help topics that have min.insync.replicas=1, " +
					"so that a single broker acknowledges writes: logs. Set it to 2.",
			},
		},
		{
			name:    "no warning for min.insync.replicas=1 with the under-replicated policy",
			cluster: racks + "config topic.logs.promotion=under-replicated\nlogs-0 replicas=1,2,4 min=1",
		},
		{
			name:    "no list, and every replica is in sync",
			cluster: racks + "text-file\norders-0 replicas=1,2,3 isr=1,2,3",
			want: []string{
				"Promotion cannot help topics that have partitions without an observer: orders",
			},
		},
		{name: "the observer.ids file lists a replica", cluster: racks + "text-file\nfiles 1:4\n" + fine},
		{
			name:    "no warning if the observer list cannot be read",
			cluster: racks + "missing observers: REQUEST_TIMED_OUT\n" + fine,
		},
	}
	for _, c := range tests {
		t.Run(c.name, func(t *testing.T) {
			assert.Equal(t, c.want, operate.Uncovered(kafkatest.Snapshot(t, "auto-promotion\n"+c.cluster), nil))
		})
	}
}

func TestSettingCostsNameTopicsWithoutObservers(t *testing.T) {
	const warning = "The lag limit has no effect on partitions without an observer, in: orders"
	tests := []struct {
		name    string
		cluster string
		warns   bool
	}{
		{name: "an observer", cluster: "orders-0 replicas=1,2,3,4 isr=1,2,3"},
		{name: "no observer", cluster: "orders-0 replicas=1,2,3 isr=1,2,3", warns: true},
		{name: "no list, and every replica is in sync", cluster: "text-file\norders-0 replicas=1,2,3 isr=1,2,3", warns: true},
		{name: "an observer of the file", cluster: "text-file\nfiles 1:4\norders-0 replicas=1,2,3,4 isr=1,2,3"},
	}
	for _, c := range tests {
		t.Run(c.name, func(t *testing.T) {
			costs := operate.SettingCosts(kafkatest.Snapshot(t, racks+"config max.lag.ms=2000\n"+c.cluster), nil)
			assert.Equal(t, c.warns, slices.Contains(costs, warning), costs)
		})
	}
}

func TestANeededBrokerIsNotDemoted(t *testing.T) {
	for name, partition := range map[string]string{
		"min ISR depends on it":    "isr=1,4",
		"it is the only member":    "isr=4",
		"it is restarting":         "isr=1",
		"it was the last to leave": "isr=4 leader=none",
	} {
		s := kafkatest.Snapshot(t, "broker 1 a\nbroker 2 b\nbroker 3 c\nbroker 4 d\norders-0 replicas=1,2,3,4 "+partition)
		_, err := operate.PlanDemotion(s, operate.Request{Brokers: []int32{4}})
		assert.Equal(t, errkind.Refused, errkind.Of(err), name)
	}
}

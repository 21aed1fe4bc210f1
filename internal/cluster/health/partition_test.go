package health_test

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/test/framework/kafkatest"
)

// Clusters are described in the text format of kafkatest.Snapshot. In fourReplicas, orders-0 has in-sync replicas on
// brokers 1 to 3, and a caught-up observer on broker 4. The notation includes:
//
//	broker 1 a        broker 1 is in rack a; "?" is an unknown rack
//	config KEY=VALUE  sets observer.KEY
//	min=3             min.insync.replicas (min ISR), which is 2 by default
//	last=1            broker 1 is the last known leader
//	ends=1:9,4:8      the log ends at offset 9 on broker 1 and at 8 on broker 4; other logs are unknown

// fourReplicas has no final newline, so tests can append keys that override those of orders-0. Observer 4 is caught up.
const fourReplicas = racks + "orders-0 replicas=1,2,3,4 isr=1,2,3 ends=1:9,4:9 "

func TestPromotionRules(t *testing.T) {
	tests := []struct {
		name           string
		partition      string
		tooFewFull     bool
		promotesItself bool
		needsObservers bool
	}{
		{name: "healthy"},
		{name: "exactly enough full replicas in sync", partition: "isr=1,2,4"},
		{name: "an observer fills the ISR", partition: "isr=1,4", needsObservers: true},
		{name: "an observer that is being added counts as a full replica", partition: "isr=1,4 adding=4"},
		{name: "under-min-isr", partition: "isr=1,2,4\nauto-promotion", promotesItself: true},
		{
			name:           "under-replicated",
			partition:      "isr=1,2,4\nconfig promotion=under-replicated",
			promotesItself: true,
			needsObservers: true,
		},
		{name: "exactly enough full replicas", partition: "min=3"},
		{
			name:           "fewer full replicas than min ISR",
			partition:      "min=4",
			tooFewFull:     true,
			promotesItself: true,
			needsObservers: true,
		},
		{
			name:           "too few full replicas until a reassignment completes",
			partition:      "min=3 adding=3",
			tooFewFull:     true,
			promotesItself: true,
			needsObservers: true,
		},
		{
			name:           "too few full replicas after a reassignment completes",
			partition:      "min=3 removing=3",
			tooFewFull:     true,
			promotesItself: true,
			needsObservers: true,
		},
		{name: "replacing a full replica leaves enough full replicas", partition: "adding=2 removing=3"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			p := orders(t, kafkatest.Snapshot(t, fourReplicas+test.partition))
			assert.Equal(t, test.tooFewFull, p.HasTooFewFullReplicas())
			assert.Equal(t, test.promotesItself, p.AutoPromotes())
			assert.Equal(t, test.needsObservers, p.NeedsObservers())
		})
	}
}

// favored lists the replicas that the controller prefers in an election. lastInSync lists the replicas that were most
// recently in sync.
func TestElectionCandidates(t *testing.T) {
	tests := []struct {
		name       string
		partition  string
		favored    []int32
		lastInSync []int32
	}{
		{name: "the ISR is preferred", partition: "isr=3 elr=2 last=1", favored: []int32{3}, lastInSync: []int32{2, 3}},
		{
			name:       "the ELR is preferred if the ISR is empty",
			partition:  "isr= elr=2 last=1",
			favored:    []int32{2},
			lastInSync: []int32{1, 2},
		},
		{
			name:       "the last leader is preferred if the ISR and the ELR are empty",
			partition:  "isr= last=1",
			favored:    []int32{1},
			lastInSync: []int32{1},
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			p := orders(t, kafkatest.Snapshot(t, fourReplicas+test.partition))
			assert.Equal(t, test.favored, p.Favored())
			assert.Equal(t, test.lastInSync, p.LastInSync())
		})
	}
}

func TestIsReassigning(t *testing.T) {
	for _, keys := range []string{"", "adding=4", "removing=3", "adding=4 removing=3"} {
		assert.Equal(t, keys != "", orders(t, kafkatest.Snapshot(t, fourReplicas+keys)).IsReassigning(), keys)
	}
}

func TestHypotheticalViewsLeaveTheSnapshotAlone(t *testing.T) {
	p := orders(t, kafkatest.Snapshot(t, fourReplicas+"removing=3"))
	assert.False(t, p.Under(kafka.Observers{}).HasObserver())
	assert.Equal(t, []int32{1, 3}, p.AssignedTo([]int32{1, 3}).Target())
	assert.True(t, p.HasObserver())
	assert.Equal(t, []int32{1, 2, 4}, p.Target())
}

func TestUnregisteredBrokerIsNoFullReplica(t *testing.T) {
	const cluster = `broker 1 east
broker 2 east
broker 3 west
config racks=west promotion=under-replicated
orders-0 replicas=1,2,3,4 isr=1,2
broker 4 ? dead `
	for state, needsObservers := range map[string]bool{"unregistered": false, "": true} {
		p, _ := health.Find(kafkatest.Snapshot(t, cluster+state), kafka.PartitionID{Topic: "orders"})
		assert.Equal(t, needsObservers, p.NeedsObservers(), state)
	}
}

package state_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/recovery/state"
	"observer-patch/test/framework/kafkatest"
)

// Clusters are described in the text format of kafkatest.Snapshot. For example:
//
//	broker 1 a        broker 1 is in rack a
//	silent            the broker is registered, but does not respond
//	min=3             min.insync.replicas (min ISR), which is 2 by default
//	ends=1:9,4:8      the log ends at offset 9 on broker 1 and at 8 on broker 4; other logs are unknown
//	ends=1:9/2        the last record on broker 1 is from leader epoch 2
//	diverged=4:5      the log of broker 4 differs from the leader's from offset 5 on
//	saved 1 orders 99 broker 1 has saved diverged records of orders to a file, before truncating them
//
// Each case describes the work that remains after a failover. test.next and test.effect describe the first suggested
// step. An export is "unreported" until its records have been counted for 'salvage report'. A write-off stops waiting
// for the records of offline brokers. See "Phases" in docs/full/recovery.md.
func TestWhatKeepsARecoveryOpen(t *testing.T) {
	const westIsShort = eastOnline + "broker 4 west dead\n" +
		"orders-0 min=1 replicas=3,4,1,2 isr=3 ends=1:120/2,2:120/2,3:120/2"
	lowered := func(original int32) func(*state.State) {
		return func(s *state.State) { s.MinISR = []operate.MinISR{{Topic: "orders", Original: original, Lowered: 1}} }
	}
	interrupted := func(racks ...string) func(*state.State) {
		return func(s *state.State) {
			s.Phase = state.Electing
			s.Running = &state.Command{Racks: racks}
		}
	}
	tests := []struct {
		name     string
		cluster  string
		change   func(*state.State)
		next     advice.Kind
		effect   advice.Effect
		finished bool
	}{
		{
			name:     "no work remains",
			cluster:  eastFollows,
			next:     advice.Salvage,
			effect:   advice.FinishesRecovery,
			finished: true,
		},
		{name: "offline brokers", cluster: eastAway, next: advice.WriteOff, effect: advice.DiscardsRecords},
		{
			name:    "logs that cannot be compared",
			cluster: eastOnline + "orders-0 min=1 replicas=3,1,2 isr=3 ends=3:120/2",
			next:    advice.WriteOff,
			effect:  advice.DiscardsRecords,
		},
		{name: "a broker that is not fenced yet", cluster: "broker 1 east silent", next: advice.Status},
		{name: "a diverged replica", cluster: eastDiverged, next: advice.Salvage, effect: advice.RecoversRecords},
		{
			name:    "a saved file",
			cluster: eastFollows + "\n saved 1 orders 99",
			next:    advice.Salvage,
			effect:  advice.RecoversRecords,
		},
		{
			name:    "an unreported export",
			cluster: eastFollows,
			change:  func(s *state.State) { s.Exports = state.Exports{{}} },
			next:    advice.Salvage,
			effect:  advice.RecoversRecords,
		},
		{
			name:    "an interrupted failover",
			cluster: eastDiverged,
			change:  interrupted("west"),
			next:    advice.Failover,
			effect:  advice.ResumesRecovery,
		},
		{
			name:    "an interrupted election",
			cluster: eastFollows,
			change:  interrupted(),
			next:    advice.Elect,
			effect:  advice.ResumesRecovery,
		},
		{
			name:    "an old leader that has returned empty during the failover",
			cluster: eastOnline + "orders-0 replicas=3,1,2 isr=1 ends=1:0,3:100/1 diverged=3:0",
			change:  interrupted("west"),
			next:    advice.ExportBothSides,
		},
		{
			name:    "an interrupted salvage is resumed before a write-off is suggested",
			cluster: eastAway,
			change:  func(s *state.State) { s.Phase = state.Salvaging },
			next:    advice.Salvage,
			effect:  advice.ResumesRecovery,
		},
		{
			name:    "groups are rewound before a write-off is suggested",
			cluster: eastAway,
			change:  func(s *state.State) { s.RequireRewind(orders, 100) },
			next:    advice.Salvage,
			effect:  advice.RepairsApplications,
		},
		{
			name:    "transactions may be hanging",
			cluster: eastFollows,
			change:  func(s *state.State) { s.Transactions.MayHang = true },
			next:    advice.Salvage,
			effect:  advice.RepairsApplications,
		},
		{
			name:    "restoring min ISR would stop writes",
			cluster: eastOnline + "orders-0 min=1 replicas=3,4,1,2 isr=3 ends=1:120/2,2:120/2,3:120/2",
			change:  lowered(2),
			next:    advice.AddReplicas,
			effect:  advice.RestoresMinISR,
		},
		{
			name:    "a min ISR that promoted observers can meet",
			cluster: westIsShort + "\n auto-promotion",
			change:  lowered(2),
			next:    advice.Salvage,
			effect:  advice.FinishesRecovery,
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			s := kafkatest.Snapshot(t, test.cluster)
			open := failedOver()
			if test.change != nil {
				test.change(open)
			}

			outstanding := open.Outstanding(s, nil)

			steps := outstanding.Steps(s)
			require.NotEmpty(t, steps)
			assert.Equal(t, test.next, steps[0].Kind)
			assert.Equal(t, test.effect, steps[0].Forecast.Effect)
			assert.Equal(t, test.finished, outstanding.Finished())
			assert.Equal(t, test.finished, len(outstanding.Findings())+outstanding.Diverged == 0,
				"an open recovery must explain why it is open")
		})
	}
}

// Holders lists the brokers that may have the only copy of some records.
func TestHolders(t *testing.T) {
	tests := []struct {
		name    string
		cluster string
		open    *state.State
		want    []int32
	}{
		{name: "the lost site", cluster: eastAway, open: failedOver(), want: []int32{1, 2}},
		{name: "both sites, once the second is lost", cluster: allOffline, open: failedOver(), want: []int32{1, 2, 3}},
		{
			name:    "brokers that were written off are omitted",
			cluster: allOffline,
			open:    &state.State{WrittenOff: []int32{1, 2}},
			want:    []int32{3},
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			assert.Equal(t, test.want, test.open.Outstanding(kafkatest.Snapshot(t, test.cluster), nil).Holders)
		})
	}
}

func TestReplicasThatMayHaveMissedTombstones(t *testing.T) {
	const day = 24 * time.Hour
	first := state.Replica{PartitionID: orders, Broker: 1}
	tests := []struct {
		name      string
		cluster   string
		compacted bool
		away      time.Duration
		copied    []state.Replica
		want      []int32
	}{
		{name: "away beyond delete.retention.ms", cluster: eastFollows, compacted: true, away: 2 * day, want: []int32{1, 2}},
		{name: "back within delete.retention.ms", cluster: eastFollows, compacted: true, away: day / 2},
		{name: "not compacted", cluster: eastFollows, away: 2 * day},
		{name: "still away", cluster: eastAway, compacted: true, away: 2 * day},
		{
			name:      "a replica that was already copied again is omitted",
			cluster:   eastFollows,
			compacted: true,
			away:      2 * day,
			copied:    []state.Replica{first},
			want:      []int32{2},
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			s := kafkatest.Snapshot(t, test.cluster)
			s.Topics[0].Compacted = test.compacted
			s.Topics[0].DeleteRetention = day
			open := failedOver()
			open.Began = time.Now().Add(-test.away)
			open.Copies.Done = test.copied

			assert.Equal(t, test.want, open.Outstanding(s, nil).Stale)
		})
	}
}

func TestRestoredMinISR(t *testing.T) {
	tests := []struct {
		name          string
		inherited     bool
		brokerDefault int32
		inheritsAgain bool
	}{
		{name: "the topic had its own value", brokerDefault: 3},
		{name: "the topic inherited the default", inherited: true, brokerDefault: 3, inheritsAgain: true},
		{name: "the default is now below the lowered value", inherited: true, brokerDefault: 1},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			s := &kafka.Snapshot{States: map[int32]kafka.BrokerState{1: {MinISR: kafka.Known(test.brokerDefault)}}}

			restored := operate.MinISR{Original: 3, Lowered: 2, Inherited: test.inherited}.Restored(s)

			assert.Equal(t, kafka.Value[int32]{Value: 3, Known: !test.inheritsAgain}, restored)
		})
	}
}

// A broker copies records to a file before truncating them. The file is "settled" once it has been exported or written
// off. The state must remember a settled file until the broker confirms that the file is gone.
func TestASettledFileIsForgottenOnlyOnceItIsGone(t *testing.T) {
	tests := []struct {
		name               string
		cluster            string
		listed, remembered bool
	}{
		{name: "remembered while the broker reports the file", cluster: eastFollows, listed: true, remembered: true},
		{name: "remembered while the broker is offline", cluster: eastAway, remembered: true},
		{name: "forgotten once the file is deleted", cluster: eastFollows},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			s := kafkatest.Snapshot(t, test.cluster)
			if test.listed {
				save(s, 1, savedTail)
			}
			settled := state.Settled{}
			settled.Add(1, savedTail)

			settled.Prune(s)

			assert.Equal(t, test.remembered, settled.Has(1, savedTail))
		})
	}
}

func TestStaleReplicaWaitsForAnOfflineBroker(t *testing.T) {
	s := kafkatest.Snapshot(t, eastOnline+"broker 4 west dead\n"+
		"orders-0 min=1 replicas=3,4,1,2 isr=3,1,2 ends=1:120/2,2:120/2,3:120/2")
	s.Topics[0].Compacted = true
	open := failedOver().Outstanding(s, nil)

	require.NotEmpty(t, open.Stale)
	assert.Equal(t, []int32{4}, open.Blockers)
	assert.Empty(t, open.Steps(s))
	assert.False(t, open.Finished())
}

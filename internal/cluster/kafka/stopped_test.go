package kafka

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

// A report does not read the log of a promoted replica that is still in the ISR.
func TestAStoppedReplicaHasDivergedEvenIfItsLogWasNotRead(t *testing.T) {
	for name, epoch := range map[string]int32{"a current report": 7, "a report from an earlier epoch": 6} {
		t.Run(name, func(t *testing.T) {
			p := Partition{Replicas: []int32{1, 4}, Leader: 1, LeaderEpoch: 7, Logs: []Log{{Broker: 1}}}
			stopped := map[PartitionID]StoppedReplica{{Topic: "orders"}: {LeaderEpoch: epoch, From: 3}}
			s := &Snapshot{
				Brokers: []Broker{{ID: 1}, {ID: 4, Minimal: true}},
				Topics:  []Topic{{Name: "orders", Partitions: []Partition{p}}},
				States:  map[int32]BrokerState{4: {Stopped: stopped}},
			}

			s.markStopped()

			assert.Equal(t, epoch == p.LeaderEpoch, s.Partition("orders", 0).Log(4).Diverged)
		})
	}
}

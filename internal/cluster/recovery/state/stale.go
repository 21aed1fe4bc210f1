package state

import (
	"slices"
	"time"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/kafka"
)

// Replica is one broker's copy of a partition.
type Replica struct {
	kafka.PartitionID
	Broker int32 `json:"broker"`
}

// StaleReplicas returns the online replicas of compacted topics that may have been offline for longer than
// delete.retention.ms. The leader may have removed tombstones meanwhile. Such a replica catches up by itself and looks
// healthy, but keeps the deleted keys, and serves them once it leads. Only a full copy repairs it.
//
// The time at which a broker returned is not recorded, so the broker is assumed to have been offline from the start of
// the recovery until a salvage sees it. The receiver may be nil.
func (state *State) StaleReplicas(s *kafka.Snapshot) []Replica {
	if state == nil {
		return nil
	}

	var stale []Replica
	copied := lo.Keyify(state.Copies.Done)
	for t, p := range s.Partitions() {
		if !t.Compacted || time.Since(state.Began) < t.DeleteRetention || p.Leader == kafka.None {
			continue
		}

		for _, broker := range p.Replicas {
			replica := Replica{PartitionID: kafka.PartitionID{Topic: t.Name, Partition: p.ID}, Broker: broker}
			hasReturned := slices.Contains(state.Brokers, broker) && s.Broker(broker).Alive
			if hasReturned && broker != p.Leader && !p.Log(p.Leader).Empty() && !lo.HasKey(copied, replica) {
				stale = append(stale, replica)
			}
		}
	}
	return stale
}

package state_test

import (
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/recovery/state"
)

// noID is the ID of each topic in a snapshot of kafkatest.
const noID = "none"

var orders = kafka.PartitionID{Topic: "orders"}

// Clusters after a failover from east to west, which has cut orders-0 at offset 100 of leader epoch 1.
const (
	eastOffline = "broker 1 east observer dead\n broker 2 east observer dead\n broker 3 west\n"
	eastOnline  = "broker 1 east observer\n broker 2 east observer\n broker 3 west\n"

	eastAway     = eastOffline + "orders-0 min=1 replicas=3,1,2 isr=3 ends=3:120/2"
	eastDiverged = eastOnline + "orders-0 min=1 replicas=3,1,2 isr=3 ends=1:105/1,2:120/2,3:120/2 diverged=1:100"
	eastFollows  = eastOnline + "orders-0 min=1 replicas=3,1,2 isr=3 ends=1:120/2,2:120/2,3:120/2"
	allOffline   = "broker 1 east dead\n broker 2 east dead\n broker 3 west dead\n" +
		"orders-0 replicas=3,1,2 isr=3 leader=none"
)

// failedOver returns the state that this failover has stored.
func failedOver() *state.State {
	return &state.State{
		Phase:             state.Waiting,
		Brokers:           []int32{1, 2},
		TruncationOffsets: state.Offsets{"orders": {0: 100}},
		Epochs:            state.Offsets{"orders": {0: 1}},
	}
}

// savedTail is a saved file with the five records that west lacks.
var savedTail = kafka.SavedRecords{PartitionID: orders, TopicID: noID, Epoch: 1, From: 100, Until: 105}

func save(s *kafka.Snapshot, broker int32, file kafka.SavedRecords) {
	reported := s.States[broker]
	reported.Saved = append(reported.Saved, file)
	s.States[broker] = reported
}

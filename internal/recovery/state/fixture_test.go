package state_test

import (
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/recovery/state"
)

// Clusters are described in the text format of kafkatest.Snapshot. For example:
//
//	broker 1 a        broker 1 is in rack a
//	min=3             min.insync.replicas (min ISR), which is 2 by default
//	ends=1:9,4:8      the log ends at offset 9 on broker 1 and at 8 on broker 4; other logs are unknown
//	ends=1:9/2        the last record on broker 1 is from leader epoch 2
//	diverged=4:5      the log of broker 4 differs from the leader's from offset 5 on

// noID is the ID of each topic in a snapshot of kafkatest.
const noID = "none"

var orders = kafka.PartitionID{Topic: "orders"}

// These snapshots describe a cluster after a failover from east to west. West took over orders-0 at offset 100 of
// leader epoch 1.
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

// savedTail describes a file to which a broker in east has copied the five records that west lacks, before truncating
// them.
var savedTail = kafka.SavedRecords{PartitionID: orders, TopicID: noID, Epoch: 1, From: 100, Until: 105}

func save(s *kafka.Snapshot, broker int32, file kafka.SavedRecords) {
	reported := s.States[broker]
	reported.Saved = append(reported.Saved, file)
	s.States[broker] = reported
}

package kafka

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestWhereAStoppedReplicaHasDiverged(t *testing.T) {
	// The replica has offsets 0 to 9 in epoch 1, and has stopped because a leader lacked those from 3 on.
	own := Log{Broker: 4, Start: Known[int64](0), End: Known[int64](10), Epochs: []EpochEnd{{Epoch: 1, End: 10}}}
	own.LastEpoch = Known[int32](1)
	tests := map[string]struct {
		// The leader's log begins at start, and its epoch 1 ends at end.
		start, end, want int64
		compacted        bool
		problem          string
	}{
		"the leader has lost more since":         {end: 2, want: 2},
		"a later leader has the records":         {end: 10, want: 10},
		"compaction may hide the fork":           {end: 10, compacted: true, want: 3},
		"so may retention":                       {start: 8, end: 10, want: 3},
		"the leader's log could not be compared": {problem: "no answer", want: 3},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			leader := Log{Broker: 1, Problem: test.problem}
			if test.problem == "" {
				leader.Start, leader.End, leader.LastEpoch = Known(test.start), Known[int64](20), Known[int32](7)
				leader.Epochs = []EpochEnd{{Epoch: 1, End: test.end}, {Epoch: 7, End: 20}}
			}
			p := Partition{Replicas: []int32{1, 4}, Leader: 1, LeaderEpoch: 7, Logs: []Log{leader, own}}
			s := &Snapshot{
				Brokers: []Broker{{ID: 1}, {ID: 4, Minimal: true}},
				Topics:  []Topic{{Name: "orders", Compacted: test.compacted, Partitions: []Partition{p}}},
				States:  map[int32]BrokerState{4: {Stopped: map[PartitionID]StoppedReplica{{Topic: "orders"}: {From: 3}}}},
			}

			(&inspection{}).compareStopped(t.Context(), s)

			log := s.Partition("orders", 0).Log(4)
			assert.True(t, log.Diverged)
			assert.Equal(t, Known(test.want), log.Common)
		})
	}
}

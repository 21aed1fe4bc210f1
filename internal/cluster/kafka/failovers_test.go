package kafka

import (
	"math"
	"testing"

	"github.com/stretchr/testify/assert"
)

// Failovers records unclean elections. When a replica returns, LostFrom uses these records to compute the first offset
// at which its log differs from the current leader's. math.MaxInt64 means that the logs do not differ.
func TestFailoversKnowWhereEachLogDiverges(t *testing.T) {
	// An election takes place in leader epoch epoch. The elected replica (the winner) has the log end offset end, and
	// its last record is from lastEpoch.
	type election struct {
		epoch     int32
		lastEpoch int32
		end       int64
	}
	toWest := election{epoch: 1, lastEpoch: 0, end: 100}
	backToEast := election{epoch: 3, lastEpoch: 0, end: 150}

	for _, test := range []struct {
		name      string
		elections []election
		// want maps the last epoch of a returning log to its first lost offset.
		want map[int32]int64
	}{
		{
			name:      "the new leader's followers lose nothing",
			elections: []election{toWest},
			want:      map[int32]int64{0: 100, 2: math.MaxInt64},
		},
		{
			name:      "the second winner has replicated from the first winner",
			elections: []election{toWest, {epoch: 3, lastEpoch: 2, end: 120}},
			want:      map[int32]int64{0: 100, 2: 120},
		},
		{
			name:      "the second winner is behind the first truncation offset",
			elections: []election{toWest, {epoch: 3, lastEpoch: 0, end: 90}},
			want:      map[int32]int64{0: 90, 2: 90},
		},
		{
			name:      "a reversed failover loses all that the first winner has written",
			elections: []election{toWest, backToEast},
			want:      map[int32]int64{0: 150, 2: 100, NoEpoch: 100},
		},
		{
			name:      "a resumed command records the same election twice",
			elections: []election{toWest, backToEast, backToEast},
			want:      map[int32]int64{0: 150, 2: 100},
		},
		{
			name:      "a resumed run finds a better winner",
			elections: []election{toWest, {epoch: 1, lastEpoch: 0, end: 110}},
			want:      map[int32]int64{0: 110},
		},
		{
			name:      "failovers to west, to east, and to west again",
			elections: []election{toWest, backToEast, {epoch: 5, lastEpoch: 2, end: 130}},
			want:      map[int32]int64{0: 100, 2: 130, 4: 100},
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			r := replica{topic: &Topic{ID: [16]byte{1}}, partition: &Partition{}}
			failovers := Failovers{}
			for _, e := range test.elections {
				r.partition.LeaderEpoch = e.epoch
				failovers.Add(r.topic, r.partition, Log{LastEpoch: Known(e.lastEpoch), End: Known(e.end)})
			}

			for lastEpoch, want := range test.want {
				got := failovers.LostFrom(r.topic, r.partition.ID, lastEpoch)
				assert.Equal(t, want, got, "a log that ends in epoch %d", lastEpoch)
			}
		})
	}
}

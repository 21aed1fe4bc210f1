// These tests use hand-written histories to verify the checks on what read_committed consumers receive from a leader
// and from a follower.
//
// acked(seq, offset), aborted(seq) and unknown(seq) are writes with those outcomes. run(offset, seq, n) is n
// consecutive records that a consumer has read.

package check

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"observer-patch/test/framework/history"
)

func aborted(seq int64) history.Event {
	return history.Event{Op: &history.Op{Producer: "p", Topic: topic, Seq: seq, Offset: seq, Outcome: history.Aborted}}
}

func seen(committed bool, runs ...history.Run) history.Event {
	return history.Event{Read: &history.Read{Topic: topic, Committed: committed, Runs: runs}}
}

func TestReadCommittedExcludesAborted(t *testing.T) {
	ops := history.History{acked(0, 0), aborted(1), unknown(2), acked(3, 3)}
	all := seen(false, run(0, 0, 4))
	for _, tc := range []struct {
		name      string
		committed history.Event
		holds     bool
	}{
		{name: "without the aborted one", committed: seen(true, run(0, 0, 1), run(2, 2, 2)), holds: true},
		{name: "without the unknown one", committed: seen(true, run(0, 0, 1), run(3, 3, 1)), holds: true},
		{name: "the aborted one is read", committed: seen(true, run(0, 0, 4)), holds: false},
		{name: "a committed one is missing", committed: seen(true, run(0, 0, 1), run(2, 2, 1)), holds: false},
		{name: "at another offset", committed: seen(true, run(0, 0, 1), run(4, 3, 1)), holds: false},
		{name: "one more than others read", committed: seen(true, run(0, 0, 1), run(2, 2, 3)), holds: false},
		{name: "nothing is read", committed: seen(true), holds: false},
		{name: "out of order", committed: seen(true, run(3, 3, 1), run(0, 0, 1)), holds: false},
		{
			name:      "another partition was read alone",
			committed: history.Event{Read: &history.Read{Topic: topic, Partition: 7, Committed: true}},
			holds:     false,
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			h := slices.Concat(ops, history.History{all, tc.committed})
			require.Equal(t, tc.holds, checkIsolation(h).Holds())
		})
	}
	require.True(t, checkIsolation(append(ops, all)).Violated(), "not read")
}

// A consumer in rack "z" must be served only by broker 4, and must receive the same records as a consumer of the
// leader. Broker 0 means that several brokers served the consumer.
func TestFollowerFetch(t *testing.T) {
	leader := history.Event{Read: &history.Read{Topic: topic, Committed: true, End: 3, Runs: []history.Run{run(0, 0, 2)}}}
	rack := func(broker int32, end int64, runs ...history.Run) history.Event {
		return history.Event{
			Read: &history.Read{Topic: topic, Committed: true, End: end, Runs: runs, Rack: "z", Broker: broker},
		}
	}
	ok := func(h ...history.Event) bool { return FollowerFetch(h, "z", 4).Holds() }
	require.True(t, ok(leader, rack(4, 3, run(0, 0, 2))))
	require.False(t, ok(leader, rack(1, 3, run(0, 0, 2))), "the leader served it")
	require.False(t, ok(leader, rack(0, 3, run(0, 0, 2))), "several served it")
	require.False(t, ok(leader, rack(4, 3, run(0, 0, 1))), "a record is missing")
	require.False(t, ok(leader, rack(4, 2, run(0, 0, 2))), "it stopped earlier")
	require.False(t, ok(leader), "no rack read")
	require.False(t, ok(rack(4, 3, run(0, 0, 2))), "no leader read")
}

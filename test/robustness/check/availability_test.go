package check

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/test/framework/history"
)

func faultAt(at float64, phase string, node int32) history.Event {
	return history.Event{At: at, Fault: &history.Fault{Phase: phase, Began: at, Targets: []int32{node}}}
}

func TestWritesResume(t *testing.T) {
	op := func(start, end float64, outcome string) history.Event {
		return history.Event{At: end, Op: &history.Op{Start: start, End: end, Outcome: outcome}}
	}
	status := func(h ...history.Event) Status { return WritesResume(h, 100).Status }
	first := op(0, 90, history.Acked)
	require.Equal(t, NotExercised, status())
	require.Equal(t, Holds, status(first, op(900, 910, history.Acked)), "idle in between")
	require.Equal(t, Violated, status(first, op(100, 250, history.Acked)))
	require.Equal(t, Holds, status(first, faultAt(180, history.Heal, 1), op(100, 250, history.Acked)))
	require.Equal(t, Violated, status(first, faultAt(240, history.Heal, 1), op(100, 250, history.Acked)))
	require.Equal(t, Violated, status(first, op(100, 110, history.Unknown)), "never resumes")
	require.Equal(t, Violated, status(first, op(100, 110, history.Failed), op(300, 310, history.Acked)))
	var faults history.History
	for at := 150.0; at < 1100; at += 50 {
		faults = append(faults, faultAt(at, history.Inject, 4))
	}
	require.Equal(t, Violated, status(append(faults, op(100, 1100, history.Acked))...), "faults keep coming")
}

func TestNoFalseFailover(t *testing.T) {
	led := func(at float64, epoch, leader int32, brokers ...int32) history.Event {
		e := view(at, history.Partition{Epoch: epoch, Leader: leader})
		e.View.Brokers = brokers
		return e
	}
	status := func(h ...history.Event) Status { return NoFalseFailover(h, topic, []int32{4}, 0).Status }
	before := led(9000, 1, 1, 1, 2)
	after := led(9200, 2, 2, 2)
	require.Equal(t, NotExercised, status(before))
	require.Equal(t, Holds, status(faultAt(1, history.Inject, 1), before, after))
	require.Equal(t, Violated, status(faultAt(1, history.Inject, 3), before, after), "another broker's fault")
	require.Equal(t, Violated, status(faultAt(1, history.Inject, 1), faultAt(2, history.Heal, 1), before, after))
	require.Equal(t, Violated, status(before, after, faultAt(9300, history.Inject, 1)), "a later fault")
	require.Equal(t, Violated, status(before, led(9200, 1, 1, 1)), "a follower is fenced")
	require.Equal(t, Violated, status(before, led(9200, 2, 2, 1, 2)), "only the leader changes")
	require.Equal(t, Holds, status(before, led(9200, 0, 2, 1, 2)), "stale metadata")
	require.Equal(t, Holds, status(led(8000, 0, 4), before), "the observer hands back")
	require.Equal(t, Violated, status(led(8000, 0, 4), led(9000, 1, -1)))
	assert.Equal(t, Violated, status(before, led(9200, 3, 1, 1, 2)), "away and back between two views")
	assert.Equal(t, Holds, status(faultAt(1, history.Inject, 3), before, led(9200, 3, 1, 1, 2)),
		"in ZooKeeper mode, an ISR shrink bumps the epoch")
	expired := history.Event{At: 60000, Mark: &history.Mark{Name: SessionExpired, Value: 9100}}
	expired.Mark.Text = fmt.Sprintf(ExpiryFormat, 2, 101)
	assert.Equal(t, Holds, status(faultAt(1, history.Inject, 101), before, before, expired), "by a deposed controller")
	assert.Equal(t, Violated, status(faultAt(1, history.Inject, 102), before, before, expired), "by its successor")
	assert.Equal(t, Violated, status(before, before, faultAt(9300, history.Inject, 2), expired), "only in the log")
	assert.Equal(t, Holds, status(faultAt(1, history.Inject, 2), before, before, faultAt(9300, history.Heal, 2), expired))
	via2 := func(e history.Event) history.Event {
		e.View.Via = 2
		return e
	}
	assert.Equal(t, Violated, status(before, before, via2(led(9200, 1, 1, 1))), "seen through another broker")
	assert.Equal(t, Violated, status(via2(led(20, 1, 1, 1, 2)), faultAt(30, history.Inject, 2),
		faultAt(40, history.Heal, 2), before, via2(led(9200, 1, 1, 1))), "a fault since that broker's previous view")
}

func TestNoFalseElection(t *testing.T) {
	active := func(at float64, controller int32) history.Event {
		return history.Event{At: at, View: &history.View{From: at, Controller: controller}}
	}
	before := active(9000, 101)
	unknown := active(9100, -1)
	after := active(9200, 102)
	for _, tc := range []struct {
		name    string
		history history.History
		want    Status
	}{
		{name: "never known twice", history: history.History{before, unknown}, want: NotExercised},
		{name: "an unanswered request", history: history.History{before, unknown, active(9200, 101)}, want: Holds},
		{
			name:    "its own fault",
			history: history.History{faultAt(1, history.Inject, 101), before, unknown, after},
			want:    Holds,
		},
		{name: "no fault", history: history.History{before, unknown, after}, want: Violated},
		{
			name:    "a fault of another node",
			history: history.History{faultAt(1, history.Inject, 103), before, after},
			want:    Violated,
		},
		{
			name:    "a later fault",
			history: history.History{before, after, faultAt(9300, history.Inject, 101)},
			want:    Violated,
		},
		{
			name:    "a fault that had ended",
			history: history.History{faultAt(1, history.Inject, 101), faultAt(2, history.Heal, 101), before, after},
			want:    Violated,
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			assert.Equal(t, tc.want, NoFalseElection(tc.history).Status)
		})
	}
}

func TestNothingHoldsWithoutData(t *testing.T) {
	for _, f := range Records(nil) {
		require.NotEqual(t, Holds, f.Status, f.Rule)
	}
	require.Equal(t, NotExercised, checkIsolation(append(read(run(0, 0, 1)), acked(0, 0))).Status)
}

func TestRejectedRecordIsPhantom(t *testing.T) {
	h := history.History(append(read(run(0, 0, 2)), acked(1, 1)))
	require.True(t, checkPhantoms(h.Ops(), h.Reads(false)).Violated(), "a gap in what was sent")
	h = append(h, history.Event{Op: &history.Op{Producer: "p", Topic: topic, Outcome: history.Failed}})
	require.True(t, checkPhantoms(h.Ops(), h.Reads(false)).Violated())
}

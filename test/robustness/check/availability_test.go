// These tests pass hand-written histories of faults, writes and metadata samples to the availability checks, and verify
// which histories are reported as violations.
//
// Times are in milliseconds. Nodes 1 to 3 are full replicas, 4 is the observer, and 101 to 103 are controllers. A view
// is one sample of the cluster's metadata.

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

// WritesResume limits how long writes may fail, here to 100 ms. A fault or a repair restarts that period, but cannot
// extend an outage indefinitely.
func TestWritesResume(t *testing.T) {
	op := func(start, end float64, outcome string) history.Event {
		return history.Event{At: end, Op: &history.Op{Start: start, End: end, Outcome: outcome}}
	}
	first := op(0, 90, history.Acked)
	slow := op(100, 250, history.Acked)
	var endlessFaults history.History
	for at := 150.0; at < 1100; at += 50 {
		endlessFaults = append(endlessFaults, faultAt(at, history.Inject, 4))
	}
	for _, tc := range []struct {
		name    string
		history history.History
		want    Status
	}{
		{name: "no writes", want: NotExercised},
		{name: "idle in between", history: history.History{first, op(900, 910, history.Acked)}, want: Holds},
		{name: "a slow write", history: history.History{first, slow}, want: Violated},
		{
			name:    "a repair restarts the clock",
			history: history.History{first, faultAt(180, history.Heal, 1), slow},
			want:    Holds,
		},
		{
			name:    "the limit passed before the repair",
			history: history.History{first, faultAt(240, history.Heal, 1), slow},
			want:    Violated,
		},
		{name: "writes never resume", history: history.History{first, op(100, 110, history.Unknown)}, want: Violated},
		{
			name:    "a failed write begins the outage",
			history: history.History{first, op(100, 110, history.Failed), op(300, 310, history.Acked)},
			want:    Violated,
		},
		{name: "faults keep coming", history: append(endlessFaults, op(100, 1100, history.Acked)), want: Violated},
	} {
		t.Run(tc.name, func(t *testing.T) {
			assert.Equal(t, tc.want, WritesResume(tc.history, 100).Status)
		})
	}
}

// A failover is false if a broker loses its leadership or its session although no injected fault explains that.
func TestNoFalseFailover(t *testing.T) {
	led := func(at float64, epoch, leader int32, brokers ...int32) history.Event {
		e := view(at, history.Partition{Epoch: epoch, Leader: leader})
		e.View.Brokers = brokers
		return e
	}
	via2 := func(e history.Event) history.Event {
		e.View.Via = 2
		return e
	}
	down := func(at float64, node int32) history.Event { return faultAt(at, history.Inject, node) }
	up := func(at float64, node int32) history.Event { return faultAt(at, history.Heal, node) }
	before := led(9000, 1, 1, 1, 2)
	after := led(9200, 2, 2, 2)
	expired := history.Event{
		At:   60000,
		Mark: &history.Mark{Name: SessionExpired, Value: 9100, Text: fmt.Sprintf(ExpiryFormat, 2, 101)},
	}
	for _, tc := range []struct {
		name    string
		history history.History
		want    Status
	}{
		{name: "only one view", history: history.History{before}, want: NotExercised},
		{name: "the leader's own fault", history: history.History{down(1, 1), before, after}, want: Holds},
		{name: "another broker's fault", history: history.History{down(1, 3), before, after}, want: Violated},
		{name: "a fault that had ended", history: history.History{down(1, 1), up(2, 1), before, after}, want: Violated},
		{name: "a later fault", history: history.History{before, after, down(9300, 1)}, want: Violated},
		{name: "a follower is fenced", history: history.History{before, led(9200, 1, 1, 1)}, want: Violated},
		{name: "only the leader changes", history: history.History{before, led(9200, 2, 2, 1, 2)}, want: Violated},
		{name: "stale metadata", history: history.History{before, led(9200, 0, 2, 1, 2)}, want: Holds},
		{name: "the observer hands back", history: history.History{led(8000, 0, 4), before}, want: Holds},
		{
			name:    "the observer leaves no leader",
			history: history.History{led(8000, 0, 4), led(9000, 1, -1)},
			want:    Violated,
		},
		{
			name:    "away and back between two views",
			history: history.History{before, led(9200, 3, 1, 1, 2)},
			want:    Violated,
		},
		{
			name:    "in ZooKeeper mode, an ISR shrink bumps the epoch",
			history: history.History{down(1, 3), before, led(9200, 3, 1, 1, 2)},
			want:    Holds,
		},
		{
			name:    "an expiry by a deposed controller",
			history: history.History{down(1, 101), before, before, expired},
			want:    Holds,
		},
		{
			name:    "an expiry by its successor",
			history: history.History{down(1, 102), before, before, expired},
			want:    Violated,
		},
		{
			name:    "an expiry that is only in the log",
			history: history.History{before, before, down(9300, 2), expired},
			want:    Violated,
		},
		{
			name:    "an expiry during the broker's fault",
			history: history.History{down(1, 2), before, before, up(9300, 2), expired},
			want:    Holds,
		},
		{
			name:    "a fencing seen through another broker",
			history: history.History{before, before, via2(led(9200, 1, 1, 1))},
			want:    Violated,
		},
		{
			name:    "a fault since that broker's previous view",
			history: history.History{via2(led(20, 1, 1, 1, 2)), down(30, 2), up(40, 2), before, via2(led(9200, 1, 1, 1))},
			want:    Violated,
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			assert.Equal(t, tc.want, NoFalseFailover(tc.history, topic, []int32{4}, 0).Status)
		})
	}
}

// An election is false if the active controller changes although no fault was injected into that controller.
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

// A phantom is a record that is in the log although it was never sent, or although its write was rejected.
func TestRejectedRecordIsPhantom(t *testing.T) {
	h := history.History(append(read(run(0, 0, 2)), acked(1, 1)))
	require.True(t, checkPhantoms(h.Ops(), h.Reads(false)).Violated(), "a gap in what was sent")
	h = append(h, history.Event{Op: &history.Op{Producer: "p", Topic: topic, Outcome: history.Failed}})
	require.True(t, checkPhantoms(h.Ops(), h.Reads(false)).Violated())
}

// These tests pass hand-written histories to the checks for records, high watermarks, leader epochs, replica logs and
// observers, and verify which rules are reported as violated.
//
// acked(seq, offset) is an acknowledged write, and unknown(seq) is a write with an unknown outcome. run(offset, seq, n)
// is n consecutive records that a consumer has read. bound(at, n) allows an election at that time to lose n records.
// Times are in milliseconds.

package check

import (
	"testing"

	"github.com/stretchr/testify/require"

	"observer-patch/test/framework/history"
)

const topic = "t"

func acked(seq, offset int64) history.Event {
	return history.Event{Op: &history.Op{Producer: "p", Topic: topic, Seq: seq, Offset: offset}}
}

func unknown(seq int64) history.Event {
	return history.Event{Op: &history.Op{Producer: "p", Topic: topic, Seq: seq, Offset: -1, Outcome: history.Unknown}}
}

func read(runs ...history.Run) []history.Event {
	var out []history.Event
	for _, committed := range []bool{false, true} {
		out = append(out, history.Event{Read: &history.Read{Topic: topic, Committed: committed, Runs: runs}})
	}
	return out
}

func run(offset, seq, n int64) history.Run {
	return history.Run{Offset: offset, Producer: "p", Seq: seq, N: n}
}

func bound(at float64, n int64) history.Event {
	return history.Event{At: at, Mark: &history.Mark{Name: LossBound, Value: n}}
}

func violatedRules(fs ...Finding) []string {
	var out []string
	for _, f := range fs {
		if f.Violated() {
			out = append(out, f.Rule)
		}
	}
	return out
}

func TestRecords(t *testing.T) {
	const (
		loses   = "no acknowledged record is lost"
		bounded = "no more acknowledged records are lost than the observer lagged before the election"
		twice   = "no record is in a log twice"
		order   = "a producer's records keep their order in every partition"
		phantom = "every record in a log was sent"
		same    = "read_committed consumers see the same log without aborted transactions"
	)
	for _, tc := range []struct {
		name    string
		history history.History
		want    []string
	}{
		{name: "all there", history: append(history.History{acked(0, 0), acked(1, 1)}, read(run(0, 0, 2))...)},
		{
			name:    "unknown may be there",
			history: append(history.History{acked(0, 0), unknown(1)}, read(run(0, 0, 2))...),
		},
		{
			name:    "unknown may be missing",
			history: append(history.History{acked(0, 0), unknown(1)}, read(run(0, 0, 1))...),
		},
		{
			name:    "last one lost",
			history: append(history.History{acked(0, 0), acked(1, 1)}, read(run(0, 0, 1))...),
			want:    []string{loses},
		},
		{
			name:    "middle one lost",
			history: append(history.History{acked(0, 0), acked(1, 1), acked(2, 2)}, read(run(0, 0, 1), run(2, 2, 1))...),
			want:    []string{loses},
		},
		{
			name:    "lost within the bound",
			history: append(history.History{acked(0, 0), acked(1, 1), bound(1, 1)}, read(run(0, 0, 1))...),
		},
		{
			name:    "lost beyond the bound",
			history: append(history.History{acked(0, 0), acked(1, 1), acked(2, 2), bound(1, 1)}, read(run(0, 0, 1))...),
			want:    []string{bounded},
		},
		{
			name:    "lost after the election",
			history: append(history.History{bound(-1, 1), acked(0, 0), acked(1, 1)}, read(run(0, 0, 1))...),
			want:    []string{bounded},
		},
		{
			name:    "at another offset",
			history: append(history.History{acked(0, 0), acked(1, 1)}, read(run(0, 0, 1), run(5, 1, 1))...),
			want:    []string{loses},
		},
		{
			name:    "nothing acknowledged",
			history: append(history.History{unknown(0)}, read(run(0, 0, 1))...),
			want:    []string{loses},
		},
		{name: "not read", history: history.History{acked(0, 0)}, want: []string{loses}},
		{
			name:    "twice",
			history: append(history.History{acked(0, 0), acked(1, 1)}, read(run(0, 0, 2), run(2, 1, 1))...),
			want:    []string{twice, order},
		},
		{
			name:    "swapped",
			history: append(history.History{acked(0, 1), acked(1, 0)}, read(run(0, 1, 1), run(1, 0, 1))...),
			want:    []string{order},
		},
		{
			name:    "never sent",
			history: append(history.History{acked(0, 0)}, read(run(0, 0, 1), run(1, 1, 1))...),
			want:    []string{phantom},
		},
		{
			name: "read_committed sees another log",
			history: append(history.History{acked(0, 0)}, read(run(0, 0, 1))[0], history.Event{
				Read: &history.Read{Topic: topic, Committed: true},
			}),
			want: []string{same},
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			require.Equal(t, tc.want, violatedRules(Records(tc.history)...))
		})
	}
}

func view(at float64, p history.Partition) history.Event {
	p.Topic = topic
	if p.Replicas == nil {
		p.Replicas = []int32{1, 2, 3, 4}
	}
	return history.Event{At: at, View: &history.View{From: at - 10, Via: 1, Partitions: []history.Partition{p}}}
}

func TestWatermarks(t *testing.T) {
	hw := func(at float64, w int64) history.Event { return view(at, history.Partition{HW: w}) }
	require.True(t, Watermarks(history.History{hw(20, 5), hw(30, -1), hw(40, 5), hw(50, 9)}, topic).Holds(),
		"grows, once unknown")
	require.True(t, Watermarks(history.History{hw(20, 5), hw(30, 4)}, topic).Violated(), "goes back")
	require.True(t, Watermarks(nil, topic).Violated(), "nothing sampled")

	in := func(epoch int32, w int64) history.Event { return view(0, history.Partition{Epoch: epoch, HW: w}) }
	require.True(t, Watermarks(history.History{in(2, 5), in(1, 9), in(2, 5), in(2, 9)}, topic).Holds(),
		"a deposed leader was asked")
	require.True(t, Watermarks(history.History{in(2, 5), in(1, 9), in(2, 5), in(2, 8)}, topic).Violated(),
		"goes back on the real leader")
	require.True(t, Watermarks(history.History{in(1, 9), in(2, 9), in(2, 5)}, topic).Violated(), "goes back in a failover")
}

func TestEpochs(t *testing.T) {
	led := func(at float64, epoch, leader int32) history.Event {
		return view(at, history.Partition{Epoch: epoch, Leader: leader})
	}
	require.True(t, Epochs(history.History{led(20, 0, 1), led(30, 1, -1), led(40, 2, 2)}, topic).Holds())
	require.True(t, Epochs(history.History{led(20, 3, 1), led(30, 2, 1)}, topic).Violated(), "goes back")
	require.True(t, Epochs(history.History{led(20, 3, 1), led(30, 3, 2)}, topic).Violated(), "two leaders in one epoch")
	require.True(t, Epochs(nil, topic).Violated(), "nothing sampled")
}

func TestReplicas(t *testing.T) {
	log := func(broker int32, digest string, damage string) history.Event {
		return history.Event{
			Log: &history.ReplicaLog{Broker: broker, Topic: topic, Batches: 1, End: 1, SHA256: digest, Err: damage},
		}
	}
	seen := view(20, history.Partition{Replicas: []int32{1, 4}})
	require.True(t, Replicas(history.History{seen, log(1, "aa", ""), log(4, "aa", "")}, topic).Holds())
	require.True(t, Replicas(history.History{seen, log(1, "aa", ""), log(4, "ab", "")}, topic).Violated(),
		"differs")
	require.True(t, Replicas(history.History{seen, log(1, "aa", ""), log(4, "aa", "bad checksum")}, topic).Violated(),
		"damaged")
	require.True(t, Replicas(history.History{seen, log(1, "aa", "")}, topic).Violated(), "one was not read")
	require.True(t, Replicas(nil, topic).Violated(), "nothing sampled")
}

// Each case name describes what an observer does, and holds says whether the check must accept it. An observer that is
// no longer needed for min.insync.replicas=2 must leave the ISR within 1000 ms. hold is the additional time for which
// it may stay after a full replica has returned. The first argument of each helper is the time of the event.
func TestObservers(t *testing.T) {
	config := func(at float64, promote bool, ids ...int32) history.Event {
		return history.Event{At: at, Config: &history.Config{Observers: ids, Promote: promote}}
	}
	fault := func(at float64, phase string, nodes ...int32) history.Event {
		return history.Event{At: at, Fault: &history.Fault{Name: "kill -9", Phase: phase, Targets: nodes}}
	}
	cut := func(at float64, phase string, node int32) history.Event {
		e := fault(at, phase, node)
		e.Fault.Name = history.CutFault
		e.Fault.Began = at
		return e
	}
	led := func(at float64, leader int32, isr ...int32) history.Event {
		return view(at, history.Partition{Leader: leader, ISR: isr})
	}
	isr := func(at float64, isr ...int32) history.Event { return led(at, 1, isr...) }
	with := func(at float64, replicas []int32, isr ...int32) history.Event {
		return view(at, history.Partition{Leader: 1, ISR: isr, Replicas: replicas})
	}
	added := func(at float64, isr ...int32) history.Event { // a reassignment has added broker 5
		return with(at, []int32{1, 2, 4, 5}, isr...)
	}
	controlled := func(by int32, e history.Event) history.Event {
		e.View.Controller = by
		return e
	}
	for _, tc := range []struct {
		name    string
		history history.History
		hold    float64
		holds   bool
	}{
		{
			name:    "stays out",
			history: history.History{config(1, false, 4), isr(50, 1, 2), isr(90, 1, 2)},
			holds:   true,
		},
		{
			name:    "joins without promotion",
			history: history.History{config(1, false, 4), isr(50, 1), isr(90, 1, 4)},
			holds:   false,
		},
		{
			name:    "joins when it is needed",
			history: history.History{config(1, true, 4), isr(50, 1), isr(90, 1, 4)},
			holds:   true,
		},
		{
			name:    "joins in the sample that shows the need",
			history: history.History{config(1, true, 4), isr(50, 1, 2), isr(90, 1, 4)},
			holds:   true,
		},
		{
			name:    "joins without need",
			history: history.History{config(1, true, 4), isr(50, 1, 2), isr(90, 1, 2, 4)},
			holds:   false,
		},
		{
			name:    "taken off the list",
			history: history.History{config(1, false, 4), isr(50, 1, 2), config(60, false), isr(90, 1, 2, 4)},
			holds:   true,
		},
		{
			name:    "leaves in time",
			history: history.History{config(1, true, 4), isr(50, 1, 4), isr(90, 1, 2, 4), isr(900, 1, 2, 4), isr(1000, 1, 2)},
			holds:   true,
		},
		{
			name:    "stays too long",
			history: history.History{config(1, true, 4), isr(50, 1, 4), isr(90, 1, 2, 4), isr(1200, 1, 2, 4)},
			holds:   false,
		},
		{
			name:    "is held after a full replica has returned",
			history: history.History{config(1, true, 4), isr(50, 1, 4), isr(90, 1, 2, 4), isr(3000, 1, 2, 4)},
			hold:    2000,
			holds:   true,
		},
		{
			name:    "stays after the hold",
			history: history.History{config(1, true, 4), isr(50, 1, 4), isr(90, 1, 2, 4), isr(3200, 1, 2, 4)},
			hold:    2000,
			holds:   false,
		},
		{
			name:    "is held although no full replica was missing",
			history: history.History{config(1, true, 4), isr(50, 1, 2, 4), isr(90, 1, 2, 3, 4), isr(1200, 1, 2, 3, 4)},
			hold:    2000,
			holds:   false,
		},
		{
			name: "is held although the list has changed",
			history: history.History{
				config(1, true, 4), isr(50, 1, 4), isr(90, 1, 2, 4), config(100, true, 3, 4), isr(1200, 1, 2, 4),
			},
			hold:  2000,
			holds: false,
		},
		{
			name:    "leads during the hold",
			history: history.History{config(1, true, 4), led(50, 4, 4), led(90, 4, 1, 2, 4), led(1200, 4, 1, 2, 4)},
			hold:    2000,
			holds:   false,
		},
		{
			name: "stays while the leader is offline",
			history: history.History{
				config(1, true, 4), isr(50, 1, 2, 4), fault(60, history.Inject, 1), isr(1200, 1, 2, 4), led(1300, 2, 2, 4),
			},
			holds: true,
		},
		{
			name:    "stays while there is no controller",
			history: history.History{config(1, true, 4), isr(50, 1, 2, 4), controlled(-1, isr(1200, 1, 2, 4)), isr(1300, 1, 2)},
			holds:   true,
		},
		{
			name: "stays while the controller is offline",
			history: history.History{
				config(1, true, 4), isr(50, 1, 2, 4), fault(60, history.Inject, 3), controlled(3, isr(1200, 1, 2, 4)),
				isr(1300, 1, 2),
			},
			holds: true,
		},
		{
			name: "stays after the leader has returned",
			history: history.History{
				config(1, true, 4), isr(50, 1, 2, 4), fault(60, history.Inject, 1), fault(70, history.Heal, 1), isr(80, 1, 2, 4),
				isr(1200, 1, 2, 4),
			},
			holds: false,
		},
		{
			name: "hands over and then leaves",
			history: history.History{
				config(1, true, 4), led(50, 4, 4), led(90, 4, 1, 2, 4), led(1000, 1, 1, 2, 4), led(1900, 1, 1, 2, 4),
				isr(2100, 1, 2),
			},
			holds: true,
		},
		{
			name:    "leads too long",
			history: history.History{config(1, true, 4), led(50, 4, 4), led(90, 4, 1, 2, 4), led(1200, 4, 1, 2, 4)},
			holds:   false,
		},
		{
			name:    "all replicas are on listed brokers",
			history: history.History{config(1, false, 1, 2, 3, 4), isr(50, 1, 2), isr(90, 1, 2, 4)},
			holds:   false,
		},
		{
			name: "added by a reassignment",
			history: history.History{
				config(1, false, 4, 5), isr(50, 1, 2), added(60, 1, 2), added(90, 1, 2, 5), added(900, 1, 2),
			},
			holds: true,
		},
		{
			name: "joins although it replaces nothing",
			history: history.History{
				config(1, false, 4, 5), with(50, []int32{1, 2, 4}, 1, 2), added(60, 1, 2), added(90, 1, 2, 5),
			},
			holds: false,
		},
		{
			name: "joins to replace a replica",
			history: history.History{
				config(1, false, 4, 5), with(50, []int32{1, 2, 4}, 1, 2), added(60, 1, 2), added(90, 1, 2, 5),
				with(900, []int32{1, 2, 5}, 1, 2),
			},
			holds: true,
		},
		{
			name: "added, and joins again",
			history: history.History{
				config(1, false, 4, 5), isr(50, 1, 2), added(60, 1, 2), added(90, 1, 2, 5), added(900, 1, 2), added(950, 1, 2, 5),
			},
			holds: false,
		},
		{
			name: "added, and stays too long",
			history: history.History{
				config(1, false, 4, 5), isr(50, 1, 2), added(60, 1, 2), added(90, 1, 2, 5), added(1200, 1, 2, 5),
			},
			holds: false,
		},
		{
			name: "a member may have left and rejoined between two samples",
			history: history.History{
				config(1, true, 4), cut(100, history.Inject, 2), cut(200, history.Heal, 2), isr(250, 1, 2), isr(400, 1, 4, 2),
			},
			holds: true,
		},
		{
			name:    "a member that is still cut off cannot have rejoined",
			history: history.History{config(1, true, 4), cut(100, history.Inject, 2), isr(250, 1, 2), isr(400, 1, 4, 2)},
			holds:   false,
		},
		{
			name: "the member had recovered before both samples",
			history: history.History{
				config(1, true, 4), cut(100, history.Inject, 2), cut(200, history.Heal, 2), isr(350, 1, 2), isr(400, 1, 4, 2),
			},
			holds: false,
		},
		{
			name:    "no replica on an observer",
			history: history.History{config(1, false, 9), isr(50, 1, 2)},
			holds:   false,
		},
		{name: "nothing listed", history: history.History{isr(50, 1, 2)}, holds: false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			f := Observers(tc.history, topic, ObserverRules{MinISR: 2, Window: 1000, Hold: tc.hold})
			require.Equal(t, tc.holds, f.Holds(), f.Detail)
		})
	}
}

// An observer joins the ISR just after a paused broker resumes. The times come from a real run, in which the ISR
// shrank, the observer was promoted and the follower rejoined, all between two samples.
func TestObserverJoinsAfterAPause(t *testing.T) {
	for name, test := range map[string]struct {
		node     int32
		from, to float64
		want     Status
	}{
		"the leader has just resumed":  {node: 1, from: 86018, to: 89388, want: Holds},
		"it resumed a second earlier":  {node: 1, from: 85018, to: 88388, want: Violated},
		"its followers had not lagged": {node: 1, from: 88388, to: 89388, want: Violated},
		"another broker has resumed":   {node: 3, from: 86018, to: 89388, want: Violated},
	} {
		t.Run(name, func(t *testing.T) {
			pause := func(at float64, phase string) history.Event {
				fault := history.Fault{Name: history.PauseFault, Phase: phase, Began: at, Targets: []int32{test.node}}
				return history.Event{At: at, Fault: &fault}
			}
			isr := func(at float64, members ...int32) history.Event {
				return view(at, history.Partition{Leader: 1, Replicas: []int32{1, 2, 4}, ISR: members})
			}

			h := history.History{
				{Config: &history.Config{Observers: []int32{4}, Promote: true}},
				pause(test.from, history.Inject),
				pause(test.to, history.Heal),
				isr(89517, 1, 2),
				isr(89697, 1, 4, 2),
			}
			require.Equal(t, test.want, Observers(h, "t", ObserverRules{MinISR: 2, Window: 4000, Hold: 2000}).Status)
		})
	}
}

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

// violatedRules returns the violated rules.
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
	cases := map[string]struct {
		h    history.History
		want []string
	}{
		"all there":              {append(history.History{acked(0, 0), acked(1, 1)}, read(run(0, 0, 2))...), nil},
		"unknown may be there":   {append(history.History{acked(0, 0), unknown(1)}, read(run(0, 0, 2))...), nil},
		"unknown may be missing": {append(history.History{acked(0, 0), unknown(1)}, read(run(0, 0, 1))...), nil},
		"last one lost": {
			append(history.History{acked(0, 0), acked(1, 1)}, read(run(0, 0, 1))...), []string{loses},
		},
		"middle one lost": {
			append(history.History{acked(0, 0), acked(1, 1), acked(2, 2)}, read(run(0, 0, 1), run(2, 2, 1))...), []string{loses},
		},
		"lost within the bound": {
			append(history.History{acked(0, 0), acked(1, 1), bound(1, 1)}, read(run(0, 0, 1))...), nil,
		},
		"lost beyond the bound": {
			append(history.History{acked(0, 0), acked(1, 1), acked(2, 2), bound(1, 1)}, read(run(0, 0, 1))...),
			[]string{bounded},
		},
		"lost after the election": {
			append(history.History{bound(-1, 1), acked(0, 0), acked(1, 1)}, read(run(0, 0, 1))...), []string{bounded},
		},
		"at another offset": {
			append(history.History{acked(0, 0), acked(1, 1)}, read(run(0, 0, 1), run(5, 1, 1))...), []string{loses},
		},
		"nothing acknowledged": {append(history.History{unknown(0)}, read(run(0, 0, 1))...), []string{loses}},
		"not read":             {history.History{acked(0, 0)}, []string{loses}},
		"twice": {
			append(history.History{acked(0, 0), acked(1, 1)}, read(run(0, 0, 2), run(2, 1, 1))...), []string{twice, order},
		},
		"swapped": {
			append(history.History{acked(0, 1), acked(1, 0)}, read(run(0, 1, 1), run(1, 0, 1))...), []string{order},
		},
		"never sent": {
			append(history.History{acked(0, 0)}, read(run(0, 0, 1), run(1, 1, 1))...), []string{phantom},
		},
		"read_committed sees another log": {
			append(history.History{acked(0, 0)}, read(run(0, 0, 1))[0], history.Event{
				Read: &history.Read{Topic: topic, Committed: true},
			}), []string{same},
		},
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) { require.Equal(t, c.want, violatedRules(Records(c.h)...)) })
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

func TestObservers(t *testing.T) {
	config := func(at float64, promote bool, ids ...int32) history.Event {
		return history.Event{At: at, Config: &history.Config{Observers: ids, Promote: promote}}
	}
	fault := func(at float64, phase string, nodes ...int32) history.Event {
		return history.Event{At: at, Fault: &history.Fault{Name: "kill -9", Phase: phase, Targets: nodes}}
	}
	led := func(at float64, leader int32, isr ...int32) history.Event {
		return view(at, history.Partition{Leader: leader, ISR: isr})
	}
	isr := func(at float64, isr ...int32) history.Event { return led(at, 1, isr...) }
	added := func(at float64, isr ...int32) history.Event { // a reassignment has added broker 5
		return view(at, history.Partition{Leader: 1, ISR: isr, Replicas: []int32{1, 2, 4, 5}})
	}
	controlled := func(by int32, e history.Event) history.Event {
		e.View.Controller = by
		return e
	}
	for name, c := range map[string]struct {
		h  history.History
		ok bool
	}{
		"stays out":                               {history.History{config(1, false, 4), isr(50, 1, 2), isr(90, 1, 2)}, true},
		"joins without promotion":                 {history.History{config(1, false, 4), isr(50, 1), isr(90, 1, 4)}, false},
		"joins when it is needed":                 {history.History{config(1, true, 4), isr(50, 1), isr(90, 1, 4)}, true},
		"joins in the sample that shows the need": {history.History{config(1, true, 4), isr(50, 1, 2), isr(90, 1, 4)}, true},
		"joins without need": {
			history.History{config(1, true, 4), isr(50, 1, 2), isr(90, 1, 2, 4)}, false,
		},
		"taken off the list": {
			history.History{config(1, false, 4), isr(50, 1, 2), config(60, false), isr(90, 1, 2, 4)}, true,
		},
		"leaves in time": {
			history.History{config(1, true, 4), isr(50, 1, 4), isr(90, 1, 2, 4), isr(900, 1, 2, 4), isr(1000, 1, 2)}, true,
		},
		"stays too long": {
			history.History{config(1, true, 4), isr(50, 1, 4), isr(90, 1, 2, 4), isr(1200, 1, 2, 4)}, false,
		},
		"stays while the leader is offline": {
			history.History{
				config(1, true, 4), isr(50, 1, 2, 4), fault(60, history.Inject, 1), isr(1200, 1, 2, 4), led(1300, 2, 2, 4),
			}, true,
		},
		"stays while there is no controller": {
			history.History{config(1, true, 4), isr(50, 1, 2, 4), controlled(-1, isr(1200, 1, 2, 4)), isr(1300, 1, 2)}, true,
		},
		"stays while the controller is offline": {
			history.History{
				config(1, true, 4), isr(50, 1, 2, 4), fault(60, history.Inject, 3), controlled(3, isr(1200, 1, 2, 4)),
				isr(1300, 1, 2),
			}, true,
		},
		"stays after the leader has returned": {
			history.History{
				config(1, true, 4), isr(50, 1, 2, 4), fault(60, history.Inject, 1), fault(70, history.Heal, 1), isr(80, 1, 2, 4),
				isr(1200, 1, 2, 4),
			}, false,
		},
		"hands over and then leaves": {
			history.History{
				config(1, true, 4), led(50, 4, 4), led(90, 4, 1, 2, 4), led(1000, 1, 1, 2, 4), led(1900, 1, 1, 2, 4),
				isr(2100, 1, 2),
			}, true,
		},
		"leads too long": {
			history.History{config(1, true, 4), led(50, 4, 4), led(90, 4, 1, 2, 4), led(1200, 4, 1, 2, 4)}, false,
		},
		"all replicas are on listed brokers": {
			history.History{config(1, false, 1, 2, 3, 4), isr(50, 1, 2), isr(90, 1, 2, 4)}, false,
		},
		"added by a reassignment": {
			history.History{config(1, false, 4, 5), isr(50, 1, 2), added(60, 1, 2), added(90, 1, 2, 5), added(900, 1, 2)}, true,
		},
		"added, and joins again": {
			history.History{
				config(1, false, 4, 5), isr(50, 1, 2), added(60, 1, 2), added(90, 1, 2, 5), added(900, 1, 2), added(950, 1, 2, 5),
			}, false,
		},
		"added, and stays too long": {
			history.History{
				config(1, false, 4, 5), isr(50, 1, 2), added(60, 1, 2), added(90, 1, 2, 5), added(1200, 1, 2, 5),
			}, false,
		},
		"no replica on an observer": {history.History{config(1, false, 9), isr(50, 1, 2)}, false},
		"nothing listed":            {history.History{isr(50, 1, 2)}, false},
	} {
		f := Observers(c.h, topic, 2, 1000)
		require.Equal(t, c.ok, f.Holds(), "%s: %s", name, f.Detail)
	}
}

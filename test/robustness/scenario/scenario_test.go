package scenario

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/upstream/release"
	"observer-patch/test/framework/history"
	"observer-patch/test/robustness/check"
)

func TestEmptyRunDoesNotPass(t *testing.T) {
	seen := map[string]bool{}
	for _, s := range All() {
		require.False(t, seen[s.ID], "%s is listed twice", s.ID)
		seen[s.ID] = true
		for _, mode := range []release.Mode{release.KRaft, release.ZK} {
			p := s.NewPlan("3.9.2", mode)
			o := s.Evaluate(nil, p)
			require.NotEqual(t, Pass, o.Verdict, s.ID)
			require.NotEmpty(t, o.Reason(), s.ID)
			for _, replicas := range p.Assignment {
				for _, id := range replicas {
					require.LessOrEqual(t, int(id), p.Brokers, s.ID)
				}
			}
		}
	}
}

// write is an acknowledged record of partition 0 of topic t.
func write(end float64) history.Event {
	return history.Event{At: end, Op: &history.Op{Topic: "t", Start: end - 1, End: end}}
}

// isr returns a 10 ms sample in which all live brokers are caught up.
func isr(at float64, alive []int32, isr ...int32) history.Event {
	p := history.Partition{Topic: "t", Leader: 1, Replicas: []int32{1, 2, 3, 4}, ISR: isr, HW: 5, LEO: map[int32]int64{}}
	for _, b := range alive {
		p.LEO[b] = 5
	}
	return history.Event{At: at, View: &history.View{From: at - 10, Brokers: alive, Partitions: []history.Partition{p}}}
}

func TestLongestOutage(t *testing.T) {
	h := history.History{write(100), write(200), write(900), write(1000), write(9000)}
	require.InDelta(t, 700, longestOutage(h, "t", 150, 1000), 0)
	require.InDelta(t, 650, longestOutage(h, "t", 250, 1000), 0, "the fault is the beginning")
	require.InDelta(t, 1000, longestOutage(h, "t", 950, 2000), 0, "until the next fault")
	h[4].Op.Outcome = history.Unknown
	require.InDelta(t, 8000, longestOutage(h, "t", 950, 20000), 0, "writes never resume")
	require.Zero(t, longestOutage(nil, "t", 0, 1))
}

func TestMeasureFailover(t *testing.T) {
	p := Plan{Topic: "t", MinISR: 2}
	all := []int32{1, 2, 3, 4}
	two := []int32{1, 4}
	verdict := func(h history.History) string {
		var o Outcome
		o.measureFailover(h, p, 2000)
		return o.verdict()
	}
	shrink := history.History{isr(100, all, 1, 2), isr(300, two, 1)}
	require.Equal(t, Pass, verdict(append(shrink, write(1900))))
	require.Equal(t, Fail, verdict(append(shrink, write(2300))), "2.2 s")
	require.Equal(t, Inconclusive, verdict(history.History{isr(100, all, 1, 2), isr(300, two, 1, 2), write(400)}),
		"no shrink")
	recovered := append(slices.Clone(shrink), write(400), isr(500, all, 1, 2), isr(700, two, 1))
	require.Equal(t, Fail, verdict(append(recovered, isr(600_000, two, 1))), "the second outage never ends")
	frozen := history.Event{Fault: &history.Fault{Name: "pause", Phase: history.Inject, Targets: []int32{1}}}
	require.Equal(t, Pass, verdict(history.History{
		frozen, isr(100, all, 1, 2), isr(300, two, 2), isr(900, two, 2, 4), write(9000),
	}), "clients wait for the paused leader")
	require.Equal(t, Fail, verdict(history.History{
		frozen, isr(100, all, 1, 2), isr(300, two, 2), isr(2900, two, 2, 4), write(9000),
	}), "late promotion")
	require.Equal(t, Fail, verdict(slices.Concat(history.History{frozen}, recovered, history.History{write(600_000)})),
		"the second promotion never happens")
	frozen.Fault.Began = 500
	require.Equal(t, Pass, verdict(history.History{
		isr(100, all, 1, 2), isr(300, two, 1), frozen, isr(600, two, 1, 4), write(9000),
	}), "clients wait for a broker that was paused later")
	require.Equal(t, Inconclusive, verdict(history.History{isr(100, all, 1, 2), isr(300, []int32{1}, 1), write(9000)}),
		"no observer to promote")
	frozen.Fault.Began = 8000
	assert.Equal(t, Fail, verdict(history.History{
		isr(100, all, 1, 2), isr(300, two, 1), isr(600, two, 1, 4), frozen, write(9000),
	}), "a pause does not excuse an outage that was already too long")
	recovered[4].View.Partitions[0].LEO[4]--
	assert.Equal(t, Fail, verdict(append(recovered, write(50_000))), "the observer lags by one record")
}

func TestFlaps(t *testing.T) {
	p := Plan{Topic: "t", Observers: []int32{4}}
	cycle := history.Event{Mark: &history.Mark{Name: cycleMark}}
	lost := history.Event{Fault: &history.Fault{Phase: history.Inject}}
	in := isr(1, nil, 1, 4)
	out := isr(1, nil, 1)
	require.Empty(t, flaps(history.History{cycle, lost, out, in, out, cycle, lost, in, out}, p))
	require.Empty(t, flaps(history.History{cycle, lost, out, in, out, lost, in}, p), "two losses")
	require.Len(t, flaps(history.History{cycle, lost, out, in, out, in}, p), 1)
}

func TestCheckRecovery(t *testing.T) {
	p := Plan{Topic: "t"}
	verdict := func(leader, observer int64) string {
		h := history.History{{At: 1, Op: &history.Op{Topic: "t", Producer: "before", Offset: 9}}}
		at := func(ms float64, id int32) history.Event {
			part := history.Partition{Topic: "t", Leader: id, LEO: map[int32]int64{1: leader, Observer: observer}}
			return history.Event{At: ms, View: &history.View{From: ms - 1, Partitions: []history.Partition{part}}}
		}
		h = append(h, history.Event{
			At: 10, Mark: &history.Mark{Name: shortLeader},
		}, at(20, 1), history.Event{At: 30, Mark: &history.Mark{Name: recovery}}, at(40, Observer))
		var o Outcome
		checkRecovery(h, p, &o)
		return o.verdict()
	}
	require.Equal(t, Pass, verdict(4, 10))
	require.Equal(t, Fail, verdict(4, 4), "the observer truncated")
	require.Equal(t, Inconclusive, verdict(10, 10), "no data loss")
}

func TestUnexercisedRuleIsInconclusive(t *testing.T) {
	var o Outcome
	o.expect(check.NewFinding("rule", true, "no data").Exercised(false))
	require.Equal(t, Inconclusive, o.verdict())
	require.Equal(t, "rule: no data", o.Reason())
}

// These tests evaluate small hand-written histories, and check the resulting verdicts and outage measurements.
//
// The first argument of each event helper is its time in milliseconds. Broker 1 is the leader, and 4 is the observer.

package scenario

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework/history"
	"observer-patch/test/robustness/check"
)

func TestEmptyRunDoesNotPass(t *testing.T) {
	seen := map[string]bool{}
	for _, s := range All() {
		require.False(t, seen[s.ID], "%s is listed twice", s.ID)
		seen[s.ID] = true
		for _, mode := range []versions.Mode{versions.KRaft, versions.ZK} {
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

// Writes must resume within 2000 ms after the ISR falls below min.insync.replicas. While a broker is paused, clients
// may hang on it, so a timely promotion is enough. A history without a measurable failover is inconclusive.
func TestMeasureFailover(t *testing.T) {
	all := []int32{1, 2, 3, 4}
	two := []int32{1, 4}
	healthy := isr(100, all, 1, 2)
	shrunk := isr(300, two, 1)
	faultAt := func(at float64, phase, name string, node int32) history.Event {
		return history.Event{At: at, Fault: &history.Fault{Name: name, Phase: phase, Began: at, Targets: []int32{node}}}
	}
	pause := func(began float64) history.Event { return faultAt(began, history.Inject, "pause", 3) }
	cutLeader := func(began float64) history.Event { return faultAt(began, history.Inject, history.CutFault, 1) }
	healLeader := func(at float64) history.Event { return faultAt(at, history.Heal, history.CutFault, 1) }
	recovered := history.History{healthy, shrunk, write(400), isr(500, all, 1, 2)}
	observerBehind := isr(700, two, 1)
	observerBehind.View.Partitions[0].LEO[4]--
	for _, tc := range []struct {
		name    string
		history history.History
		want    string
	}{
		{name: "writes resume after 1.8 s", history: history.History{healthy, shrunk, write(1900)}, want: Pass},
		{name: "writes resume after 2.2 s", history: history.History{healthy, shrunk, write(2300)}, want: Fail},
		{name: "no shrink", history: history.History{healthy, isr(300, two, 1, 2), write(400)}, want: Inconclusive},
		{
			name:    "the second outage never ends",
			history: slices.Concat(recovered, history.History{isr(700, two, 1), isr(600_000, two, 1)}),
			want:    Fail,
		},
		{
			name:    "clients wait for the paused leader",
			history: history.History{pause(0), healthy, isr(300, two, 2), isr(900, two, 2, 4), write(9000)},
			want:    Pass,
		},
		{
			name:    "the ISR is sufficient at once, and the next sample is late",
			history: history.History{pause(0), healthy, isr(300, two, 1, 4), isr(4000, two, 1, 4), write(9000)},
			want:    Pass,
		},
		{
			name:    "writes resume at once, and the next sample is late",
			history: history.History{pause(0), healthy, shrunk, write(400), isr(4500, two, 1, 4)},
			want:    Pass,
		},
		{
			name:    "late promotion",
			history: history.History{pause(0), healthy, isr(300, two, 2), isr(2900, two, 2, 4), write(9000)},
			want:    Fail,
		},
		{
			name:    "the second promotion never happens",
			history: slices.Concat(history.History{pause(0)}, recovered, history.History{isr(700, two, 1), write(600_000)}),
			want:    Fail,
		},
		{
			name:    "clients wait for a broker that was paused later",
			history: history.History{healthy, shrunk, pause(500), isr(600, two, 1, 4), write(9000)},
			want:    Pass,
		},
		{
			name:    "no observer to promote",
			history: history.History{healthy, isr(300, []int32{1}, 1), write(9000)},
			want:    Inconclusive,
		},
		{
			name:    "a pause does not excuse an outage that was already too long",
			history: history.History{healthy, shrunk, isr(600, two, 1, 4), pause(8000), write(9000)},
			want:    Fail,
		},
		{
			name:    "the leader is cut off before it can promote",
			history: history.History{healthy, shrunk, cutLeader(400), isr(4900, two, 1, 4), write(9000)},
			want:    Inconclusive,
		},
		{
			name:    "the leader had time to promote before it was cut off",
			history: history.History{healthy, shrunk, cutLeader(2500), isr(4900, two, 1, 4), write(9000)},
			want:    Fail,
		},
		{
			name:    "the connections of a healed leader still back off",
			history: history.History{cutLeader(0), healthy, healLeader(200), shrunk, write(9000)},
			want:    Inconclusive,
		},
		{
			name:    "the connections of a healed leader have recovered",
			history: history.History{cutLeader(0), healLeader(40), healthy, shrunk, write(9000)},
			want:    Fail,
		},
		{
			name:    "the observer lags by one record",
			history: slices.Concat(recovered, history.History{observerBehind, write(50_000)}),
			want:    Fail,
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			e := Evaluation{History: tc.history, Plan: Plan{Topic: "t", MinISR: 2}}
			e.measureFailover(2000)
			assert.Equal(t, tc.want, e.verdict())
		})
	}
}

// An observer flaps if it joins the ISR more often than a test cycle has faults and config changes.
func TestFlaps(t *testing.T) {
	p := Plan{Topic: "t", Observers: []int32{4}}
	cycle := history.Event{Mark: &history.Mark{Name: cycleMark}}
	lost := history.Event{Fault: &history.Fault{Phase: history.Inject}}
	in := isr(1, nil, 1, 4)
	out := isr(1, nil, 1)
	require.Empty(t, flaps(history.History{cycle, lost, out, in, out, cycle, lost, in, out}, p))
	require.Empty(t, flaps(history.History{cycle, lost, out, in, out, lost, in}, p), "two losses")
	require.Len(t, flaps(history.History{cycle, lost, out, in, out, in}, p), 1)

	elected := isr(1, nil, 1, 4)
	elected.View.Partitions[0].Epoch = 1
	require.Empty(t, flaps(history.History{cycle, lost, out, elected, out, elected}, p), "a stale sample")
}

// The observer must keep all ten records when the leader returns with a shorter log. The arguments of verdict are the
// log end offsets of the leader and of the observer.
func TestCheckRecovery(t *testing.T) {
	p := Plan{Topic: "t"}
	verdict := func(leader, observer int64) string {
		ledBy := func(ms float64, id int32) history.Event {
			part := history.Partition{Topic: "t", Leader: id, LEO: map[int32]int64{1: leader, Observer: observer}}
			return history.Event{At: ms, View: &history.View{From: ms - 1, Partitions: []history.Partition{part}}}
		}
		e := Evaluation{
			Plan: p,
			History: history.History{
				{At: 1, Op: &history.Op{Topic: "t", Producer: "before", Offset: 9}},
				{At: 10, Mark: &history.Mark{Name: shortLeader}},
				ledBy(20, 1),
				{At: 30, Mark: &history.Mark{Name: recovery}},
				ledBy(40, Observer),
			},
		}
		e.checkRecovery()
		return e.verdict()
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

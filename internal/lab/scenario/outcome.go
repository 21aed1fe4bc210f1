package scenario

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"

	"observer-patch/internal/lab/check"
	"observer-patch/internal/lab/history"
)

// Verdicts of a run.
const (
	Pass         = "pass"
	Fail         = "fail"
	Inconclusive = "inconclusive" // a precondition was not met, or a scenario's own rule was not exercised
)

// outageLimit bounds write outages in every scenario, in milliseconds. It exceeds all session and client timeouts.
const outageLimit = 60_000

// Outcome is the result of evaluating a history.
type Outcome struct {
	Verdict       string          `json:"verdict"`
	Preconditions []check.Finding `json:"preconditions"`
	Findings      []check.Finding `json:"findings"`
	Measurements  []Measurement   `json:"measures"`
	// Cycles is the number of fault and recovery cycles in S16.
	Cycles int `json:"cycles,omitempty"`
	// Notes are observations that do not affect the verdict.
	Notes []string `json:"notes,omitempty"`
}

// Measurement is a named duration in milliseconds.
type Measurement struct {
	Name string  `json:"name"`
	MS   float64 `json:"ms"`
	// Max is the upper bound, or 0 if the value is informational.
	Max float64 `json:"max,omitempty"`
}

// Evaluate checks the common invariants and the scenario's own. It is a pure function of h and p.
func (s Scenario) Evaluate(h history.History, p Plan) Outcome {
	var o Outcome
	failure, failed := h.Mark(failureMark)
	cause := ""
	if failed {
		cause = failure.Mark.Text
	}
	o.assert("no step failed or timed out", !failed, "%s", cause) // report the root cause first
	common := append(check.Records(h), check.Watermarks(h, p.Topic), check.Epochs(h, p.Topic), check.Replicas(h, p.Topic),
		check.WritesResume(h, outageLimit))
	if !p.TextFile {
		common = append(common, check.Observers(h, p.Topic, p.MinISR, p.demotionWindow()))
	}
	for _, f := range common {
		if f.Violated() && slices.Contains(s.ExpectedViolations, f.Rule) {
			o.Notes = append(o.Notes, "does not hold here, as expected: "+f.Rule+": "+f.Detail)
			continue
		}
		o.Findings = append(o.Findings, f)
	}
	n := len(acked(h))
	o.require("there was enough traffic", n >= 300, "%d records acknowledged", n)
	steps := len(h.Faults("", history.Inject))
	for _, mark := range []string{"restarted", "reassign", "catch-up"} {
		steps += len(h.Marks(mark))
	}
	o.require("the cluster was disrupted", steps > 0, "disruptions: %d", steps)
	o.measureOutages(h, p)
	if s.Check != nil {
		s.Check(h, p, &o)
	}
	o.Verdict = o.verdict()
	return o
}

// measureOutages records, per fault and target set, the longest write outage before the next fault.
func (o *Outcome) measureOutages(h history.History, p Plan) {
	var names []string
	longest := map[string]float64{}
	injected, ends := h.Faults("", history.Inject), outageEnds(h, p.Topic)
	for i, f := range injected {
		end := math.Inf(1)
		if i+1 < len(injected) {
			end = injected[i+1].Fault.Began
		}
		name := fmt.Sprintf("%s %v", f.Fault.Name, f.Fault.Targets)
		if _, seen := longest[name]; !seen {
			names = append(names, name)
		}
		longest[name] = max(longest[name], longestGap(ends, f.Fault.Began, end))
	}
	for _, name := range names {
		o.measure("longest time without an acknowledged record after: "+name, longest[name], 0)
	}
}

// verdict gives violations precedence over unmet preconditions.
func (o *Outcome) verdict() string {
	switch {
	case slices.ContainsFunc(o.Findings, check.Finding.Violated):
		return Fail
	case slices.ContainsFunc(o.Preconditions, unmet):
		return Inconclusive
	}
	return Pass
}

// Reason describes the first violation or unmet precondition, or returns "".
func (o *Outcome) Reason() string {
	for i, f := range slices.Concat(o.Findings, o.Preconditions) {
		if f.Violated() || i >= len(o.Findings) && unmet(f) {
			return f.Rule + ": " + f.Detail
		}
	}
	return ""
}

func unmet(precondition check.Finding) bool { return !precondition.Holds() }

func (o *Outcome) require(rule string, ok bool, format string, args ...any) {
	o.Preconditions = append(o.Preconditions, check.NewFinding(rule, ok, format, args...))
}

func (o *Outcome) assert(rule string, ok bool, format string, args ...any) {
	o.Findings = append(o.Findings, check.NewFinding(rule, ok, format, args...))
}

// expect adds a rule that the scenario exists to exercise. If it was not exercised, the run is inconclusive.
func (o *Outcome) expect(f check.Finding) {
	if f.Status == check.NotExercised {
		o.Preconditions = append(o.Preconditions, f)
		return
	}
	o.Findings = append(o.Findings, f)
}

// measure records a duration in milliseconds and checks it against bound, if nonzero.
func (o *Outcome) measure(name string, ms, bound float64) {
	ms = math.Round(ms)
	o.Measurements = append(o.Measurements, Measurement{Name: name, MS: ms, Max: bound})
	if bound > 0 {
		o.assert(name+" within its bound", ms <= bound, "%.0f ms, bound %.0f ms", ms, bound)
	}
}

// demotionWindow returns the milliseconds an observer may take to leave the ISR: the shrink interval
// (replica.lag.time.max.ms / 2) plus 3 s.
func (p Plan) demotionWindow() float64 {
	lag, err := strconv.Atoi(p.Settings["replica.lag.time.max.ms"])
	if err != nil {
		lag = 10000
	}
	return float64(lag)/2 + 3000
}

func acked(h history.History) []history.Op {
	return slices.DeleteFunc(h.Ops(), func(op history.Op) bool { return op.Outcome != history.Acked })
}

// ackTimes returns the sorted acknowledgement times by partition.
func ackTimes(h history.History, topic string) map[int32][]float64 {
	out := map[int32][]float64{}
	for _, op := range acked(h) {
		if op.Topic == topic {
			out[op.Partition] = append(out[op.Partition], op.End)
		}
	}
	for _, times := range out {
		slices.Sort(times)
	}
	return out
}

// longestOutage returns the longest gap between acknowledgements in any partition within [from, to]. Time after the
// producers have stopped is ignored.
func longestOutage(h history.History, topic string, from, to float64) float64 {
	return longestGap(outageEnds(h, topic), from, to)
}

// outageEnds is ackTimes, plus the completion of each partition's last write, even if that failed.
func outageEnds(h history.History, topic string) map[int32][]float64 {
	ends, last := ackTimes(h, topic), map[int32]float64{}
	for _, op := range h.Ops() {
		if op.Topic == topic {
			last[op.Partition] = max(last[op.Partition], op.End)
		}
	}
	for id, end := range last {
		ends[id] = append(ends[id], end)
	}
	return ends
}

func longestGap(ends map[int32][]float64, from, to float64) float64 {
	longest := 0.0
	for _, times := range ends {
		last := from
		for _, t := range times {
			if t >= from {
				longest = max(longest, min(t, to)-last)
				last = t
			}
			if t >= to {
				break
			}
		}
	}
	return longest
}

// measureFailover measures the time from each ISR shrink to the next acknowledgement. While a broker is paused, client
// timeouts dominate, so it measures until the ISR reaches min.insync.replicas instead. Shrinks that leave too few
// live replicas are left to [check.WritesResume]. An outage that never ends lasts until the last sample or write.
// Results overestimate by up to one sampling interval.
func (o *Outcome) measureFailover(h history.History, p Plan, bound float64) {
	times, acks := []float64{}, ackTimes(h, p.Topic)
	end := 0.0
	for _, e := range h {
		if e.View != nil || e.Op != nil {
			end = e.At
		}
	}
	previous, waiting := map[int32]history.Sample{}, map[int32]float64{}
	for _, s := range h.Samples(p.Topic) {
		last, seen := previous[s.ID]
		previous[s.ID] = s
		if from, ok := waiting[s.ID]; ok && s.Leader >= 0 && len(s.ISR) >= p.MinISR {
			times = append(times, s.At-from)
			delete(waiting, s.ID)
		}
		caughtUp := 0
		for _, b := range s.Brokers {
			if end, ok := s.LEO[b]; ok && end >= last.HW {
				caughtUp++
			}
		}
		if !seen || len(check.Without(last.ISR, s.ISR)) == 0 || caughtUp < p.MinISR {
			continue
		}
		i, _ := slices.BinarySearch(acks[s.ID], s.From)
		switch {
		case i == len(acks[s.ID]):
			times = append(times, end-last.At)
		case pausedBetween(h, last.At, acks[s.ID][i]):
			waiting[s.ID] = cmp.Or(waiting[s.ID], last.At)
		default:
			times = append(times, acks[s.ID][i]-last.At)
		}
	}
	for _, from := range waiting {
		times = append(times, end-from)
	}
	o.require("the ISR shrank under load", len(times) > 0, "%d times", len(times))
	if len(times) > 0 {
		slices.Sort(times)
		o.measure("until writes resumed after the ISR shrank, longest", times[len(times)-1], bound)
		o.measure("until writes resumed after the ISR shrank, median", times[len(times)/2], 0)
	}
}

// pausedBetween reports whether any broker was paused within [from, to].
func pausedBetween(h history.History, from, to float64) bool {
	since := map[int32]float64{}
	for _, e := range h {
		if e.Fault == nil || e.Fault.Name != "pause" {
			continue
		}
		for _, id := range e.Fault.Targets {
			if e.Fault.Phase == history.Inject {
				since[id] = e.Fault.Began
			} else if since[id] < to && e.At > from {
				return true
			} else {
				delete(since, id)
			}
		}
	}
	for _, began := range since {
		if began < to {
			return true
		}
	}
	return false
}

// measureUntil records the time until all partitions satisfied cond, and fails if one never did.
func (o *Outcome) measureUntil(name string, h history.History, p Plan, from float64, cond func(history.Sample) bool) {
	at, ok := h.WhenAllPartitions(p.Topic, from, cond)
	o.assert("finite time "+name, ok, "")
	if ok {
		o.measure(name, at-from, 0)
	}
}

// countSamples returns the number of matching and of all samples within [from, to]. A zero to is unbounded.
func countSamples(h history.History, p Plan, from, to float64, cond func(history.Sample) bool) (n, all int) {
	for _, s := range h.Samples(p.Topic) {
		if s.From >= from && s.At <= cmp.Or(to, math.Inf(1)) {
			all++
			if cond(s) {
				n++
			}
		}
	}
	return n, all
}

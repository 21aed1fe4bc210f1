package scenario

import (
	"cmp"
	"math"
	"slices"
	"strconv"

	"observer-patch/test/framework/history"
	"observer-patch/test/robustness/check"
)

// Verdicts of a run.
const (
	Pass         = "pass"
	Fail         = "fail"
	Inconclusive = "inconclusive" // a precondition was not met, or a scenario's own rule was not exercised
)

// outageLimit bounds write outages in every scenario, in milliseconds. It exceeds all session and client timeouts.
const outageLimit = 60_000

// failoverLimit bounds the time from an ISR shrink until automatic promotion has restored writes, in milliseconds.
const failoverLimit = 2000

// samplingLimit is the longest time without a sample, in milliseconds, in a conclusive run.
const samplingLimit = 15_000

// Names of the measurements that the evidence index quotes.
const (
	LongestRecovery = "until writes resumed after the ISR shrank, longest"
	LongestOutage   = "longest time without an acknowledged record"
	SoakDuration    = "time from the first fault cycle to the last acknowledgment"
)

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
	written := len(ackTimes(h, p.Topic))
	o.require("there was enough traffic", n >= 300 && written == len(p.Assignment),
		"%d records acknowledged in %d of %d partitions", n, written, len(p.Assignment))
	o.requireSamples(h, p)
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

// requireSamples requires samples of every partition from the first to the last acknowledgment. The sampler drops
// failed samples, and no rule can see a violation in the resulting gap.
func (o *Outcome) requireSamples(h history.History, p Plan) {
	times := map[int32][]float64{}
	for _, s := range h.Samples(p.Topic) {
		times[s.ID] = append(times[s.ID], s.At)
	}
	for id := range times {
		times[id] = append(times[id], math.Inf(1))
	}
	first, last := ackSpan(h)
	gap := longestGap(times, first, last)
	o.require("every partition was sampled throughout", len(times) == len(p.Assignment) && gap <= samplingLimit,
		"%d partitions, longest gap %.0f ms, bound %d ms", len(times), gap, samplingLimit)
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

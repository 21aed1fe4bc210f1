// Package sentinel watches whether the patch still fits: it takes the matrix of targets through
// check, build and proof, tries upstream's new releases and branches with the newest rules, and
// reports in the forms that people and CI engines read.
package sentinel

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"observer-patch/internal/errkind"
	"observer-patch/internal/patch/anchor"
	"observer-patch/internal/upstream/release"
)

// Step is one thing that is done with a target.
type Step string

// The steps, in the order in which they are done. Each needs those before it.
const (
	// Source gets upstream's files and compares them with versions.lock.
	Source Step = "source"
	// Check finds every hook's place exactly once.
	Check Step = "check"
	// Generate makes the patched files and their diff.
	Generate Step = "generate"
	// Build compiles the hooked files and makes the jars.
	Build Step = "build"
	// Proof shows that nothing else changed.
	Proof Step = "proof"
	// Outputs compares diff and jars with outputs.lock.
	Outputs Step = "outputs"
	// Whole compiles whole modules and compares every class (minutes).
	Whole Step = "whole"
)

// allSteps are the steps in their order.
func allSteps() []Step { return []Step{Source, Check, Generate, Build, Proof, Outputs, Whole} }

// ParseSteps reads the names of steps and returns them in their order, with those that they need.
// Proof and outputs are asked for by name, since a build can do without.
func ParseSteps(names []string) ([]Step, error) {
	asked := map[Step]bool{Source: true, Check: true}
	for _, n := range names {
		s := Step(n)
		if !slices.Contains(allSteps(), s) {
			return nil, errkind.Invalid.Errorf("step %q: expected some of %v", n, allSteps())
		}
		asked[s] = true
		switch s {
		case Build, Proof, Outputs, Whole:
			asked[Generate], asked[Build] = true, true
		}
	}
	return slices.DeleteFunc(allSteps(), func(s Step) bool { return !asked[s] }), nil
}

// Status is the result of a step.
type Status string

const (
	// Passed: done, and as it should be.
	Passed Status = "passed"
	// Skipped: not done; the detail says why.
	Skipped Status = "skipped"
	// Drifted: an anchor does not match exactly once (exit code 3).
	Drifted Status = "drift"
	// Unproven: a proof or a digest is wrong (exit code 4).
	Unproven Status = "proof"
	// Failed: anything else (exit code 1).
	Failed Status = "failed"
)

// statusOf returns the status that an error stands for.
func statusOf(err error) Status {
	switch errkind.Of(err) {
	case errkind.None:
		return Passed
	case errkind.Drift:
		return Drifted
	case errkind.Integrity:
		return Unproven
	}
	return Failed
}

// StepResult is one step of one target.
type StepResult struct {
	Step   Step   `json:"step"`
	Status Status `json:"status"`
	// Detail is empty, a figure of merit (the proof's level) or what is wrong.
	Detail  string  `json:"detail,omitempty"`
	Seconds float64 `json:"seconds"`
}

// Result is the result of a target's steps.
type Result struct {
	Target  string       `json:"target"`
	Release string       `json:"release"`
	Mode    release.Mode `json:"mode"`
	Scala   string       `json:"scala"`
	Steps   []StepResult `json:"steps"`
	// Mismatches are the places that were not found exactly once.
	Mismatches []anchor.Mismatch `json:"misses,omitempty"`
	// Diff is the SHA-256 of the diff without its header, Jars those of the jars by name.
	Diff string            `json:"diff,omitempty"`
	Jars map[string]string `json:"jars,omitempty"`
	// JDK is the major version of the JDK that built Jars.
	JDK int `json:"jdk,omitempty"`
	// Level is the proof's.
	Level string `json:"level,omitempty"`
}

// Status returns the worst of the target's steps.
func (r Result) Status() Status {
	worst := Passed
	for _, s := range r.Steps {
		worst = worse(worst, s.Status)
	}
	return worst
}

// Step returns the result of a step, false when it was not asked for.
func (r Result) Step(s Step) (StepResult, bool) {
	i := slices.IndexFunc(r.Steps, func(x StepResult) bool { return x.Step == s })
	if i < 0 {
		return StepResult{}, false
	}
	return r.Steps[i], true
}

// worse orders what matters: a proof that does not hold before drift, drift before a failure
// that says nothing about the patch; a skipped step is no worse than a passed one.
func worse(a, b Status) Status {
	order := []Status{Skipped, Passed, Failed, Drifted, Unproven}
	if slices.Index(order, b) > slices.Index(order, a) {
		return b
	}
	return a
}

// Report is one run of the sentinel.
type Report struct {
	// Tool is the version of observer-patch, Generation that of the patch.
	Tool       string `json:"tool"`
	Generation int    `json:"generation"`
	// Started is the time in UTC, RFC 3339.
	Started string `json:"started"`
	Steps   []Step `json:"steps"`
	// Shard is "i/n", empty for the whole.
	Shard string `json:"shard,omitempty"`
	// Targets are in the order of the matrix.
	Targets []Result `json:"targets"`
	// Candidates are upstream's releases and branches that the matrix does not have.
	Candidates []Candidate `json:"candidates,omitempty"`
	// Worst is the worst status of all.
	Worst Status `json:"worst"`
}

// Evaluate sets Worst.
func (r *Report) Evaluate() {
	r.Worst = Passed
	for _, t := range r.Targets {
		r.Worst = worse(r.Worst, t.Status())
	}
	for _, n := range r.Candidates {
		r.Worst = worse(r.Worst, n.Status)
	}
}

// Err returns nil when all is well, else an error with the exit code of the worst.
func (r Report) Err() error {
	counts := map[Status]int{}
	for _, t := range r.Targets {
		counts[t.Status()]++
	}
	for _, n := range r.Candidates {
		counts[n.Status]++
	}
	var failed []string
	for _, kind := range []struct {
		status Status
		text   string
	}{{Drifted, "the patch does not fit %d"}, {Unproven, "%d have a wrong proof or digest"}, {Failed, "%d could not be tried or built"}} {
		if n := counts[kind.status]; n > 0 {
			failed = append(failed, fmt.Sprintf(kind.text, n))
		}
	}
	err := fmt.Errorf("of %d targets, %s", len(r.Targets)+len(r.Candidates), strings.Join(failed, ", "))
	switch r.Worst {
	case Unproven:
		return errkind.Integrity.Wrap(err)
	case Drifted:
		return errkind.Drift.Wrap(err)
	case Failed:
		return errkind.Other.Wrap(err)
	}
	return nil
}

// JSON returns the report for programs.
func (r Report) JSON() ([]byte, error) {
	text, err := json.MarshalIndent(r, "", "  ")
	return append(text, '\n'), err
}

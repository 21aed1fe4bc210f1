// Package sentinel implements the scheduled check that the patch still works with Kafka. It runs the build pipeline on
// every supported target (a Kafka version with its build variant) and on new Kafka versions and branches, and reports
// the results as text, Markdown, JSON or JUnit XML.
//
// The patch locates each of its changes with a pattern called an anchor. Drift means that upstream has changed the code
// so that an anchor no longer matches exactly once.
package sentinel

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/samber/lo"

	"observer-patch/internal/errkind"
	"observer-patch/internal/patch/anchor"
	"observer-patch/internal/upstream/versions"
)

// Step is a separately reported part of checking a target.
type Step string

// The steps, in execution order. Those of a build are named after the stages of package pipeline. Users see the values.
const (
	// Source fetches the sources and verifies them against versions.lock.
	Source Step = "source"
	// Check requires every anchor to match exactly once.
	Check Step = "check"
	// Apply applies the hunks and renders the diff.
	Apply Step = "generate"
	// Compile compiles the patched files and repacks the jars.
	Compile Step = "build"
	// Verify verifies that the jars differ from the published jars only by the patch.
	Verify Step = "proof"
	// Outputs compares diff and jars with outputs.lock.
	Outputs Step = "outputs"
	// Whole compiles whole modules and compares every class. It takes minutes.
	Whole Step = "whole"
)

// StepsUntil returns the steps up to and including last. An unknown step is an [errkind.Invalid] error.
func StepsUntil(last Step) ([]Step, error) {
	all := []Step{Source, Check, Apply, Compile, Verify, Outputs, Whole}
	position := slices.Index(all, last)
	if position < 1 { // fetching the sources alone shows nothing about the patch
		return nil, errkind.Invalid.Errorf("--until %q: expected one of %s", last, stepNames(all[1:]))
	}
	return all[:position+1], nil
}

// Status is the result of a step.
type Status string

const (
	// Passed means that the step succeeded.
	Passed Status = "passed"
	// Skipped means that the step did not run; [StepResult.Detail] has the reason.
	Skipped Status = "skipped"
	// Drifted means that the patch does not apply, or loses hunks ([errkind.Drift]).
	Drifted Status = "drift"
	// IntegrityFailed means that a verification or digest check failed ([errkind.Integrity]).
	IntegrityFailed Status = "integrity"
	// Failed covers all other errors.
	Failed Status = "failed"
)

// statusOf maps an error's kind to a status.
func statusOf(err error) Status {
	switch errkind.Of(err) {
	case errkind.None:
		return Passed
	case errkind.Drift:
		return Drifted
	case errkind.Integrity:
		return IntegrityFailed
	}
	return Failed
}

// StepResult is one step of one target.
type StepResult struct {
	Step   Step   `json:"step"`
	Status Status `json:"status"`
	// Detail is the error, the reason for skipping, or a short result such as the verification level.
	Detail  string  `json:"detail,omitempty"`
	Seconds float64 `json:"seconds"`
}

func (s StepResult) failed() bool { return s.Status != Passed && s.Status != Skipped }

// Result is the result of a target's steps.
type Result struct {
	Target  string           `json:"target"`
	Release string           `json:"release"`
	Mode    versions.Mode    `json:"mode"`
	Scala   string           `json:"scala"`
	Profile versions.Profile `json:"profile"`
	Steps   []StepResult     `json:"steps"`
	// Mismatches lists the anchors that did not match exactly once.
	Mismatches []anchor.Mismatch `json:"misses,omitempty"`
	// Lost lists the hunks that the preceding supported version gets, but this untested version does not.
	Lost anchor.LostHunks `json:"lostHunks,omitempty"`
	// Diff is the SHA-256 of the diff without its header. Jars maps the name of each jar to its SHA-256.
	Diff string            `json:"diff,omitempty"`
	Jars map[string]string `json:"jars,omitempty"`
	// JDK is the major version of the JDK that built Jars.
	JDK int `json:"jdk,omitempty"`
	// Level is the verification level, such as "identical". It is empty if the jars were not verified.
	Level string `json:"level,omitempty"`

	// catalog is [bundle.LockedOutput.Catalog].
	catalog string
}

// Status returns the most severe status of the steps, and at least Passed.
func (r Result) Status() Status {
	worst := Passed
	for _, s := range r.Steps {
		worst = worse(worst, s.Status)
	}
	return worst
}

// Step returns the result of s, or false if s was not selected.
func (r Result) Step(s Step) (StepResult, bool) {
	return lo.Find(r.Steps, func(result StepResult) bool { return result.Step == s })
}

func (r Result) passed(s Step) bool {
	result, _ := r.Step(s)
	return result.Status == Passed
}

func (r Result) firstFailure() (result StepResult, found bool) {
	return lo.Find(r.Steps, StepResult.failed)
}

// worse returns the more severe of two statuses.
func worse(a, b Status) Status {
	order := []Status{Skipped, Passed, Failed, Drifted, IntegrityFailed}
	if slices.Index(order, b) > slices.Index(order, a) {
		return b
	}
	return a
}

// Report is one run of the sentinel.
type Report struct {
	// Tool is the version of observer-patch. Generation is the revision number of the patch.
	Tool       string `json:"tool"`
	Generation int    `json:"generation"`
	// Started is the time in UTC, RFC 3339.
	Started string `json:"started"`
	Steps   []Step `json:"steps"`
	// Shard is "i/n", or empty for an unsharded run.
	Shard string `json:"shard,omitempty"`
	// Targets are in the order of versions.yaml.
	Targets []Result `json:"targets"`
	// Candidates are the Kafka versions and branches that versions.yaml does not list.
	Candidates []Candidate `json:"candidates,omitempty"`
	// Worst is the most severe status of any target or candidate.
	Worst Status `json:"worst"`
}

// Evaluate sets Worst. Call it before rendering the report or calling [Report.Err].
func (r *Report) Evaluate() {
	r.Worst = Passed
	for _, t := range r.Targets {
		r.Worst = worse(r.Worst, t.Status())
	}
	for _, c := range r.Candidates {
		r.Worst = worse(r.Worst, c.Status)
	}
}

// Err summarizes the failures in an error whose [errkind.Kind] corresponds to Worst. It returns nil if there are
// none.
func (r Report) Err() error {
	counts := map[Status]int{}
	for _, t := range r.Targets {
		counts[t.Status()]++
	}

	for _, c := range r.Candidates {
		counts[c.Status]++
	}

	var failed []string
	describe := func(status Status, format string) {
		if counts[status] > 0 {
			failed = append(failed, fmt.Sprintf(format, counts[status]))
		}
	}

	describe(Drifted, "the patch does not apply to %d")
	describe(IntegrityFailed, "%d failed a verification or digest check")
	describe(Failed, "%d could not be tried or built")
	err := fmt.Errorf("of %d targets, %s", len(r.Targets)+len(r.Candidates), strings.Join(failed, ", "))
	switch r.Worst {
	case IntegrityFailed:
		return errkind.Integrity.Wrap(err)
	case Drifted:
		return errkind.Drift.Wrap(err)
	case Failed:
		return errkind.Other.Wrap(err)
	}
	return nil
}

// JSON renders the report as indented JSON with a trailing newline.
func (r Report) JSON() ([]byte, error) {
	text, err := json.MarshalIndent(r, "", "  ")
	return append(text, '\n'), err
}

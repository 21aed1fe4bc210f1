package sentinel_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/errkind"
	"observer-patch/internal/patch/anchor"
	"observer-patch/internal/sentinel"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework/golden"
)

// sample returns a report that uses every status. It includes two targets with the same anchor mismatch, and three
// candidates, which are Kafka versions or branches that are not yet supported.
func sample() sentinel.Report {
	steps := []sentinel.Step{
		sentinel.Source, sentinel.Check, sentinel.Apply, sentinel.Compile, sentinel.Verify, sentinel.Outputs,
	}
	mismatch := anchor.Mismatch{
		Hook:       "lock-door",
		Path:       "core/src/main/scala/farm/Barn.scala",
		Cause:      anchor.Renamed,
		Wanted:     `dark("<b>")`,
		Pos:        "anchors/Barn.yaml:15",
		Candidates: []anchor.Candidate{{Line: 8, Similarity: 0.83, Excerpt: "darl()"}},
	}
	step := func(s sentinel.Step, status sentinel.Status, seconds float64, detail string) sentinel.StepResult {
		return sentinel.StepResult{Step: s, Status: status, Seconds: seconds, Detail: detail}
	}
	target := func(name, version string, list ...sentinel.StepResult) sentinel.Result {
		return sentinel.Result{
			Target:  name,
			Release: version,
			Mode:    versions.KRaft,
			Scala:   "2.13",
			Profile: versions.Full,
			Steps:   list,
		}
	}
	passed := target("4.1.0-kraft-full", "4.1.0",
		step(sentinel.Source, sentinel.Passed, 0.25, ""),
		step(sentinel.Check, sentinel.Passed, 0.05, "30 places"),
		step(sentinel.Apply, sentinel.Passed, 0, ""),
		step(sentinel.Compile, sentinel.Passed, 9.5, ""),
		step(sentinel.Verify, sentinel.Passed, 0, "compiler differences"),
		step(sentinel.Outputs, sentinel.Skipped, 0, "4.1.0-kraft-full is not in outputs.lock"))
	passed.Diff = strings.Repeat("a", 64)
	passed.Level = "compiler differences"
	passed.Jars = map[string]string{
		"kafka_2.13-4.1.0.jar": strings.Repeat("b", 64),
	}
	drifted := func(name string) sentinel.Result {
		t := target(name, "4.2.0",
			step(sentinel.Source, sentinel.Passed, 0.5, ""),
			step(sentinel.Check, sentinel.Drifted, 0.1, "1 of 30 hook places were not found exactly once\n"+mismatch.String()),
			step(sentinel.Apply, sentinel.Skipped, 0, "not reached: check"),
			step(sentinel.Compile, sentinel.Skipped, 0, "not reached: check"),
			step(sentinel.Verify, sentinel.Skipped, 0, "not reached: check"),
			step(sentinel.Outputs, sentinel.Skipped, 0, "not reached: check"))
		t.Mismatches = []anchor.Mismatch{mismatch}
		return t
	}
	integrityFailed := target("4.3.0-kraft-full", "4.3.0",
		step(sentinel.Source, sentinel.Passed, 0, ""),
		step(sentinel.Check, sentinel.Passed, 0, ""),
		step(sentinel.Apply, sentinel.Passed, 0, ""),
		step(sentinel.Compile, sentinel.Passed, 8, ""),
		step(sentinel.Verify, sentinel.IntegrityFailed, 1, "class a.B differs"),
		step(sentinel.Outputs, sentinel.Skipped, 0, "not reached: proof"))
	failed := target("4.3.1-kraft-full", "4.3.1",
		step(sentinel.Source, sentinel.Failed, 1, "mvn: no route to host | @all"),
		step(sentinel.Check, sentinel.Skipped, 0, "not reached: source"),
		step(sentinel.Apply, sentinel.Skipped, 0, "not reached: source"),
		step(sentinel.Compile, sentinel.Skipped, 0, "not reached: source"),
		step(sentinel.Verify, sentinel.Skipped, 0, "not reached: source"),
		step(sentinel.Outputs, sentinel.Skipped, 0, "not reached: source"))
	ahead := drifted("4.4.0-kraft-full")
	next := sentinel.Candidate{
		Name:    "trunk",
		Version: "4.4.0",
		Branch:  "trunk",
		Commit:  strings.Repeat("c", 40),
		Origin:  "git upstream trunk",
		Against: "4.3.1",
		Targets: []sentinel.Result{ahead},
		Drifts: []sentinel.Drift{
			{
				Mismatch:  mismatch,
				LastGood:  "4.3.1",
				Member:    "def sleep(): Unit = {",
				Removed:   1,
				Added:     2,
				Elsewhere: []string{"core/src/main/scala/farm/Shed.scala:3"},
			},
		},
	}
	next.Evaluate()
	same := sentinel.Candidate{
		Name:      "4.3.2",
		Version:   "4.3.2",
		Tag:       "4.3.2",
		Published: true,
		Origin:    "maven",
		Against:   "4.3.1",
		Targets:   []sentinel.Result{passed},
		Entry:     "- version: 4.3.2\n",
	}
	same.Evaluate()
	out := sentinel.Candidate{
		Name:      "4.2.2",
		Version:   "4.2.2",
		Published: true,
		Verdict:   "not tried: no sources",
		Status:    sentinel.Failed,
	}
	r := sentinel.Report{
		Tool:       "test",
		Generation: 1,
		Started:    "2026-01-02T03:04:05Z",
		Steps:      steps,
		Shard:      "1/2",
		Targets: []sentinel.Result{
			passed, drifted("4.2.0-kraft-full"), drifted("4.2.0-kraft-full-base"), integrityFailed, failed,
		},
		Candidates: []sentinel.Candidate{out, same, next},
	}
	r.Evaluate()
	return r
}

func TestReportGolden(t *testing.T) {
	r := sample()
	json, err := r.JSON()
	require.NoError(t, err)
	junit, err := r.JUnit()
	require.NoError(t, err)

	golden.Assert(t, "testdata/report.json", string(json))
	golden.Assert(t, "testdata/junit.xml", string(junit))
	golden.Assert(t, "testdata/report.md", string(r.Markdown()))
	golden.Assert(t, "testdata/console.txt", r.Text())
}

func TestReportErrKind(t *testing.T) {
	type statuses = []sentinel.Status
	for _, tc := range []struct {
		name     string
		statuses statuses
		want     errkind.Kind
	}{
		{name: "no targets", want: errkind.None},
		{name: "a skipped step is no failure", statuses: statuses{sentinel.Passed, sentinel.Skipped}, want: errkind.None},
		{name: "one failure", statuses: statuses{sentinel.Passed, sentinel.Failed}, want: errkind.Other},
		{name: "drift outranks a failure", statuses: statuses{sentinel.Failed, sentinel.Drifted}, want: errkind.Drift},
		{
			name:     "integrity outranks everything",
			statuses: statuses{sentinel.Drifted, sentinel.IntegrityFailed, sentinel.Failed},
			want:     errkind.Integrity,
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			var r sentinel.Report
			for _, s := range tc.statuses {
				r.Targets = append(r.Targets, sentinel.Result{Steps: []sentinel.StepResult{{Step: sentinel.Check, Status: s}}})
			}
			r.Evaluate()
			assert.Equal(t, tc.want, errkind.Of(r.Err()))
		})
	}
}

func TestStepsUntil(t *testing.T) {
	got, err := sentinel.StepsUntil(sentinel.Apply)
	require.NoError(t, err)
	assert.Equal(t, []sentinel.Step{sentinel.Source, sentinel.Check, sentinel.Apply}, got)

	for _, last := range []sentinel.Step{"compile", sentinel.Source} {
		_, err = sentinel.StepsUntil(last)
		assert.Equal(t, errkind.Invalid, errkind.Of(err), last)
	}
}

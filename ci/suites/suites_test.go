package main

import (
	"io"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestEveryPackageIsInOneSuite(t *testing.T) {
	packages := []string{
		"m/internal/patch",
		"m/test/bench/throughput",
		"m/test/e2e/broker",
		"m/test/e2e/new",
		"m/test/new",
		"m/test/robustness",
		"m/test/robustness/check",
		"m/test/robustness/drill",
	}
	for _, all := range []bool{false, true} {
		var planned []string
		for _, stage := range plan(packages, all) {
			for _, s := range slices.Concat(stage...) {
				planned = append(planned, slices.DeleteFunc(s.args, func(arg string) bool {
					return !strings.HasPrefix(arg, "m/")
				})...)
			}
		}
		assert.ElementsMatch(t, packages, planned, "test-all: %v", all)
	}
}

// replay returns a suite that prints events of 'go test -json' for the test TestA, and exits with code.
func replay(code string, events ...string) suite {
	script := "exit " + code
	for _, event := range slices.Backward(events) {
		script = `echo '{"Package": "p", "Test": "TestA", ` + event + "}'; " + script
	}
	return suite{name: "replay", args: []string{"sh", "-c", script}, isGoTest: true}
}

func TestSummary(t *testing.T) {
	const started = `"Action": "run"`
	skippedAs := func(reason string) suite {
		return replay("0", started, `"Action": "attr", "Key": "skipped", "Value": "`+reason+`"`, `"Action": "skip"`)
	}
	plainSkip := replay("0", started, `"Action": "skip"`)
	tests := []struct {
		name  string
		suite suite
		want  counts
		shows string
	}{
		{name: "a test passes", suite: replay("0", started, `"Action": "pass"`), want: counts{passed: 1}},
		{name: "a test fails", suite: replay("1", started, `"Action": "fail"`), want: counts{failed: 1}, shows: "TestA"},
		{name: "nothing compiles", suite: replay("1"), want: counts{failed: 1}},
		{name: "the binary dies in a test", suite: replay("1", started), want: counts{failed: 1}},
		{name: "a long test", suite: skippedAs("only-in-all"), want: counts{skipped: 1}, shows: "make test-all"},
		{name: "the machine lacks something", suite: skippedAs("unsupported"), want: counts{skipped: 1}, shows: "NOT TESTED"},
		{name: "a plain skip", suite: plainSkip, want: counts{skipped: 1}, shows: "NOT TESTED"},
		{name: "a command passes", suite: command("lint", "true"), want: counts{passed: 1}},
		{name: "a command fails", suite: command("lint", "false"), want: counts{failed: 1}},
		{name: "a command is missing", suite: command("lint", "no-such-command"), want: counts{failed: 1}},
	}
	t.Chdir(t.TempDir())
	require.NoError(t, os.MkdirAll(eventsDir, 0o755))
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			r := test.suite.run(t.Context(), io.Discard)
			assert.Equal(t, test.want, r.counts())
			var screen strings.Builder
			assert.Equal(t, test.want.failed == 0, summarize(&screen, []result{r}, 0))
			assert.Contains(t, screen.String(), test.shows)
		})
	}
}

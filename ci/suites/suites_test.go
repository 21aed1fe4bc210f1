package main

import (
	"io"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/samber/lo"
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
		"m/test/patch",
		"m/test/robustness",
		"m/test/robustness/check",
		"m/test/robustness/drill",
	}
	for _, targets := range [][]string{{"test", "test-rest"}, {"test-all"}} {
		stages := lo.FlatMap(targets, func(target string, _ int) []stage { return plan(target, packages, nil) })

		var planned []string
		for _, stage := range stages {
			for _, s := range slices.Concat(stage...) {
				planned = append(planned, slices.DeleteFunc(s.args, func(arg string) bool {
					return !strings.HasPrefix(arg, "m/")
				})...)
			}
		}
		assert.ElementsMatch(t, packages, planned, targets)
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

func TestADeferredTestRunsWithTheRest(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.MkdirAll(eventsDir, 0o755))
	_, err := readDeferral()
	require.Error(t, err, "without a run of 'make test', the rest is not known")

	const reason = `"Action": "attr", "Key": "skipped", "Value": "only-in-ci"`
	light := replay("0", `"Action": "run"`, reason, `"Action": "skip"`)
	require.NoError(t, deferralOf([]result{light.run(t.Context(), io.Discard)}).write())
	deferred, err := readDeferral()
	require.NoError(t, err)

	suites := slices.Concat(plan("test-rest", []string{"p"}, deferred)[0]...)
	assert.True(t, slices.ContainsFunc(suites, func(s suite) bool {
		return lo.Every(s.args, []string{"-run=^(TestA)$", "p"})
	}))
}

package ci

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/goccy/go-yaml"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// "Re-run failed jobs" keeps old artifacts, and ci/sentinel-issue keeps the issue open while any report contains a
// failure. A rerun must therefore overwrite its earlier report.
func TestSentinelRerunReplacesEveryReport(t *testing.T) {
	text, err := os.ReadFile("../.github/workflows/sentinel.yml")
	require.NoError(t, err)
	type step struct {
		If   string
		With struct {
			Name      string
			Overwrite bool
		}
	}
	var workflow struct {
		Jobs map[string]struct {
			Needs []string
			Steps []step
		}
	}
	require.NoError(t, yaml.Unmarshal(text, &workflow))
	require.NotEmpty(t, workflow.Jobs["issue"].Needs)
	for _, job := range workflow.Jobs["issue"].Needs {
		assert.True(t, slices.ContainsFunc(workflow.Jobs[job].Steps, func(s step) bool {
			return strings.HasPrefix(s.With.Name, "report-") && s.If == "always()" && s.With.Overwrite
		}), "job %s does not always overwrite its report", job)
	}
}

// actionStep is a step of a workflow that runs an action.
type actionStep struct {
	Uses string
	With map[string]any
	file string
}

// actionSteps returns the uses of other repositories' actions and workflows, in our workflows and in the examples.
func actionSteps(t *testing.T) []actionStep {
	t.Helper()
	ours, _ := filepath.Glob("../.github/workflows/*.y*ml")
	examples, _ := filepath.Glob("../examples/*/.github/workflows/*.y*ml")

	var steps []actionStep
	for _, path := range slices.Concat(ours, examples) {
		text, err := os.ReadFile(path)
		require.NoError(t, err)

		var workflow struct {
			Jobs map[string]struct {
				Uses  string
				Steps []actionStep
			}
		}
		require.NoError(t, yaml.Unmarshal(text, &workflow))

		for _, job := range workflow.Jobs {
			for _, step := range append(job.Steps, actionStep{Uses: job.Uses}) {
				if step.Uses != "" && !strings.HasPrefix(step.Uses, "./") {
					step.file = path
					steps = append(steps, step)
				}
			}
		}
	}
	require.NotEmpty(t, steps)
	return steps
}

// Anyone who can move the tag of an unpinned action could read the signing key, or push to the repository.
func TestEachActionIsPinnedToOneCommit(t *testing.T) {
	commits := map[string]string{}
	for _, step := range actionSteps(t) {
		action, commit, _ := strings.Cut(step.Uses, "@")
		assert.Regexp(t, `^[0-9a-f]{40}$`, commit, "%s in %s", action, step.file)
		if previous, seen := commits[action]; seen {
			assert.Equal(t, previous, commit, "%s in %s", action, step.file)
		}
		commits[action] = commit
	}
}

// The version in go.mod is only the minimum, and may have known vulnerabilities.
func TestWorkflowsUseThePreferredGo(t *testing.T) {
	require.FileExists(t, "../ci/go-version")
	for _, step := range actionSteps(t) {
		if strings.HasPrefix(step.Uses, "actions/setup-go@") {
			assert.Equal(t, "ci/go-version", step.With["go-version-file"], step.file)
			assert.NotContains(t, step.With, "go-version", step.file)
		}
	}
}

// GitHub writes a key only once, so jobs that share one would keep only the files of the first.
func TestNoTwoJobsShareACacheKey(t *testing.T) {
	files := map[any]string{}
	for _, step := range actionSteps(t) {
		if strings.HasPrefix(step.Uses, "actions/cache@") {
			assert.NotContains(t, files, step.With["key"], step.file)
			files[step.With["key"]] = step.file
		}
	}
	assert.Subset(t, slices.Collect(maps.Values(files)),
		[]string{"../.github/workflows/sentinel.yml", "../.github/workflows/release.yml"})
}

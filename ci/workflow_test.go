package ci

import (
	"fmt"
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

// Actions must be pinned by commit. Otherwise anyone who can move an action's tag could read the signing key.
func TestJobsWithSecretsPinTheirActions(t *testing.T) {
	ours, _ := filepath.Glob("../.github/workflows/*.yml")
	examples, _ := filepath.Glob("../examples/*/.github/workflows/*.yml")

	checked := 0
	for _, path := range slices.Concat(ours, examples) {
		text, err := os.ReadFile(path)
		require.NoError(t, err)

		var workflow struct {
			Jobs map[string]struct {
				Env   map[string]any
				Steps []map[string]any
			}
		}
		require.NoError(t, yaml.Unmarshal(text, &workflow))

		for name, job := range workflow.Jobs {
			for _, step := range job.Steps {
				if action, isAction := step["uses"]; isAction && strings.Contains(fmt.Sprint(job), "secrets.") {
					assert.Regexp(t, `@[0-9a-f]{40}$`, action, "job %s of %s", name, path)
					checked++
				}
			}
		}
	}
	assert.Positive(t, checked)
}

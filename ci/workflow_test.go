package ci

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/goccy/go-yaml"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// Artifacts outlive "Re-run failed jobs", and sentinel-issue keeps the issue open while any report has a failure.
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

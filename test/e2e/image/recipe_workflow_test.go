// This file runs the weekly GitHub Actions workflow of examples/graviton locally, for TestGravitonExample.

package image

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/goccy/go-yaml"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/recipe"
	"observer-patch/test/framework"
	"observer-patch/test/framework/clitest"
)

const workflowFile = ".github/workflows/weekly.yml"

// week is one run of the example's workflow.
type week struct {
	// steps maps the ID of each step that ran to its result.
	steps map[string]clitest.Result
	// failed is the ID of the first step that failed. It is empty if the job succeeded.
	failed string
	// uploaded maps the names of the uploaded files to their contents.
	uploaded map[string]string
}

// runWorkflow runs the workflow's steps that have an ID. As on GitHub, only the tool's cache is kept between runs.
func (e *example) runWorkflow(t *testing.T) week {
	var workflow struct {
		Env  map[string]string
		Jobs map[string]struct {
			Steps []struct {
				ID, If, Run string
				Env         map[string]string
				With        struct{ Path string }
			}
		}
	}
	require.NoError(t, yaml.Unmarshal([]byte(clitest.ReadFile(t, workflowFile)), &workflow))

	temp := t.TempDir()
	addedPath, outputs := clitest.TempFile(t, "path", ""), clitest.TempFile(t, "outputs", "")
	framework.Exec(t, "git", "clean", "-fdX")

	// Both jobs share one directory here.
	w := week{steps: map[string]clitest.Result{}}
	first := workflow.Jobs["test"].Steps
	for i, step := range append(first, workflow.Jobs["release"].Steps...) {
		if i == len(first) && w.failed != "" {
			break // the second job needs the first
		}
		runs := map[string]bool{"": w.failed == "", "${{ failure() }}": w.failed != "", "${{ !cancelled() }}": true}[step.If]
		if runs && step.With.Path != "" && w.failed == "smoke" {
			w.uploaded = clitest.Contents(t, strings.ReplaceAll(step.With.Path, "${{ runner.temp }}", temp))
		}
		_, hasRun := w.steps[step.ID]
		if step.ID == "" || step.ID == "smoke" && !e.runsSmoke || !runs || hasRun {
			continue
		}

		secrets := strings.NewReplacer("${{ secrets.SIGNING_KEY }}", clitest.ReadFile(t, e.key),
			"${{ needs.test.outputs.lock }}", strings.TrimPrefix(clitest.ReadFile(t, outputs), "lock="))
		cmd := exec.CommandContext(t.Context(), "bash", "-e", "-o", "pipefail", "-c", step.Run)
		cmd.Env = append(os.Environ(),
			"RUNNER_TEMP="+temp,
			"GITHUB_PATH="+addedPath,
			"GITHUB_OUTPUT="+outputs,
			"GITHUB_STEP_SUMMARY="+filepath.Join(temp, "summary"),
			"PATH="+strings.ReplaceAll(clitest.ReadFile(t, addedPath), "\n", ":")+os.Getenv("PATH"))
		for _, variables := range []map[string]string{workflow.Env, step.Env} {
			for name, value := range variables {
				cmd.Env = append(cmd.Env, name+"="+secrets.Replace(value))
			}
		}

		hasKey := strings.Contains(strings.Join(cmd.Env, " "), clitest.ReadFile(t, e.key))
		require.Equal(t, step.ID == "publish", hasKey, "only one step gets the key")
		require.NoFileExists(t, filepath.Join(temp, "key"))

		w.steps[step.ID] = outcomeOf(t, cmd)
		if w.failed == "" && w.steps[step.ID].Code != exit.Done {
			w.failed = step.ID
		}
	}
	return w
}

// requireSuccess requires that the job succeeded, and returns the result of the step that publishes the image.
func (w week) requireSuccess(t *testing.T) recipe.Result {
	t.Helper()
	require.Empty(t, w.failed, w.steps[w.failed])
	require.Contains(t, w.steps, "sentinel")

	committed := framework.Exec(t, "git", "show", "origin/main:observer-patch.lock")
	require.Equal(t, clitest.ReadFile(t, "observer-patch.lock"), committed)

	result := outputOf[recipe.Result](t, w.steps["publish"])
	require.NotEqual(t, recipe.Compiled, result.Jars.Action, "the step with the signing key must not compile")
	return result
}

// requireOneFinding requires that the job failed because of exactly one finding, and returns that finding.
func (w week) requireOneFinding(t *testing.T) recipe.Finding {
	t.Helper()
	require.Equal(t, "sentinel", w.failed, w.steps[w.failed])

	var news []recipe.Finding
	for _, finding := range outputOf[[]recipe.Finding](t, w.steps["sentinel"]) {
		if finding.NeedsAction {
			news = append(news, finding)
		}
	}
	require.Len(t, news, 1)
	return news[0]
}

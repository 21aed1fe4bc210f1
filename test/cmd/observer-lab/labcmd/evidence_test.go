package labcmd_test

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	observerpatch "observer-patch"
	"observer-patch/internal/cli"
	"observer-patch/internal/upstream/release"
	"observer-patch/test/cmd/observer-lab/labcmd"
	"observer-patch/test/evidence"
	"observer-patch/test/evidence/inventory"
	"observer-patch/test/robustness/scenario"
)

func runLab(t *testing.T, args ...string) (code int, stdout, stderr string) {
	var out, errs bytes.Buffer
	code = labcmd.Run(t.Context(), &cli.Env{Out: &out, Err: &errs, Data: observerpatch.Data()}, args)
	return code, out.String(), errs.String()
}

// storeStaleRun stores a run with jars that no lock has, and its pages.
func storeStaleRun(t *testing.T, dir string) evidence.Run {
	s, err := scenario.Find("S1")
	require.NoError(t, err)
	p := s.NewPlan("4.1.0", release.KRaft)
	p.Jars = map[string]string{"kafka.jar": "aa"}
	rec, err := evidence.Record(filepath.Join(t.TempDir(), "events"), p)
	require.NoError(t, err)
	require.NoError(t, rec.Close())
	run, err := evidence.Store(dir, rec.History())
	require.NoError(t, err)
	code, _, stderr := runLab(t, "recheck", "--rewrite", dir)
	require.Zero(t, code, stderr)
	return run
}

func TestOnlyFreshRejectsAStaleRun(t *testing.T) {
	dir := t.TempDir()
	storeStaleRun(t, dir)
	code, _, stderr := runLab(t, "recheck", dir)
	require.Zero(t, code, stderr)

	code, stdout, _ := runLab(t, "recheck", "--fresh", dir, "-o", "json")
	assert.Equal(t, 1, code)
	var tasks []inventory.Task
	require.NoError(t, json.Unmarshal([]byte(stdout), &tasks))
	assert.Contains(t, tasks, inventory.Task{
		What:    "the fault matrix on 4.1.0-kraft",
		Why:     "1 of 1 runs: " + string(evidence.PatchChanged),
		Command: "make lab",
	})
}

func TestRecheckRejectsEditsUntilTheyAreRewritten(t *testing.T) {
	dir := t.TempDir()
	run := storeStaleRun(t, dir)
	rejectsThenRepairs := func(message string) {
		t.Helper()
		code, _, stderr := runLab(t, "recheck", dir)
		assert.Equal(t, 1, code)
		assert.Contains(t, stderr, message)
		code, _, stderr = runLab(t, "recheck", "--rewrite", dir)
		assert.Zero(t, code, stderr)
		code, _, stderr = runLab(t, "recheck", dir)
		assert.Zero(t, code, stderr)
	}

	run.Outcome.Verdict = scenario.Pass
	require.NoError(t, run.Write())
	rejectsThenRepairs("do not match their events")

	require.NoError(t, os.WriteFile(filepath.Join(dir, "4.1.0.md"), []byte("pass"), 0o644))
	rejectsThenRepairs("4.1.0.md does not match")
}

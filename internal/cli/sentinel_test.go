package cli_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	observerpatch "observer-patch"
	"observer-patch/internal/cli/exit"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/internal/sentinel"
)

func readReport(t *testing.T, dir string) sentinel.Report {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(dir, "report.json"))
	require.NoError(t, err)
	var r sentinel.Report
	require.NoError(t, json.Unmarshal(text, &r))
	return r
}

// The whole matrix through check and generate; each shard has its part of it.
func TestSentinelFullMatrix(t *testing.T) {
	out := t.TempDir()
	mustRun(t, "sentinel", "--steps", "check,generate", "--out", out)
	r := readReport(t, out)
	assert.Equal(t, sentinel.Passed, r.Worst)
	assert.Greater(t, len(r.Targets), 60)
	for _, target := range r.Targets {
		assert.Len(t, target.Diff, 64, target.Target)
	}
	// The digests are deterministic.
	again := t.TempDir()
	mustRun(t, "sentinel", "--steps", "generate", "--shard", "2/5", "--out", again)
	part := readReport(t, again)
	assert.Len(t, part.Targets, (len(r.Targets)+3)/5)
	for i, target := range part.Targets {
		assert.Equal(t, r.Targets[5*i+1].Diff, target.Diff, target.Target)
	}
}

// For an anchor that fails on 4.3.1, explain shows the last matching release and the change.
func TestExplainShowsUpstreamsChange(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, observerpatch.Data()))
	const file = "anchors/PartitionReassignmentReplicas.yaml"
	text, err := os.ReadFile(filepath.Join(dir, file))
	require.NoError(t, err)
	before := strings.NewReplacer(`">=3.8 <4.3"`, `">=3.8"`, `">=4.3"`, `">=99"`).Replace(string(text))
	require.NoError(t, os.WriteFile(filepath.Join(dir, file), []byte(before), 0o644))
	args := []string{"anchors", "explain", "--data", dir, "--version", "4.3.1"}
	out := mustRun(t, args...)
	assert.Contains(t, out,
		"hook reassignment: metadata/src/main/java/org/apache/kafka/controller/PartitionReassignmentReplicas.java: ")
	assert.Regexp(t, `last found in 4\.2\.\d+, in: `, out)
	assert.Contains(t, out, "\n-")
	assert.Contains(t, out, "\n+")

	var drifts []sentinel.Drift
	require.NoError(t, json.Unmarshal([]byte(mustRun(t, append(args, "-o", "json")...)), &drifts))
	require.Len(t, drifts, 1)
	assert.Regexp(t, `^4\.2\.\d+$`, drifts[0].LastGood)

	code, _, errs := runCLI(t, t.Context(), "sentinel", "--data", dir, "--version", "4.3.1", "--steps", "check",
		"--out", t.TempDir())
	assert.Equal(t, exit.Drift, code)
	assert.Contains(t, errs, "the patch does not apply to 1")
	assert.Equal(t, "every anchor of 4.1.0 matches exactly once\n", mustRun(t, "anchors", "explain", "--version", "4.1.0"))
}

// Real builds of the Java hooks alone. The lock says that the same diff gave other jars.
func TestSentinelOutputsLockMismatch(t *testing.T) {
	dir := t.TempDir()
	out := t.TempDir()
	require.NoError(t, os.CopyFS(dir, observerpatch.Data()))
	require.NoError(t, os.RemoveAll(filepath.Join(dir, "patches", "core")))
	anchors, err := filepath.Glob(filepath.Join(dir, "anchors", "*.yaml"))
	require.NoError(t, err)
	for _, name := range anchors {
		text, err := os.ReadFile(name)
		require.NoError(t, err)
		if strings.Contains(string(text), ".scala\n") {
			require.NoError(t, os.Remove(name))
		}
	}
	lock := filepath.Join(dir, "outputs.lock")
	mustRun(t, "build", "4.1.0", "--data", dir, "--out", out, "--update-outputs-lock", lock)
	locked, err := bundle.ReadOutputs(os.DirFS(dir))
	require.NoError(t, err)
	// The results of other JDKs are still those of the whole patch, which changes two jars.
	results := locked.Targets["4.1.0-kraft"]
	built := slices.IndexFunc(results, func(l bundle.LockedOutput) bool { return len(l.Jars) == 1 })
	require.NotEqual(t, -1, built)
	jars := results[built].Jars
	for name := range jars {
		jars[name] = strings.Repeat("0", 64)
	}
	require.NoError(t, locked.Write(lock))
	code, _, errs := runCLI(t, t.Context(), "sentinel", "--data", dir, "--version", "4.1.0", "--out", out)
	assert.Equal(t, exit.Proof, code, errs)
	r := readReport(t, out).Targets[0]
	proof, ok := r.Step(sentinel.Proof)
	require.True(t, ok)
	assert.Equal(t, sentinel.Passed, proof.Status)
	assert.NotEmpty(t, r.Level)
	compared, ok := r.Step(sentinel.Outputs)
	require.True(t, ok)
	assert.Equal(t, sentinel.Unproven, compared.Status)
	assert.Contains(t, compared.Detail, "the same diff produced jars that differ")
}

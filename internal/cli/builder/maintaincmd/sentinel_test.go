package maintaincmd_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/internal/sentinel"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework/clitest"
	"observer-patch/test/framework/maventest"
	"observer-patch/test/framework/tier"
)

// The sentinel command checks that the patch still applies to, and builds on, each supported Kafka version.

func readReport(t *testing.T, dir string) sentinel.Report {
	t.Helper()
	var report sentinel.Report
	require.NoError(t, json.Unmarshal([]byte(clitest.ReadFile(t, dir, "report.json")), &report))
	return report
}

// Runs the check and generate steps on every supported target, and checks that --shard selects a subset.
func TestSentinelFullMatrix(t *testing.T) {
	tier.Shard(t, "sentinel")
	t.Parallel()
	out := t.TempDir()
	clitest.MustRun(t, "sentinel", "--until", "generate", "--out", out)
	whole := readReport(t, out)
	assert.Equal(t, sentinel.Passed, whole.Worst)
	assert.Len(t, whole.Targets, len(versions.Profiles)*len(maventest.Targets(t, "all")))
	for _, target := range whole.Targets {
		assert.Len(t, target.Diff, 64, target.Target)
	}

	// The second of five shards gets the targets at index 1, 6, 11 and so on. Their diffs must have the same SHA-256.
	out = t.TempDir()
	clitest.MustRun(t, "sentinel", "--until", "generate", "--shard", "2/5", "--out", out)
	shard := readReport(t, out)
	assert.Len(t, shard.Targets, (len(whole.Targets)+3)/5)
	for i, target := range shard.Targets {
		assert.Equal(t, whole.Targets[5*i+1].Diff, target.Diff, target.Target)
	}
}

// The sentinel must fail if outputs.lock records different jars for the same diff.
func TestSentinelOutputsLockMismatch(t *testing.T) {
	tier.Shard(t, "sentinel")
	t.Parallel()
	data := dataWithJavaHooks(t)
	out := t.TempDir()
	lockFile := filepath.Join(data, "outputs.lock")
	clitest.MustRun(t, "apply", "--no-gradle", "4.1.0", "--profile", "full", "--data", data, "--out", out,
		"--update-outputs-lock", lockFile)
	lock, err := bundle.ReadOutputs(os.DirFS(data))
	require.NoError(t, err)
	// Without the Scala changes, this build does not patch the core jar, unlike the entries for the complete patch.
	locked := lock.Targets["4.1.0-kraft-full"]
	built, found := lo.Find(locked, func(l bundle.LockedOutput) bool { return l.Jars["kafka_2.13-4.1.0.jar"] == "" })
	require.True(t, found)
	for name := range built.Jars {
		built.Jars[name] = strings.Repeat("0", 64)
	}
	require.NoError(t, lock.Write(lockFile))

	result := clitest.Run(t, "sentinel", "--data", data, "--version", "4.1.0", "--profile", "full", "--out", out)
	assert.Equal(t, exit.Integrity, result.Code, result.Stderr)
	target := readReport(t, out).Targets[0]
	assert.NotEmpty(t, target.Level)
	proof, ok := target.Step(sentinel.Verify)
	require.True(t, ok)
	assert.Equal(t, sentinel.Passed, proof.Status)
	outputs, ok := target.Step(sentinel.Outputs)
	require.True(t, ok)
	assert.Equal(t, sentinel.IntegrityFailed, outputs.Status)
	assert.Contains(t, outputs.Detail, "the same diff produced jars that differ")

	relock := clitest.Run(t, "apply", "--no-gradle", "4.1.0", "--profile", "full", "--data", data, "--out", out,
		"--update-outputs-lock", lockFile)
	assert.Equal(t, exit.Integrity, relock.Code, "relocking one target must not hide the difference")
}

// dataWithJavaHooks returns the tool's data without the Scala hooks, which take most of a build's time.
func dataWithJavaHooks(t *testing.T) string {
	t.Helper()
	data := clitest.Data(t)
	require.NoError(t, os.RemoveAll(filepath.Join(data, "patches", "core")))
	require.NoError(t, os.RemoveAll(filepath.Join(data, "patches", "full", "core")))
	anchors := filepath.Join(data, "anchors")
	for name, text := range clitest.Contents(t, anchors) {
		if strings.Contains(text, ".scala\n") {
			require.NoError(t, os.Remove(filepath.Join(anchors, name)))
		}
	}
	return data
}

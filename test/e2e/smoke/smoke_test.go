//go:build cluster

// Package smoke tests the CLI end to end against real clusters. It makes no timing assertions; the lab's scenarios
// do.
package smoke

import (
	"bytes"
	"flag"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	observerpatch "observer-patch"
	"observer-patch/internal/cli"
	"observer-patch/internal/upstream/release"
	"observer-patch/test/cmd/observer-lab/labcmd"
	"observer-patch/test/robustness/check"
	"observer-patch/test/evidence"
	"observer-patch/test/robustness/scenario"
)

var (
	jars    = flag.String("jars", "", "directory with the bundle of the release")
	version = flag.String("release", "4.1.0", "release, with KRaft")
)

func TestKRaft(t *testing.T) {
	bundle := filepath.Join(*jars, *version+"-kraft")
	t.Run("Install", func(t *testing.T) { testInstall(t, *version, bundle) })
	t.Run("Tarball", func(t *testing.T) { testTarball(t, *version, bundle) })
	t.Run("Operate", func(t *testing.T) { testOperations(t, *version, release.KRaft, bundle) })
	t.Run("TwoSites", func(t *testing.T) { testTwoSites(t, *version, bundle) })
	t.Run("Demo", func(t *testing.T) { runDemo(t, *jars) })
	t.Run("Lab", func(t *testing.T) { runLab(t, *version, *jars, "S1") })
}

// runDemo asserts that the demo finds the jars in dist/, completes, and cleans up.
func runDemo(t *testing.T, jars string) {
	temp := t.TempDir()
	dir := t.TempDir()
	t.Setenv("TMPDIR", temp)
	require.NoError(t, os.Symlink(jars, filepath.Join(dir, "dist")))
	t.Chdir(dir)
	out := mustRun(t, "demo")
	t.Log("\n" + out)
	require.Regexp(t, `(?s)Writes continue after .*ISR: 3 4 .*Broker 4 is an observer again.*All \d+ acknowledged `+
		`records are on all 4 brokers`, out)
	left, err := filepath.Glob(filepath.Join(temp, "observer-patch-demo-*"))
	require.NoError(t, err)
	require.Empty(t, left)
}

func TestZooKeeper(t *testing.T) {
	const version = "3.9.2"
	dist := t.TempDir()
	mustRun(t, "build", version, "--out", dist)
	testOperations(t, version, release.ZK, filepath.Join(dist, version+"-both"))
}

// runLab runs and rechecks a scenario, ignoring the demotion deadline.
func runLab(t *testing.T, version, dist, id string) {
	out := t.TempDir()
	env := &cli.Env{Out: t.Output(), Err: t.Output(), Data: observerpatch.Data(), Version: "smoke-test"}
	labcmd.Run(t.Context(), env, []string{"run", id, "--version", version, "--dist", dist, "--out", out})
	runs, err := evidence.Load(out)
	require.NoError(t, err)
	require.Len(t, runs, 1)
	r := runs[0]
	require.NotEmpty(t, r.Plan.Jars, "the cluster ran the jars of the bundle")
	require.NotEqual(t, scenario.Inconclusive, r.Outcome.Verdict, r.Outcome.Reason())
	for _, f := range r.Outcome.Findings {
		require.True(t, !f.Violated() || f.Rule == check.OutOfISR, "%s: %s", f.Rule, f.Detail)
	}
	require.Zero(t, labcmd.Run(t.Context(), env, []string{"recheck", out}))
}

// mustRun runs the CLI, requires success, and returns the output.
func mustRun(t *testing.T, args ...string) string {
	t.Helper()
	code, out := run(t, args...)
	require.Zero(t, code, "observer-patch %v\n%s", args, out)
	return out
}

// run runs the tool and returns its exit code and what it printed.
func run(t *testing.T, args ...string) (int, string) {
	t.Helper()
	var out bytes.Buffer
	code := cli.Run(t.Context(), &cli.Env{Out: &out, Err: &out, Data: observerpatch.Data(), Version: "smoke-test"}, args)
	return code, out.String()
}

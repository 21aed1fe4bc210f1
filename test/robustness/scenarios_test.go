// Package robustness_test tests observer-lab on a real cluster. 'make lab' runs the scenarios themselves.
package robustness_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"observer-patch/test/cmd/observer-lab/labcmd"
	"observer-patch/test/evidence"
	"observer-patch/test/framework"
	"observer-patch/test/framework/clitest"
	"observer-patch/test/framework/tier"
)

// TestLab runs scenario S1 (a leader is killed) with observer-lab, and then rechecks the stored history.
func TestLab(t *testing.T) {
	tier.Shard(t, "failover")
	dist := framework.Dist(t, framework.Version)
	out := t.TempDir()
	env := clitest.Env(t.Output(), t.Output())

	args := []string{"run", "S1", "--version", framework.Version, "--profile", "full", "--dist", dist, "--out", out}
	require.Zero(t, labcmd.Run(t.Context(), env, args))

	runs, err := evidence.Load(out)
	require.NoError(t, err)
	require.Len(t, runs, 1)
	require.NotEmpty(t, runs[0].Plan.Jars, "the cluster ran the jars of the bundle")
	require.Zero(t, labcmd.Run(t.Context(), env, []string{"recheck", out}))
}

// Package bench_test runs the two experiments that are about correctness, without storing evidence.
package bench_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"observer-patch/test/cmd/observer-lab/labcmd"
	"observer-patch/test/framework"
	"observer-patch/test/framework/clitest"
	"observer-patch/test/framework/tier"
)

func TestExperiments(t *testing.T) {
	tier.Long(t)
	for _, name := range []string{"exactly-once", "mirrormaker"} {
		t.Run(name, func(t *testing.T) {
			dist := framework.Dist(t, framework.Release)
			args := []string{"experiment", name, "--version", framework.Release, "--dist", dist, "--out", t.TempDir()}
			require.Zero(t, labcmd.Run(t.Context(), clitest.Env(t.Output(), t.Output()), args))
		})
	}
}

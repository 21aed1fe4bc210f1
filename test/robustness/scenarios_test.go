// Package robustness_test runs the scenarios of the fault matrix under 'go test', without storing evidence.
package robustness_test

import (
	"flag"
	"log/slog"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/upstream/release"
	"observer-patch/test/cmd/observer-lab/labcmd"
	"observer-patch/test/evidence"
	"observer-patch/test/framework"
	"observer-patch/test/framework/clitest"
	"observer-patch/test/framework/tier"
	"observer-patch/test/robustness/lab"
	"observer-patch/test/robustness/scenario"
)

// TestLab runs and rechecks S1 with observer-lab.
func TestLab(t *testing.T) {
	tier.Long(t)
	dist := framework.Dist(t, framework.Release)
	out := t.TempDir()
	env := clitest.Env(t.Output(), t.Output())

	args := []string{"run", "S1", "--version", framework.Release, "--dist", dist, "--out", out}
	require.Zero(t, labcmd.Run(t.Context(), env, args))

	runs, err := evidence.Load(out)
	require.NoError(t, err)
	require.Len(t, runs, 1)
	require.NotEmpty(t, runs[0].Plan.Jars, "the cluster ran the jars of the bundle")
	require.Zero(t, labcmd.Run(t.Context(), env, []string{"recheck", out}))
}

var everyScenario = flag.Bool("every-scenario", false, "run all scenarios, which takes half an hour")

// coreScenarios are those of the original design, and random faults.
var coreScenarios = slices.Concat(scenario.Original, []string{scenario.Soak})

// TestScenarios runs each scenario once, on the first target that it applies to. Their rules include deadlines, so
// nothing else should run on the machine.
func TestScenarios(t *testing.T) {
	tier.Long(t)
	tier.Root(t)
	for _, s := range scenario.All() {
		t.Run(s.ID, func(t *testing.T) {
			tier.Requested(t, *everyScenario || slices.Contains(coreScenarios, s.ID), "make lab")
			p := firstApplicablePlan(t, s)
			p.Seed = 1
			p.Seconds = 60
			requirePass(t, s, p, release.Full)
		})
	}
}

func TestScenariosOnTheMinimalProfile(t *testing.T) {
	tier.Long(t)
	for _, id := range scenario.Original {
		s, err := scenario.Find(id)
		require.NoError(t, err)
		for _, p := range []scenario.Plan{
			s.NewPlan(framework.Release, release.KRaft),
			s.NewPlan(framework.MinimalZooKeeperRelease, release.ZK),
		} {
			t.Run(id+"/"+evidence.Target(p), func(t *testing.T) { requirePass(t, s, p, release.Minimal) })
		}
	}
}

func requirePass(t *testing.T, s scenario.Scenario, p scenario.Plan, profile release.Profile) {
	p.Profile = profile
	opt := lab.Options{
		Launcher: framework.PatchedWith(t, p.Release, profile),
		Out:      t.TempDir(),
		Log:      slog.New(slog.NewTextHandler(t.Output(), nil)),
	}
	if p.Next != "" {
		opt.Next = framework.Patched(t, p.Next).Patched
	}

	run, err := lab.Run(t.Context(), s, p, opt)
	require.NoError(t, err)
	require.Equal(t, scenario.Pass, run.Outcome.Verdict, run.Outcome.Reason())
}

func firstApplicablePlan(t *testing.T, s scenario.Scenario) scenario.Plan {
	for _, p := range []scenario.Plan{
		s.NewPlan(framework.Release, release.KRaft),
		s.NewPlan(framework.ZooKeeperRelease, release.ZK),
		s.NewPlan(framework.ZooKeeperRelease, release.KRaft),
	} {
		if s.WhyNot(p) == "" {
			return p
		}
	}
	require.FailNow(t, "the scenario applies to none of the releases that the tests build")
	return scenario.Plan{}
}

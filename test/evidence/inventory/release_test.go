package inventory

import (
	"strings"
	"testing"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"

	"observer-patch/internal/upstream/release"
	"observer-patch/test/bench/experiment"
	"observer-patch/test/evidence"
	"observer-patch/test/framework/maventest"
	"observer-patch/test/robustness/scenario"
)

// completeInventory returns made-up results that suffice for a release.
func completeInventory() *Inventory {
	inv := &Inventory{
		Current: locking(evidence.Patch{Jars: someJars}),
		Suites: []Suite{
			{Suite: evidence.Mutation{Results: []evidence.MutantResult{{Outcome: evidence.Killed}}}},
			{Suite: evidence.Throughput{Restarts: evidence.MinRestarts, Results: []evidence.ThroughputResult{{}}}},
			{Suite: evidence.UpstreamTests{Complete: true, Modules: []evidence.UpstreamModule{{}}}},
		},
	}
	for _, target := range strings.Fields(matrixTargets) {
		version, mode, _ := strings.Cut(target, "-")
		mode, profile, _ := strings.Cut(mode, "-")
		for _, s := range scenario.All() {
			run := evidence.Run{Plan: s.NewPlan(version, release.Mode(mode))}
			run.Plan.Profile = release.Profile(profile)
			run.Outcome.Verdict = scenario.Pass
			if s.ID == scenario.Soak {
				run.Outcome.Measurements = []scenario.Measurement{{Name: scenario.SoakDuration, MS: minSoakMinutes * 60_000}}
			}
			inv.Runs = append(inv.Runs, Run{Run: run})
		}
	}
	for _, e := range experiment.All {
		inv.Experiments = append(inv.Experiments, experiment.Result{Experiment: e})
	}
	return inv
}

func TestReleaseTasks(t *testing.T) {
	for _, tc := range []struct {
		name   string
		change func(*Inventory)
		want   []string
	}{
		{name: "everything is fresh", change: func(*Inventory) {}},
		{
			name:   "a missed target is published, not repeated",
			change: func(inv *Inventory) { inv.Experiments[0].Report.Targets = []experiment.Claim{{Holds: false}} },
		},
		{
			name:   "a target is locked only for another JDK",
			change: func(inv *Inventory) { inv.Current.Outputs.Targets["4.1.0-kraft"][0].JDK = 21 },
			want:   []string{"make relock"},
		},
		{
			name:   "a stale run",
			change: func(inv *Inventory) { inv.Runs[0].Staleness = evidence.PatchChanged },
			want:   []string{"make lab"},
		},
		{
			name:   "a scenario that has not run",
			change: func(inv *Inventory) { inv.Runs = inv.Runs[1:] },
			want:   []string{"make lab"},
		},
		{
			name:   "a whole target is deleted",
			change: func(inv *Inventory) { inv.Runs = inv.Runs[len(scenario.All()):] },
			want:   []string{"make lab"},
		},
		{
			name: "a short soak",
			change: func(inv *Inventory) {
				for _, soak := range inv.Runs.OfScenario(scenario.Soak) {
					soak.Outcome.Measurements[0].MS /= 2
				}
			},
			want: []string{"make soak"},
		},
		{
			name:   "a run has failed",
			change: func(inv *Inventory) { inv.Runs[0].Outcome.Verdict = scenario.Fail },
			want:   []string{fixTheCause},
		},
		{
			name:   "a run is inconclusive",
			change: func(inv *Inventory) { inv.Runs[0].Outcome.Verdict = scenario.Inconclusive },
			want:   []string{fixTheCause},
		},
		{
			name:   "an experiment has broken an invariant",
			change: func(inv *Inventory) { inv.Experiments[0].Report.Invariants = []experiment.Claim{{Holds: false}} },
			want:   []string{fixTheCause},
		},
		{
			name: "a stale seed of the soak",
			change: func(inv *Inventory) {
				soak := inv.Runs.OfScenario(scenario.Soak)[0]
				soak.Plan.Seed = 2
				soak.Staleness = evidence.SettingsChanged
				inv.Runs = append(inv.Runs, soak)
			},
			want: []string{"make soak VERSION=4.1.0"},
		},
		{
			name: "a missing and a stale experiment",
			change: func(inv *Inventory) {
				inv.Experiments = inv.Experiments[1:]
				inv.Experiments[0].Staleness = evidence.PatchChanged
			},
			want: []string{"make experiment NAME=" + experiment.All[0].Name, "make experiment NAME=" + experiment.All[1].Name},
		},
		{
			name: "a missing and a stale suite",
			change: func(inv *Inventory) {
				inv.Suites = inv.Suites[1:]
				inv.Suites[0].Staleness = evidence.PatchChanged
			},
			want: []string{"make mutation", "make throughput"},
		},
		{
			name: "suites without results",
			change: func(inv *Inventory) {
				inv.Suites[0].Suite = evidence.Mutation{}
				inv.Suites[1].Suite = evidence.Throughput{}
				inv.Suites[2].Suite = evidence.UpstreamTests{Complete: true}
			},
			want: []string{"make mutation", "make throughput", "make upstream-tests"},
		},
		{
			name: "an interrupted measurement of throughput",
			change: func(inv *Inventory) {
				inv.Suites[1].Suite = evidence.Throughput{Restarts: 2, Results: []evidence.ThroughputResult{{}}}
			},
			want: []string{"make throughput"},
		},
		{
			name: "a mutant that has not run, and a part of upstream's tests",
			change: func(inv *Inventory) {
				inv.Suites[0].Suite = evidence.Mutation{Results: []evidence.MutantResult{{Outcome: evidence.NotRun}}}
				inv.Suites[2].Suite = evidence.UpstreamTests{Complete: false, Modules: []evidence.UpstreamModule{{}}}
			},
			want: []string{"make mutation", "make upstream-tests"},
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			inv := completeInventory()
			tc.change(inv)
			tasks := inv.ReleaseTasks([]release.Target{maventest.Target(t, "4.1.0")})
			assert.ElementsMatch(t, tc.want, lo.Map(tasks, func(task Task, _ int) string { return task.Command }))
		})
	}
}

package inventory

import (
	"fmt"
	"slices"
	"strings"

	"github.com/samber/lo"

	"observer-patch/internal/upstream/versions"
	"observer-patch/test/evidence"
	"observer-patch/test/robustness/scenario"
)

// This file defines the test results (the evidence) that are required to release this project. 'make evidence' records
// them, and 'observer-lab recheck --fresh' checks them.

// ReleaseJDK is the major version of the JDK for which outputs.lock must contain every required target.
const ReleaseJDK = 17

// lockTarget is the make target that adds the missing entries to outputs.lock.
const lockTarget = "evidence-lock"

// UpstreamVersions are the Kafka versions whose own tests must pass.
var UpstreamVersions = []string{"3.9.2", "4.1.0"}

// patchedModules lists the modules that the patch changes in [UpstreamVersions].
var patchedModules = []string{"storage", "metadata", "core"}

// UpstreamRuns returns the runs of upstream's tests that a release requires.
func UpstreamRuns() (runs []evidence.UpstreamRun) {
	for _, profile := range versions.Profiles {
		for _, version := range UpstreamVersions {
			for _, module := range patchedModules {
				runs = append(runs, evidence.UpstreamRun{Release: version, Profile: profile, Module: module})
			}
		}
	}
	return runs
}

// requiredSuites are the long tests whose results a release requires.
var requiredSuites = []evidence.Suite{evidence.Mutation{}, evidence.UpstreamTests{}}

// Part is a group of required runs. 'make evidence-NAME' records it.
type Part struct {
	Name  string
	Plans []scenario.Plan
}

func (p Part) makeTarget() string { return "evidence-" + p.Name }

// Parts returns the runs that a release requires.
func Parts() []Part {
	matrix := column("4.1.0", versions.KRaft, versions.Full)
	minimal := slices.Concat(
		column("4.1.0", versions.KRaft, versions.Minimal),
		column("3.7.1", versions.ZK, versions.Minimal),
	)
	zooKeeper := lo.Filter(column("3.9.2", versions.ZK, versions.Full), func(p scenario.Plan, _ int) bool {
		return slices.Contains(scenario.Basic, p.Scenario)
	})

	return []Part{
		{Name: "minimal", Plans: minimal},
		{Name: "watch", Plans: longer(minimal, scenario.WatchSoak)},
		{Name: "matrix", Plans: matrix},
		{Name: "zookeeper", Plans: zooKeeper},
		{Name: "soak", Plans: longer(matrix, scenario.Soak)},
	}
}

// longer returns two runs of five minutes of a scenario with random faults. The given column already includes a run of
// one minute with seed 1, so these use other seeds.
func longer(column []scenario.Plan, id string) (plans []scenario.Plan) {
	p, _ := lo.Find(column, func(p scenario.Plan) bool { return p.Scenario == id })
	for _, seed := range []uint64{2, 3} {
		p.Seed = seed
		p.Seconds = 300
		plans = append(plans, p)
	}
	return plans
}

// MakeTargets returns the make targets that record the required evidence, in the order in which to run them.
func MakeTargets() []string {
	return slices.Concat(
		[]string{lockTarget},
		lo.Map(Parts(), func(p Part, _ int) string { return p.makeTarget() }),
		lo.Map(requiredSuites, func(s evidence.Suite, _ int) string { return s.Name() }),
	)
}

// Plans returns the runs of a [Part], or of any column of the fault matrix, such as "3.9.2-zk-full" or
// "3.7.1-zk-minimal".
func Plans(name string) ([]scenario.Plan, error) {
	var partNames []string
	for _, part := range Parts() {
		if part.Name == name {
			return part.Plans, nil
		}
		partNames = append(partNames, part.Name)
	}

	for _, mode := range []versions.Mode{versions.KRaft, versions.ZK} {
		for _, profile := range versions.Profiles {
			if version, found := strings.CutSuffix(name, "-"+string(mode)+"-"+string(profile)); found {
				return column(version, mode, profile), nil
			}
		}
	}
	return nil, fmt.Errorf("unknown part %q: expected %s, or a column of the fault matrix such as 3.9.2-zk-full",
		name, strings.Join(partNames, ", "))
}

// column returns one column of the fault matrix: a plan for each scenario that applies to the given Kafka version, mode
// and profile.
func column(version string, mode versions.Mode, profile versions.Profile) []scenario.Plan {
	return lo.FilterMap(scenario.All(), func(s scenario.Scenario, _ int) (scenario.Plan, bool) {
		p := s.NewPlan(version, mode)
		p.Profile = profile
		p.Seed = 1
		p.Seconds = 60
		return p, s.WhyNot(p) == ""
	})
}

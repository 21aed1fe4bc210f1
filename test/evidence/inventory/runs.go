package inventory

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/samber/lo"

	"observer-patch/test/evidence"
	"observer-patch/test/evidence/worktree"
	"observer-patch/test/framework/report"
	"observer-patch/test/robustness/check"
	"observer-patch/test/robustness/scenario"
)

// Run is a stored run of a scenario.
type Run struct {
	evidence.Run
	Staleness evidence.Staleness
}

func (r Run) target() string { return evidence.Target(r.Plan) }

func (r Run) passed() bool { return r.Outcome.Verdict == scenario.Pass }

func (r Run) stale() bool { return r.Staleness != evidence.Fresh }

func (r Run) origin() evidence.Origin {
	day, _, _ := strings.Cut(r.Plan.Date, " ")
	return evidence.Origin{Date: day, Commit: worktree.Commit(r.Plan.Commit)}
}

func (r Run) version() string { return r.Plan.Release }

// link returns a link from the root to the run's section, e.g. "4.1.0.md#s17-kraft".
func (r Run) link(text string) string {
	section := strings.ToLower(evidence.Name(r.Plan)) + "-" + evidence.Variant(r.Plan)
	return report.Link(text, r.Plan.Release+".md#"+section)
}

// title returns a link to the run, with a text such as "S17 on 4.1.0-kraft-full".
func (r Run) title() string { return r.link(evidence.Name(r.Plan) + " on " + r.target()) }

// Duration returns the named measurement, or 0.
func (r Run) Duration(name string) time.Duration {
	for _, m := range r.Outcome.Measurements {
		if m.Name == name {
			return time.Duration(m.MS * float64(time.Millisecond))
		}
	}
	return 0
}

// findings returns the results of checking the scenario's rules and preconditions.
func (r Run) findings() []check.Finding {
	return slices.Concat(r.Outcome.Findings, r.Outcome.Preconditions)
}

// figure formats the measurement with the given name. If there is none, it returns the detail of the first finding
// whose rule begins with name, or "" if there is no such finding.
func (r Run) figure(name string) string {
	if d := r.Duration(name); d > 0 {
		return fmt.Sprintf("%.1f s", d.Seconds())
	}
	for _, f := range r.findings() {
		if strings.HasPrefix(f.Rule, name) {
			return f.Detail
		}
	}
	return ""
}

// Runs is a list of runs.
type Runs []Run

// OfScenario returns the runs of the scenario with this ID.
func (runs Runs) OfScenario(id string) Runs {
	return lo.Filter(runs, func(r Run, _ int) bool { return r.Plan.Scenario == id })
}

// OfTarget returns the runs of a target, such as "4.1.0-kraft-full".
func (runs Runs) OfTarget(target string) Runs {
	return lo.Filter(runs, func(r Run, _ int) bool { return r.target() == target })
}

func (runs Runs) targets() []string {
	return slices.Sorted(maps.Keys(lo.GroupBy(runs, Run.target)))
}

// Passed counts the runs that passed.
func (runs Runs) Passed() int { return lo.CountBy(runs, Run.passed) }

// Staleness returns the staleness of the first stale run, or [evidence.Fresh] if no run is stale.
func (runs Runs) Staleness() evidence.Staleness {
	stale, _ := lo.Find(runs, Run.stale)
	return stale.Staleness
}

// Latest returns the runs of the current patch and settings. If there are none, it returns all runs.
func (runs Runs) Latest() Runs {
	if current := slices.DeleteFunc(slices.Clone(runs), Run.stale); len(current) > 0 {
		return current
	}
	return runs
}

// tally formats the number of passed runs, for example "4 of 5".
func (runs Runs) tally() string { return fmt.Sprintf("%d of %d", runs.Passed(), len(runs)) }

// Minutes returns the whole minutes for which soak runs injected faults.
func (runs Runs) Minutes() int {
	total := lo.SumBy(runs, func(r Run) time.Duration { return r.Duration(scenario.SoakDuration) })
	return int(total.Minutes())
}

// Cycles returns the number of fault cycles in soak runs.
func (runs Runs) Cycles() int { return lo.SumBy(runs, func(r Run) int { return r.Outcome.Cycles }) }

// Violations counts the violations of the given rules of package check.
func (runs Runs) Violations(rules ...string) int {
	total := 0
	for _, r := range runs {
		for _, f := range r.Outcome.Findings {
			if slices.Contains(rules, f.Rule) {
				total += f.Violations
			}
		}
	}
	return total
}

// FalseFailovers counts the broker fencings, leader changes and controller changes that were not caused by an injected
// fault.
func (runs Runs) FalseFailovers() int {
	return runs.Violations(check.FalseFailover, check.FalseElection)
}

// Longest returns the run in which the named measurement is the longest. runs must not be empty.
func (runs Runs) Longest(name string) Run {
	return slices.MaxFunc(runs, func(a, b Run) int { return cmp.Compare(a.Duration(name), b.Duration(name)) })
}

// lacks reports whether scenario s applies to the runs' target but has not been run. runs must be nonempty and belong
// to one target.
func (runs Runs) lacks(s scenario.Scenario) bool {
	target := runs[0].Plan
	p := s.NewPlan(target.Release, target.Mode)
	p.Profile = target.Profile
	return s.WhyNot(p) == "" && len(runs.OfScenario(s.ID)) == 0
}

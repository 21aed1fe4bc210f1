package evidence

import (
	"fmt"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework/report"
)

// UpstreamTests is the result of upstream's own tests on patched jars.
type UpstreamTests struct {
	Patches []Patch          `json:"patches"`
	Modules []UpstreamModule `json:"modules"`
}

// UpstreamRun selects the tests of one Gradle module, and the patched jars on which they run.
type UpstreamRun struct {
	Release string           `json:"release"`
	Profile versions.Profile `json:"profile"`
	Module  string           `json:"module"`
}

func (r UpstreamRun) String() string {
	return fmt.Sprintf("%s on %s (%s)", r.Module, r.Release, r.Profile)
}

// UpstreamModule is the result of an [UpstreamRun].
type UpstreamModule struct {
	UpstreamRun
	Origin
	Classes int `json:"classes"`
	Tests   int `json:"tests"`
	// NotPassed lists the tests that did not pass on the patched jars.
	NotPassed []UpstreamOutcome `json:"not_passed,omitempty"`
	// Broken is true if a test has different outcomes on patched and stock jars, or if a class has no passing test.
	Broken bool `json:"broken"`
}

// UpstreamOutcome is the result of one test.
type UpstreamOutcome struct {
	Class string `json:"class"`
	Test  string `json:"test"`
	// Result is passed, failed, aborted (by an assumption) or skipped (disabled).
	Result string `json:"result"`
}

// Name implements [Suite].
func (UpstreamTests) Name() string { return "upstream-tests" }

// Title implements [Suite].
func (UpstreamTests) Title() string { return "Upstream's own tests" }

// Measured implements [Suite].
func (u UpstreamTests) Measured() []Patch { return u.Patches }

// Origins implements [Suite].
func (u UpstreamTests) Origins() []Origin {
	return lo.Map(u.Modules, func(m UpstreamModule, _ int) Origin { return m.Origin })
}

// Passed reports whether the tests have run, and the patch broke none of them.
func (u UpstreamTests) Passed(run UpstreamRun) bool {
	return slices.ContainsFunc(u.Modules, func(m UpstreamModule) bool { return m.UpstreamRun == run && !m.Broken })
}

// Put adds a result and the patch that it tested. It replaces an earlier result of the same run.
func (u *UpstreamTests) Put(tested Patch, result UpstreamModule) {
	u.Patches = slices.DeleteFunc(u.Patches, func(p Patch) bool { return p.isFor(tested.Release, tested.Profile) })
	u.Patches = append(u.Patches, tested)
	u.Modules = slices.DeleteFunc(u.Modules, func(m UpstreamModule) bool { return m.UpstreamRun == result.UpstreamRun })
	u.Modules = append(u.Modules, result)
}

// Reusable returns the results that need not be recorded again, because they come from a clean commit and their patch
// is still in present.
func (u UpstreamTests) Reusable(present []Patch) UpstreamTests {
	modules := lo.Filter(u.Modules, func(m UpstreamModule, _ int) bool {
		return isUnchanged(u.Patches, present, m.Release, m.Profile) && m.Commit.Clean()
	})
	patches := lo.Filter(u.Patches, func(p Patch, _ int) bool {
		return slices.ContainsFunc(modules, func(m UpstreamModule) bool { return p.isFor(m.Release, m.Profile) })
	})
	return UpstreamTests{Patches: patches, Modules: modules}
}

// Problems implements [Suite].
func (u UpstreamTests) Problems() []string {
	var problems []string
	for _, m := range u.Modules {
		if m.Broken {
			problems = append(problems, "the patch breaks tests of "+m.UpstreamRun.String())
		}
	}
	return problems
}

const upstreamMethod = `Upstream's tests of every file that the patch changes run on patched jars
without observers. A class with a failure also runs on stock jars, where each of its tests must have the same outcome.
The releases share most of their tests, so the rows do not add up to a number of distinct tests.`

func (u UpstreamTests) describe(page *report.Page) {
	page.Text(upstreamMethod)
	table := report.NewTable("release", "profile", "module", "classes", "tests", "passed on patched jars",
		"the patch breaks none", "date (UTC)", "commit")
	var notPassed []string
	for _, m := range u.Modules {
		unbroken := "yes"
		if m.Broken {
			unbroken = "**no**"
		}
		table.Row(m.Release, m.Profile, m.Module, m.Classes, m.Tests, m.Tests-len(m.NotPassed), unbroken, m.Date, m.Commit)
		for _, o := range m.NotPassed {
			notPassed = append(notPassed, fmt.Sprintf("%s (%s) %s %s %s", m.Release, m.Profile, o.Class, o.Test, o.Result))
		}
	}
	page.Table(table)

	if len(notPassed) > 0 {
		page.Text("These did not pass:")
		page.List(notPassed...)
	}
}

package evidence

import (
	"fmt"
	"slices"

	"github.com/samber/lo"

	"observer-patch/test/framework/report"
)

// UpstreamTests is the result of upstream's own tests on patched jars.
type UpstreamTests struct {
	Patches []Patch          `json:"patches"`
	Modules []UpstreamModule `json:"modules"`
}

// UpstreamModule is the result of the tests of one Gradle module in one Kafka version.
type UpstreamModule struct {
	Release string `json:"release"`
	Module  string `json:"module"`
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

// Passed reports whether the tests of a module have run on a Kafka version, and the patch broke none of them.
func (u UpstreamTests) Passed(version, module string) bool {
	return slices.ContainsFunc(u.Modules, func(m UpstreamModule) bool {
		return m.Release == version && m.Module == module && !m.Broken
	})
}

// Put adds the result of a module and the patch that it tested. It replaces an earlier result of that module.
func (u *UpstreamTests) Put(tested Patch, result UpstreamModule) {
	u.Patches = slices.DeleteFunc(u.Patches, func(p Patch) bool { return p.Release == tested.Release })
	u.Patches = append(u.Patches, tested)
	u.Modules = slices.DeleteFunc(u.Modules, func(m UpstreamModule) bool {
		return m.Release == result.Release && m.Module == result.Module
	})
	u.Modules = append(u.Modules, result)
}

// Reusable returns the results that need not be recorded again, because they come from a clean commit and their patch
// is still in present.
func (u UpstreamTests) Reusable(present []Patch) UpstreamTests {
	unchanged := unchangedVersions(u.Patches, present)
	patchOf := lo.KeyBy(present, func(p Patch) string { return p.Release })
	var reusable UpstreamTests
	for _, m := range u.Modules {
		if unchanged[m.Release] && m.Commit.Clean() {
			reusable.Put(patchOf[m.Release], m)
		}
	}
	return reusable
}

// Problems implements [Suite].
func (u UpstreamTests) Problems() []string {
	var problems []string
	for _, m := range u.Modules {
		if m.Broken {
			problems = append(problems, fmt.Sprintf("the patch breaks tests of %s on %s", m.Module, m.Release))
		}
	}
	return problems
}

const upstreamMethod = `Upstream's tests of every file that the patch changes run on patched jars
without observers. A class with a failure also runs on stock jars, where each of its tests must have the same outcome.
The releases share most of their tests, so the rows do not add up to a number of distinct tests.`

func (u UpstreamTests) describe(page *report.Page) {
	page.Text(upstreamMethod)
	table := report.NewTable("release", "module", "classes", "tests", "passed on patched jars", "the patch breaks none",
		"date (UTC)", "commit")
	var notPassed []string
	for _, m := range u.Modules {
		unbroken := "yes"
		if m.Broken {
			unbroken = "**no**"
		}
		table.Row(m.Release, m.Module, m.Classes, m.Tests, m.Tests-len(m.NotPassed), unbroken, m.Date, m.Commit)
		for _, o := range m.NotPassed {
			notPassed = append(notPassed, fmt.Sprintf("%s %s %s %s", m.Release, o.Class, o.Test, o.Result))
		}
	}
	page.Table(table)

	if len(notPassed) > 0 {
		page.Text("These did not pass:")
		page.List(notPassed...)
	}
}

package evidence

import (
	"fmt"

	"observer-patch/test/framework/report"
)

// UpstreamTests is the result of upstream's own tests on patched jars.
type UpstreamTests struct {
	Patches []Patch `json:"patches"`
	Date    string  `json:"date"`
	// Complete is false if the run failed, or covered only some releases or modules.
	Complete bool             `json:"complete"`
	Modules  []UpstreamModule `json:"modules"`
}

// UpstreamModule is the result of one module of one release.
type UpstreamModule struct {
	Release string `json:"release"`
	Module  string `json:"module"`
	Classes int    `json:"classes"`
	Tests   int    `json:"tests"`
	// NotPassed lists the tests that did not pass on the patched jars.
	NotPassed []UpstreamOutcome `json:"not_passed,omitempty"`
	// Broken means that a test has another outcome on stock jars, or that no test of some class passed.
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

// Problems implements [Suite].
func (u UpstreamTests) Problems() []string {
	var problems []string
	if !u.Complete || len(u.Modules) == 0 {
		problems = append(problems, "the run failed, or covers only some releases or modules")
	}
	for _, m := range u.Modules {
		if m.Broken {
			problems = append(problems, fmt.Sprintf("the patch breaks tests of %s on %s", m.Module, m.Release))
		}
	}
	return problems
}

const upstreamMethod = `Run on %s. Upstream's tests of every file that the patch changes run on patched jars
without observers. A class with a failure also runs on stock jars, where each of its tests must have the same outcome.
The releases share most of their tests, so the rows do not add up to a number of distinct tests.`

func (u UpstreamTests) describe(page *report.Page) {
	page.Textf(upstreamMethod, u.Date)
	table := report.NewTable("release", "module", "classes", "tests", "passed on patched jars", "the patch breaks none")
	var notPassed []string
	for _, m := range u.Modules {
		unbroken := "yes"
		if m.Broken {
			unbroken = "**no**"
		}
		table.Row(m.Release, m.Module, m.Classes, m.Tests, m.Tests-len(m.NotPassed), unbroken)
		for _, o := range m.NotPassed {
			notPassed = append(notPassed, fmt.Sprintf("%s %s %s %s", m.Release, o.Class, o.Test, o.Result))
		}
	}
	page.Table(table)

	if !u.Complete {
		page.Text("**The run failed, or covers only some releases or modules.**")
	}
	if len(notPassed) > 0 {
		page.Text("These did not pass:")
		page.List(notPassed...)
	}
}

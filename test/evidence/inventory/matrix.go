package inventory

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/samber/lo"

	"observer-patch/test/evidence"
	"observer-patch/test/framework/report"
	"observer-patch/test/robustness/scenario"
)

// matrix returns the fault matrix, a table of verdicts with a row per scenario and a column per target (such as
// "4.1.0-kraft").
func matrix(runs Runs) *report.Table {
	targets := runs.targets()
	table := report.NewTable(append([]string{"scenario"}, targets...)...)
	for _, s := range scenario.All() {
		row := []any{s.ID + ": " + s.Title}
		for _, target := range targets {
			row = append(row, matrixCell(s, runs.OfTarget(target)))
		}
		table.Row(row...)
	}
	return table
}

// matrixCell formats the verdicts of scenario s among the runs of one target. Runs with the same verdict are combined
// into one link, which points to the first of them.
func matrixCell(s scenario.Scenario, target Runs) string {
	if target.lacks(s) {
		return "not run"
	}
	runs := target.OfScenario(s.ID)
	if len(runs) == 0 {
		return "not applicable"
	}
	var links []string
	for _, same := range lo.PartitionBy(runs, Run.verdict) {
		link := same[0].link(same[0].verdict())
		if len(same) > 1 {
			link += fmt.Sprintf(" (%d runs)", len(same))
		}
		links = append(links, link)
	}
	return strings.Join(links, ", ")
}

// renderVersion renders the page of one Kafka version, with a section for each run.
func renderVersion(version string, runs Runs) string {
	var page report.Page
	page.Heading(1, "Fault injection on Kafka %s", version)
	page.Textf("Generated from the stored runs. The %s explains the verdicts.", report.Link("index", indexFile))
	if stale := lo.CountBy(runs, Run.stale); stale > 0 {
		page.Textf("**%d of %d runs are stale:** %s they ran.", stale, len(runs), runs.Staleness())
	}
	page.Table(matrix(runs))

	// Most runs have the same settings and jars, so each distinct list is printed once.
	var setups [][]string
	for _, s := range scenario.All() {
		for _, r := range runs.OfScenario(s.ID) {
			setup := r.setup()
			index := slices.IndexFunc(setups, func(other []string) bool { return slices.Equal(other, setup) })
			if index < 0 {
				index = len(setups)
				setups = append(setups, setup)
			}
			r.describe(&page, s, index+1)
		}
	}

	page.Heading(2, "Setups")
	page.Text("The broker configuration that affects failover, and the patched jars.")
	for i, setup := range setups {
		page.Heading(3, "Setup %d", i+1)
		page.List(setup...)
	}
	return page.String()
}

func (r Run) setup() []string {
	var items []string
	for _, name := range slices.Sorted(maps.Keys(r.Plan.Settings)) {
		items = append(items, fmt.Sprintf("`%s=%s`", name, r.Plan.Settings[name]))
	}
	return append(items, r.Patch().Describe()...)
}

// describe appends the run's section. setup is the number of its entry under "Setups".
func (r Run) describe(page *report.Page, s scenario.Scenario, setup int) {
	p := r.Plan
	page.Heading(2, "%s (%s%s)", evidence.Name(p), p.Mode, p.Profile.Suffix())
	page.Textf("Verdict: **%s**. Scenario: %s. Expected: %s.", r.verdict(), s.Title, s.Expect)
	page.Textf("%s, commit %s. %d brokers, dedicated controllers: %d, observers %v, replicas `%v`. %s, %s. %s, %s.",
		p.Date, p.Commit, p.Brokers, p.Controllers, p.Observers, p.Assignment, p.Java, p.Machine,
		report.Link(fmt.Sprintf("Setup %d", setup), fmt.Sprintf("#setup-%d", setup)),
		report.Link("events", filepath.ToSlash(evidence.EventsPath("", p))))

	rules := report.NewTable("status", "rule", "detail")
	for _, f := range r.findings() {
		status := string(f.Status)
		if f.Violated() {
			status = "**" + status + "**"
		}
		rules.Row(status, f.Rule, f.Detail)
	}
	page.Table(rules)

	measurements := report.NewTable("measurement", "ms")
	for _, m := range r.Outcome.Measurements {
		measurements.Row(m.Name, fmt.Sprintf("%.0f", m.MS))
	}
	page.Table(measurements)

	for _, note := range r.Outcome.Notes {
		page.Textf("Note: %s.", note)
	}
}

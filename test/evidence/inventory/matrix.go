package inventory

import (
	"cmp"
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

const runsIntroduction = `Each run records a history of writes, metadata samples and faults, and its verdict is computed
from that history alone. The JVMs are newly started and share the CPUs, so latencies are higher than in the
experiments.`

const soakIntroduction = `Random faults against automatic promotion (` + scenario.Soak + `). The totals include runs
that did not pass. Brokers and KRaft controllers are killed, frozen and stopped, and a broker is cut off; ZooKeeper is
only killed. KRaft runs use the recommended failover profile.

- **False failovers** counts the fencings, leader changes and KRaft controller changes that no fault of that node
  explains. They are sampled; in KRaft mode, fencings are also read from the controllers' logs. A broker's pause of less
  than half a session timeout is no fault.
- An **outage** is the time between two acknowledgments in a partition. It includes failure detection, overlapping
  faults and the timeouts of the lab's producer, which does not use the recommended client settings.
- **Recovery** is the time from an ISR shrink to the next acknowledgment or, while a broker is frozen or cut off, to a
  sufficient ISR if that is seen first. It excludes failure detection, and thus a shrink whose leader has a fault
  at that time or just after it. It also excludes a shrink that leaves too few live replicas.
- **Without exclusions** is the longest time from any ISR shrink to the next acknowledgment.`

const legend = `A rule **holds**, is **violated**, or is **not exercised** if the run lacks the situation that it is
about. A run **fails** if a rule is violated. It is **inconclusive** if a precondition was not met or a rule specific to
its scenario was not exercised. Every rule is tested with a corrupted history that it must reject.`

const commands = `make lab TARGETS=%s EVIDENCE=bin/evidence   # repeat a column of this table
bin/observer-lab events evidence/%s   # print a history
bin/observer-lab recheck evidence   # compute every verdict and page again`

// soakTable totals the soak runs (long runs with random faults) of each target.
func soakTable(soak Runs) *report.Table {
	table := report.NewTable("target", "runs passed", "minutes", "cycles", "false failovers", "longest outage",
		"longest recovery", "without exclusions")
	for _, runs := range lo.PartitionBy(soak, Run.target) {
		longest := func(name string) string {
			r := runs.Longest(name)
			return r.link(cmp.Or(r.figure(name), "not measured"))
		}
		table.Row(runs[0].target(), runs.tally(), runs.Minutes(), runs.Cycles(), runs.FalseFailovers(),
			longest(scenario.LongestOutage), longest(scenario.LongestRecovery), longest(scenario.UnfilteredRecovery))
	}
	return table
}

// matrix returns the fault matrix, a table of verdicts with a row per scenario and a column per target (such as
// "4.1.0-kraft-full").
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

// matrixCell formats the verdicts of scenario s among the runs of one target.
func matrixCell(s scenario.Scenario, target Runs) string {
	if target.lacks(s) {
		return "not run"
	}
	runs := target.OfScenario(s.ID)
	if len(runs) == 0 {
		return "not applicable"
	}
	links := lo.Map(runs, func(r Run, _ int) string { return r.link(r.Outcome.Verdict) })
	return strings.Join(links, ", ")
}

// renderVersion renders the page of one Kafka version, with a section for each run.
func renderVersion(version string, runs Runs) string {
	var page report.Page
	page.Heading(1, "Fault injection on Kafka %s", version)
	page.Text(runs.Staleness().Notice())
	page.Text(runsIntroduction)
	page.Table(matrix(runs))
	page.Text(legend)
	page.Text(report.Code("sh", fmt.Sprintf(commands, runs[0].target(), evidence.EventsPath("", runs[0].Plan))))

	if soak := runs.OfScenario(scenario.Soak).Latest(); len(soak) > 0 {
		page.Heading(2, "Soak")
		page.Text(soakIntroduction)
		page.Table(soakTable(soak))
	}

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
	page.Heading(2, "%s (%s)", evidence.Name(p), evidence.Variant(p))
	page.Textf("Verdict: **%s**. Scenario: %s. Expected: %s.", r.Outcome.Verdict, s.Title, s.Expect)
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

package inventory

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/samber/lo"

	"observer-patch/test/bench/experiment"
	"observer-patch/test/evidence"
	"observer-patch/test/framework/report"
	"observer-patch/test/robustness/scenario"
)

const introduction = `Results of experiments and fault injection on real clusters, with all nodes on one machine. Each
run records a history of writes, metadata samples and faults, and its verdict is computed from that history alone. The
fault runs use newly started JVMs that share the CPUs, so their latencies are higher than those of the experiments.

Each result records the patch that it measured. It is labeled **stale** if the patch or the settings under test have
changed since. The label does not reflect changes to the Go code, so also look at the date and the commit.

A release requires [only some of these results](../CONTRIBUTING.md#releasing) to be up to date. The experiments, the
throughput and the other columns of the fault matrix may be older than the release.`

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

const commands = `make evidence                           # everything that a release requires
make scenarios                          # S1 to S8, into bin/scenarios
make lab TARGETS=3.9.2-zk               # any column of the fault matrix
make soak MINUTES=60                    # a longer soak
observer-lab events evidence/4.1.0-kraft/S17.events.zst
observer-lab recheck evidence           # recompute every verdict and page
observer-lab recheck --fresh evidence   # also list what a release still needs`

const resuming = "`make evidence`, `make lab` and `make soak` write to this directory, and skip the runs that are " +
	"already recorded for the present patch and Go code. To repeat those runs elsewhere, add `EVIDENCE=bin/evidence` " +
	"to `make lab` or `make soak`. Afterwards, `make update` regenerates these pages and the figures in the " +
	"documentation. To remove a stale run, delete its events and run `observer-lab recheck --rewrite evidence`."

// renderIndex renders the index page. Every figure on it is computed from the stored results.
func (inv *Inventory) renderIndex() (string, error) {
	var page report.Page
	page.Heading(1, "Evidence")
	page.Text(introduction)
	page.Table(inv.overview())

	page.Heading(2, "Missed targets and failed runs") // the README links here
	problems := inv.problems()
	if len(problems) == 0 {
		page.Text("The stored results have none.")
	}
	page.List(problems...)
	inv.describeReplaced(&page)

	if len(inv.Experiments) > 0 {
		page.Heading(2, "Experiments")
	}
	for _, r := range inv.Experiments {
		page.Text(experimentLink(r))
		page.Text("!" + report.Link(r.Title, experimentFile(r, experiment.PlotFile)))
	}

	guarantees, err := claimsTable(inv.Runs)
	if err != nil {
		return "", err
	}
	page.Heading(2, "Guarantees")
	page.Text(claimsIntroduction)
	page.Table(guarantees)

	page.Heading(2, "Soak")
	page.Text(soakIntroduction)
	page.Table(soakTable(inv.Runs.OfScenario(scenario.Soak)))

	page.Heading(2, "Fault matrix")
	page.Table(matrix(inv.Runs))
	page.Text(legend)

	page.Heading(2, "Reproducing the results")
	page.Text(report.Code("sh", commands))
	page.Text(resuming)
	return page.String(), nil
}

func experimentLink(r experiment.Result) string {
	return report.Link(r.Title, experimentFile(r, experiment.PageFile)) + r.Staleness.Label()
}

// overview lists every result with its state, dates and commits.
func (inv *Inventory) overview() *report.Table {
	table := report.NewTable("result", "patch and settings", "date (UTC)", "commit")
	addRow := func(title string, staleness evidence.Staleness, origins ...evidence.Origin) {
		state := "current"
		if staleness != evidence.Fresh {
			state = "**stale**: " + string(staleness)
		}
		dates := lo.Map(origins, func(o evidence.Origin, _ int) string { return o.Date })
		commits := lo.Map(origins, func(o evidence.Origin, _ int) string { return o.Commit.String() })
		table.Row(title, state, joinDistinct(dates), joinDistinct(commits))
	}

	for _, r := range inv.Experiments {
		addRow(report.Link(r.Title, experimentFile(r, experiment.PageFile)), r.Staleness, r.Data.Origin)
	}
	for _, s := range inv.Suites {
		addRow(report.Link(s.Title(), s.page()), s.Staleness, s.Origins()...)
	}
	for _, target := range inv.Runs.targets() {
		runs := inv.Runs.OfTarget(target)
		link := report.Link("Fault injection on "+target, runs[0].Plan.Release+".md")
		origins := lo.Map(runs, func(r Run, _ int) evidence.Origin { return r.origin() })
		addRow(link+", runs passed: "+runs.tally(), runs.Staleness(), origins...)
	}
	return table
}

func joinDistinct(values []string) string {
	return strings.Join(slices.Sorted(slices.Values(lo.Uniq(values))), ", ")
}

// problems lists the missed targets and violated invariants of the experiments, and the suites and runs that did not
// pass.
func (inv *Inventory) problems() []string {
	var items []string
	for _, r := range inv.Experiments {
		for _, problem := range r.Report.Problems() {
			items = append(items, fmt.Sprintf("%s. %s", experimentLink(r), problem))
		}
	}
	for _, s := range inv.Suites {
		for _, problem := range s.Problems() {
			items = append(items, fmt.Sprintf("%s%s: %s.", report.Link(s.Title(), s.page()), s.Staleness.Label(), problem))
		}
	}
	for _, r := range inv.Runs {
		if !r.passed() {
			items = append(items, fmt.Sprintf("%s. **Verdict: %s.** %s.", r.title(), r.verdict(), r.Outcome.Reason()))
		}
	}
	return items
}

// soakTable totals the soak runs (long runs with random faults) of each target. Stale runs get a separate row, so that
// no total mixes them with up-to-date runs.
func soakTable(soak Runs) *report.Table {
	table := report.NewTable("target", "runs passed", "minutes", "cycles", "false failovers", "longest outage",
		"longest recovery", "without exclusions")
	for _, runs := range lo.PartitionBy(soak, func(r Run) string { return r.target() + r.Staleness.Label() }) {
		longest := func(name string) string {
			r := runs.Longest(name)
			return r.link(cmp.Or(r.figure(name), "not measured"))
		}
		table.Row(runs[0].target(), runs.tally(), runs.Minutes(), runs.Cycles(), runs.FalseFailovers(),
			longest(scenario.LongestOutage), longest(scenario.LongestRecovery), longest(scenario.UnfilteredRecovery))
	}
	return table
}

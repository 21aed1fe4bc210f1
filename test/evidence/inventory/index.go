package inventory

import (
	"fmt"
	"slices"
	"strings"

	"github.com/samber/lo"

	"observer-patch/internal/localkafka"
	"observer-patch/internal/textutil"
	"observer-patch/test/bench/experiment"
	"observer-patch/test/evidence"
	"observer-patch/test/framework/report"
)

const introduction = `These results come from fault injection and experiments on real brokers. All nodes share one
machine, and distances are simulated. The pages are generated from the stored data. Unless a page says otherwise, the
brokers ran with the JVM flags %s.`

const resultsIntroduction = `A release requires [some of these results](../CONTRIBUTING.md#releasing) to be recorded
again. The others can be older than the patch. Each page gives the commit, and the command that repeats the result.`

// renderIndex renders the index page. Every figure on it is computed from the stored results.
func (inv *Inventory) renderIndex() (string, error) {
	var page report.Page
	page.Heading(1, "Evidence")
	page.Textf(introduction, "`"+strings.Join(localkafka.JVMFlags(localkafka.LightStartFlags()), " ")+"`")

	for _, g := range allGuarantees {
		if err := g.render(&page, inv.Runs); err != nil {
			return "", err
		}
	}

	page.Heading(2, "Results")
	page.Text(resultsIntroduction)
	page.Table(inv.overview())

	page.Heading(2, "Missed targets and failed runs")
	page.List(inv.problems()...)
	page.Text("A target is inconclusive if the measurement was too noisy to decide it. The throughput's page lists its " +
		"own inconclusive targets.")
	return page.String(), nil
}

func experimentLink(r experiment.Result) string {
	return report.Link(r.Title, experimentFile(r, experiment.PageFile))
}

// overview lists every result with its dates, beginning with the current ones.
func (inv *Inventory) overview() *report.Table {
	var current, earlier [][]any
	add := func(title string, staleness evidence.Staleness, origins ...evidence.Origin) {
		dates := lo.Uniq(lo.Map(origins, func(o evidence.Origin, _ int) string { return o.Date }))
		slices.Sort(dates)
		if staleness == evidence.Fresh {
			current = append(current, []any{title, strings.Join(dates, ", "), "current"})
		} else {
			earlier = append(earlier, []any{title, strings.Join(dates, ", "), "earlier"})
		}
	}

	for _, runs := range lo.PartitionBy(inv.Runs, Run.version) {
		link := report.Link("Fault injection on "+runs[0].version(), runs[0].version()+".md")
		origins := lo.Map(runs, func(r Run, _ int) evidence.Origin { return r.origin() })
		add(link+": "+runs.tally()+" runs passed", runs.Staleness(), origins...)
	}
	for _, s := range inv.Suites {
		add(report.Link(s.Title(), s.page()), s.Staleness, s.Origins()...)
	}
	for _, r := range inv.Experiments {
		add(experimentLink(r), r.Staleness, r.Data.Origin)
	}

	table := report.NewTable("result", "date (UTC)", "patch and settings")
	for _, row := range slices.Concat(current, earlier) {
		table.Row(row...)
	}
	return table
}

// problems lists the suites and runs that did not pass, and then the violated invariants and unmet targets of the
// experiments.
func (inv *Inventory) problems() []string {
	var items []string
	for _, s := range inv.Suites {
		if problems := s.Problems(); len(problems) > 0 {
			items = append(items, fmt.Sprintf("%s: %s.", report.Link(s.Title(), s.page()), textutil.JoinFirst(problems)))
		}
	}
	for _, r := range inv.Runs {
		if !r.passed() {
			items = append(items, fmt.Sprintf("%s. **Verdict: %s.** %s.", r.title(), r.Outcome.Verdict, r.Outcome.Reason()))
		}
	}
	for _, r := range inv.Experiments {
		title := experimentLink(r)
		if r.Staleness != evidence.Fresh {
			title += " (an earlier run)"
		}
		for _, unmet := range r.Report.Unmet() {
			items = append(items, fmt.Sprintf("%s. %s", title, unmet))
		}
	}
	return items
}

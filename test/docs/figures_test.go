package docs_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/test/bench/experiment"
	"observer-patch/test/evidence"
	"observer-patch/test/evidence/inventory"
	"observer-patch/test/framework/report"
	"observer-patch/test/robustness/check"
	"observer-patch/test/robustness/scenario"
)

// soakTarget is the target of the long soak.
const soakTarget = "4.1.0-kraft"

// figures generates the blocks that quote measurements.
type figures struct{ *inventory.Inventory }

// figureGenerators returns the blocks with measurements, and with the settings that they measured.
func figureGenerators(inv *inventory.Inventory) map[string]generator {
	broker, producer, consumer := experiment.FailoverProperties()
	all := figures{inv}.measurements()
	all["failover-broker-settings"] = propertiesBlock(broker)
	all["failover-producer-settings"] = propertiesBlock(producer)
	all["failover-consumer-settings"] = propertiesBlock(consumer)
	all["failover-lease"] = func(*testing.T) string {
		return report.Code("sh", fmt.Sprint("observerctl policy --lease ", experiment.FailoverLease()))
	}
	all["client-settings"] = propertiesBlock(experiment.ClientProperties())
	all["replication-settings"] = propertiesBlock(experiment.ReplicationProperties())
	return all
}

func (f figures) measurements() map[string]generator {
	return map[string]generator{
		"headlines":           f.headlines,
		"client-results":      f.results("clients"),
		"comparison-results":  f.results("comparison"),
		"partition-results":   f.partitionResults,
		"failover-results":    f.results("failover"),
		"fetch-results":       f.results("fetches"),
		"latency-results":     f.results("latency"),
		"replication-results": f.results("replication"),
		"soak-results":        f.soakResults,
		"zone-outage-results": f.results("topologies"),
	}
}

func propertiesBlock(properties []string) generator {
	return func(*testing.T) string { return report.Code("properties", strings.Join(properties, "\n")) }
}

func (f figures) experiment(t *testing.T, name string) experiment.Result {
	result, found := f.Experiment(name)
	require.True(t, found, "run 'make experiment NAME=%s'", name)
	return result
}

// results quotes an experiment's whole table, because the site cannot link to evidence/.
func (f figures) results(name string) generator {
	return func(t *testing.T) string {
		r := f.experiment(t, name)
		var page report.Page
		page.Text(r.Staleness.Notice())
		r.Report.WriteTables(&page)
		page.Text(r.Report.Conclusion)
		return page.String()
	}
}

// headline is a part of the README's table, and the page that has its details.
type headline struct {
	experiment.Headline
	title     string
	page      string
	staleness evidence.Staleness
}

// headlines has the table of the README, and the conditions as numbered notes.
func (f figures) headlines(t *testing.T) string {
	ofExperiment := func(title, name string) headline {
		r := f.experiment(t, name)
		page := "evidence/experiments/" + name + "/README.md"
		return headline{Headline: r.Report.Headline, title: title, page: page, staleness: r.Staleness}
	}
	parts := []headline{
		ofExperiment("Latency", "latency"),
		ofExperiment("Overhead", "fetches"),
		ofExperiment("Against MirrorMaker 2", "comparison"),
		ofExperiment("Default clients", "clients"),
		f.cutLinkHeadline(t),
		ofExperiment("Zone outage", "topologies"),
	}

	table := report.NewTable("measurement", "with observers", "for comparison")
	var notes []string
	for i, part := range parts {
		for _, figure := range part.Figures {
			table.Row(fmt.Sprintf("%s&nbsp;<sup>%d</sup>", figure.Name, i+1), figure.Observer, figure.Alternative)
		}

		link := report.Link(part.title, part.page)
		note := fmt.Sprintf("%d. %s. %s %s", i+1, link, part.Conditions, part.staleness.Notice())
		notes = append(notes, strings.TrimSpace(note))
	}

	var page report.Page
	page.Table(table)
	page.Text(strings.Join(notes, "\n"))
	return page.String()
}

// cutLinkHeadline has the range of RTOs of the scenarios that fail over after the link to a running site is cut.
func (f figures) cutLinkHeadline(t *testing.T) headline {
	var all inventory.Runs
	var seconds []float64
	for _, id := range []string{"S28", "S29", "S30"} {
		runs := f.Runs.OfTarget(soakTarget).OfScenario(id)
		require.Len(t, runs, 1, "run 'make lab'")
		all = append(all, runs[0])
		seconds = append(seconds, runs[0].Duration(scenario.RTO).Seconds())
	}

	return headline{
		Headline: experiment.Headline{
			Figures: []experiment.Figure{{
				Name:     "other network partitions, until writes resume",
				Observer: fmt.Sprintf("%.0f to %.0f s tuned", slices.Min(seconds), slices.Max(seconds)),
			}},
			Conditions: fmt.Sprintf("A longer lease, fencing by hand, or a lost quorum. A scripted failover, no delay; "+
				"%d of %d runs passed.", all.Passed(), len(all)),
		},
		title:     "Network partitions",
		page:      "docs/explanation/topologies.md#measured-network-partitions",
		staleness: all.Staleness(),
	}
}

// partitionResults has the RPO and RTO of the scenarios that cut two sites apart.
func (f figures) partitionResults(t *testing.T) string {
	table := report.NewTable("network partition", "RPO (s)", "RTO (s)", "lost in the end", "scenario")
	var all inventory.Runs
	for _, row := range []struct{ id, name, rto string }{
		{id: "S27", name: "between sites that both reach the controllers", rto: scenario.CutOutage},
		{id: "S28", name: "east is isolated, under a lease", rto: scenario.RTO},
		{id: "S29", name: "between the sites, under a bound; then east is lost", rto: scenario.RTO},
		{id: "S30", name: "east is isolated with the quorum; then it is fenced", rto: scenario.RTO},
	} {
		runs := f.Runs.OfTarget(soakTarget).OfScenario(row.id)
		require.Len(t, runs, 1, "run 'make lab'")
		run := runs[0]
		seconds := func(name string) string { return fmt.Sprintf("%.1f", run.Duration(name).Seconds()) }
		table.Row(row.name, seconds(scenario.RPO), seconds(row.rto), runs.Violations(check.NoLoss, check.Salvaged),
			row.id+": "+run.Outcome.Verdict)
		all = append(all, run)
	}
	var page report.Page
	page.Text(all.Staleness().Notice())
	page.Table(table)
	page.Text(scenario.PartitionConditions)
	return page.String()
}

func (f figures) soak(t *testing.T) inventory.Runs {
	runs := f.Runs.OfTarget(soakTarget).OfScenario(scenario.Soak)
	require.NotEmpty(t, runs, "run 'make soak'")
	// A release repeats only a few seeds. The total must not mix them with the seeds of an earlier patch.
	fresh := lo.Filter(runs, func(r inventory.Run, _ int) bool { return r.Staleness == evidence.Fresh })
	if len(fresh) > 0 {
		return fresh
	}
	return runs
}

func describeSoak(runs inventory.Runs) string {
	return fmt.Sprintf("%d minutes of random faults under light load caused %d false failovers and lost %d acknowledged "+
		"records; %d of %d runs passed.",
		runs.Minutes(), runs.FalseFailovers(), runs.Violations(check.NoLoss), runs.Passed(), len(runs))
}

func (f figures) soakResults(t *testing.T) string {
	runs := f.soak(t)
	outage := runs.Longest(scenario.LongestOutage).Duration(scenario.LongestOutage)
	var page report.Page
	page.Text(runs.Staleness().Notice())
	page.Textf("%s The longest outage was %.1f s; faults overlap, and the producer does not use the profile.",
		describeSoak(runs), outage.Seconds())
	return page.String()
}

func TestEveryStaleFigureIsLabeled(t *testing.T) {
	stale, err := inventory.Load("evidence", evidence.Current{}) // an empty lock makes every result stale
	require.NoError(t, err)
	for name, generate := range (figures{stale}).measurements() {
		text := generate(t)
		if name == "headlines" {
			assert.Equal(t, len(linkTargets(text)), strings.Count(text, evidence.PatchChanged.Notice()), text)
		} else {
			assert.Contains(t, text, evidence.PatchChanged.Notice(), name)
		}
	}
}

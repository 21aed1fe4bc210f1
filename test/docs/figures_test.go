// This file generates the measurements in the documentation from the runs in evidence/. It also checks that results are
// labeled as stale if the patch has changed since they were measured.

package docs_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/test/bench/experiment"
	"observer-patch/test/evidence"
	"observer-patch/test/evidence/inventory"
	"observer-patch/test/framework/report"
	"observer-patch/test/robustness/check"
	"observer-patch/test/robustness/scenario"
)

// soakTarget is the Kafka version and controller mode on which the long random fault test runs.
const soakTarget = "4.1.0-kraft-full"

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
		"latency-summary":     f.latencySummary,
		"clients-source":      f.source("clients"),
		"comparison-results":  f.results("comparison"),
		"partition-results":   f.partitionResults,
		"replication-results": f.results("replication"),
		"soak-results":        f.soakResults,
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

// results quotes an experiment's main table, because the site cannot link to evidence/.
func (f figures) results(name string) generator {
	return func(t *testing.T) string {
		r := f.experiment(t, name)
		var page report.Page
		page.Text(r.Staleness.Notice())
		page.Table(r.Report.Table)
		return page.String()
	}
}

// source says where an experiment is stored, and whether it is stale. It follows text that is based on the experiment.
func (f figures) source(name string) generator {
	return func(t *testing.T) string {
		return strings.TrimSpace(fmt.Sprintf("The measurements are in `evidence/experiments/%s` in the repository. %s",
			name, f.experiment(t, name).Staleness.Notice())) + "\n"
	}
}

func (f figures) latencySummary(t *testing.T) string {
	r := f.experiment(t, "latency")
	link := report.Link("This was measured", "evidence/experiments/latency/README.md")
	return strings.TrimSpace(fmt.Sprintf(
		"%s %s with the %s profile and one write at a time, on one machine with a simulated round trip. %s",
		r.Report.Headline, link, r.Data.Profile, r.Staleness.Notice())) + "\n"
}

// partitionResults returns a table with the RPO and RTO of the scenarios that cut two sites apart.
func (f figures) partitionResults(t *testing.T) string {
	table := report.NewTable("network partition", "RPO (s)", "RTO (s)", "lost in the end", "scenario")
	var all inventory.Runs
	for _, row := range []struct{ id, name, rto string }{
		{id: "S27", name: "between sites that both reach the controllers", rto: scenario.CutOutage},
		{id: "S28", name: "east is isolated, under a lease", rto: scenario.RTO},
		{id: "S29", name: "between the sites, with a lag limit; then east is lost", rto: scenario.RTO},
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
	return runs.Latest()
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
		assert.Contains(t, generate(t), evidence.PatchChanged.Notice(), name)
	}
}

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

// soakTarget is the target of the long soak.
const soakTarget = "4.1.0-kraft"

// figures generates the blocks that quote measurements.
type figures struct{ *inventory.Inventory }

// figureGenerators returns the blocks with measurements, and with the settings that they measured.
func figureGenerators(inv *inventory.Inventory) map[string]generator {
	broker, producer := experiment.FailoverProperties()
	all := figures{inv}.measurements()
	all["failover-broker-settings"] = propertiesBlock(broker)
	all["failover-producer-settings"] = propertiesBlock(producer)
	all["replication-settings"] = propertiesBlock(experiment.ReplicationProperties())
	return all
}

func (f figures) measurements() map[string]generator {
	return map[string]generator{
		"headlines":           f.headlines,
		"failover-results":    f.results("failover"),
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
		page.Table(r.Report.Table)
		page.Text(r.Report.Conclusion)
		return page.String()
	}
}

// headlines has the figures of the README.
func (f figures) headlines(t *testing.T) string {
	item := func(title, page string, staleness evidence.Staleness, text string) string {
		return fmt.Sprintf("**%s%s.** %s", report.Link(title, page), staleness.Label(), text)
	}
	ofExperiment := func(title, name string) string {
		r := f.experiment(t, name)
		return item(title, "evidence/experiments/"+name+"/README.md", r.Staleness, r.Report.Headline)
	}
	soak := f.soak(t)
	items := []string{
		ofExperiment("Latency", "latency"),
		ofExperiment("Zone outage", "topologies"),
		item("Soak", "evidence/README.md#soak", soak.Staleness(), describeSoak(soak)),
	}

	var page report.Page
	page.List(items...)
	if strings.Contains(page.String(), evidence.PatchChanged.Label()) {
		page.Text("Stale: the patch, or the settings under test, have changed since the measurement.")
	}
	return page.String()
}

func (f figures) soak(t *testing.T) inventory.Runs {
	runs := f.Runs.OfTarget(soakTarget).OfScenario(scenario.Soak)
	require.NotEmpty(t, runs, "run 'make soak'")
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
			assert.Equal(t, strings.Count(text, "- **["), strings.Count(text, evidence.PatchChanged.Label()), text)
		} else {
			assert.Contains(t, text, evidence.PatchChanged.Notice(), name)
		}
	}
}

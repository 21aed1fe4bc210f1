// This file selects the main figures of the comparison with MirrorMaker 2, which the documentation quotes.

package experiment

import (
	"github.com/samber/lo"

	"observer-patch/test/framework/report"
)

// summaryRow is a figure for which a lower value is better.
type summaryRow struct {
	name string
	// short is the name in the plot. It is empty if the plot leaves the figure out.
	short  string
	digits int
	trials func(replicator string) []float64
}

func (r summaryRow) median(replicator string) float64 { return quantile(0.5, r.trials(replicator)) }

// better returns the replicator that was better in every pair of trials, or "" if the ranges overlap.
func (r summaryRow) better() string {
	own, other := r.trials(viaObserver), r.trials(viaMirror)
	switch {
	case quantile(1, own) < quantile(0, other):
		return viaObserver
	case quantile(1, other) < quantile(0, own):
		return viaMirror
	}
	return ""
}

// summary returns the figures for the link of the site loss, with the recommended profile.
func (d comparisonData) summary() []summaryRow {
	type trials = func(via string) []float64
	link := lossRoundTrip.String()
	cpu := func(via string) []float64 { return d.totalCPU(link, via) }
	lag := func(via string) []float64 { return []float64{d.lag(0.99, link, via)} }
	outage := func(p profile) trials {
		return func(via string) []float64 { return d.untilWorking(p.name, via) }
	}
	loss := func(name string) trials {
		return func(via string) []float64 { return d.samples(recommended, via, name) }
	}
	ways := map[string]string{viaObserver: viaObserver, viaMirror: viaSecondTopic} // MirrorMaker's cheaper way
	back := func(name string) trials {
		return func(via string) []float64 { return d.samples(recommended, ways[via], name) }
	}

	return []summaryRow{
		{name: "lag, p99 (ms)", short: "p99 lag\n(ms)", trials: lag},
		{name: "CPU in both sites (ms per MB)", short: "CPU\n(ms per MB)", trials: cpu},
		{name: "outage, site cut off (s)", short: "outage,\ncut off (s)", digits: 1, trials: outage(recommendedProfile)},
		{name: "outage, site crashed, `--fenced` (s)", short: "outage,\ncrash (s)", digits: 1, trials: outage(crashProfile)},
		{name: "outage, site cut off, default timeouts (s)", digits: 1, trials: outage(defaultProfile)},
		{name: "records lost", trials: loss("lost")},
		{name: "records read twice", short: "records\nread twice", trials: loss("duplicated")},
		{name: "failback, data sent (MB)", short: "failback\n(MB)", trials: back("failback MB")},
		{name: "failback, total time (s)", short: "failback\n(s)", digits: 1, trials: back("failback")},
		{name: "failback, longest pause of writes (s)", short: "its pause\n(s)", digits: 1, trials: back("pause of writes")},
	}
}

func (d comparisonData) summaryTable() *report.Table {
	table := report.NewTable("round trip of "+lossRoundTrip.String(), viaObserver, viaMirror)
	for _, row := range d.summary() {
		cell := func(replicator string) string {
			text := spread(row.digits, row.trials(replicator))
			if row.better() == replicator {
				return "**" + text + "**"
			}
			return text
		}
		table.Row(row.name, cell(viaObserver), cell(viaMirror))
	}
	return table
}

func (d comparisonData) summaryChart() chart {
	short := func(r summaryRow, _ int) (string, bool) { return r.short, r.short != "" }
	rows := lo.KeyBy(d.summary(), func(r summaryRow) string { return r.short })
	return chart{
		unit:     "percent of the higher median",
		groups:   lo.FilterMap(d.summary(), short),
		series:   replicators,
		value:    func(name, via string) float64 { return rows[name].median(via) },
		relative: true,
	}
}

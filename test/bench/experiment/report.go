package experiment

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"gonum.org/v1/gonum/stat"

	"observer-patch/internal/localkafka"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/evidence"
	"observer-patch/test/framework/report"
)

// Report is the evaluation of an experiment's data.
type Report struct {
	Table *report.Table
	// FurtherTables follow Table.
	FurtherTables []*report.Table
	// Invariants must hold on any machine.
	Invariants []Claim
	// Targets are goals that depend on the machine, such as speed.
	Targets []Claim
	// Headline states the main result for the README. Only the latency experiment has one.
	Headline string
	// Conclusion sums up the table. Only some experiments have one.
	Conclusion string

	notes []string
	chart chart
	// curves, if set, is drawn instead of chart.
	curves *curves
}

// Claim is a statement, and whether the data supports it.
type Claim struct {
	Text  string
	Holds bool
	// Inconclusive means that the data neither supports nor refutes the statement.
	Inconclusive bool
}

// The verdicts on a claim.
const (
	met          = "met"
	inconclusive = "inconclusive"
	missed       = "missed"
)

func (c Claim) verdict() string {
	switch {
	case c.Holds:
		return met
	case c.Inconclusive:
		return inconclusive
	}
	return missed
}

// Err returns an error that lists the violated invariants, or nil.
func (r Report) Err() error {
	var errs []error
	for _, c := range r.Invariants {
		if !c.Holds {
			errs = append(errs, errors.New("violated: "+c.Text))
		}
	}
	return errors.Join(errs...)
}

func (r *Report) invariant(holds bool, format string, args ...any) {
	r.Invariants = append(r.Invariants, Claim{Text: fmt.Sprintf(format, args...), Holds: holds})
}

func (r *Report) target(holds bool, format string, args ...any) {
	r.Targets = append(r.Targets, Claim{Text: fmt.Sprintf(format, args...), Holds: holds})
}

// targetWithin adds the target that a value is at most limit. The value is only known to lie within [low, high].
func (r *Report) targetWithin(low, high, limit float64, format string, args ...any) {
	claim := atMost(low, high, limit)
	claim.Text = fmt.Sprintf(format, args...)
	r.Targets = append(r.Targets, claim)
}

// atMost returns the claim, without a text, that a value within [low, high] is at most limit.
func atMost(low, high, limit float64) Claim {
	return Claim{Holds: high <= limit, Inconclusive: low <= limit && limit < high}
}

// Unmet returns a sentence of Markdown for each claim that the data refutes or leaves open.
func (r Report) Unmet() []string {
	return slices.Concat(sentences("**Violated:**", r.Invariants, missed), sentences("**Missed:**", r.Targets, missed),
		sentences("**Inconclusive:**", r.Targets, inconclusive))
}

// verdicts returns a sentence for every claim, beginning with the unmet ones.
func (r Report) verdicts() []string {
	return slices.Concat(r.Unmet(), sentences("Holds:", r.Invariants, met), sentences("Target met:", r.Targets, met))
}

func sentences(prefix string, claims []Claim, verdict string) []string {
	var out []string
	for _, c := range claims {
		if c.verdict() == verdict {
			out = append(out, prefix+" "+c.Text+".")
		}
	}
	return out
}

// Result is the data of one run with its evaluation.
type Result struct {
	Experiment
	Data      Data
	Report    Report
	Staleness evidence.Staleness
}

// Evaluate derives the report from the data, and compares the run with the present patch and settings.
func (e Experiment) Evaluate(d Data, current evidence.Current) Result {
	r := Result{Experiment: e, Data: d, Report: e.evaluate(d), Staleness: current.Staleness(d.patch())}
	for name, settings := range e.settings {
		if r.Staleness == evidence.Fresh && d.Texts[name] != settings {
			r.Staleness = evidence.SettingsChanged
		}
	}
	return r
}

// Page renders the experiment's page as Markdown.
func (r Result) Page() string {
	var page report.Page
	page.Heading(1, "%s", r.Title)
	page.Text(r.Staleness.Notice())
	page.Text("!" + report.Link(r.Title, PlotFile))
	page.Table(r.Report.Table)
	for _, table := range r.Report.FurtherTables {
		page.Table(table)
	}
	page.Text(r.Report.Conclusion)
	page.List(slices.Concat(r.Report.verdicts(), r.Report.notes)...)

	d := r.Data
	page.Heading(2, "Conditions")
	page.Text(d.Method)
	page.Textf("Kafka %s (KRaft) with the %s profile on %s, %s, commit %s. All nodes and clients share one machine (%s). "+
		"The nodes have small heaps and, unless stated above, the JVM flags `%s`, which select the C1 compiler only.",
		d.Release, cmp.Or(d.Profile, versions.Full), d.Java, d.Date, d.Commit, d.Machine,
		strings.Join(localkafka.JVMFlags(localkafka.LightStartFlags()), " "))
	page.List(d.patch().Describe()...)
	page.Textf("Generated from %s. Reproduce with `make experiment NAME=%s VERSION=%s`.",
		report.Link("the data", DataFile), r.Name, d.Release)
	return page.String()
}

// Plot renders the experiment's chart as SVG.
func (r Result) Plot() ([]byte, error) {
	if r.Report.curves != nil {
		return r.Report.curves.render(r.Title)
	}
	return r.Report.chart.render(r.Title)
}

// quantile returns the empirical quantile, or NaN without samples.
func quantile(p float64, samples []float64) float64 {
	if len(samples) == 0 {
		return math.NaN()
	}
	return stat.Quantile(p, stat.Empirical, slices.Sorted(slices.Values(samples)), nil)
}

func decimals(n int, value float64) string { return strconv.FormatFloat(value, 'f', n, 64) }

// spread is [spreadAs] with a number of decimals.
func spread(digits int, trials []float64) string {
	return spreadAs(func(value float64) string { return decimals(digits, value) }, trials)
}

// spreadAs formats the median of some trials, and their range unless they agree.
func spreadAs(format func(float64) string, trials []float64) string {
	if len(trials) == 0 {
		return "not measured"
	}
	lowest := format(quantile(0, trials))
	highest := format(quantile(1, trials))
	if lowest == highest {
		return lowest
	}
	return fmt.Sprintf("%s (%s to %s)", format(quantile(0.5, trials)), lowest, highest)
}

// properties returns sorted key=value pairs.
func properties(settings map[string]string) (pairs []string) {
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		pairs = append(pairs, name+"="+settings[name])
	}
	return pairs
}

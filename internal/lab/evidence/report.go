package evidence

import (
	"cmp"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"observer-patch/internal/lab/check"
	"observer-patch/internal/lab/scenario"
	"observer-patch/internal/upstream/release"
)

// page returns the run as Markdown.
func (r Run) page() (string, error) {
	s, err := scenario.Find(r.Plan.Scenario)
	if err != nil {
		return "", err
	}
	p, o := r.Plan, r.Outcome
	var b strings.Builder
	fmt.Fprintf(&b, "# %s on %s: %s\n\nFault: %s.\n\nExpected: %s.\n\n", p.Scenario, Leg(p), o.Verdict, s.Title, s.Expect)
	fmt.Fprintf(&b, "%s. %d brokers, KRaft controllers: %d, observers %v, replicas %v. %s, %s.\n\n",
		p.Date, p.Brokers, p.Controllers, p.Observers, p.Assignment, p.Java, p.Machine)
	b.WriteString("| | rule | detail |\n| --- | --- | --- |\n")
	for _, f := range slices.Concat(o.Findings, o.Preconditions) {
		fmt.Fprintf(&b, "| %s | %s | %s |\n", findingStatus(f), escapeCell(f.Rule), escapeCell(f.Detail))
	}
	if len(o.Measurements) > 0 {
		b.WriteString("\n| time | ms | bound |\n| --- | --- | --- |\n")
	}
	for _, m := range o.Measurements {
		bound := ""
		if m.Max > 0 {
			bound = fmt.Sprint(m.Max)
		}
		fmt.Fprintf(&b, "| %s | %.0f | %s |\n", escapeCell(m.Name), m.MS, bound)
	}
	if len(o.Notes) > 0 {
		b.WriteString("\n")
	}
	for _, n := range o.Notes {
		fmt.Fprintf(&b, "- %s\n", n)
	}
	b.WriteString("\nConfiguration that differs from upstream's defaults:\n\n")
	for _, k := range slices.Sorted(maps.Keys(p.Settings)) {
		fmt.Fprintf(&b, "- `%s=%s`\n", k, p.Settings[k])
	}
	fmt.Fprintf(&b, "\nPatched jars, tested with the tool of commit %s:\n\n", p.Commit)
	for _, name := range slices.Sorted(maps.Keys(p.Jars)) {
		fmt.Fprintf(&b, "- `%s`, SHA-256 `%s`\n", name, p.Jars[name])
	}
	return b.String(), nil
}

func findingStatus(f check.Finding) string {
	if f.OK {
		return "holds"
	}
	return "**violated**"
}

// escapeCell escapes s for a Markdown table.
func escapeCell(s string) string {
	return strings.ReplaceAll(strings.ReplaceAll(s, "|", "\\|"), "\n", " ")
}

// claims ties each guarantee to the scenario that demonstrates it, and to the prefix of the rule or measurement to
// quote.
var claims = []struct{ text, scenario, figure string }{
	{"`acks=all` does not wait for an observer 100 ms away, but would for a full member", "S22", "acks=all does not wait"},
	{
		"A power loss in all in-sync zones does not destroy the observer's copy, " +
			"and the runbook brings every record back if nobody has written since", "S18", "no acknowledged record is lost",
	},
	{"Neither does the replaced disk of the last in-sync broker", "S18-disk", "no acknowledged record is lost"},
	{"With automatic promotion, writes resume within 2 s after the ISR shrank", "S17", failoverMeasurement},
	{
		"Random faults cause no wrong promotion, no flapping and no loss; writes resume within 2 s after the ISR shrank",
		randomFaults, "there were several cycles",
	},
	{"Producers do not notice that the observer's zone is cut", "S14", "longest pause of writes after: cut link"},
	{
		"An observer that is 30,000 records behind joins the ISR only after it has caught up", "S5",
		"it is in the ISR only with everything",
	},
	{
		"Reassignments with observers complete, and never remove the last in-sync copy", "S9",
		"the ISR always has a full member",
	},
	{"A rolling upgrade from stock jars and back loses nothing", "S13", "no acknowledged record is lost"},
	{
		"After the loss of a region whose records had been copied, " +
			"groups resume and transactions end in the region of the observers", "S20",
		"the group resumes where it had committed",
	},
}

// failoverMeasurement names the failover latency measurement.
const failoverMeasurement = "until writes resumed after the ISR shrank, longest"

// randomFaults is the soak scenario, which is run with several seeds.
const randomFaults = "S16"

// soakSummary aggregates the soak runs. It returns "" unless all passed.
func soakSummary(runs []Run) string {
	cycles, n, longest := 0, 0, 0.0
	for _, r := range runs {
		if r.Plan.Scenario != randomFaults {
			continue
		}
		if r.Outcome.Verdict != scenario.Pass {
			return ""
		}
		cycles += r.Outcome.Cycles
		n++
		for _, m := range r.Outcome.Measurements {
			if strings.HasPrefix(m.Name, failoverMeasurement) {
				longest = max(longest, m.MS)
			}
		}
	}
	return fmt.Sprintf("%d faults in %d runs, writes back after at most %.1f s", cycles, n, longest/1000)
}

// figure returns the first measurement or finding whose name has the given prefix.
func (r Run) figure(name string) string {
	for _, m := range r.Outcome.Measurements {
		if strings.HasPrefix(m.Name, name) {
			return fmt.Sprintf("%.1f s", m.MS/1000)
		}
	}
	for _, f := range slices.Concat(r.Outcome.Findings, r.Outcome.Preconditions) {
		if strings.HasPrefix(f.Rule, name) {
			return f.Detail
		}
	}
	return ""
}

// describeGenerations returns a paragraph for each generation of the patch that the runs tested.
func describeGenerations(runs []Run) string {
	counts := map[int]int{}
	for _, r := range runs {
		counts[r.Plan.PatchGeneration()]++
	}
	var b strings.Builder
	for _, g := range slices.Sorted(maps.Keys(counts)) {
		fmt.Fprintf(&b, "**%d of %d runs describe generation %d of the broker patch.**", counts[g], len(runs), g)
		if g < release.Generation {
			fmt.Fprintf(&b, " The current patch, generation %d, is newer: these runs did not test it.", release.Generation)
		}
		b.WriteString("\n\n")
	}
	return b.String()
}

// Report renders the supported claims and the verdict matrix as Markdown, with links relative to root.
func Report(root string, runs []Run) (string, error) {
	link := func(r Run) (string, error) {
		rel, err := filepath.Rel(root, r.Dir)
		return filepath.ToSlash(rel) + "/" + PageFile, err
	}
	var b strings.Builder
	b.WriteString("# What was shown on real clusters\n\nFor everybody who wants evidence before trusting the patch. " +
		"We break real clusters, record what happens, and judge the recording.\n" +
		"`observer-lab report` writes this page. `observer-lab recheck` computes every verdict again from the recorded " +
		"events.\n\n" + describeGenerations(runs) + "| claim | figure | run | date |\n| --- | --- | --- | --- |\n")
	for _, c := range claims {
		for _, r := range slices.Backward(runs) { // the newest release first
			if r.Plan.Scenario != c.scenario || r.Outcome.Verdict != scenario.Pass {
				continue
			}
			to, err := link(r)
			if err != nil {
				return "", fmt.Errorf("link to a run: %w", err)
			}
			figure := r.figure(c.figure)
			if c.scenario == randomFaults {
				if figure = soakSummary(runs); figure == "" {
					break
				}
			}
			if figure == "" {
				return "", fmt.Errorf("%s has nothing that begins with %q, the figure for: %s", r.Dir, c.figure, c.text)
			}
			fmt.Fprintf(&b, "| %s | %s | [%s on %s](%s) | %.10s |\n", c.text, escapeCell(figure), r.Plan.Scenario, Leg(r.Plan),
				to, r.Plan.Date)
			break
		}
	}
	columns := legs(runs)
	fmt.Fprintf(&b, "\nWrites resume within 2 s with the recommended `replica.fetch.backoff.ms=200`. "+
		"With Kafka's default of 1000, 77 random faults took up to 2.6 s.\n\n## All runs\n\n| scenario | %s |\n| --- |%s\n",
		strings.Join(columns, " | "), strings.Repeat(" --- |", len(columns)))
	for _, s := range scenario.All() {
		fmt.Fprintf(&b, "| %s: %s |", s.ID, s.Title)
		for _, leg := range columns {
			cell := ""
			for _, r := range runs {
				if r.Plan.Scenario != s.ID || Leg(r.Plan) != leg {
					continue
				}
				to, err := link(r)
				if err != nil {
					return "", fmt.Errorf("link to a run: %w", err)
				}
				cell += fmt.Sprintf(" [%s](%s)", r.Outcome.Verdict, to)
			}
			b.WriteString(cmp.Or(cell, " not run") + " |")
		}
		b.WriteString("\n")
	}
	return b.String(), nil
}

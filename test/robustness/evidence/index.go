package evidence

import (
	"cmp"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"
	"strings"

	"observer-patch/internal/upstream/release"
	"observer-patch/test/robustness/check"
	"observer-patch/test/robustness/scenario"
)

// claims ties each guarantee to the scenario that demonstrates it, and to the measurement, or prefix of the rule, to
// quote. A text must not say more than the scenario's rules check.
var claims = []struct{ text, scenario, figure string }{
	{"`acks=all` does not wait for an observer 100 ms away, but would for a full member", "S22", "acks=all does not wait"},
	{
		"A power loss in all in-sync zones does not destroy the observer's copy, " +
			"and the runbook brings every record back if nobody has written since", "S18", "no acknowledged record is lost",
	},
	{"Neither does the replaced disk of the last in-sync broker", "S18-disk", "no acknowledged record is lost"},
	{
		"After kill -9 in a cluster with few partitions, automatic promotion restores writes within 2 s of the ISR " +
			"shrink; failure detection comes on top", "S17", scenario.LongestRecovery,
	},
	{"With 3,000 partitions it also restores writes; no time limit is checked", "S26", scenario.LongestRecovery},
	{
		"Writes continue while the observer's zone is cut off (longest pause)", "S14",
		"longest pause of writes after: cut link",
	},
	{
		"An observer that is 30,000 records behind joins the ISR only after it has caught up", "S5",
		"it is in the ISR only with everything",
	},
	{
		"Reassignments with observers complete, and the ISR always has a full member", "S9",
		"the ISR always has a full member",
	},
	{"A rolling upgrade from stock jars and back loses nothing", "S13", "no acknowledged record is lost"},
	{
		"After the loss of a region whose records had been replicated, " +
			"transactions continue in the region of the observers", "S20",
		"transactions with the same id",
	},
	{"Consumer groups resume there at their committed offsets", "S20", "the group resumes"},
}

// seconds returns the named measurement, or 0.
func (r Run) seconds(name string) float64 {
	for _, m := range r.Outcome.Measurements {
		if m.Name == name {
			return m.MS / 1000
		}
	}
	return 0
}

// figure returns the named measurement, or the detail of the first finding whose rule begins with name.
func (r Run) figure(name string) string {
	if s := r.seconds(name); s > 0 {
		return fmt.Sprintf("%.1f s", s)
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
		counts[r.Plan.Generation]++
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

const introduction = `# Evidence

Results of experiments and fault injection on real clusters, with all nodes on one machine. Each run records a
history of writes, metadata samples and faults, and its verdict is computed from that history alone. The fault runs use
newly started JVMs that share the CPUs, so their latencies are higher than those of the experiments.

`

const legend = `
A rule **holds**, is **violated**, or is **not exercised** if the run lacks the situation that it is about.
A run **fails** if a rule is violated. It is **inconclusive** if a precondition was not met or a rule specific to its
scenario was not exercised. Every rule is tested with a corrupted history that it must reject.

## Reproducing the results

` + "```sh" + `
make lab EVIDENCE=bin/evidence    # the fault matrix
make soak EVIDENCE=bin/evidence   # random faults
observer-lab run S17 --version 4.1.0
observer-lab recheck evidence     # recompute every verdict and page, as make test does
observer-lab events evidence/4.1.0-kraft/S17.events.zst
observer-lab report evidence      # generate this page and those of the releases
` + "```\n\nBoth `make` targets skip the runs that the directory already holds for the current jars, so they resume " +
	"after an interruption. Without `EVIDENCE`, they only add what is missing here.\n"

// renderIndex renders the index page. Every figure on it is computed from runs.
func renderIndex(root string, runs []Run) (string, error) {
	var b strings.Builder
	b.WriteString(introduction)
	if err := writeReports(&b, os.DirFS(root)); err != nil {
		return "", fmt.Errorf("reports in %s: %w", root, err)
	}
	b.WriteString("## Guarantees\n\n" + describeGenerations(runs))
	if err := writeClaims(&b, runs); err != nil {
		return "", err
	}
	writeSoak(&b, ofScenario(runs, scenario.Soak))
	b.WriteString("\n## Fault matrix\n\n")
	writeMatrix(&b, runs)
	return b.String() + legend, nil
}

// writeReports links the pages that other generators write, under their own titles, and embeds their plots.
func writeReports(b *strings.Builder, root fs.FS) error {
	for _, section := range []struct{ title, pattern string }{
		{"Experiments", "experiments/*/README.md"}, {"Other reports", "[a-z]*.md"},
	} {
		pages, err := fs.Glob(root, section.pattern)
		if err != nil {
			return err
		}
		if len(pages) > 0 {
			fmt.Fprintf(b, "## %s\n\n", section.title)
		}
		for _, page := range pages {
			text, err := fs.ReadFile(root, page)
			if err != nil {
				return err
			}
			title, _, _ := strings.Cut(strings.TrimPrefix(string(text), "# "), "\n")
			fmt.Fprintf(b, "[%s](%s)\n\n", title, page)
			plot := path.Join(path.Dir(page), "plot.svg")
			if _, err := fs.Stat(root, plot); err == nil {
				fmt.Fprintf(b, "![%s](%s)\n\n", title, plot)
			}
			if n := strings.Count(string(text), "\n- **"); n > 0 && path.Dir(page) != "." { // how experiments list a miss
				fmt.Fprintf(b, "**Targets or invariants not met: %d.**\n\n", n)
			}
		}
	}
	return nil
}

func passed(r Run) bool { return r.Outcome.Verdict == scenario.Pass }

func ofGeneration(runs []Run, generation int) []Run {
	return filter(runs, func(r Run) bool { return r.Plan.Generation == generation })
}

// writeClaims quotes each claim's worst run of the newest generation that has one.
func writeClaims(b *strings.Builder, runs []Run) error {
	b.WriteString("Each row quotes a run that did not pass if there is one, otherwise the slowest if the figure is " +
		"in seconds, otherwise that of the newest release.\n\n" +
		"| claim | figure | run | runs passed | patch generation | date |\n| --- | --- | --- | --- | --- | --- |\n")
	for _, c := range claims {
		var own []Run
		for g := release.Generation; g > 0 && len(own) == 0; g-- {
			own = ofGeneration(ofScenario(runs, c.scenario), g)
		}
		if len(own) == 0 {
			continue
		}
		r := own[0]
		for _, next := range own {
			if passed(r) && (!passed(next) || next.seconds(c.figure) >= r.seconds(c.figure)) {
				r = next
			}
		}
		figure := r.figure(c.figure)
		if !passed(r) {
			figure = "**not shown: " + r.Outcome.Verdict + "**"
		} else if figure == "" {
			return fmt.Errorf("%s has nothing that begins with %q, the figure for: %s", r.Path, c.figure, c.text)
		}
		fmt.Fprintf(b, "| %s | %s | [%s on %s](%s) | %s | %d | %.10s |\n", c.text, escapeCell(figure), r.Plan.Scenario,
			Leg(r.Plan), r.link(), countPassed(own), r.Plan.Generation, r.Plan.Date)
	}
	return nil
}

const soakHeader = `
## Soak

Random faults against automatic promotion (` + scenario.Soak + `). The totals include runs that did not pass.
Brokers and KRaft controllers are killed, frozen and stopped; ZooKeeper is only killed. KRaft runs use the recommended
failover profile.

- **False failovers** counts the fencings, leader changes and KRaft controller changes that no fault of that node
  explains. They are sampled; in KRaft mode, fencings are also read from the controllers' logs. A broker's pause of less
  than half a session timeout is no fault.
- An **outage** is the time between two acknowledgments in a partition. It includes failure detection, overlapping
  faults and the timeouts of the lab's producer, which does not use the recommended client settings.
- **Recovery** is the time from an ISR shrink to the next acknowledgment or, while a broker is frozen, to a sufficient
  ISR. It excludes failure detection.

| release | patch generation | runs passed | minutes | cycles | false failovers | longest outage | longest recovery |
| --- | --- | --- | --- | --- | --- | --- | --- |
`

// writeSoak totals the soak runs by generation and leg, and explains those that did not pass.
func writeSoak(b *strings.Builder, runs []Run) {
	b.WriteString(soakHeader)
	for g := release.Generation; g > 0; g-- {
		legs := byLeg(ofGeneration(runs, g))
		for _, leg := range slices.Sorted(maps.Keys(legs)) {
			fmt.Fprintf(b, "| %s | %d | %s |\n", leg, g, soakTotals(legs[leg]))
		}
	}
	for _, r := range runs {
		if !passed(r) {
			fmt.Fprintf(b, "\n**[%s on %s](%s): %s.** %s.\n", Name(r.Plan), Leg(r.Plan), r.link(), r.label(), r.Outcome.Reason())
		}
	}
}

func byLeg(runs []Run) map[string][]Run {
	legs := map[string][]Run{}
	for _, r := range runs {
		legs[Leg(r.Plan)] = append(legs[Leg(r.Plan)], r)
	}
	return legs
}

// soakTotals returns the cells of a row in the soak table. runs must not be empty.
func soakTotals(runs []Run) string {
	seconds := 0.0
	cycles := 0
	falseFailovers := 0
	for _, r := range runs {
		seconds = seconds + r.seconds(scenario.SoakDuration)
		cycles = cycles + r.Outcome.Cycles
		for _, f := range r.Outcome.Findings {
			if f.Rule == check.FalseFailover || f.Rule == check.FalseElection {
				falseFailovers += f.Violations
			}
		}
	}
	longest := func(name string) string {
		r := slices.MaxFunc(runs, func(a, b Run) int { return cmp.Compare(a.seconds(name), b.seconds(name)) })
		return fmt.Sprintf("[%s](%s)", cmp.Or(r.figure(name), "not measured"), r.link())
	}
	return fmt.Sprintf("%s | %d | %d | %d | %s | %s", countPassed(runs), int(seconds/60), cycles, falseFailovers,
		longest(scenario.LongestOutage), longest(scenario.LongestRecovery))
}

func countPassed(runs []Run) string {
	return fmt.Sprintf("%d of %d", len(filter(runs, passed)), len(runs))
}

// writeMatrix writes the verdicts with a row per scenario and a column per leg.
func writeMatrix(b *strings.Builder, runs []Run) {
	legs := byLeg(runs)
	columns := slices.Sorted(maps.Keys(legs))
	fmt.Fprintf(b, "| scenario | %s |\n| --- |%s\n", strings.Join(columns, " | "), strings.Repeat(" --- |", len(columns)))
	for _, s := range scenario.All() {
		fmt.Fprintf(b, "| %s: %s |", s.ID, s.Title)
		for _, leg := range columns {
			fmt.Fprintf(b, " %s |", matrixCell(s, legs[leg]))
		}
		b.WriteString("\n")
	}
}

// matrixCell returns the verdicts of s among the runs of a leg. Runs with the same verdict share a link to the first.
func matrixCell(s scenario.Scenario, leg []Run) string {
	var links []string
	own := ofScenario(leg, s.ID)
	for _, r := range own {
		same := filter(own, func(other Run) bool { return other.label() == r.label() })
		switch {
		case len(same) == 1:
			links = append(links, fmt.Sprintf("[%s](%s)", r.label(), r.link()))
		case Name(same[0].Plan) == Name(r.Plan):
			links = append(links, fmt.Sprintf("[%s](%s) (%d runs)", r.label(), r.link(), len(same)))
		}
	}
	if p := leg[0].Plan; len(own) == 0 && s.SkipReason != nil && s.SkipReason(s.NewPlan(p.Release, p.Mode)) != "" {
		return "not applicable"
	}
	return cmp.Or(strings.Join(links, ", "), "not run")
}

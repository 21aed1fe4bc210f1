package observerctl

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/jedib0t/go-pretty/v6/table"

	"observer-patch/internal/cli"
	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/status"
	"observer-patch/internal/textutil"
)

var marks = map[status.Severity]string{status.OK: "✓", status.Unknown: "?", status.Degraded: "!", status.Failing: "✗"}

// WriteStatus renders the report as text, with commands for the given connection. If verbose is set, it adds
// the risks, and tables of findings, brokers, racks and unhealthy partitions.
func WriteStatus(w io.Writer, r *status.Report, c advice.Connection, verbose bool) error {
	var b strings.Builder
	fmt.Fprintf(&b, "%s %s\n", marks[r.Verdict], r.Headline)
	fmt.Fprintf(&b, "  Availability  %s\n  Protection    %s\n  Observer lag  %s\n  Quorum        %s\n",
		r.Availability(), r.Protection, r.ObserverLag, r.Quorum)
	writeParagraph(&b, r.Findings.WithoutRisks().Details())
	for _, line := range advice.Render(r.Advice, c) {
		fmt.Fprintln(&b, strings.TrimRight("  "+line, " "))
	}

	warnings := r.DoNot
	risks := r.Findings.With(status.Risk).Details()
	switch {
	case verbose:
		warnings = slices.Concat(r.DoNot, risks)
	case r.Verdict == status.OK && len(risks) > 0: // during a failure, this hint would only distract
		warnings = append(slices.Clone(r.DoNot), "Run with -v to see the risks of this setup.")
	}

	writeParagraph(&b, warnings)
	if _, err := io.WriteString(w, b.String()); err != nil || !verbose {
		return err
	}
	return writeDetails(w, r)
}

func writeParagraph(b *strings.Builder, lines []string) {
	if len(lines) > 0 {
		fmt.Fprintf(b, "\n  %s\n", strings.Join(lines, "\n  "))
	}
}

func writeRestartCheck(w io.Writer, c *status.RestartCheck) error {
	nodes := "node " + textutil.JoinIDs(c.Nodes)
	together := ""
	if len(c.Nodes) > 1 {
		nodes = "nodes " + textutil.JoinIDs(c.Nodes)
		together = " together"
	}
	headline := fmt.Sprintf("✓ SAFE   %s can be restarted%s", nodes, together)
	if !c.Safe {
		headline = fmt.Sprintf("✗ NOT SAFE   do not restart %s%s now", nodes, together)
	}
	lines := slices.Concat([]string{headline}, c.Blockers.Details(), c.Risks.Details())
	for _, step := range c.Remedies {
		if step.Kind == advice.Grant {
			lines = append(lines, "  "+step.Instruction(advice.Connection{}))
		}
	}
	_, err := fmt.Fprintln(w, strings.Join(lines, "\n  "))
	return err
}

func formatSettings(o status.ObserverSettings) string {
	if o.Unknown {
		return "observers: unknown   promotion: unknown"
	}
	list := "not set"
	if o.Set || o.FromFile {
		list = kafka.NewObserverList(o.Brokers, o.Racks).String()
	}
	if o.FromFile {
		list += " (observer.ids)"
	}
	if o.IgnoresFiles {
		list += " (stored; the observer.ids files differ, and are ignored)"
	}

	text := fmt.Sprintf("observers: %s   promotion: %s", list, o.Promotion)
	if o.Count.Known {
		text += fmt.Sprintf("   count: %d", o.Count.Value)
	}
	if o.MaxLagMs > 0 {
		text += "   max lag: " + status.FormatDelay(o.MaxLagMs)
	}
	if o.LeaseMs > 0 {
		text += "   lease: " + status.FormatDelay(o.LeaseMs)
	}
	return text
}

func writeDetails(w io.Writer, r *status.Report) error {
	fmt.Fprintf(w, "\ncluster %s   %s\n", r.Cluster, formatSettings(r.Observers))
	for _, o := range r.Overrides {
		fmt.Fprintf(w, "topic %s   %s\n", o.Topic, formatSettings(o))
	}

	trouble := slices.SortedStableFunc(slices.Values(r.Trouble), func(a, b status.Partition) int {
		return textutil.ApplicationsFirst(a.Name, b.Name)
	})

	brokerHeader := table.Row{"broker", "rack", "state", "replicas", "in sync", "leads", "if it restarts now"}
	return cmp.Or(
		writeTable(w, r.Findings, table.Row{"finding", "severity", "nodes"}, findingRow),
		writeTable(w, r.Brokers, brokerHeader, func(b status.Broker) table.Row { return brokerRow(b, r.Partial) }),
		writeTable(w, r.Racks, table.Row{"rack", "brokers", "if it is lost"}, rackRow),
		writeTable(w, trouble, table.Row{"partition", "problem", "leader", "replicas", "isr"}, troubleRow),
	)
}

// writeTable writes an empty line and a table. It writes nothing if there are no rows.
func writeTable[T any](w io.Writer, rows []T, header table.Row, row func(T) table.Row) error {
	if len(rows) == 0 {
		return nil
	}
	fmt.Fprintln(w)
	return cli.PrintRows(w, "table", rows, header, row)
}

func findingRow(f status.Finding) table.Row { return table.Row{f.ID, f.Severity, cli.Join(f.Nodes)} }

func brokerRow(b status.Broker, isPartial bool) table.Row {
	state := "running"
	impact := formatImpact(b.Stops, b.Leaderless)
	if b.Stops+b.Leaderless == 0 && b.AtMinISR > 0 {
		impact = "writes fail on " + textutil.Count(b.AtMinISR, "partition") + " until an observer joins"
	}
	if isPartial && b.Stops+b.Leaderless == 0 {
		impact = "unknown"
	}
	if !b.Alive {
		state = "offline"
		impact = ""
	}
	if b.Observer {
		state += ", observer"
	}
	return table.Row{b.ID, b.Rack, state, b.Replicas, b.InSync, b.Leads, impact}
}

func rackRow(r status.RackImpact) table.Row {
	impact := formatImpact(r.Stops, r.Leaderless)
	if r.LosesQuorum.Value {
		impact += "; the controller quorum is lost"
	} else if !r.LosesQuorum.Known {
		impact += ", if the quorum survives (see --controller-rack)"
	}
	return table.Row{r.Rack, cli.Join(r.Brokers), impact}
}

func troubleRow(p status.Partition) table.Row {
	leader := "none"
	if p.Leader != kafka.None {
		leader = fmt.Sprint(p.Leader)
	}
	return table.Row{p.Name, p.Problem, leader, cli.Join(p.Replicas), cli.Join(p.ISR)}
}

func formatImpact(stops, leaderless int) string {
	switch {
	case leaderless > 0:
		return textutil.Count(leaderless, "partition") + " without a leader"
	case stops > 0:
		return "writes stop on " + textutil.Count(stops, "partition")
	}
	return "nothing stops"
}

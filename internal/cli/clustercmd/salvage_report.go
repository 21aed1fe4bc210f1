package clustercmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"observer-patch/internal/cli/cmdutil"
	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/recovery/state"
	"observer-patch/internal/errkind"
	"observer-patch/internal/textutil"

	"github.com/dustin/go-humanize"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/jedib0t/go-pretty/v6/text"
	"github.com/samber/lo"
	"github.com/spf13/cobra"
)

func newSalvageReport(env *cmdutil.Env) *cobra.Command {
	var c connection
	var format cmdutil.Format

	cmd := &cobra.Command{
		Use:   "report [TOPIC]...",
		Short: "Show what each topic has lost, and what its owner must do",
		Long: `Print the incident report: for each application topic, the lost offsets and their time span, the exported
records, the offset gap, the groups that had read lost records, and what the topic's owner must do.

The cluster stores the report, so it works on any machine, from the failover on and after the recovery. A decided
topic stays in it until a new incident begins more than a week later.

Requires DESCRIBE_CONFIGS on the cluster and on the topics.`,
		Example: `  observer-patch salvage report
  observer-patch salvage report orders -o json`,
		RunE: func(cmd *cobra.Command, topics []string) error {
			report, err := readReport(cmd.Context(), env, &c, topics)
			if err != nil {
				return err
			}

			if printed, err := format.EncodeJSON(env.Out, report); printed || err != nil {
				return err
			}
			return printReport(env, report, c.flags())
		},
	}

	c.addFlags(cmd.Flags())
	format.AddFlag(cmd)
	return cmd
}

func readReport(ctx context.Context, env *cmdutil.Env, c *connection, topics []string) (*state.Report, error) {
	client, err := c.connect(env)
	if err != nil {
		return nil, err
	}
	defer client.Close()

	s, err := client.InspectHealth(ctx)
	if err != nil {
		return nil, err
	}
	if err := operate.CheckFullPatch(s); err != nil {
		return nil, err
	}
	// Without this check, notes that cannot be read would produce an empty report.
	if err := operate.CheckTopics(s, nil); err != nil {
		return nil, err
	}

	report, err := state.NewReport(s)
	if err != nil || len(topics) == 0 {
		return report, err
	}

	for _, topic := range topics {
		isReported := slices.ContainsFunc(report.Topics, func(row state.TopicReport) bool { return row.Topic == topic })
		if !isReported && s.Topic(topic) == nil {
			return nil, errkind.Invalid.Wrap(&kafka.NoTopicError{Topic: topic})
		}
	}
	report.Topics = lo.Filter(report.Topics, func(row state.TopicReport, _ int) bool {
		return slices.Contains(topics, row.Topic)
	})
	return report, nil
}

func printReport(env *cmdutil.Env, report *state.Report, c advice.Connection) error {
	if len(report.Topics) == 0 {
		fmt.Fprintf(env.Out, "No loss of an application topic is on record in cluster %s.\n", report.Cluster)
		return nil
	}

	fmt.Fprintf(env.Out, "Incident report of cluster %s (phase: %s)\n\n", report.Cluster, report.Phase)
	if err := printFirstRows(env, true, report.Topics, lossHeader, lossRow); err != nil {
		return err
	}

	fmt.Fprintln(env.Out, "\nAn exported record is not missing if its producer has sent it again, or if it was replayed.")
	fmt.Fprintln(env.Out, "'observer-patch salvage show DIRECTORY' prints the records of an export.")
	if report.Phase != state.Deciding && report.Phase != state.Finished {
		fmt.Fprintln(env.Out, "The loss is known only after 'observer-patch salvage' has seen the old site's brokers.")
	}

	for _, row := range report.Topics {
		if len(row.Tails)+len(row.Actions) == 0 {
			continue
		}

		fmt.Fprintf(env.Out, "\n%s\n", row.Topic)
		printLines(env, lossDetails(row))
		for _, action := range row.Actions {
			printAction(env, action)
			if action.Kind == state.Decide {
				printLines(env, choices(row, c))
			}
		}
	}
	return nil
}

var lossHeader = table.Row{"topic", "lost offsets", "written (UTC)", "exported", "missing", "read by", "decision"}

func lossRow(row state.TopicReport) table.Row {
	lost := lo.Map(row.Tails, func(t state.Tail, _ int) string {
		return formatRange(state.Range{Partition: t.Partition, OffsetRange: t.OffsetRange})
	})
	lost = append(lost, lo.Map(row.Unrecovered, func(u state.Unrecovered, _ int) string {
		return formatUnrecovered(u)
	})...)

	missing := humanize.Comma(row.Missing)
	if len(row.Unrecovered) > 0 {
		missing = lo.Ternary(row.Missing == 0, "unknown", "at least "+missing)
	}

	return table.Row{
		row.Topic,
		firstOf(lost),
		formatSpan(row.Oldest, row.Newest),
		humanize.Comma(row.Exported),
		missing,
		cmp.Or(firstOf(row.Groups), "none seen"),
		row.Decision,
	}
}

// firstOf returns the first item and the number of further items, as in "a (+2)", to keep a table narrow.
func firstOf(items []string) string {
	if len(items) <= 1 {
		return strings.Join(items, "")
	}
	return fmt.Sprintf("%s (+%d)", items[0], len(items)-1)
}

// formatRange formats the offsets inclusively, as in "p0: 100-149".
func formatRange(r state.Range) string {
	return fmt.Sprintf("p%d: %d-%d", r.Partition, r.From, r.Until-1)
}

func formatRanges(ranges []state.Range) string {
	return strings.Join(lo.Map(ranges, func(r state.Range, _ int) string { return formatRange(r) }), ", ")
}

func formatUnrecovered(u state.Unrecovered) string {
	if !u.Until.Known {
		return fmt.Sprintf("p%d: any from %d", u.Partition, u.From)
	}

	offsets := kafka.OffsetRange{From: u.From, Until: u.Until.Value}
	return formatRange(state.Range{Partition: u.Partition, OffsetRange: offsets})
}

func formatSpan(oldest, newest time.Time) string {
	if oldest.IsZero() {
		return ""
	}

	sameDay := oldest.Format(time.DateOnly) == newest.Format(time.DateOnly)
	return oldest.Format(time.DateTime) + " to " + newest.Format(lo.Ternary(sameDay, time.TimeOnly, time.DateTime))
}

func lossDetails(row state.TopicReport) []string {
	var lines []string
	add := func(label, value string) {
		if value != "" {
			lines = append(lines, fmt.Sprintf("  %-17s %s", label+":", value))
		}
	}

	for _, t := range row.Tails {
		add("exported", fmt.Sprintf("%s, %s of leader epoch %d",
			formatRange(state.Range{Partition: t.Partition, OffsetRange: t.OffsetRange}),
			textutil.Count(t.Records, "record"), t.Epoch))
	}
	for _, u := range row.Unrecovered {
		add(strings.ReplaceAll(string(u.Reason), "-", " "), formatUnrecovered(u))
	}

	add("export", strings.Join(row.Locations, ", "))
	add("offset gap", formatRanges(row.Gaps))
	add("possibly reused", formatRanges(row.Reused))
	add("wrongly visible", formatRanges(row.Published))
	return lines
}

var actionTexts = map[state.ActionKind]string{
	state.Decide: "Decide about this topic:",
	state.ResetStreams: "The state of a Kafka Streams application may no longer match its input. Stop it, run " +
		"kafka-streams-application-reset.sh, delete its local state, and start it again.",
	state.CheckConnectors: "Connectors may have lost offsets or configuration. Compare both with what you expect, and " +
		"with the systems that they copy.",
	state.ReconcileReaders: "Consumer groups have processed lost records. A replay gives them these records again; " +
		"without one, they know of records that the topic does not have.",
	state.CheckTransactions: "Transactions can be torn, because each partition loses its tail by itself. Compare the " +
		"output with its input. If the application has produced the lost output again, do not replay it.",
	state.CheckPublished: "A producer's commit has made aborted records visible. Check the offsets above.",
	state.RewindReaders: "Readers that store their own offsets may have skipped records. Rewind them to the first " +
		"lost offset.",
	state.Resend:      "Some lost records are in no export. Have their producers send them again.",
	state.CheckTiered: "Remote segments can have become unreadable: " + advice.TieredRemedy + ".",
}

func printAction(env *cmdutil.Env, action state.Action) {
	const width = 110

	sentences := actionTexts[action.Kind]
	if len(action.Subjects) > 0 {
		sentences += " This concerns " + textutil.JoinAnd(action.Subjects) + "."
	}

	for i, line := range strings.Split(text.WrapSoft(textutil.Sanitize(sentences), width), "\n") {
		fmt.Fprintln(env.Out, lo.Ternary(i == 0, "  - ", "    ")+strings.TrimSpace(line))
	}
}

// choices lists the commands among which the owner of a topic chooses, the least invasive first.
func choices(row state.TopicReport, c advice.Connection) []string {
	var lines []string
	add := func(flag, value, effect string) {
		command := advice.Step{Kind: advice.Salvage}.Instruction(c)
		lines = append(lines, fmt.Sprintf("      %s %s %s", command, flag, value), "        "+effect)
	}

	add("--keep", row.Topic, "writes nothing, and confirms that the owner knows of the loss")
	if len(row.Tails) == 0 {
		return lines
	}

	add("--copy", row.Topic+"=SIDE_TOPIC", "writes the missing records to another topic, with their offsets in headers")
	switch hazard := row.Kind.ReplayHazard(); {
	case row.Deleted:
	case hazard == "":
		add("--replay", row.Topic, "appends the missing records after all newer ones; consumers may see them twice")
	default:
		add("--force-replay", row.Topic, "not advised: "+hazard)
	}
	return lines
}

package observerctl

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"observer-patch/internal/cli"
	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/recovery/state"
	"observer-patch/internal/cluster/status"
	"observer-patch/internal/errkind"
	"observer-patch/internal/textutil"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/samber/lo"
	"github.com/spf13/cobra"
)

func newSalvageReport(env *Env) *cobra.Command {
	var c connection
	var format cli.Format
	var verbose bool

	cmd := &cobra.Command{
		Use:   "report [TOPIC]...",
		Short: "Show what each topic has lost, and what its owner must do",
		Long: `Print the incident report: how many records each application topic has lost, and what its owner must do. A
loss is "exactly" or "at least" a number, or "unknown". Each incident has its own rows, and no decision changes them.

Name topics, or add -v, for the details: the offset from which readers with their own offsets must resume in each
partition, when the lost records were written, where they are exported, and the affected groups.

The cluster stores the report, so it works on any machine, from the failover on and after the recovery. A decided
topic stays in it until a new incident begins more than a week later.

Requires DESCRIBE_CONFIGS on the cluster and on the topics.`,
		Example: `  observerctl salvage report
  observerctl salvage report orders -o json`,
		RunE: func(cmd *cobra.Command, topics []string) error {
			report, err := readReport(cmd.Context(), env, &c, topics)
			if err != nil {
				return err
			}

			if printed, err := format.EncodeJSON(env.Out, report); printed || err != nil {
				return err
			}
			return printReport(env.Wrapping(), report, c.flags(), verbose || len(topics) > 0)
		},
	}

	c.addFlags(cmd.Flags())
	format.AddFlag(cmd)
	cmd.Flags().BoolVarP(&verbose, "verbose", "v", false, "list every topic and partition")
	return cmd
}

func readReport(ctx context.Context, env *Env, c *connection, topics []string) (*state.Report, error) {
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

// Without -v, the report fills at most a standard terminal, less two lines for the prompt.
const (
	reportLines   = 22
	reportColumns = 80
	minLossRows   = 3
)

func printReport(env *Env, report *state.Report, c advice.Connection, detailed bool) error {
	if len(report.Topics) == 0 {
		fmt.Fprintf(env.Out, "No loss of an application topic is on record in cluster %s.\n", report.Cluster)
		if report.Phase == state.Waiting {
			fmt.Fprintln(env.Out, "That can change, because a salvage is still due. 'status' names the next step.")
		}
		return nil
	}

	if !detailed {
		below := slices.Concat(summarizeActions(report), choices(report.Topics, c, report.Phase == state.Deciding),
			[]string{"Name a topic, or add -v, for offsets, groups, exports and instructions."})
		const aroundRows = 2
		prose := strings.Join(slices.Concat(status.DescribeLoss(report), below), "\n") + "\n"
		used := aroundRows + strings.Count(textutil.Wrap(prose, reportColumns), "\n")

		err := printLosses(env, report, max(minLossRows, reportLines-used))
		printLines(env, below)
		return err
	}

	fmt.Fprintf(env.Out, "Incident report of cluster %s\n", report.Cluster)

	// The latest incident comes last, so that it stays on the screen.
	incidents := lo.PartitionBy(report.Topics, func(row state.TopicReport) int { return row.Incident })
	for _, rows := range slices.Backward(incidents) {
		for _, row := range rows {
			if err := printLossDetails(env, row); err != nil {
				return err
			}
		}

		fmt.Fprintln(env.Out)
		for _, action := range mergeActions(rows) {
			fmt.Fprintln(env.Out, fullAction(action))
		}
	}
	printLines(env, choices(report.Topics, c, false))
	return nil
}

var decisionTexts = map[state.Decision]string{state.AwaitsSalvage: "salvage first", state.Needless: "none needed"}

func describeDecision(d state.Decision) string { return cmp.Or(decisionTexts[d], string(d)) }

// printLosses prints the total and up to limit rows: the undecided ones first, and then the latest and largest.
func printLosses(env *Env, report *state.Report, limit int) error {
	rank := func(row state.TopicReport) int {
		if row.Decision == state.Undecided {
			return 0
		}
		return 1
	}
	rows := slices.SortedStableFunc(slices.Values(report.Topics), func(a, b state.TopicReport) int {
		return cmp.Or(rank(a)-rank(b), b.Incident-a.Incident, cmp.Compare(b.Loss.Records, a.Loss.Records),
			textutil.ApplicationsFirst(a.Topic, b.Topic))
	})
	shown := rows[:min(limit, len(rows))]

	printLines(env, status.DescribeLoss(report))
	header := table.Row{"topic", "lost records", "decision"}
	if slices.ContainsFunc(shown, func(row state.TopicReport) bool { return row.Incident != report.Incident }) {
		header = append(header, "incident")
	}

	err := printFitted(env, shown, header, func(row state.TopicReport) table.Row {
		return table.Row{row.Topic, row.Loss, describeDecision(row.Decision), row.Incident}[:len(header)]
	})
	if len(shown) < len(rows) {
		fmt.Fprintf(env.Out, "and %s\n", textutil.Count(len(rows)-len(shown), "more topic"))
	}
	return err
}

var reasonTexts = map[state.Reason]string{
	state.NotYetSalvaged: "no salvage has counted the records of all former replicas yet",
	state.Expired:        "records may have expired before they could be exported",
	state.WrittenOff:     "records were written off",
	state.NoEvidence:     "no replica is known to have kept the whole log; an empty disk that was refilled looks complete",
}

func printLossDetails(env *Env, row state.TopicReport) error {
	fmt.Fprintf(env.Out, "\n%s, in incident %d of %s UTC\n", row.Topic, row.Incident, row.Since.Format(time.DateTime))
	detail := func(label string, values ...string) {
		if len(values) > 0 {
			fmt.Fprintf(env.Out, "  %-17s %s\n", label+":", textutil.Sanitize(strings.Join(values, "; ")))
		}
	}

	detail("lost records", row.Loss.Claim())
	detail("not exact", lo.Uniq(lo.Map(row.Unrecovered, func(u state.Unrecovered, _ int) string {
		if u.Interrupted {
			return "a transaction was open when its coordinator lost records, and may have been committed"
		}
		return reasonTexts[u.Reason]
	}))...)
	if slices.ContainsFunc(row.Tails, func(t state.Tail) bool { return t.Ambiguous }) {
		detail("unknown outcome", "transactions that may have been committed are left out", "'salvage show' prints them")
	}
	detail("decision", describeDecision(row.Decision))
	if !row.Oldest.IsZero() {
		detail("written (UTC)", row.Oldest.Format(time.DateTime)+" to "+row.Newest.Format(time.DateTime))
	}
	detail("export", row.Locations...)
	detail("read by at least", row.Groups...)
	detail("lost commits of", slices.Sorted(slices.Values(row.LostCommits))...)
	detail("wrongly visible", lo.Map(row.Published, func(r state.Range, _ int) string {
		return fmt.Sprintf("offsets %d to %d of partition %d", r.From, r.Until-1, r.Partition)
	})...)
	if len(row.Partitions) == 0 {
		return nil
	}

	header := table.Row{"", "partition", "lost records", "resume from offset"}
	return cli.PrintRows(env.Out, "table", row.Partitions, header, func(p state.PartitionReport) table.Row {
		var resumeFrom any = "no need"
		if p.ResumeFrom.Known {
			resumeFrom = p.ResumeFrom.Value
		}
		return table.Row{"", p.Partition, p.Loss, resumeFrom}
	})
}

// actionTexts has each action in a few words that lead up to its subjects, and in full.
var actionTexts = map[state.ActionKind]struct{ brief, full string }{
	state.ResetStreams: {
		brief: "reset Kafka Streams:",
		full: "The state of a Kafka Streams application may no longer match its input. Stop it, run " +
			"kafka-streams-application-reset.sh, delete its local state, and start it again.",
	},
	state.RestartConnect: {
		brief: "restart all Connect workers that use",
		full: "Restart all Kafka Connect workers now. They remember lost offsets and configuration, and then skip " +
			"changes or keep rejoining. Afterwards compare each connector with the system that it copies.",
	},
	state.CheckSchemas: {
		brief: "restart the schema registry, check its IDs in",
		full: "A schema registry can give the ID of a lost schema to another one. Stop registrations, restart the " +
			"registry and its clients, and register the lost schemas again under their old IDs.",
	},
	state.RestartCaches: {
		brief: "restart readers that cache",
		full: "Restart whatever keeps a compacted topic in memory, as Connect and schema registries do. It remembers " +
			"lost values.",
	},
	state.CheckCommits: {
		brief: "check groups that lost commits:",
		full: "Groups have lost commits, and read records again. A group that has no commit left starts at its " +
			"auto.offset.reset, and can skip records: set its offsets with kafka-consumer-groups.sh.",
	},
	state.ReconcileReaders: {
		brief: "check readers of the lost records, including",
		full: "Consumers have processed lost records. A replay gives them these records again; without one, they know " +
			"of records that the topic does not have. Only groups that had committed them are known, so there may be more.",
	},
	state.CheckTransactions: {
		brief: "check for torn transactions in",
		full: "Transactions can be torn, because each partition loses its tail by itself. Committed records may be " +
			"missing, and aborted ones may be visible. Compare the output with its input. If the application has " +
			"produced the lost output again, do not replay it.",
	},
	state.CheckPublished: {
		brief: "check aborted records that are visible in",
		full:  "A producer's commit has made aborted records visible. Check the offsets above.",
	},
	state.RewindReaders: {
		brief: "rewind readers with their own offsets in",
		full: "New records reuse lost offsets. A reader that stores its own offsets, and is beyond the offset above, " +
			"must resume from there.",
	},
	state.Resend: {
		brief: "resend what is missing from",
		full:  "Lost records may be in no export. Have the producers compare what they have sent, and send it again.",
	},
	state.CheckTiered: {
		brief: "check tiered storage of",
		full:  "Remote segments can have become unreadable: " + advice.TieredRemedy + ".",
	},
}

// mergeActions returns each kind of action once. Where an action names nobody, its topic is the subject.
func mergeActions(rows []state.TopicReport) []state.Action {
	subjects := map[state.ActionKind][]string{}
	for _, row := range rows {
		for _, action := range row.Actions {
			subjects[action.Kind] = append(subjects[action.Kind], action.Subjects...)
			if len(action.Subjects) == 0 {
				subjects[action.Kind] = append(subjects[action.Kind], row.Topic)
			}
		}
	}
	delete(subjects, state.Decide)

	var merged []state.Action
	for _, kind := range slices.Sorted(maps.Keys(subjects)) {
		merged = append(merged, state.Action{Kind: kind, Subjects: lo.Uniq(subjects[kind])})
	}
	return merged
}

// summarizeActions leaves out the earlier incidents that are decided.
func summarizeActions(report *state.Report) []string {
	current := lo.Filter(report.Topics, func(row state.TopicReport, _ int) bool {
		return row.Incident == report.Incident || row.Decision == state.Undecided || row.Decision == state.AwaitsSalvage
	})

	actions := mergeActions(current)
	if len(actions) == 0 {
		return nil
	}

	lines := []string{"", "The owners must:"}
	if lo.EveryBy(current, func(row state.TopicReport) bool { return row.IsUnproven() }) {
		lines[1] = "If records were lost, the owners must:"
	}
	for _, action := range actions {
		lines = append(lines, briefAction(action))
	}
	return lines
}

// briefAction takes one line of a standard terminal.
func briefAction(action state.Action) string {
	head := "  - " + actionTexts[action.Kind].brief + " "
	tail := ""
	if more := len(action.Subjects) - 1; more > 0 {
		tail = fmt.Sprintf(" and %d more", more)
	}
	return head + textutil.Shorten(textutil.Sanitize(action.Subjects[0]), reportColumns-len(head+tail)) + tail
}

func fullAction(action state.Action) string {
	subjects := textutil.Sanitize(textutil.JoinAnd(action.Subjects))
	return fmt.Sprintf("  - %s This concerns %s.", actionTexts[action.Kind].full, subjects)
}

func isExported(row state.TopicReport) bool { return len(row.Tails) > 0 }

// choices lists the commands among which the owners of the undecided topics choose, the least invasive first.
// isComplete means that '*' would stand for these rows alone.
func choices(rows []state.TopicReport, c advice.Connection, isComplete bool) []string {
	rows = lo.Filter(rows, func(row state.TopicReport, _ int) bool { return row.Decision == state.Undecided })
	if len(rows) == 0 {
		return nil
	}

	topic := "TOPIC"
	heading := "Decide for each undecided topic; '*' stands for all of them:"
	if len(rows) == 1 {
		topic = rows[0].Topic
		heading = "Decide with one of these:"
	}

	command := "  " + advice.Step{Kind: advice.Salvage}.Instruction(c)
	if !slices.ContainsFunc(rows, isExported) {
		if len(rows) > 1 && isComplete {
			topic = "'*'"
		}
		return []string{"", "There is nothing to replay. To accept the loss:", command + " --keep " + topic}
	}

	lines := []string{"", heading}
	add := func(decision, effect string) {
		line := fmt.Sprintf("%s %-20s # %s", command, decision, effect)
		if len(line) > reportColumns {
			line = fmt.Sprintf("  # %s\n%s %s", effect, command, decision)
		}
		lines = append(lines, line)
	}
	isReplayable := func(row state.TopicReport) bool {
		return isExported(row) && !row.Deleted && row.Kind.ReplayHazard() == ""
	}

	add("--keep "+topic, "accept the loss, write nothing")
	add("--copy "+topic+"=OTHER", "write them to the topic OTHER")
	if slices.ContainsFunc(rows, isReplayable) {
		add("--replay "+topic, "append them; may be read twice")
	}
	return lines
}

package recoverycmd

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/samber/lo"
	"github.com/spf13/cobra"

	"observer-patch/internal/cli"
	"observer-patch/internal/cli/observerctl/cmdutil"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/txn"
	"observer-patch/internal/recovery/export"
	"observer-patch/internal/recovery/state"
	"observer-patch/internal/recovery/store"
	"observer-patch/internal/textutil"
)

func newSalvageReport(env *cmdutil.Env) *cobra.Command {
	var c cmdutil.Connection
	var format cli.Format
	var verbose bool

	cmd := &cobra.Command{
		Use:   "report",
		Short: "Show what the latest recovery has exported",
		Long: `Show which records the latest recovery has exported, and which transactions have an unknown outcome. The
report also shows how far to rewind consumers that store offsets outside Kafka.

Requires the full profile of the patch, READ on the topics, and the ACLs of 'observerctl status'.`,
		Example: `  observerctl salvage report
  observerctl salvage report -o json`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			report, err := readReport(cmd.Context(), env, &c)
			if err != nil {
				return err
			}

			if printed, err := format.EncodeJSON(env.Out, report); printed || err != nil {
				return err
			}
			return printReport(env.Wrapping(), report, verbose)
		},
	}

	c.AddFlags(cmd.Flags())
	format.AddFlag(cmd)
	cmd.Flags().BoolVarP(&verbose, "verbose", "v", false, "list every partition, transaction and group")
	return cmd
}

func readReport(ctx context.Context, env *cmdutil.Env, c *cmdutil.Connection) (*store.Report, error) {
	client, err := c.Connect(env)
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
	// The report is stored in the cluster's dynamic configuration. Fail if that could not be read, rather than print an
	// empty report.
	if err := operate.CheckTopics(s, nil); err != nil {
		return nil, err
	}

	return store.NewReport(s)
}

// Caveats that are printed with the report.
const (
	lostDiskNotice = "If a disk was lost, records that existed only there cannot be found or counted."
	resentNotice   = "Producers may already have sent some of these records again."
	openNotice     = "An open record can belong to a transaction that was committed, and is visible in other partitions."
)

func printReport(env *cmdutil.Env, r *store.Report, verbose bool) error {
	switch {
	case !r.Began.IsZero():
		fmt.Fprintf(env.Out, "The latest recovery of cluster %s began at %s UTC.\n",
			r.Cluster, r.Began.UTC().Format(time.DateTime))
	case r.Phase == state.Finished:
		fmt.Fprintf(env.Out, "Cluster %s has no report of a recovery.\n", r.Cluster)
		return nil
	}
	if r.Phase != state.Finished {
		fmt.Fprintln(env.Out, "This report is incomplete, because the salvage is not finished; see 'observerctl status'.")
	}
	if len(r.Awaited) > 0 {
		fmt.Fprintf(env.Out, "Not compared with the leaders yet: %s.\n", textutil.Brokers(r.Awaited))
	}
	for _, location := range r.Uncounted {
		fmt.Fprintf(env.Out, "The next salvage adds the export %s.\n", location)
	}

	cmdutil.PrintLines(env, summarizeReport(r, verbose))
	printActions(env, r.Applications, verbose)
	return printReportTables(env, r, verbose)
}

// summarizeReport returns the sentences that both 'salvage' and 'salvage report' print.
func summarizeReport(r *store.Report, verbose bool) []string {
	var lines []string
	add := func(applies bool, format string, args ...any) {
		if applies {
			lines = append(lines, textutil.Sanitize(fmt.Sprintf(format, args...)))
		}
	}

	for _, e := range r.Exports {
		records := lo.SumBy(e.Partitions, func(p export.Summary) int64 { return p.Records })
		add(true, "%s exported to %s on %s.", textutil.Count(records, "record"), e.Dir, e.Host)
	}
	foundNothing := r.Phase == state.Finished && len(r.Exports) == 0 && !r.WrittenOff && !r.Partial
	add(foundNothing, "No returning replica had records that the leaders lack.")
	add(r.Partial, "The findings of earlier runs are missing, because the stored report was damaged or deleted.")
	add(r.WrittenOff, "Any lost records that were not exported have been written off.")
	add(true, lostDiskNotice)
	add(len(r.Exports) > 0, resentNotice)

	hasOpen := func(e store.ExportSummary) bool {
		return slices.ContainsFunc(e.Partitions, func(p export.Summary) bool { return p.Open > 0 })
	}
	add(slices.ContainsFunc(r.Exports, hasOpen), openNotice)
	add(r.HoldExpired, "The failover's hold expired before the repairs were finished. %s", unheldRisks)
	add(len(r.SkippedGroups) > 0, "These groups were not rewound (--skip-group), and may have skipped the new records "+
		"at the lost offsets: %s.", cmdutil.JoinNames(r.SkippedGroups, verbose))
	add(len(r.Replayed) > 0, "%s", describeRetained(r.Replayed))
	add(len(r.InDoubt) > 0, "The outcome of %s is in doubt.", textutil.Count(txn.Count(r.InDoubt), "transaction"))
	add(len(r.Published) > 0, "Consumers can read %s that should have been aborted.",
		textutil.Count(len(r.Published), "transaction"))
	add(slices.Contains(r.ExportedTopics(), txn.StateTopic),
		"Transaction coordinators lost records, so any transaction of that time may have the wrong outcome.")
	add(len(r.LostCommits) > 0, "These groups lost offset commits, and start at auto.offset.reset if they have no "+
		"earlier one: %s.", cmdutil.JoinNames(r.LostCommits, verbose))
	return lines
}

func printReportTables(env *cmdutil.Env, r *store.Report, verbose bool) (err error) {
	const briefRows = 3

	section := func(heading string, header table.Row, rows []table.Row) {
		if len(rows) == 0 {
			return
		}
		slices.SortStableFunc(rows, func(a, b table.Row) int {
			p, q := a[0].(kafka.PartitionID), b[0].(kafka.PartitionID)
			return cmp.Or(textutil.ApplicationsFirst(p.Topic, q.Topic), p.Compare(q))
		})
		fmt.Fprintf(env.Out, "\n%s\n", heading)
		shown := rows
		if !verbose && len(rows) > briefRows+1 {
			shown = rows[:briefRows]
		}
		err = cmp.Or(err, cmdutil.PrintRows(env, verbose, shown, header, func(row table.Row) table.Row { return row }))
		if len(shown) < len(rows) {
			fmt.Fprintf(env.Out, "and %s more; -v lists all\n", humanize.Comma(int64(len(rows)-len(shown))))
		}
	}
	offsets := func(from, until int64) string { return fmt.Sprintf("%d to %d", from, until-1) }

	for _, e := range r.Exports {
		section("Exported to "+filepath.Base(e.Dir)+":", table.Row{"partition", "offsets", "records", "aborted", "open"},
			lo.Map(e.Partitions, func(p export.Summary, _ int) table.Row {
				return table.Row{p.PartitionID, offsets(p.From, p.Until), p.Records, p.Aborted, p.Open}
			}))
	}
	section("Diverged replicas and saved files that still need a salvage:", table.Row{"partition", "offsets", "broker"},
		lo.Map(r.Unexported, func(u state.Unexported, _ int) table.Row {
			return table.Row{u.PartitionID, offsets(u.From, u.Until), u.Broker}
		}))
	section("Transactions in doubt:", table.Row{"partition", "first offset", "producer ID"},
		lo.Map(r.InDoubt, func(t txn.Transaction, _ int) table.Row {
			return table.Row{t.PartitionID, t.FirstOffset, t.ProducerID}
		}))
	section("Transactions that should have been aborted:", table.Row{"partition", "offsets", "producer ID"},
		lo.Map(r.Published, func(t txn.Published, _ int) table.Row {
			return table.Row{t.PartitionID, offsets(t.FirstOffset, t.MarkerOffset), t.ProducerID}
		}))

	var resume []table.Row
	for id, offset := range r.Resume.All() {
		resume = append(resume, table.Row{id, offset})
	}
	section("Rewind offsets stored outside Kafka if they had passed these before the loss:",
		table.Row{"partition", "resume offset"}, resume)
	return err
}

// actionTexts maps each action to its instruction, which is followed by the affected topics or applications.
var actionTexts = map[store.ActionKind]string{
	store.ResetStreams:   "reset Kafka Streams, with client.id=" + kafka.ExemptClientID + ":",
	store.RestartConnect: "restart all Connect workers that use",
	store.CheckSchemas:   "restart the schema registry, check its IDs in",
	store.RestartCaches:  "restart readers that cache",
	store.CheckTiered:    "check tiered storage of",
}

func printActions(env *cmdutil.Env, actions []store.Action, verbose bool) {
	if len(actions) > 0 {
		fmt.Fprintln(env.Out, "\nIf records were lost, application owners must:")
	}
	for _, action := range actions {
		fmt.Fprintln(env.Out, formatAction(action, verbose))
	}
}

// formatAction formats an action within 80 columns. If verbose is set, it lists all subjects regardless of width.
func formatAction(action store.Action, verbose bool) string {
	const columns = 80

	head := "  - " + actionTexts[action.Kind] + " "
	if verbose {
		return head + textutil.Sanitize(textutil.JoinAnd(action.Subjects))
	}

	tail := ""
	if more := len(action.Subjects) - 1; more > 0 {
		tail = fmt.Sprintf(" and %s more", humanize.Comma(int64(more)))
	}
	return head + textutil.Shorten(textutil.Sanitize(action.Subjects[0]), columns-len(head+tail)) + tail
}

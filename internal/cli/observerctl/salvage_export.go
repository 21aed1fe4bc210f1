package observerctl

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"observer-patch/internal/cli"
	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/recovery/export"
	"observer-patch/internal/errkind"
	"observer-patch/internal/textutil"
)

// exportOptions holds the flags of salvage export and salvage list. If dir is empty, the command only lists.
type exportOptions struct {
	changer
	// listFormat is the output format of the list. Only salvage list prints the list as JSON; salvage export prints its
	// [Outcome].
	listFormat cli.Format
	logDirs    []string
	dir        string
	bothSides  bool
}

// addFlags leaves out --yes: listing and exporting print the same JSON as other commands, but change no cluster.
func (o *exportOptions) addFlags(cmd *cobra.Command) {
	o.connection.addFlags(cmd.Flags())
	o.format.AddFlag(cmd)
}

func newSalvageList(env *Env) *cobra.Command {
	var o exportOptions
	cmd := &cobra.Command{
		Use:   "list [TOPIC[:PARTITION]]... [--log-dir DIR]",
		Short: "List the lost offsets that replicas or saved files still have",
		Long: `List the offsets that online replicas have and their leaders do not. Saved files are not visible over the
network: use --log-dir on the broker's host to list and verify them.

Requires the ACLs of 'observerctl status', or read permission on the log directories.`,
		Example: `  observerctl salvage list --bootstrap-server kafka-1:9092
  observerctl salvage list --log-dir /var/lib/kafka/data`,
		RunE: func(cmd *cobra.Command, args []string) error {
			o.listFormat = o.format
			return o.run(cmd.Context(), env, args)
		},
	}

	o.addFlags(cmd)
	cmd.Flags().StringSliceVar(&o.logDirs, "log-dir", nil, logDirUsage)
	return cmd
}

func newSalvageExport(env *Env) *cobra.Command {
	var o exportOptions
	cmd := &cobra.Command{
		Use:   "export [TOPIC[:PARTITION]]... [--log-dir DIR]",
		Short: "Copy diverged or saved records to a directory",
		Long: `Copy what 'observerctl salvage list' shows, verifying the CRC of each batch. The cluster is not changed.
Several runs can share a directory, and may overlap.

Requires the ACLs of 'observerctl status', or read permission on the log directories.`,
		Example: `  observerctl salvage export --export-dir incident
  observerctl salvage export orders --log-dir /var/lib/kafka/data --export-dir incident`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if o.bothSides && len(o.logDirs) > 0 {
				return errkind.Invalid.Errorf("--both-sides and --log-dir exclude each other")
			}

			o.dir = cmp.Or(o.dir, export.NewDirName())
			return o.report(env, func(env *Env) error { return o.run(cmd.Context(), env, args) })
		},
	}

	f := cmd.Flags()
	o.addFlags(cmd)
	f.StringSliceVar(&o.logDirs, "log-dir", nil, logDirUsage)
	f.StringVar(&o.dir, "export-dir", "", exportDirUsage)
	f.BoolVar(&o.bothSides, "both-sides", false, "also export records held only by leaders; fails if writes continue")
	return cmd
}

func (o *exportOptions) run(ctx context.Context, env *Env, names operate.Selector) error {
	if len(o.logDirs) > 0 {
		return o.fromFiles(ctx, env, names)
	}

	client, err := o.connect(env)
	if err != nil {
		return err
	}
	defer client.Close()

	s, err := client.Inspect(ctx)
	if err != nil {
		return err
	}
	if err := names.Validate(s); err != nil {
		return err
	}

	ranges, incomplete := operate.DivergedRanges(s, names, o.bothSides)
	if err := operate.CheckFullPatch(s); err != nil {
		// Such a broker truncates without a trace. What the others have kept is still worth a copy.
		if len(ranges) == 0 {
			return err
		}
		incomplete = err
	}

	if unseen := operate.UncomparedObservers(s, names); len(unseen) > 0 {
		fmt.Fprintf(env.Err, "not compared, because the observer or the leader is offline: %s\n", textutil.JoinFirst(unseen))
	}
	if o.dir == "" || len(ranges) == 0 {
		return cmp.Or(printRanges(env, o.listFormat, ranges), incomplete)
	}

	e, err := export.FromBrokers(ctx, client, s, ranges, o.dir)
	if err != nil {
		return err
	}

	printExported(env, e)
	if o.bothSides {
		return cmp.Or(incomplete, operate.CheckIdle(ctx, client, ranges))
	}

	o.adviseSteps(env, advice.Continue, o.salvageStep())
	return incomplete
}

func (o *exportOptions) fromFiles(ctx context.Context, env *Env, names operate.Selector) error {
	files, err := findSaved(ctx, o.logDirs, names)
	if err != nil {
		return err
	}
	if o.dir == "" || len(files) == 0 {
		return printSaved(env, o.listFormat, files)
	}

	e, err := export.FromFiles(ctx, files, o.dir)
	if err != nil {
		return err
	}

	printExported(env, e)
	o.adviseSteps(env, advice.Continue, o.salvageStep())
	var damage []error
	for _, f := range files {
		if f.Damage != "" {
			damage = append(damage, fmt.Errorf("%s was exported only in part: %s", f.Path, f.Damage))
		}
	}
	return errkind.Integrity.Wrap(errors.Join(damage...))
}

// salvageStep returns the step that enters the export in the incident report.
func (o *exportOptions) salvageStep() advice.Step {
	return advice.Step{
		Kind:     advice.Salvage,
		Targets:  advice.Targets{Path: o.dir},
		Forecast: advice.Forecast{Effect: advice.FinishesRecovery},
	}
}

func printRanges(env *Env, format cli.Format, ranges []export.Range) error {
	if len(ranges) == 0 && format != "json" {
		_, err := fmt.Fprintln(env.Out, "found no diverged replica; for saved files, use --log-dir on the broker's host")
		return err
	}
	return cli.PrintRows(env.Out, format, ranges, table.Row{"partition", "broker", "first offset", "last offset"},
		func(r export.Range) table.Row { return table.Row{r, r.Broker, r.From, r.Until - 1} })
}

func printSaved(env *Env, format cli.Format, files []export.SavedFile) error {
	if len(files) == 0 && format != "json" {
		_, err := fmt.Fprintln(env.Out, "there are no saved files")
		return err
	}

	header := table.Row{"partition", "first offset", "last offset", "records", "file", "state"}
	return cli.PrintRows(env.Out, format, files, header, func(f export.SavedFile) table.Row {
		state := cmp.Or(f.Damage, "intact")
		if f.Leftover {
			state = "unfinished copy"
		}
		return table.Row{f, f.From, f.Until - 1, f.Records, f.Path, state}
	})
}

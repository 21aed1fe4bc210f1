package recoverycmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"observer-patch/internal/cli/observerctl/cmdutil"
	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/errkind"
	"observer-patch/internal/recovery/export"
	"observer-patch/internal/recovery/salvage"
	"observer-patch/internal/textutil"
)

// exportOptions holds the flags of salvage export.
type exportOptions struct {
	changer
	logDirs   []string
	dir       string
	bothSides bool
}

// addFlags omits --yes and --dry-run, because an export does not change the cluster.
func (o *exportOptions) addFlags(cmd *cobra.Command) {
	o.Connection.AddFlags(cmd.Flags())
	o.Format.AddFlag(cmd)
}

func newSalvageExport(env *cmdutil.Env) *cobra.Command {
	var o exportOptions
	cmd := &cobra.Command{
		Use:   "export [TOPIC[:PARTITION]]... [--log-dir DIR]",
		Short: "Copy diverged or saved records to a directory",
		Long: `Export the records that online replicas have and their leaders lack, without changing the cluster. With
--log-dir, export a broker's *.saved.log files instead.

Requires the full profile of the patch, READ on the topics, and the ACLs of 'observerctl status'.
With --log-dir, it requires only read
permission on the log directories.`,
		Example: `  observerctl salvage export --export-dir incident
  observerctl salvage export orders --log-dir /var/lib/kafka/data --export-dir incident`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if o.bothSides && len(o.logDirs) > 0 {
				return errkind.Invalid.Errorf("--both-sides and --log-dir cannot be combined")
			}

			o.dir = cmp.Or(o.dir, export.NewDirName())
			return o.report(env, func(env *cmdutil.Env) error { return o.run(cmd.Context(), env, args) })
		},
	}

	f := cmd.Flags()
	o.addFlags(cmd)
	f.StringSliceVar(&o.logDirs, "log-dir", nil, logDirUsage)
	f.StringVar(&o.dir, "export-dir", "", exportDirUsage)
	f.BoolVar(&o.bothSides, "both-sides", false, "also export records held only by leaders; fails if writes continue")
	return cmd
}

func (o *exportOptions) run(ctx context.Context, env *cmdutil.Env, names operate.Selector) error {
	if len(o.logDirs) > 0 {
		return o.fromFiles(ctx, env, names)
	}

	client, err := o.Connect(env)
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

	ranges, incomplete := salvage.DivergedRanges(s, names, o.bothSides)
	incomplete = s.ExplainUnread(incomplete)
	if err := operate.CheckFullPatch(s); err != nil {
		// A broker without the full patch truncates records without saving them, so the export may be incomplete. Still
		// export what the other brokers have kept.
		if len(ranges) == 0 {
			return err
		}
		incomplete = err
	}

	if unseen := salvage.UncomparedObservers(s, names); len(unseen) > 0 {
		fmt.Fprintf(env.Err, "not compared, because the observer or the leader is offline: %s\n", textutil.JoinFirst(unseen))
	}
	if len(ranges) == 0 {
		fmt.Fprintln(env.Out, "found no diverged replica; for saved files, use --log-dir on the broker's host")
		return incomplete
	}

	e, err := export.FromBrokers(ctx, client, s, ranges, o.dir)
	if err != nil {
		return err
	}

	printExported(env, e)
	if o.bothSides {
		return cmp.Or(incomplete, salvage.CheckIdle(ctx, client, ranges))
	}

	o.AdviseSteps(env, advice.Continue, o.salvageStep())
	return incomplete
}

func (o *exportOptions) fromFiles(ctx context.Context, env *cmdutil.Env, names operate.Selector) error {
	files, err := findSaved(ctx, o.logDirs, names)
	if err != nil {
		return err
	}
	if len(files) == 0 {
		return printSaved(env, files)
	}

	e, err := export.FromFiles(ctx, files, o.dir)
	if err != nil {
		return err
	}

	printExported(env, e)
	o.AdviseSteps(env, advice.Continue, o.salvageStep())
	var damage []error
	for _, f := range files {
		if f.Damage != "" {
			damage = append(damage, fmt.Errorf("%s was exported only in part: %s", f.Path, f.Damage))
		}
	}
	return errkind.Integrity.Wrap(errors.Join(damage...))
}

// salvageStep returns the suggestion to run salvage, which adds this export to the recovery report.
func (o *exportOptions) salvageStep() advice.Step {
	return advice.Step{
		Kind:     advice.Salvage,
		Targets:  advice.Targets{Path: o.dir},
		Forecast: advice.Forecast{Effect: advice.FinishesRecovery},
	}
}

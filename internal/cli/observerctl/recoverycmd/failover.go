package recoverycmd

import (
	"cmp"
	"context"
	"errors"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"observer-patch/internal/cli/observerctl/cmdutil"
	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/errkind"
	"observer-patch/internal/recovery"
	"observer-patch/internal/recovery/failover"
	"observer-patch/internal/textutil"
)

// recoveryOptions holds the flags that failover and salvage share.
type recoveryOptions struct {
	*cmdutil.Changer
	outcome Outcome
	request recovery.Options
	verbose bool
}

// recoveryCommand calls [failover.ToSite], [failover.Elect] or [salvage.Run], and adds the result to the outcome.
type recoveryCommand func(*kafka.Client, *kafka.Snapshot, recovery.Operator) error

func (o *recoveryOptions) addFlags(cmd *cobra.Command) {
	o.AddFlags(cmd)
	o.addRecoveryFlags(cmd.Flags())
	cmd.Flags().BoolVarP(&o.verbose, "verbose", "v", false, "list every partition and group")
}

func (o *recoveryOptions) addRecoveryFlags(f *pflag.FlagSet) {
	o.addExportFlags(f)
	cmdutil.AddSkipGroupFlag(f, &o.request.SkipGroups)
}

func (o *recoveryOptions) addExportFlags(f *pflag.FlagSet) {
	f.StringVar(&o.request.ExportDir, "export-dir", "", exportDirUsage)
	f.BoolVar(&o.request.SkipExport, "skip-export", false,
		"do not export records before replicas truncate them (risks data loss)")
}

func addRevertFlag(f *pflag.FlagSet, revert *bool) {
	f.BoolVar(revert, "revert-failover", false,
		"allow leaders that lack everything that was written since the previous failover")
}

func (o *recoveryOptions) run(
	ctx context.Context, env *cmdutil.Env, selection []string, command recoveryCommand,
) error {
	common, err := o.Perform(env, func(env *cmdutil.Env) error {
		client, s, err := o.ConnectIf(ctx, env, operate.CheckFullPatch)
		if err != nil {
			return err
		}
		defer client.Close()
		return o.execute(ctx, env, client, s, selection, command)
	})
	return cmp.Or(err, o.Print(env, common))
}

func (o *recoveryOptions) execute(
	ctx context.Context, env *cmdutil.Env, client *kafka.Client, s *kafka.Snapshot, selection []string,
	command recoveryCommand,
) error {
	o.request.Selection = selection
	o.request.DryRun = o.DryRun
	// Most steps have nothing to do in a given recovery. Do not fill a log file with their progress lines, because the
	// checklist already reports what was done.
	if !textutil.IsTerminal(env.Err) {
		o.Runner.Progress = nil
	}

	screen := &recoveryScreen{recoveryOptions: o, env: env, progress: textutil.Progress{Out: env.Err}}
	defer screen.progress.Clear()
	err := command(client, s, screen)
	return cmp.Or(err, screen.err)
}

// Print prints the outcome with -o json.
func (o *recoveryOptions) Print(env *cmdutil.Env, common cmdutil.Outcome) error {
	o.outcome.Outcome = common
	_, err := o.Format.EncodeJSON(env.Out, o.outcome)
	return err
}

// NewFailover returns the failover command.
func NewFailover(env *cmdutil.Env) *cobra.Command {
	o := recoveryOptions{Changer: &cmdutil.Changer{}}
	var request failover.Options
	var racks []string
	var rehearsal rehearsalFlags
	cmd := &cobra.Command{
		Use:   "failover --to RACK [TOPIC]...",
		Short: "Restore writes in other racks after the loss of a site",
		Long: `Restore writes after the loss of a site, by electing leaders in the racks given with --to. Records that
were not yet replicated will be missing. When the old site returns, 'observerctl salvage' exports them. If the
old site still works, use 'observerctl switchover', which loses no data.

First stop the old leaders, and pass --fenced. If you have set a lease (see 'observerctl policy'), the command
can wait for it to expire instead. The command then:

  1. makes the brokers hold the affected consumers and transactional producers;
  2. turns the brokers in all other racks into observers;
  3. elects the most up-to-date replicas;
  4. relaxes min.insync.replicas and the lag limit, if writes need that;
  5. rewinds the groups that would skip new records, and admits them;
  6. ends hanging transactions, fences affected producers, and admits the rest.

It exits with 1 if it could not protect all groups and transactions.

Consumers that store offsets outside Kafka must be rewound to the offsets that the command prints; see
'observerctl help application-owners'. If the command is interrupted, run it again within two minutes. After
that, the hold expires.

--rehearse changes nothing, and exits with 1 unless the cluster is ready for a failover. On a healthy cluster,
--dry-run does the same. The checks are:

  quorum        a majority of the controllers would survive
  fencing       a lease would stop the old leaders
  permissions   you have the required ACLs
  stranded      no partition would lose all of its replicas
  rpo           the new leaders are caught up

Requires the full profile of the patch. To elect leaders without moving to another site, use 'observerctl elect',
which works with both profiles.

Requires ALTER, ALTER_CONFIGS and CLUSTER_ACTION on the cluster, READ and ALTER_CONFIGS on the topics, READ on
all groups, WRITE on all transactional IDs, and the ACLs of 'observerctl status'.`,
		Example: `  observerctl failover --to west --dry-run
  observerctl failover --to west --fenced orders payments`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(racks) == 0 {
				return errkind.Invalid.Wrap(
					advice.Errorf("specify the racks with --to; %s lists them", advice.Step{Kind: advice.StatusDetails}))
			}

			o.DryRun = o.DryRun || rehearsal.always
			if err := rehearsal.validate(o.DryRun); err != nil {
				return err
			}

			return o.run(cmd.Context(), env, args, func(c *kafka.Client, s *kafka.Snapshot, screen recovery.Operator) error {
				request.Options = o.request
				var err error
				var result failover.Result
				if !rehearsal.always {
					result, err = failover.ToSite(cmd.Context(), c, s, racks, request, screen)
				}
				if rehearsal.always || o.DryRun && errors.Is(err, failover.ErrNoSiteLost) {
					return rehearsal.rehearse(cmd.Context(), &o, c, s, failover.RehearsalOptions{Options: request, Racks: racks})
				}
				o.outcome.Result, o.outcome.Elected = result.Result, result.Elected
				return err
			})
		},
	}

	o.ShortTimeouts = true
	o.addFlags(cmd)
	cmd.Flags().BoolVar(&request.Fenced, "fenced", false, cmdutil.FencedUsage)
	addRevertFlag(cmd.Flags(), &request.Revert)
	rehearsal.addFlags(cmd)
	cmd.Flags().StringSliceVar(&racks, "to", nil, "the broker.rack values of the brokers that take over")
	return cmd
}

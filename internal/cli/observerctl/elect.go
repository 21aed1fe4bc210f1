package observerctl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/samber/lo"
	"github.com/spf13/cobra"

	"observer-patch/internal/cli"
	"observer-patch/internal/cli/observerctl/cmdutil"
	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/elect"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/triage"
	"observer-patch/internal/errkind"
	"observer-patch/internal/textutil"
)

// ElectOutcome is what elect prints with -o json, unless the brokers have the full profile.
type ElectOutcome struct {
	cmdutil.Outcome
	// Elections has an entry for each selected partition that had no leader.
	Elections []triage.Election `json:"elections,omitempty"`
	// Unlisted are the brokers that this run takes off the observer list, and MinISR the settings that it lowers.
	Unlisted []int32          `json:"unlisted,omitempty"`
	MinISR   []operate.MinISR `json:"minIsr,omitempty"`
	// KeptMinISR lists the topics that cannot accept writes, because their setting cannot be lowered.
	KeptMinISR []elect.KeptMinISR `json:"keptMinIsr,omitempty"`
	elect.Result
}

type electOptions struct {
	cmdutil.Changer
	cmdutil.ElectRequest
	restore bool
	// full may be nil. ranFull is set once it has run.
	full    cmdutil.Election
	ranFull bool
	outcome ElectOutcome
}

// NewElect returns the elect command.
func NewElect(env *cmdutil.Env) *cobra.Command {
	var o electOptions
	cmd := &cobra.Command{
		Use:   "elect [TOPIC[:PARTITION]]... --fenced",
		Short: "Restore writes from the best log, after all in-sync replicas are lost",
		Long: `Compare the logs of each partition that has no leader, and elect the running replica with the best one.
Records that only the offline brokers have will be missing. If those brokers can return with their disks, start
them instead.

First stop the lost brokers and pass --fenced, and stop the producers and the consumers. The command records
the settings that it changes, takes the observers that it needs off the list, and lowers min.insync.replicas
where too few replicas are left. It elects in this order:

  1. the group coordinators, and then it rewinds the groups;
  2. the other partitions, and then it ends their open transactions;
  3. the transaction coordinators, and then it fences producers in doubt.

The topics that a group with members reads wait until those have left, for up to 100 s. After that, they stay
without leaders, unless --skip-group names the group.

It exits with 1 if writes still fail, or if a group or a transaction needs attention. If it is interrupted, run it
again. Once the lost brokers are back or replaced, --restore undoes its changes.

With the full profile, the command changes no setting for good, and repairs running applications as 'observerctl
failover' does. 'observerctl salvage' then finishes the recovery.

Requires ALTER and ALTER_CONFIGS on the cluster, READ and ALTER_CONFIGS on the topics, READ on all groups, and
the ACLs of 'observerctl status'. If a transaction is open, it also requires WRITE on all transactional IDs and, before
Kafka 3.8, CLUSTER_ACTION.`,
		Example: `  observerctl elect --fenced --dry-run
  observerctl elect orders:0 payments --fenced
  observerctl elect --restore`,
		Args: func(_ *cobra.Command, args []string) error {
			if o.restore && (len(args) > 0 || o.Fenced) {
				return errors.New("--restore undoes all changes, and cannot be combined with topics or --fenced")
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			o.Selection = args
			o.outcome.Outcome, err = o.Perform(env, func(env *cmdutil.Env) error { return o.run(cmd.Context(), env) })
			if o.ranFull {
				return cmp.Or(err, o.full.Print(env, o.outcome.Outcome))
			}
			_, encodeErr := o.Format.EncodeJSON(env.Out, o.outcome)
			return cmp.Or(err, encodeErr)
		},
	}

	o.ShortTimeouts = true
	o.AddFlags(cmd)
	f := cmd.Flags()
	f.BoolVar(&o.Fenced, "fenced", false, cmdutil.FencedUsage)
	f.BoolVar(&o.restore, "restore", false, "undo the changes of earlier elections, once enough replicas are in sync")
	f.BoolVarP(&o.Verbose, "verbose", "v", false, "list every partition, with the logs that were compared")
	cmdutil.AddSkipGroupFlag(f, &o.SkipGroups)
	if env.Full.NewElection != nil {
		o.full = env.Full.NewElection(f, &o.Changer)
	}
	return cmd
}

func (o *electOptions) run(ctx context.Context, env *cmdutil.Env) error {
	client, s, err := o.ConnectIf(ctx, env, operate.CheckPatch)
	if err != nil {
		return err
	}
	defer client.Close()

	switch {
	case o.restore:
		return o.runRestore(ctx, env, client, s)
	case o.full == nil:
	case s.Features().Recovery:
		o.ranFull = true
		return o.full.Run(ctx, env, client, s, o.ElectRequest)
	default:
		if err := o.full.CheckUnused(); err != nil {
			return err
		}
	}
	return o.runElection(ctx, env, client, s)
}

func (o *electOptions) runElection(
	ctx context.Context, env *cmdutil.Env, client *kafka.Client, s *kafka.Snapshot,
) error {
	plan, err := elect.NewPlan(s, o.Selection)
	o.outcome.Elections = slices.Concat(plan.Blocked, plan.Elections)
	if err != nil {
		o.AdviseSteps(env, advice.Unblock, triage.UnblockSteps(s, plan.Blocked)...)
		return err
	}
	if err := plan.Validate(ctx, client); err != nil {
		return err
	}
	o.outcome.KeptMinISR = plan.Kept
	if plan.IsEmpty() && len(plan.Kept)+len(plan.Unanswered) > 0 {
		o.printObstacles(env, plan)
		return cli.ErrReported
	}
	if plan.IsEmpty() {
		fmt.Fprintln(env.Out, "nothing to elect: every selected partition has a leader")
		if o.DryRun { // a rehearsal on a healthy cluster
			return o.Runner.CheckPermissions(ctx, client, elect.Needs(s))
		}
		return nil
	}
	if !o.Fenced {
		if err := plan.CheckFenced(); err != nil {
			return err
		}
	}

	plan.SkipGroups = o.SkipGroups
	if err := plan.Examine(ctx, client); err != nil {
		return err
	}
	o.outcome.Unlisted, o.outcome.MinISR = plan.Unlist, plan.MinISR
	steps := plan.Steps(client, &o.outcome.Result)
	steps.Show = func() error { return o.printPlan(env, plan) }
	done, err := o.Runner.Run(ctx, client, s, steps)
	if !o.Runner.Confirmed {
		o.outcome.GroupResult = plan.Groups()
	} else if err != nil {
		_ = printRewinds(env, o.outcome.Rewinds, "rewound") // a second run will not list them
	}
	if err != nil && o.Runner.Confirmed && errkind.Of(err) != errkind.Refused {
		return fmt.Errorf("%w; run the same command again to finish", operate.Interruption(err))
	}
	if !done {
		return err
	}

	return o.printResult(env, plan)
}

func (o *electOptions) printPlan(env *cmdutil.Env, plan *elect.Plan) error {
	if err := cmdutil.PrintElections(env, o.Verbose, o.outcome.Elections); err != nil {
		return err
	}
	var compared []int32
	for _, e := range plan.Elections {
		compared = lo.Union(compared, lo.Map(e.Logs, func(l kafka.Log, _ int) int32 { return l.Broker }))
	}
	if slices.Sort(compared); len(compared) > 0 && !o.Verbose {
		fmt.Fprintf(env.Out, "compared: the logs on %s (-v shows their ends)\n", textutil.Brokers(compared))
	}
	if len(plan.Unlist) > 0 {
		fmt.Fprintf(env.Out, "taken off the observer list: %s\n", textutil.Brokers(plan.Unlist))
	}
	for _, alike := range lo.PartitionBy(plan.MinISR, func(m operate.MinISR) int32 { return m.Lowered }) {
		topics := lo.Map(alike, func(m operate.MinISR, _ int) string { return m.Topic })
		fmt.Fprintf(env.Out, "min.insync.replicas is lowered to %d, so new records have fewer copies: %s\n",
			alike[0].Lowered, cmdutil.JoinNames(topics, o.Verbose))
	}
	o.printObstacles(env, plan)
	return printRewinds(env, plan.Groups().Rewinds, "to be rewound")
}

// printObstacles explains why selected partitions will reject writes although they have a leader.
func (o *electOptions) printObstacles(env *cmdutil.Env, plan *elect.Plan) {
	for _, alike := range lo.PartitionBy(plan.Kept, func(k elect.KeptMinISR) string { return k.Reason }) {
		topics := lo.Map(alike, func(k elect.KeptMinISR, _ int) string { return k.Topic })
		fmt.Fprintf(env.Out, "Writes to %s will still fail. min.insync.replicas is not lowered, because %s.\n",
			cmdutil.JoinNames(topics, o.Verbose), textutil.Sanitize(strings.TrimSuffix(alike[0].Reason, ".")))
	}
	if len(plan.Unanswered) > 0 {
		names := lo.Map(plan.Unanswered, func(id kafka.PartitionID, _ int) string { return id.String() })
		fmt.Fprintf(env.Out, "The leaders of %s do not respond. Kafka elects no others until their sessions have expired, "+
			"so wait for that, and run the command again.\n", cmdutil.JoinNames(names, o.Verbose))
	}
}

func (o *electOptions) runRestore(
	ctx context.Context, env *cmdutil.Env, client *kafka.Client, s *kafka.Snapshot,
) error {
	note, err := operate.LoadElection(s)
	if err = cmp.Or(operate.CheckTopics(s, nil), err, note.CheckVisible(s)); err != nil {
		return err
	}
	if note == nil {
		fmt.Fprintln(env.Out, "nothing to restore: no election is recorded")
		if s.HasOpenRecovery() {
			fmt.Fprintf(env.Out, "A recovery of the full profile is open; %s finishes it.\n", advice.Step{Kind: advice.Salvage})
		}
		return nil
	}
	r, err := elect.PlanRestore(s, note)
	if err != nil {
		return err
	}

	steps := r.Steps(client, operate.ISRWait{Timeout: defaultChangeTimeout, Progress: o.Progress.Show})
	steps.Show = func() error {
		cmdutil.PrintEdits(env, r.List)
		if r.ReturnsToFiles {
			fmt.Fprintln(env.Out, "the list is read from the observer.ids files again")
		}
		if len(r.Orders) > 0 {
			fmt.Fprintf(env.Out, "the order of the replicas is restored on %s\n", textutil.Count(len(r.Orders), "partition"))
		}
		if topics := slices.Sorted(maps.Keys(r.MinISR)); len(topics) > 0 {
			fmt.Fprintf(env.Out, "min.insync.replicas is restored: %s\n", cmdutil.JoinNames(topics, o.Verbose))
		}
		return nil
	}
	if done, err := o.Runner.Run(ctx, client, s, steps); !done {
		return err
	}
	return cmdutil.CheckAvailability(ctx, env, &o.Connection, client)
}

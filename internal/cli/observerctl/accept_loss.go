package observerctl

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/samber/lo"
	"github.com/spf13/cobra"

	"observer-patch/internal/cli"
	"observer-patch/internal/cli/observerctl/cmdutil"
	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/loss"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/txn"
	"observer-patch/internal/errkind"
	"observer-patch/internal/textutil"
)

// AcceptLossOutcome is what accept-loss prints with -o json.
type AcceptLossOutcome struct {
	cmdutil.Outcome
	// Replicas has an entry for each stopped replica of the selected partitions.
	Replicas []loss.Replica `json:"replicas,omitempty"`
	loss.Result
}

type acceptLossOptions struct {
	cmdutil.Changer
	skipGroups []string
	outcome    AcceptLossOutcome
}

// NewAcceptLoss returns the accept-loss command.
func NewAcceptLoss(env *cmdutil.Env) *cobra.Command {
	var o acceptLossOptions
	cmd := &cobra.Command{
		Use:   "accept-loss [TOPIC[:PARTITION]]...",
		Short: "Give up records that a leader has lost, so that the stopped replicas follow it again",
		Long: `A replica stops instead of deleting committed records that its leader lacks. This command shows, for each
stopped replica, which offsets it will delete and which directory has them. To restore those records instead, follow
'observerctl status'.

After you confirm, it ends the transactions whose markers are lost, rewinds the stopped groups that may have read the
records, and lets the replicas follow their leaders. No broker restarts. The replicas stay stopped while a group
that reads these topics has members, or a coordinator is unavailable. The decision covers only these replicas under
their present leaders.

It exits with 1 if a replica stays stopped, if a transaction is left, if a producer has already ended one
in the wrong way, or if writes still fail. If it is interrupted, run it again.
With the full profile, use 'observerctl salvage'.

Requires ALTER_CONFIGS on the cluster, READ on the topics and on all groups, and the
ACLs of 'observerctl status'. If a transaction hangs, it requires the ACLs of 'observerctl elect'.`,
		Example: `  observerctl accept-loss --dry-run
  observerctl accept-loss orders:0 payments`,
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			o.outcome.Outcome, err = o.Perform(env, func(env *cmdutil.Env) error { return o.run(cmd.Context(), env, args) })
			_, encodeErr := o.Format.EncodeJSON(env.Out, o.outcome)
			return cmp.Or(err, encodeErr)
		},
	}
	o.AddFlags(cmd)
	cmdutil.AddSkipGroupFlag(cmd.Flags(), &o.skipGroups)
	return cmd
}

func (o *acceptLossOptions) run(ctx context.Context, env *cmdutil.Env, selection []string) error {
	client, s, err := o.ConnectIf(ctx, env, operate.CheckPatch)
	if err != nil {
		return err
	}
	defer client.Close()
	if s.Features().Recovery && len(s.FullPatchBrokers()) > 0 {
		return advice.Refusef("the full profile saves lost records before it deletes them; use %s",
			advice.Step{Kind: advice.Salvage})
	}

	plan, err := loss.NewPlan(s, selection)
	if err == nil && plan.IsEmpty() {
		return reportNothingToAccept(env, s)
	}
	if err == nil {
		plan.SkipGroups = o.skipGroups
		err = plan.ReadDetails(ctx, client)
	}
	o.outcome.Unchecked = plan.Unchecked
	o.outcome.Replicas = slices.Concat(plan.Replicas, plan.Blocked)
	if err != nil {
		return err
	}

	steps := plan.Steps(client, &o.outcome.Result)
	steps.Show = func() error { return o.printPlan(env, plan) }
	done, err := o.Runner.Run(ctx, client, s, steps)
	if !o.Runner.Confirmed {
		o.outcome.Rewinds = plan.Rewinds
	} else if err != nil {
		_ = printRewinds(env, o.outcome.Rewinds, "rewound") // a second run will not list them
		return fmt.Errorf("%w; run the same command again to finish", operate.Interruption(err))
	}
	if !done {
		return err
	}
	return o.printResult(env, plan)
}

// reportNothingToAccept succeeds only if every stopped replica would have been seen.
func reportNothingToAccept(env *cmdutil.Env, s *kafka.Snapshot) error {
	silent := s.BrokersWhere(func(b kafka.Broker) bool { return b.Alive && !s.States[b.ID].Answered })
	if len(silent) > 0 {
		return errkind.Refused.Errorf("the stopped replicas of %s cannot be read: %s", textutil.Brokers(silent),
			cmp.Or(s.States[silent[0]].Problem, "the broker does not respond"))
	}
	fmt.Fprintln(env.Out, "nothing to accept: no running broker has a stopped replica of these partitions")
	return nil
}

func (o *acceptLossOptions) printPlan(env *cmdutil.Env, plan *loss.Plan) error {
	if len(o.outcome.Replicas) == 0 {
		return printEnded(env, plan.Hanging, "to be")
	}
	header := table.Row{"partition", "broker", "deletes offsets", "directory"}
	err := cmdutil.PrintRows(env, true, o.outcome.Replicas, header, func(r loss.Replica) table.Row {
		deletes := fmt.Sprintf("%d to %d", r.From, r.Until-1)
		switch {
		case r.Problem != "":
			deletes = "stays stopped: " + r.Problem
		case r.From == r.Until:
			deletes = "none"
		case r.MayStartOver:
			deletes += ", and may copy the rest again"
		}
		return table.Row{r.PartitionID, r.Broker, deletes, textutil.Sanitize(r.Directory)}
	})
	err = cmp.Or(err, printRewinds(env, plan.Rewinds, "to be rewound"), printEnded(env, plan.Hanging, "to be"))
	printOverruled(env, plan.Overruled)
	return err
}

func (o *acceptLossOptions) printResult(env *cmdutil.Env, plan *loss.Plan) error {
	err := cmp.Or(printRewinds(env, o.outcome.Rewinds, "rewound"), o.printTransactions(env))
	needsAttention := o.outcome.Unaudited != "" ||
		len(o.outcome.Hanging)+len(o.outcome.Unfenced)+len(o.outcome.Published)+len(o.outcome.Hidden) > 0
	if len(plan.Replicas) > 0 {
		fmt.Fprintf(env.Out, "%s resumed\n", textutil.Count(len(plan.Replicas), "replica"))
	}
	if len(plan.Blocked) > 0 {
		fmt.Fprintf(env.Out, "still stopped: %s\n", textutil.Count(len(plan.Blocked), "replica"))
	}
	if o.outcome.Failing > 0 {
		fmt.Fprintf(env.Out, "writes still fail on %s\n", textutil.Count(o.outcome.Failing, "partition"))
	}
	if len(plan.Blocked)+o.outcome.Failing > 0 {
		fmt.Fprintf(env.Out, "%s shows the next steps.\n", o.Quote(advice.Status))
		needsAttention = true
	}
	if needsAttention {
		return cmp.Or(err, cli.ErrReported)
	}
	return err
}

func (o *acceptLossOptions) printTransactions(env *cmdutil.Env) error {
	r := &o.outcome.Result
	err := printEnded(env, r.Ended, "result")
	hanging := lo.Uniq(lo.Map(r.Hanging, func(t txn.Transaction, _ int) string { return t.String() }))
	printSentence(env, fencedText, r.Fenced)
	printSentence(env, "These producers could not be fenced, so restart them: %s.", r.Unfenced)
	printSentence(env, hangingText, hanging)
	printOverruled(env, r.Overruled)
	if r.Unaudited != "" {
		fmt.Fprintf(env.Out, "A later commit may have published aborted records, which could not be checked: %s.\n",
			textutil.Sanitize(r.Unaudited))
	}
	return err
}

func printOverruled(env *cmdutil.Env, o loss.Overruled) {
	printSentence(env, publishedText, publishedOffsets(o.Published))
	printSentence(env, "A later abort has hidden records that were committed: %s. Tell the owners of these topics.",
		lo.Map(o.Hidden, func(t txn.Transaction, _ int) string {
			return fmt.Sprintf("%s (producer %d, from offset %d)", t.PartitionID, t.ProducerID, t.FirstOffset)
		}))
}

// printSentence prints a sentence about the names, unless there are none.
func printSentence(env *cmdutil.Env, format string, names []string) {
	if len(names) > 0 {
		fmt.Fprintf(env.Out, format+"\n", textutil.Sanitize(textutil.JoinAnd(names)))
	}
}

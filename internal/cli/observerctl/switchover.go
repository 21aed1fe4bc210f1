package observerctl

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/errkind"
	"observer-patch/internal/textutil"
)

type switchoverOptions struct {
	changer
	topics  operate.TopicSelection
	racks   []string
	timeout time.Duration
}

// NewSwitchover returns the switchover command.
func NewSwitchover(env *Env) *cobra.Command {
	var o switchoverOptions
	cmd := &cobra.Command{
		Use:   "switchover --to RACK (--all | TOPIC...)",
		Short: "Move leadership to other racks without data loss",
		Long: `Move leadership to the given racks without data loss, while both sites work. The replicas in these racks
join the ISRs, and then all other replicas become observers. If the command is interrupted, run it again.

Every partition needs at least min.insync.replicas caught-up replicas in these racks. Selecting individual
topics requires KRaft.

Requires ALTER and ALTER_CONFIGS on the cluster, and the ACLs of 'observerctl status'.`,
		Example: `  observerctl switchover --to west --all --dry-run
  observerctl switchover --to east-a,east-b orders payments`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return o.report(env, func(env *Env) error { return runSwitchover(cmd.Context(), env, &o) })
		},
	}

	o.addFlags(cmd)
	selectTopics(cmd, &o.topics)
	cmd.Flags().StringSliceVar(&o.racks, "to", nil, "the broker.rack values of the brokers that take over")
	cmd.Flags().DurationVar(&o.timeout, "timeout", 2*time.Minute, "how long to wait for ISR changes")
	return cmd
}

func runSwitchover(ctx context.Context, env *Env, o *switchoverOptions) error {
	if len(o.racks) == 0 {
		return errkind.Invalid.Wrap(
			advice.Errorf("specify the racks with --to; %s lists them", advice.Step{Kind: advice.StatusDetails}))
	}

	client, s, err := o.connectToChange(ctx, env)
	if err != nil {
		return err
	}
	defer client.Close()

	sw, err := operate.PlanSwitchover(s, o.racks, o.topics)
	if err != nil {
		return err
	}
	target := textutil.JoinAnd(o.racks)

	plan := sw.Plan(client, o.topics.Named, operate.ISRWait{Timeout: o.timeout, Progress: o.progress.Show})
	plan.Question = fmt.Sprintf("Switch %s over to %s?", textutil.Count(sw.Partitions, "partition"), target)
	plan.Show = func() error {
		printEdits(env, s, sw.Change)
		fmt.Fprintf(env.Out, "leadership moves on %d of %s; all their replicas in %s are caught up\n",
			sw.Moving, textutil.Count(sw.Partitions, "partition"), target)
		if n := len(sw.Promote.Assignments); n > 0 {
			fmt.Fprintf(env.Out, "To balance the leaders, the replicas of %s are reordered. No data is copied.\n",
				textutil.Count(n, "partition"))
		}
		if !sw.SiteHasQuorum {
			fmt.Fprintf(env.Out, "The controllers do not move, and %s alone may not have a majority of them. "+
				"Check that before you shut down the other racks.\n", target)
		}
		return nil
	}

	if done, err := o.runner.Run(ctx, client, s, plan); !done {
		return err
	}

	fmt.Fprintf(env.Out, "%s led from %s after %.1f s\n",
		textutil.Count(sw.Partitions, "partition"), target, o.runner.Seconds())
	o.adviseSteps(env, advice.Undo, sw.Undo...)
	return checkAvailability(ctx, env, &o.connection, client)
}

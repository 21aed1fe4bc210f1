package recoverycmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"observer-patch/internal/cli/observerctl/cmdutil"
	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/errkind"
	"observer-patch/internal/recovery/roles"
	"observer-patch/internal/textutil"
)

type switchoverOptions struct {
	changer
	topics   operate.TopicSelection
	racks    []string
	failback bool
	timeout  time.Duration
}

// NewSwitchover returns the switchover command.
func NewSwitchover(env *cmdutil.Env) *cobra.Command {
	var o switchoverOptions
	cmd := &cobra.Command{
		Use:   "switchover (--to RACK (--all | TOPIC...) | --failback)",
		Short: "Move leadership to other racks without data loss",
		Long: `Move leadership to the given racks without data loss, while both sites work. The replicas in these racks
join the ISRs, and then all other replicas become observers. If the command is interrupted, run it again.

Every partition needs at least min.insync.replicas caught-up replicas in these racks. Selecting individual
topics requires KRaft.

--failback restores the observer lists that the cluster had before its failovers. It keeps the promotions and
demotions that you have made since. A new broker gets the role of the broker that it has replaced.

Requires the full profile of the patch. With the minimal one, promote the brokers of the new site, and then demote
those of the old one.

Requires ALTER and ALTER_CONFIGS on the cluster, READ on the topics, and the ACLs of 'observerctl status'.`,
		Example: `  observerctl switchover --to west --all --dry-run
  observerctl switchover --to east-a,east-b orders payments
  observerctl switchover --failback`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return o.report(env, func(env *cmdutil.Env) error { return runSwitchover(cmd.Context(), env, &o) })
		},
	}

	o.AddFlags(cmd)
	cmdutil.SelectTopics(cmd, &o.topics)
	checkTopics := cmd.Args
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if !o.failback {
			return checkTopics(cmd, args)
		}
		if len(args)+len(o.racks)+len(o.topics.Ignored) > 0 {
			return errors.New("--failback restores all topics, and cannot be combined with --to or with topics")
		}
		return nil
	}
	cmd.Flags().BoolVar(&o.failback, "failback", false, "restore the roles from before the failover")
	cmd.Flags().StringSliceVar(&o.racks, "to", nil, "the broker.rack values of the brokers that take over")
	cmd.Flags().DurationVar(&o.timeout, "timeout", 2*time.Minute, "how long to wait for ISR changes")
	return cmd
}

func runSwitchover(ctx context.Context, env *cmdutil.Env, o *switchoverOptions) error {
	if len(o.racks) == 0 && !o.failback {
		return errkind.Invalid.Wrap(
			advice.Errorf("specify the racks with --to; %s lists them", advice.Step{Kind: advice.StatusDetails}))
	}

	client, s, err := o.ConnectIf(ctx, env, operate.CheckFullPatch)
	if err != nil {
		return err
	}
	defer client.Close()

	sw, err := roles.PlanRequest(s, &roles.SwitchoverRequest{
		Racks: o.racks, Topics: o.topics.Named, IgnoredTopics: o.topics.Ignored, Failback: o.failback,
	})
	if err != nil {
		return err
	}
	if o.failback && !sw.Failback {
		fmt.Fprintln(env.Out, "the last failover has already been undone")
		return cmdutil.CheckAvailability(ctx, env, &o.Connection, client)
	}
	target := cmp.Or(textutil.JoinAnd(sw.Racks), "the original racks")

	plan := sw.Plan(client, o.topics.Named, operate.ISRWait{Timeout: o.timeout, Progress: o.Progress.Show})
	plan.Question = fmt.Sprintf("Switch %s over to %s?", textutil.Count(sw.Partitions, "partition"), target)
	staysOutside := func(b kafka.Broker) bool { return !slices.Contains(sw.Racks, b.Rack) }
	if !sw.Failback && !slices.ContainsFunc(s.Brokers, staysOutside) {
		plan.Risks = append(plan.Risks, "Every broker is in "+target+", so no observer remains, and writes wait for all.")
	}
	plan.Show = func() error {
		cmdutil.PrintEdits(env, sw.Change)
		fmt.Fprintf(env.Out, "leadership moves on %d of %s; all their replicas in %s are caught up\n",
			sw.Moving, textutil.Count(sw.Partitions, "partition"), target)
		if n := len(sw.Promote.Assignments); n > 0 {
			fmt.Fprintf(env.Out, "To balance the leaders, the replicas of %s are reordered. No data is copied.\n",
				textutil.Count(n, "partition"))
		}
		if len(sw.Short) > 0 {
			fmt.Fprintf(env.Out, "There are too few replicas of %s in %s. Writes wait for observers until you add more.\n",
				textutil.JoinFirst(sw.Short), target)
		}
		if !sw.SiteHasQuorum && !sw.Failback {
			fmt.Fprintf(env.Out, "The controllers do not move, and %s alone may not have a majority of them. "+
				"Check that before you shut down the other racks.\n", target)
		}
		return nil
	}

	if done, err := o.Runner.Run(ctx, client, s, plan); !done {
		return err
	}

	fmt.Fprintf(env.Out, "%s led from %s after %.1f s\n",
		textutil.Count(sw.Partitions, "partition"), target, o.Runner.Seconds())
	o.AdviseSteps(env, advice.Undo, sw.Undo...)
	if len(sw.Short) > 0 {
		o.AdviseSteps(env, advice.Continue, advice.Step{Kind: advice.Status})
	}
	return cmdutil.CheckAvailability(ctx, env, &o.Connection, client)
}

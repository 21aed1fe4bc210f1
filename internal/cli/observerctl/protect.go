package observerctl

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"observer-patch/internal/cli/observerctl/cmdutil"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/layout"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/errkind"
	"observer-patch/internal/textutil"
)

type protectOptions struct {
	moveOptions
	request operate.ProtectRequest
}

// NewProtect returns the protect command.
func NewProtect(env *cmdutil.Env) *cobra.Command {
	var o protectOptions
	cmd := &cobra.Command{
		Use:   "protect --all | TOPIC...",
		Short: "Add observers to topics",
		Long: `Add observers to topics. By default, each partition gets one observer and, if there are enough brokers,
as many full replicas (replicas that are not observers) as its replication factor, and at least
min.insync.replicas + 1. Surplus replicas are removed after you confirm. Observers come last in every
assignment, and must keep records at least as long as the full replicas.

The replica counts are stored in the cluster, and are called its layout. Run the command again after an
interruption, or if 'observerctl status' reports that topics differ from the layout.

--all includes the internal topics, which consumer groups and transactions need to survive a failover. --count 0
(full profile and KRaft only) marks a topic as intentionally unprotected.

A broker that --observer or --rack selects may have replicas already. It becomes an observer only after other
brokers have replaced it as a full replica. The observer list is stored in the cluster. To keep it in the
observer.ids files instead, pass --distribute; see 'observerctl help adopt'.

Requires ALTER and ALTER_CONFIGS on the cluster, READ and ALTER_CONFIGS on the topics, and the ACLs of
'observerctl status'.`,
		Example: `  observerctl protect --all --observer 4 --dry-run
  observerctl protect orders payments --count 2 --throttle 200
  observerctl protect clickstream --count 0`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			o.request.Count.Known = cmd.Flags().Changed("count")
			o.request.Unthrottled = o.throttle == 0
			o.request.Distributes = o.distribute != ""
			return o.report(env, func(env *cmdutil.Env) error { return runProtect(cmd.Context(), env, &o) })
		},
	}

	f := cmd.Flags()
	o.addFlags(cmd)
	cmdutil.SelectTopics(cmd, &o.request.Topics)
	f.IntVar(&o.request.Count.Value, "count", 0,
		"observers per partition (default: the stored count, observer.count or 1)")
	f.IntVar(&o.request.Replicas, "replicas", 0, "full replicas per partition (default: the stored count, if any)")
	addNodesFlag(f, &o.request.Demote.Brokers, "observer", "make the broker with this `ID` an observer; repeatable")
	f.StringSliceVar(&o.request.Demote.Racks, "rack", nil, "make the brokers of this rack observers; repeatable")
	addDistributeFlag(f, &o.distribute)
	return cmd
}

func runProtect(ctx context.Context, env *cmdutil.Env, o *protectOptions) error {
	unprotect := o.request.Count == kafka.Known(0)
	unprotectsAll := unprotect && len(o.request.Topics.Named) == 0
	if o.request.Count.Value < 0 || unprotectsAll {
		return errkind.Invalid.Errorf("--count %d: expected 1 or more, or 0 for named topics", o.request.Count.Value)
	}
	if o.request.Replicas < 0 {
		return errkind.Invalid.Errorf("--replicas %d: expected 1 or more", o.request.Replicas)
	}
	if err := cmdutil.CheckThrottle(o.throttle); err != nil {
		return err
	}

	client, s, err := o.connectToMove(ctx, env)
	if err != nil {
		return err
	}
	defer client.Close()

	protection, err := operate.PlanProtection(s, o.request)
	if err != nil {
		return err
	}

	planner := o.newPlanner(env, client, func(operate.Reassignment) {
		cmdutil.PrintEdits(env, protection.Change)
		printShapes(env, protection.Shapes)
	})
	planner.ChoosesRemovals = true
	plan, err := planner.Plan(ctx, s, protection.Reassignment, o.request.Topics.Named)
	if err != nil {
		return err
	}

	plan.Question = fmt.Sprintf("Store this layout, and move %s?", textutil.Count(len(protection.Moves), "partition"))
	if done, err := o.Runner.Run(ctx, client, s, plan); !done {
		return withDistributionRemedy(err)
	}

	if unprotect {
		fmt.Fprintf(env.Out, "intentionally unprotected: %s\n", textutil.JoinFirst(o.request.Topics.Named))
		return nil
	}
	if len(protection.Topics) == 0 {
		fmt.Fprintln(env.Out, "there is no topic to protect")
		return nil
	}

	if s, err = client.Inspect(ctx); err != nil {
		return err
	}
	if err := protection.Verify(s); err != nil {
		return err
	}

	fmt.Fprintf(env.Out, "%s protected: every partition has an observer that is caught up\n",
		textutil.Count(len(protection.Topics), "topic"))
	if len(o.request.Topics.Named) == 0 {
		fmt.Fprintln(env.Out, "Repeat this command for new topics, or keep 'observerctl watch --protect' running.")
	}
	return nil
}

// printShapes prints a line such as "layout: 3+1 for 12 topics, 3+2 for 1 topic (full replicas + observers)".
func printShapes(env *cmdutil.Env, shapes map[layout.Counts]int) {
	var parts []string
	for counts, topics := range shapes {
		parts = append(parts, fmt.Sprintf("%s for %s", counts, textutil.Count(topics, "topic")))
	}
	slices.Sort(parts)
	if len(parts) > 0 {
		fmt.Fprintf(env.Out, "layout: %s (full replicas + observers)\n", strings.Join(parts, ", "))
	}
}

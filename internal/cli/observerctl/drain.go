package observerctl

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/samber/lo"
	"github.com/spf13/cobra"

	"observer-patch/internal/cli/observerctl/cmdutil"
	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/textutil"
)

type drainOptions struct {
	moveOptions
	request operate.DrainRequest
	cancel  bool
}

// NewDrain returns the drain command.
func NewDrain(env *cmdutil.Env) *cobra.Command {
	var o drainOptions
	cmd := &cobra.Command{
		Use:   "drain BROKER... [--to BROKER]...",
		Short: "Move all replicas off brokers, to remove or replace them",
		Long: `Move all replicas off the given brokers, which may be offline. Every partition keeps its number of full
replicas, observers and racks. If the command is interrupted, run it again.

To replace brokers, list their replacements with --to, in the same order. A broker that replaces an observer
becomes an observer, after other brokers have taken any full replicas that it has. If the list comes from the
observer.ids files, pass --distribute for that.

Draining the last observers without --to removes their replicas, and deletes all observer.* settings. The
cluster can then return to stock jars.

Requires the ACLs of 'observerctl protect'.`,
		Example: `  observerctl drain 4 --to 14 --dry-run
  observerctl drain 1 2 3 4 --to 11,12,13,14 --throttle 200
  observerctl drain 5`,
		Args: func(_ *cobra.Command, args []string) error { return o.parse(args) },
		RunE: func(cmd *cobra.Command, _ []string) error {
			return o.report(env, func(env *cmdutil.Env) error { return runDrain(cmd.Context(), env, &o) })
		},
	}

	o.addFlags(cmd)
	f := cmd.Flags()
	addNodesFlag(f, &o.request.To, "to", "move the replicas only to the broker with this `ID`; repeatable")
	addDistributeFlag(f, &o.distribute)
	f.BoolVar(&o.cancel, "cancel", false, "allow new replicas on the drained brokers again")
	return cmd
}

func (o *drainOptions) parse(args []string) (err error) {
	o.request.Brokers, err = parseBrokerIDs(args)
	if err != nil {
		return err
	}

	o.request.Unthrottled = o.throttle == 0
	for _, ids := range [][]int32{o.request.Brokers, o.request.To} {
		for i, id := range ids {
			if slices.Contains(ids[:i], id) {
				return fmt.Errorf("broker %d is specified twice; remove the duplicate", id)
			}
		}
	}

	switch {
	case len(args) == 0:
		return errors.New("specify the IDs of the brokers to drain")
	case o.cancel && len(o.request.To) > 0:
		return errors.New("--cancel cannot be combined with --to")
	}
	return nil
}

func runDrain(ctx context.Context, env *cmdutil.Env, o *drainOptions) error {
	if err := cmdutil.CheckThrottle(o.throttle); err != nil {
		return err
	}

	client, s, err := o.connectToMove(ctx, env)
	if err != nil {
		return err
	}
	defer client.Close()

	if o.cancel {
		return undrain(ctx, env, o, client, s)
	}

	// Later rounds move the partitions that were created during the drain. They run without another prompt, so a round
	// that has risks is refused unless --yes was given.
	later := operate.Runner{Out: env.Out, Confirm: operate.DeclineRisks, Log: env.Log}
	if o.Yes {
		later.Confirm = o.Runner.Confirm
	}

	planner := o.newPlanner(env, client, func(r operate.Reassignment) { cmdutil.PrintLines(env, r.Notes) })
	drained := func(result operate.Drained) { printDrained(env, result, o.request.Brokers) }
	plan, err := planner.Drain(ctx, s, o.request, later, drained)
	if err != nil {
		return err
	}

	plan.Question = fmt.Sprintf("Drain %s?", textutil.Brokers(o.request.Brokers))

	_, err = o.Runner.Run(ctx, client, s, plan)
	return withDistributionRemedy(err)
}

func undrain(ctx context.Context, env *cmdutil.Env, o *drainOptions, client *kafka.Client, s *kafka.Snapshot) error {
	r, err := operate.PlanUndrain(s, o.request.Brokers)
	if err != nil {
		return err
	}

	planner := o.newPlanner(env, client, func(operate.Reassignment) {
		fmt.Fprintln(env.Out, "The drain is canceled in the stored layout. No replica moves.")
	})
	plan, err := planner.Plan(ctx, s, r, nil)
	if err != nil {
		return err
	}

	plan.Question = fmt.Sprintf("Allow replicas on %s again?", textutil.Brokers(o.request.Brokers))
	if done, err := o.Runner.Run(ctx, client, s, plan); !done {
		return err
	}
	fmt.Fprintf(env.Out, "%s may have replicas again. Moves in progress continue; run %s afterwards to clean up.\n",
		textutil.Brokers(o.request.Brokers), advice.Step{Kind: advice.Protect})
	return nil
}

func printDrained(env *cmdutil.Env, result operate.Drained, brokers []int32) {
	s := result.Snapshot
	fmt.Fprintf(env.Out, "drained: no replica is left on %s\n", textutil.Brokers(brokers))
	retire := "stop it and run 'kafka-cluster.sh unregister'"
	if s.Observers.ZooKeeper {
		retire = "stop it"
	}
	unlist := "%s removes it from the observer lists.\n"
	// Before Kafka 4.0, clients cannot see whether an offline broker is still registered.
	mayBeRegistered := func(id int32) bool {
		b := s.Broker(id)
		return b.Host != "" || !s.Observers.ZooKeeper && !s.ShowsRegistrations
	}
	if slices.ContainsFunc(brokers, mayBeRegistered) {
		fmt.Fprintf(env.Out, "Kafka places new partitions on a broker until you %s.\n", retire)
		unlist = "After that, " + unlist
	}
	if result.Settings != "" {
		fmt.Fprintln(env.Out, result.Settings)
	} else if listed := lo.Intersect(brokers, s.Observers.Union().IDs); len(listed) > 0 {
		fmt.Fprintf(env.Out, unlist, operate.Request{Brokers: listed}.Step(advice.Promote))
	}

	for _, voter := range lo.FromPtr(s.Quorum).Voters {
		if slices.Contains(brokers, voter.ID) {
			fmt.Fprintf(env.Out, "Node %d is also a controller: replace it in the quorum before you stop it.\n", voter.ID)
		}
	}
}

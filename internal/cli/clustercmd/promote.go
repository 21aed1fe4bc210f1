package clustercmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"observer-patch/internal/cli/cmdutil"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/errkind"
	"observer-patch/internal/textutil"
)

type changeOptions struct {
	connection
	promote bool
	dryRun  bool
	timeout time.Duration
}

// NewPromote returns the promote command.
func NewPromote(env *cmdutil.Env) *cobra.Command {
	return newChangeCommand(env, true, &cobra.Command{
		Use:   "promote BROKER...",
		Short: "Promote observers into the ISR",
		Long: `Remove brokers from observer.broker.ids and wait until they have joined the ISRs. A caught-up broker joins
within a second, and no records are lost. For leaderless partitions, use 'observer-patch elect' instead.

Requires ALTER_CONFIGS on the cluster, and the ACLs of 'observer-patch status'.`,
		Example: "  observer-patch promote 4 --bootstrap-server kafka-1:9092",
	})
}

// NewDemote returns the demote command.
func NewDemote(env *cmdutil.Env) *cobra.Command {
	return newChangeCommand(env, false, &cobra.Command{
		Use:   "demote BROKER...",
		Short: "Demote brokers to observers",
		Long: `Add brokers to observer.broker.ids and wait until they have left the ISRs, which takes up to half of
replica.lag.time.max.ms. Writes are not interrupted: an observer stays in an ISR that would otherwise fall
below min.insync.replicas.

Requires ALTER_CONFIGS on the cluster, and the ACLs of 'observer-patch status'.`,
		Example: "  observer-patch demote 4 --dry-run --bootstrap-server kafka-1:9092",
	})
}

// newChangeCommand adds the flags and run function that promote and demote share.
func newChangeCommand(env *cmdutil.Env, promote bool, cmd *cobra.Command) *cobra.Command {
	o := changeOptions{promote: promote}
	o.connection.addFlags(cmd.Flags())
	cmd.Flags().BoolVar(&o.dryRun, "dry-run", false, "print what would happen, and change nothing")
	cmd.Flags().DurationVar(&o.timeout, "timeout", 2*time.Minute, "how long to wait for ISR changes")
	cmd.Args = func(_ *cobra.Command, args []string) error {
		if len(args) == 0 {
			return errors.New("which broker? Name its id, for example 4")
		}
		return nil
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		brokers, err := parseBrokerIDs(args)
		if err != nil {
			return err
		}
		return runChange(cmd.Context(), env, &o, brokers)
	}
	return cmd
}

func runChange(ctx context.Context, env *cmdutil.Env, o *changeOptions, brokers []int32) error {
	client, s, err := o.connectToChange(ctx, env)
	if err != nil {
		return err
	}
	defer client.Close()
	if err := operate.ReadObservers(ctx, client, s); err != nil {
		return err
	}
	plan := operate.PlanDemotion
	if o.promote {
		plan = operate.PlanPromotion
	}
	c, err := plan(s, brokers)
	if err != nil {
		return err
	}
	printChange(env, s, c)
	if o.dryRun {
		fmt.Fprintln(env.Out, "dry run: nothing was changed")
		return nil
	}
	start := time.Now()
	if err := operate.Apply(ctx, client, s, c); err != nil {
		return err
	}
	if c.Needed() {
		defer printUndo(env, o, s, c)
	}
	if err := awaitISRs(ctx, env, o, client, c); err != nil {
		return err
	}
	done := "observer"
	if o.promote {
		done = "in sync"
	}
	if operate.AffectsReplicas(s, c) {
		fmt.Fprintf(env.Out, "%s: %s after %.1f s\n", textutil.Brokers(brokers), done, time.Since(start).Seconds())
	}
	return printAvailability(ctx, env, &o.connection, client)
}

// printChange shows the old and the new list of observers, and what a demotion costs.
func printChange(env *cmdutil.Env, s *kafka.Snapshot, c operate.Change) {
	if !c.Promote {
		printCost(env, operate.CostOf(s, c))
	}
	if !s.Observers.Set {
		fmt.Fprintln(env.Out,
			"observer.broker.ids was not set. Brokers that read a text file of observers ignore it from now on.")
	}
	before, after := cmp.Or(cmdutil.Join(c.Before), "none"), cmp.Or(cmdutil.Join(c.After), "none")
	if c.Needed() {
		fmt.Fprintf(env.Out, "observers: %s -> %s\n", before, after)
	} else {
		fmt.Fprintf(env.Out, "observers: %s, as before\n", before)
	}
}

// printUndo names only the brokers that have joined or left the list.
func printUndo(env *cmdutil.Env, o *changeOptions, s *kafka.Snapshot, c operate.Change) {
	label, command := "undo", "promote"
	if o.promote {
		command = "demote"
		if slices.ContainsFunc(s.Brokers, func(b kafka.Broker) bool { return !b.Alive }) {
			label = "undo, when the others are back"
		}
	}
	fmt.Fprintf(env.Out, "%s: %s\n", label, o.command("observer-patch "+command+" "+cmdutil.Join(c.Changed())))
}

// awaitISRs waits for the ISR changes and shows their progress.
func awaitISRs(ctx context.Context, env *cmdutil.Env, o *changeOptions, client *kafka.Client, c operate.Change) error {
	ctx, cancel := context.WithTimeout(ctx, o.timeout)
	defer cancel()
	progress := &cmdutil.Progress{Out: env.Err}
	defer progress.Clear()
	err := operate.Wait(ctx, client, c, func(left int) {
		progress.Show("waiting for the ISRs of " + textutil.Count(left, "partition"))
	})
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf(
			"timed out waiting for ISR changes after %s; Kafka continues without this command, and '%s' shows the progress",
			o.timeout, o.command("observer-patch lag"))
	}
	return err
}

// printAvailability prints whether all partitions are writable, and fails if not.
func printAvailability(ctx context.Context, env *cmdutil.Env, c *connection, client *kafka.Client) error {
	s, err := operate.SnapshotAfterChange(ctx, client)
	if err != nil {
		return err
	}
	partitions, failing, unknown := operate.CountUnwritable(s)
	switch {
	case partitions == 0:
		fmt.Fprintln(env.Out, operate.ErrNoTopics)
		return nil
	case failing+unknown == 0:
		fmt.Fprintln(env.Out, "writes work on all partitions")
		return nil
	case failing == 0:
		return fmt.Errorf("it is not known whether writes work on %s: %s",
			textutil.Count(unknown, "partition"), strings.Join(s.Missing, "; "))
	}
	fmt.Fprintf(env.Out, "writes still fail on %s; '%s' shows the next steps\n",
		textutil.Count(failing, "partition"), c.command("observer-patch status"))
	return cmdutil.ErrReported
}

func printCost(env *cmdutil.Env, c operate.Cost) {
	for _, line := range []struct {
		n    int
		text string
	}{
		{c.Shrunk, "the ISR shrinks on %s"},
		{c.AtMinISR, "writes stop on %s if another one fails"},
		{c.LeaderChanges, "leadership moves on %s"},
		{c.NoObserver, "no observer on %s: all brokers that hold a replica are on the list"},
		{c.Deferred, "nothing changes yet on %s: the ISR would fall below min.insync.replicas"},
	} {
		if line.n > 0 {
			fmt.Fprintf(env.Out, line.text+"\n", textutil.Count(line.n, "partition"))
		}
	}
}

func parseBrokerIDs(args []string) ([]int32, error) {
	var out []int32
	for _, arg := range args {
		for word := range strings.SplitSeq(arg, ",") {
			id, err := strconv.ParseInt(word, 10, 32)
			if err != nil || id < 0 {
				return nil, errkind.Invalid.Errorf("%q is not a broker id; expected a number, for example 4", word)
			}
			out = append(out, int32(id))
		}
	}
	return out, nil
}

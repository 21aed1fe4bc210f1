package observerctl

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"observer-patch/internal/cli/observerctl/cmdutil"
	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/errkind"
	"observer-patch/internal/textutil"
)

type changeOptions struct {
	changer
	request  operate.Request
	question string
	// result describes the brokers' new state in the success message.
	result  string
	timeout time.Duration
	// distribute is the program that writes the observer.ids files, or empty.
	distribute string
	// checkPatch says whether the brokers' patch supports the command.
	checkPatch func(*kafka.Snapshot) error
}

func (o *changeOptions) addFlags(cmd *cobra.Command) {
	o.changer.AddFlags(cmd)
	f := cmd.Flags()
	f.StringSliceVar(&o.request.Topics, "topic", nil, "change only this topic; repeatable; full profile and KRaft only")
	f.DurationVar(&o.timeout, "timeout", defaultChangeTimeout, "how long to wait for ISR changes")
}

type planner func(*kafka.Snapshot, operate.Request) (operate.Change, error)

// Values of changeOptions.result.
const (
	promoted = "in sync"
	demoted  = "observer"
)

// NewPromote returns the promote command.
func NewPromote(env *cmdutil.Env) *cobra.Command {
	o := &changeOptions{question: "Promote these observers?", result: promoted, checkPatch: operate.CheckPatchToPromote}
	cmd := newChangeCommand(env, o, operate.PlanPromotion, &cobra.Command{
		Use:   "promote [BROKER]... [--rack RACK] [--topic TOPIC]",
		Short: "Promote observers into the ISR",
		Long: `Remove brokers from the observer lists and wait until they have joined the ISRs. No records are lost.
For partitions without a leader, 'observerctl status' shows what to do instead.

A broker that is off the list is an ordinary replica, and Kafka places new topics on it. In an outage, prefer
'observerctl policy on', which keeps the list.

Without --topic, all topics are affected. With --topic, the topic gets its own observer list, which overrides
the cluster's default list.

If the list comes from the observer.ids files, the command prints their new content, and waits for you to write
it. With --distribute, it runs your program instead; see 'observerctl help adopt'.

Requires the ACLs of 'observerctl status', READ on the topics and, unless only the files change,
ALTER_CONFIGS on the cluster.`,
		Example: `  observerctl promote 4 --bootstrap-server kafka-1:9092
  observerctl promote --rack west --topic orders --topic payments`,
	})

	cmd.Flags().BoolVar(&o.request.DefaultOnly, "default-only", false, "skip the topics that have their own list")
	return cmd
}

// NewDemote returns the demote command.
func NewDemote(env *cmdutil.Env) *cobra.Command {
	o := &changeOptions{question: "Demote these brokers?", result: demoted, checkPatch: operate.CheckPatch}
	return newChangeCommand(env, o, operate.PlanDemotion, &cobra.Command{
		Use:   "demote [BROKER]... [--rack RACK] [--topic TOPIC]",
		Short: "Demote brokers to observers",
		Long: `Add brokers or racks to the observer list and wait until they have left the ISRs. Writes can
pause for a few seconds where the leader changes.
The command is refused while a partition without automatic promotion needs one of the brokers to
reach min.insync.replicas. Only the full profile with KRaft stores a rack. Otherwise, --rack lists the
brokers that are in the rack now.

Without --topic, only the cluster's default list changes. Topics that have their own list are not affected. A list
in the observer.ids files changes as with 'observerctl promote'.

Requires the ACLs of 'observerctl promote'.`,
		Example: `  observerctl demote 4 --dry-run --bootstrap-server kafka-1:9092
  observerctl demote --rack east --topic orders`,
	})
}

// newChangeCommand adds the flags and run function that promote and demote share.
func newChangeCommand(env *cmdutil.Env, o *changeOptions, planChange planner, cmd *cobra.Command) *cobra.Command {
	o.ShortTimeouts = true
	o.addFlags(cmd)
	cmd.Flags().StringSliceVar(&o.request.Racks, "rack", nil, "all brokers with this broker.rack; repeatable")
	cmd.Flags().BoolVar(&o.request.IgnoreFile, "ignore-file", false,
		"store the list in the cluster, instead of in the observer.ids files")
	addDistributeFlag(cmd.Flags(), &o.distribute)
	cmd.MarkFlagsMutuallyExclusive("distribute", "ignore-file")
	cmd.Args = func(_ *cobra.Command, args []string) error {
		if len(args)+len(o.request.Racks) == 0 {
			return errors.New("specify a broker ID, for example 4, or use --rack")
		}
		if o.request.DefaultOnly && len(o.request.Topics) > 0 {
			return errors.New("--default-only and --topic cannot be combined")
		}
		return nil
	}

	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		o.request.Brokers, err = parseBrokerIDs(args)
		if err != nil {
			return err
		}
		return o.report(env, func(env *cmdutil.Env) error { return runChange(cmd.Context(), env, o, planChange) })
	}
	return cmd
}

func runChange(ctx context.Context, env *cmdutil.Env, o *changeOptions, planChange planner) error {
	files, err := newFiles(env, o.distribute, o.timeout)
	if err != nil {
		return err
	}
	client, s, err := o.ConnectIf(ctx, env, orRepairable(o.checkPatch))
	if err != nil {
		return err
	}
	defer client.Close()

	if o.distribute != "" {
		s.Observers = s.Observers.ExpectingFiles()
	}
	c, err := planChange(s, o.request)
	if err != nil {
		return err
	}
	if err := operate.CheckRepair(s, c.Updates); err != nil {
		return err
	}

	file := operate.FileChangeOf(s, c.Updates)
	if file == nil && o.distribute != "" {
		return errkind.Refused.Errorf("this list does not come from the observer.ids files; omit --distribute")
	}
	if file == nil && len(c.Updates) > 0 { // a change of the files must work without ALTER_CONFIGS
		operate.KeepRequestedReplicas(s, c.Updates)
	}
	for i, step := range c.Undo {
		if len(step.Targets.Topics) == 0 {
			c.Undo[i].Targets.Distribute = o.distribute
		}
	}

	files.Client = client
	plan := c.Plan(client, files, o.request.Topics, operate.ISRWait{Timeout: o.timeout, Progress: o.Progress.Show})
	plan.Question = o.question
	plan.OnlyWaits = len(c.Updates) == 0 && len(operate.Resubmissions(s)) == 0
	plan.Show = func() error {
		printCost(env, operate.CostOf(s, c))
		cmdutil.PrintEdits(env, c)
		o.showFileChange(env, s, c.Updates)
		return nil
	}

	done, err := o.Runner.Run(ctx, client, s, plan)
	if o.Runner.Steps[0].State == operate.StepDone || errors.Is(err, operate.ErrDistribution) {
		defer o.AdviseSteps(env, o.undoGoal(s), c.Undo...)
	}
	if errors.Is(err, operate.ErrDistribution) {
		printPartialEffect(ctx, env, &o.Connection, client, c)
		return withDistributionRemedy(err)
	}
	if errors.Is(err, operate.ErrISRTimeout) && file != nil {
		printCurrentAvailability(ctx, env, &o.Connection, client)
		return fmt.Errorf("%w. Either a replica is behind, which %s shows, or a broker or a controller has an old file",
			err, o.Quote(advice.Lag))
	}
	if err != nil && file != nil && o.Runner.Confirmed {
		return fmt.Errorf("%w. Check the file on every broker and controller, and then run this command again",
			operate.Interruption(err))
	}
	if errors.Is(err, operate.ErrISRTimeout) {
		return fmt.Errorf("%w; Kafka continues without this command, and %s shows the progress", err, o.Quote(advice.Lag))
	}
	if !done {
		return err
	}

	if len(c.Brokers) > 0 && operate.AffectsReplicas(s, c) {
		fmt.Fprintf(env.Out, "%s: %s after %.1f s\n", textutil.Brokers(c.Brokers), o.result, o.Runner.Seconds())
	}
	return cmdutil.CheckAvailability(ctx, env, &o.Connection, client)
}

// printPartialEffect says whether writes work after a distribution that has missed some hosts. During an outage, those
// are usually just the hosts that are down. It ignores errors, because the command fails anyway.
func printPartialEffect(
	ctx context.Context, env *cmdutil.Env, conn *cmdutil.Connection, client *kafka.Client, c operate.Change,
) {
	limited, cancel := context.WithTimeout(ctx, 2*operate.ApplyTime)
	defer cancel()
	_ = operate.Wait(limited, client, c, func(int) {})
	printCurrentAvailability(ctx, env, conn, client)
}

func printCurrentAvailability(ctx context.Context, env *cmdutil.Env, conn *cmdutil.Connection, client *kafka.Client) {
	if a, err := operate.AvailabilityAfterChange(ctx, client); err == nil {
		cmdutil.PrintAvailability(env, conn, a)
	}
}

// undoGoal returns how the undo steps are presented. A promotion while a broker is offline should be undone only after
// the outage.
func (o *changeOptions) undoGoal(s *kafka.Snapshot) advice.Goal {
	if o.result == promoted && slices.ContainsFunc(s.Brokers, func(b kafka.Broker) bool { return !b.Alive }) {
		return advice.UndoAfterOutage
	}
	return advice.Undo
}

func printCost(env *cmdutil.Env, c operate.Cost) {
	line := func(partitions int, format string) {
		if partitions > 0 {
			fmt.Fprintf(env.Out, format+"\n", textutil.Count(partitions, "partition"))
		}
	}

	line(c.Shrunk, "the ISR shrinks on %s")
	line(c.AtMinISR, "writes stop on %s if one more replica fails")
	line(c.LeaderChanges, "leadership moves on %s")
	line(c.NoObserver, "no observer on %s: all brokers that hold a replica are on the observer list")
	line(c.Deferred, "nothing changes yet on %s: too few full replicas are in sync")
	line(c.Maintenance, "observers stay in the ISR of %s: the promotion policy is always")
	line(c.Permanent, "observers stay in the ISR of %s: there are fewer full replicas than min.insync.replicas")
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

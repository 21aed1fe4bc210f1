package clustercmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"observer-patch/internal/cli/cmdutil"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/errkind"
	"observer-patch/internal/textutil"
)

type electOptions struct {
	connection
	yes       bool
	wholeRack bool
	discard   int32
}

// NewElect returns the elect command.
func NewElect(env *cmdutil.Env) *cobra.Command {
	var o electOptions
	cmd := &cobra.Command{
		Use:   "elect [TOPIC | PARTITION]...",
		Short: "Run unclean leader elections and resolve diverged observers",
		Long: `For each leaderless partition, compare the live replicas by (leader epoch, log end offset), show the best
candidate and the possible data loss, and ask for confirmation before an unclean leader election. An observer
is promoted first: with KRaft for the affected topics only, with ZooKeeper for all topics.

Also list diverged observers, which hold records that the leader has lost, and how to keep either log.

If the offline brokers still have their disks, restart them instead: that loses no data.

Requires ALTER on the cluster, READ on the topics, ALTER_CONFIGS on the cluster to elect an observer, and
the ACLs of 'observer-patch status'.`,
		Example: `  observer-patch elect --bootstrap-server kafka-4:9092
  observer-patch elect orders-0 --bootstrap-server kafka-4:9092`,
		RunE: func(cmd *cobra.Command, args []string) error { return runElect(cmd.Context(), env, &o, args) },
	}
	o.connection.addFlags(cmd.Flags())
	cmd.Flags().BoolVar(&o.yes, "yes", false, "skip the confirmation prompt")
	cmd.Flags().BoolVar(&o.wholeRack, "whole-rack", false,
		"if an elected observer is listed through its rack, promote that whole rack")
	cmd.Flags().Int32Var(&o.discard, "discard-diverged", kafka.None,
		"delete this observer's diverged logs and replicate them again from the leaders")
	return cmd
}

func runElect(ctx context.Context, env *cmdutil.Env, o *electOptions, names operate.Selector) error {
	client, s, err := o.connectToChange(ctx, env)
	if err != nil {
		return err
	}
	defer client.Close()
	if err := names.Validate(s); err != nil {
		return err
	}
	if err := errors.Join(operate.ReadObservers(ctx, client, s), operate.ReadLeaderless(ctx, client, s)); err != nil {
		return err
	}
	diverged := slices.DeleteFunc(operate.DivergedReplicas(s), func(l operate.DivergedReplica) bool {
		return !names.Matches(l.Topic, l.String())
	})
	if o.discard != kafka.None {
		return discardDiverged(ctx, env, o, client, s, diverged)
	}
	elections := slices.DeleteFunc(operate.PlanElections(s), func(e operate.Election) bool {
		return !names.Matches(e.Topic, e.String())
	})
	if len(diverged) > 0 {
		printDiverged(env, o, s, diverged)
	}
	if len(elections) == 0 {
		switch {
		case len(diverged) > 0:
		case len(names) > 0:
			fmt.Fprintln(env.Out, "every partition that you named has a leader")
		default:
			fmt.Fprintln(env.Out, "every partition has a leader")
		}
		return nil
	}
	return electUnclean(ctx, env, o, client, s, elections)
}

// electUnclean prints the planned elections and their possible data loss, and runs them once confirmed.
func electUnclean(
	ctx context.Context, env *cmdutil.Env, o *electOptions, client *kafka.Client, s *kafka.Snapshot,
	elections []operate.Election,
) error {
	if err := cmdutil.PrintRows(env.Out, "table", elections, electionHeader, electionRow); err != nil {
		return err
	}
	possible, offline := operate.Electable(elections)
	if len(possible) == 0 {
		return errkind.Refused.Errorf("no replica is electable: see the last column")
	}
	if len(offline) > 0 {
		fmt.Fprintf(env.Out, "\nRecords held only by %s will be lost permanently: those after 'last record'.\n"+
			"If an offline broker still has its disk, start it instead, "+
			"unless you stopped it to keep the observer's records.\n\n",
			textutil.Brokers(offline))
	}
	promotion, err := operate.PlanElectionPromotion(s, possible, o.wholeRack)
	if err != nil {
		return err
	}
	printChange(env, s, promotion)
	if err := confirm(ctx, env, o.yes, fmt.Sprintf("Elect %s?", textutil.Count(len(possible), "leader"))); err != nil {
		return err
	}
	if err = operate.ElectUnclean(ctx, client, promotion, possible); err == nil {
		fmt.Fprintf(env.Out, "%s elected\n", textutil.Count(len(possible), "leader"))
		err = printAvailability(ctx, env, &o.connection, client)
	}
	if len(promotion.Undo) > 0 {
		fmt.Fprintln(env.Out, "Next: start the other brokers. When they are in sync, restore the observers:")
	}
	for _, line := range promotion.Undo {
		fmt.Fprintf(env.Out, "  %s\n", o.command(line))
	}
	if errors.Is(err, cmdutil.ErrReported) { // the election itself succeeded
		return nil
	}
	return err
}

var electionHeader = table.Row{
	"partition", "leader", "log end", "last record (UTC)", "other live logs", "offline", "loss",
}

func electionRow(e operate.Election) table.Row {
	if e.Leader == kafka.None {
		return table.Row{e, "none", "", "", "", cmdutil.Join(e.Offline), e.Problem}
	}
	best, others, last := e.Logs[0], []string{}, ""
	for _, l := range e.Logs[1:] {
		others = append(others, fmt.Sprintf("%d: %d", l.Broker, l.End.V))
	}
	if best.End.V > 0 {
		last = best.LastTime.UTC().Format(time.DateTime)
	}
	loss := "records held only by offline replicas"
	if e.Safe {
		loss = "no records acknowledged with acks=all"
	}
	return table.Row{e, e.Leader, best.End.V, last, strings.Join(others, ", "), cmdutil.Join(e.Offline), loss}
}

// printDiverged compares the diverged logs and prints the commands that keep either side.
func printDiverged(env *cmdutil.Env, o *electOptions, s *kafka.Snapshot, diverged []operate.DivergedReplica) {
	fmt.Fprintln(env.Out,
		"Observers have stopped replicating these partitions, because they have records that the leaders have lost:")
	_ = cmdutil.PrintRows(env.Out, "table", diverged, table.Row{
		"partition", "observer", "only the observer has", "leader", "only the leader has",
	}, func(l operate.DivergedReplica) table.Row {
		return table.Row{l, l.Observer, formatRecords(l.OnlyObserver), l.Leader, formatRecords(l.OnlyLeader)}
	})
	for _, l := range diverged {
		if !l.OnlyObserver.Known {
			fmt.Fprintf(env.Out, "\nThe number of records is not known: %s\n",
				s.Partition(l.Topic, l.Partition).Log(l.Observer).Problem)
			break
		}
	}
	names, observers := "", []int32{}
	for _, l := range diverged {
		names += " " + l.String()
		observers = append(observers, l.Observer)
	}
	slices.Sort(observers)
	fmt.Fprintf(env.Out, "\nTo keep the observer's records, stop %s, and run\n  %s\n",
		textutil.Brokers(operate.CompetingBrokers(s, diverged)), o.command("observer-patch elect"+names))
	fmt.Fprintf(env.Out, "To keep the leader's records, run\n")
	for _, b := range slices.Compact(observers) {
		fmt.Fprintf(env.Out, "  %s\n", o.command(fmt.Sprintf("observer-patch elect --discard-diverged %d", b)))
	}
}

func formatRecords(n kafka.Value[int64]) string {
	if !n.Known {
		return "some records"
	}
	return fmt.Sprintf("%d records", n.V)
}

// discardDiverged implements --discard-diverged.
func discardDiverged(
	ctx context.Context, env *cmdutil.Env, o *electOptions, client *kafka.Client, s *kafka.Snapshot,
	diverged []operate.DivergedReplica,
) error {
	diverged = slices.DeleteFunc(diverged, func(l operate.DivergedReplica) bool { return l.Observer != o.discard })
	if len(diverged) == 0 {
		if listed := s.Observers.Union(); !listed.Contains(s.Broker(o.discard)) {
			return errkind.Invalid.Errorf("--discard-diverged %d: expected an observer; the cluster has %s", o.discard, listed)
		}
		fmt.Fprintf(env.Out, "observer %d keeps nothing that its leaders have lost\n", o.discard)
		return nil
	}
	for _, l := range diverged {
		fmt.Fprintf(env.Out, "%s: observer %d deletes %s that broker %d has lost, and replicates the partition again\n",
			l, l.Observer, formatRecords(l.OnlyObserver), l.Leader)
	}
	fmt.Fprintln(env.Out, "Any *.saved.log files in its log directories remain until you delete them.")
	if err := confirm(ctx, env, o.yes, "Delete these records from the log permanently?"); err != nil {
		return err
	}
	if err := operate.DiscardDiverged(ctx, client, s, diverged); err != nil {
		return err
	}
	fmt.Fprintf(env.Out, "observer %d is replicating %s again; '%s' shows the progress\n",
		o.discard, textutil.Count(len(diverged), "partition"), o.command("observer-patch lag"))
	return nil
}

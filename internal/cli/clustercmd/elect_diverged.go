package clustercmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/dustin/go-humanize"
	"github.com/jedib0t/go-pretty/v6/table"

	"observer-patch/internal/cli/cmdutil"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/salvage"
	"observer-patch/internal/errkind"
	"observer-patch/internal/textutil"
)

var divergedHeader = table.Row{"partition", "observer", "only the observer has", "leader", "only the leader has"}

func divergedRow(d operate.DivergedReplica) table.Row {
	only := func(l kafka.Log) string {
		if !d.Observer.Common.Known {
			return "some records"
		}
		return textutil.Count(l.End.Value-max(d.Observer.Common.Value, l.Start.Value), "record")
	}
	return table.Row{d, d.Observer.Broker, only(d.Observer), d.Leader.Broker, only(d.Leader)}
}

// printDiverged compares the logs, and names the topics whose records a replay cannot restore.
func (r *recovery) printDiverged(diverged []operate.DivergedReplica) error {
	err := printFirstRows(r.env, r.verbose, diverged, divergedHeader, divergedRow)
	var internal []string
	for _, d := range diverged {
		if salvage.IsInternal(d.Topic) {
			internal = append(internal, d.Topic)
		}
	}
	if len(internal) > 0 {
		fmt.Fprintf(r.env.Out, "\n%s can be exported, but not replayed.\nThe discarded side's offset commits and "+
			"transaction states are lost: consumers may repeat records, and transactions may hang.\n",
			textutil.JoinAnd(slices.Compact(internal)))
	}
	return err
}

func observersOf(diverged []operate.DivergedReplica) []int32 {
	return sortedIDs(diverged, func(d operate.DivergedReplica) []int32 { return []int32{d.Observer.Broker} })
}

// adviseOnDiverged compares the diverged logs, and prints the ways to end up with the records of both sides.
func (r *recovery) adviseOnDiverged(diverged []operate.DivergedReplica) error {
	fmt.Fprintln(r.env.Out,
		"Observers have stopped replicating these partitions, because they have records that the leaders have lost:")
	if err := r.printDiverged(diverged); err != nil {
		return err
	}
	if i := slices.IndexFunc(diverged, func(d operate.DivergedReplica) bool { return !d.Observer.Common.Known }); i >= 0 {
		fmt.Fprintf(r.env.Out, "\nThe number of records is not known: %s\n",
			cmp.Or(diverged[i].Observer.Problem, diverged[i].Leader.Problem))
	}
	var steps []nextStep
	if stopped := r.stopped(operate.BlockingBrokers(r.s, diverged)); len(stopped) > 0 {
		steps = append(steps, nextStep{"start " + textutil.Brokers(stopped), "the full replicas must be in sync"})
	}
	observers := strings.ReplaceAll(cmdutil.Join(observersOf(diverged)), " ", ",")
	printSteps(r.env, "To recover them at new offsets, without downtime:", append(steps,
		nextStep{
			r.commandLine("elect", "--discard-diverged", observers, "--export-dir", r.dir),
			"exports them, and rebuilds the replicas",
		},
		replayStep(&r.connection, r.dir))...)
	r.adviseOnKeepingOffsets(diverged)
	return nil
}

func (r *recovery) adviseOnKeepingOffsets(diverged []operate.DivergedReplica) {
	const impossible = "\nTheir original offsets cannot be restored: that takes an outage of %s, %s.\n"
	stop := operate.CompetingBrokers(r.s, diverged)
	observers := observersOf(diverged)
	switch brokers := textutil.Brokers(stop); {
	case !health.QuorumSurvives(r.s, stop):
		fmt.Fprintf(r.env.Out, impossible, brokers, "which the controller quorum may not survive")
	case slices.ContainsFunc(observers, func(b int32) bool { return slices.Contains(stop, b) }):
		fmt.Fprintf(r.env.Out, impossible, brokers, "including a diverged observer. Name fewer partitions")
	default:
		printSteps(r.env, "Or, to restore their original offsets, with an outage of all topics on "+brokers+":",
			nextStep{
				r.commandLine("salvage", "export", "--both-sides", "--export-dir", r.dir),
				"stop the producers first, until after the replay",
			},
			nextStep{"stop " + brokers, ""},
			nextStep{r.connectionVia(observers[0]).command(commandLine("elect", "--exported", r.dir)), "elects the observers"},
			nextStep{"start " + brokers, ""},
			replayStep(&r.connection, r.dir))
	}
}

// discardDiverged implements --discard-diverged.
func (r *recovery) discardDiverged(ctx context.Context, diverged []operate.DivergedReplica) error {
	diverged = slices.DeleteFunc(diverged, func(d operate.DivergedReplica) bool {
		return !slices.Contains(r.discard, d.Observer.Broker)
	})
	for _, id := range r.discard {
		switch listed := r.s.Observers.Union(); {
		case slices.Contains(observersOf(diverged), id):
		case !listed.MayContain(r.s.Broker(id)):
			return errkind.Invalid.Errorf("--discard-diverged %d: expected an observer; the cluster has %s", id, listed)
		case !r.s.Broker(id).Alive:
			return errkind.Refused.Errorf("broker %d is offline, so its logs cannot be compared; start it first", id)
		default:
			fmt.Fprintf(r.env.Out, "found no diverged replica on observer %d\n", id)
		}
	}
	if len(diverged) > 0 {
		return r.rebuild(ctx, diverged)
	}
	printSteps(r.env, "Next:", r.replaySteps()...)
	return nil
}

// rebuild deletes the replicas and adds them again. It waits for their copies only to remove a throttle.
func (r *recovery) rebuild(ctx context.Context, diverged []operate.DivergedReplica) error {
	p, err := operate.PlanDiscard(r.s, diverged)
	if err != nil {
		return err
	}
	if err := r.printDiverged(diverged); err != nil {
		return err
	}
	fmt.Fprintln(r.env.Out)
	copies := operate.PlanRebuild(r.s, diverged)
	progress := &cmdutil.Progress{Out: r.env.Err}
	defer progress.Clear()
	mover := operate.Mover{
		Client: r.client, Before: r.s, Topics: copies.Topics, Rate: r.throttle * humanize.MByte,
		Progress: func(p operate.Progress) { progress.Show(formatProgress(p)) },
	}
	replicas := textutil.Count(len(diverged), "replica")
	done, err := r.execute(ctx, p, "Delete and rebuild "+replicas+"?", func() error {
		if err := operate.AwaitDeleted(ctx, r.client, diverged); err != nil || r.throttle == 0 {
			return err
		}
		return mover.Throttle(ctx, copies.Moves)
	})
	if !done {
		return err
	}
	fmt.Fprintf(r.env.Out, "rebuilding %s; '%s' shows the progress\n"+
		"Saved files remain in the observer's log directories until 'observer-patch salvage delete'.\n",
		replicas, r.command("observer-patch lag"))
	printSteps(r.env, "Next:", r.replaySteps()...)
	if r.throttle == 0 {
		return nil
	}
	fmt.Fprintln(r.env.Out, "\nWaiting for the rebuild, to remove its throttle. The replay can run meanwhile.")
	if _, err := mover.Run(ctx, copies.Moves); err != nil {
		return resumable(err, "The rebuild continues; after it, 'observer-patch status' shows how to remove the throttle")
	}
	return nil
}

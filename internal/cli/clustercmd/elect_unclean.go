package clustercmd

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"

	"observer-patch/internal/cli/cmdutil"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/errkind"
	"observer-patch/internal/textutil"
)

// electUnclean prints the planned elections and their possible data loss, and runs them once confirmed.
func (r *recovery) electUnclean(ctx context.Context, elections []operate.Election) error {
	var possible, blocked []operate.Election
	for _, e := range elections {
		if e.Leader == kafka.None {
			blocked = append(blocked, e)
		} else {
			possible = append(possible, e)
		}
	}
	if err := printFirstRows(r.env, r.verbose, slices.Concat(blocked, possible), electionHeader, electionRow); err != nil {
		return err
	}
	if len(possible) == 0 {
		r.adviseOnBlocked(blocked)
		return errkind.Refused.Errorf("no replica is electable: see the last column")
	}
	p, err := operate.PlanUnclean(r.s, possible, r.wholeRack)
	if err != nil {
		return err
	}
	r.printRisk(possible)
	leaders := textutil.Count(len(possible), "leader")
	done, err := r.execute(ctx, p, "Elect "+leaders+"?", func() error { return operate.AwaitLeaders(ctx, r.client, p) })
	if !done {
		return err
	}
	fmt.Fprintf(r.env.Out, "%s elected; observer lists and assignments are as before\n", leaders)
	if err := r.adviseAfterElection(ctx, possible); err != nil || len(blocked) == 0 {
		return err
	}
	return fmt.Errorf("no leader was elected for %s; run the command again for details",
		textutil.Count(len(blocked), "partition"))
}

var electionHeader = table.Row{
	"partition", "leader", "log end", "last record (UTC)", "other live logs", "offline", "loss",
}

func electionRow(e operate.Election) table.Row {
	if e.Leader == kafka.None {
		return table.Row{e, "none", "", "", "", cmdutil.Join(e.Offline), e.Problem}
	}
	best := e.Logs[0]
	others := []string{}
	last := ""
	for _, l := range e.Logs[1:] {
		others = append(others, fmt.Sprintf("%d: %d", l.Broker, l.End.Value))
	}
	if !best.LastTime.IsZero() {
		last = best.LastTime.UTC().Format(time.DateTime)
	}
	loss := "records held only by offline replicas"
	if e.Safe {
		loss = "none with acks=all, unless a live replica lost its tail"
	}
	return table.Row{e, e.Leader, best.End.Value, last, strings.Join(others, ", "), cmdutil.Join(e.Offline), loss}
}

func offlineReplicas(elections []operate.Election) []int32 {
	return sortedIDs(elections, func(e operate.Election) []int32 { return e.Offline })
}

func (r *recovery) printRisk(elections []operate.Election) {
	offline := offlineReplicas(elections)
	switch {
	case len(offline) == 0:
		return
	case r.exported != "":
		fmt.Fprintf(r.env.Out, "\nRecords that %s accepted after the export are not in %s.\n",
			textutil.Brokers(offline), r.exported)
	default:
		fmt.Fprintf(r.env.Out, "\nRecords held only by %s will be lost. If an offline broker still has its disk, "+
			"start it instead.\n", textutil.Brokers(offline))
	}
	fmt.Fprint(r.env.Out, "On topics with an observer list, a returning broker saves the committed records that it "+
		"truncates;\n'observer-patch salvage list --log-dir DIR' finds them on its host.\n\n")
}

// adviseOnBlocked names the brokers that stand in the way of the best logs, unless the quorum needs them.
func (r *recovery) adviseOnBlocked(blocked []operate.Election) {
	i := slices.IndexFunc(blocked, func(e operate.Election) bool {
		return len(e.Stop) > 0 && health.QuorumSurvives(r.s, e.Stop)
	})
	if i < 0 {
		return
	}
	// One of these brokers may have the best log of another partition, which must not be elected while it is stopped.
	stop := blocked[i].Stop
	words := []string{"elect"}
	for _, e := range blocked {
		if slices.Equal(e.Stop, stop) {
			words = append(words, e.String())
		}
	}
	printSteps(r.env, "Do this:",
		nextStep{"stop " + textutil.Brokers(stop), ""},
		nextStep{r.connectionVia(blocked[i].Logs[0].Broker).command(commandLine(words...)), "elects the best log"},
		nextStep{"start " + textutil.Brokers(stop), ""})
}

// connectionVia returns connection flags that keep working when only the given broker is left.
func (r *recovery) connectionVia(broker int32) *connection {
	c := r.connection
	b := r.s.Broker(broker)
	if len(c.settings.Bootstrap) > 0 {
		c.settings.Bootstrap = []string{net.JoinHostPort(b.Host, fmt.Sprint(b.Port))}
	}
	return &c
}

// adviseAfterElection reports whether writes work, and what restores them.
func (r *recovery) adviseAfterElection(ctx context.Context, elections []operate.Election) error {
	err := printAvailability(ctx, r.env, &r.connection, r.client)
	failing := errors.Is(err, cmdutil.ErrReported)
	if err != nil && !failing {
		return err
	}
	if failing {
		fmt.Fprintln(r.env.Out, "A new leader accepts acks=all once min.insync.replicas are in sync. If no other replica "+
			"can join,\nadd some with 'observer-patch reassign', or lower that setting with kafka-configs.sh.")
	}
	var steps []nextStep
	if stopped := r.stopped(offlineReplicas(elections)); len(stopped) > 0 {
		steps = append(steps, nextStep{"start " + textutil.Brokers(stopped), "to replicate from the new leaders"})
	}
	printSteps(r.env, "Next:", append(steps, r.replaySteps()...)...)
	return nil
}

// stopped returns those of the brokers that are offline.
func (r *recovery) stopped(brokers []int32) []int32 {
	return r.s.BrokersWhere(func(b kafka.Broker) bool { return !b.Alive && slices.Contains(brokers, b.ID) })
}

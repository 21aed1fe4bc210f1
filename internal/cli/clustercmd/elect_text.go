package clustercmd

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/samber/lo"

	"observer-patch/internal/cli/cmdutil"
	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/elect"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/safety"
	"observer-patch/internal/cluster/salvage"
	"observer-patch/internal/textutil"
)

// electScreen is the [elect.Operator] at a terminal.
type electScreen struct {
	*electOptions
	env      *cmdutil.Env
	progress textutil.Progress
	// err is the first failure to print a table.
	err error
}

// Confirm does not ask for a plan that the operator could not see.
func (s *electScreen) Confirm(ctx context.Context, p elect.Proposal) error {
	if s.err != nil {
		return s.err
	}
	question := "Elect " + textutil.Count(p.Elections, "leader") + "?"
	if p.Rebuilds > 0 {
		question = "Delete and rebuild " + textutil.Count(p.Rebuilds, "replica") + "?"
	}
	return confirm(ctx, s.env, s.yes, question)
}

func (s *electScreen) Notify(event elect.Event) {
	switch e := event.(type) {
	case elect.Resuming:
		s.printf("An earlier run was interrupted. The lists and assignments in %s are restored first.", e.RollbackFile)
		s.printDryRunNotice()
	case elect.NothingToElect:
		if e.Narrowed {
			s.printf("every partition that you named has a leader")
		} else {
			s.printf("every partition has a leader")
		}
	case elect.NothingToDiscard:
		s.printf("found no diverged replica on observer %d", e.Broker)
	case elect.LogsCompared:
		s.err = printFirstRows(s.env, s.verbose, e.Elections, electionHeader, electionRow)
	case elect.ElectionsPlanned:
		s.printRisk(e.Offline)
	case elect.DivergenceFound:
		s.printDivergence(e.Replicas)
	case elect.RebuildPlanned:
		s.printComparison(e.Replicas)
		s.printf("")
	case elect.PlanRefused:
		s.printf(refusalNotice)
	case elect.Proposal:
		s.printProposal(e)
	case elect.Exported:
		printExported(s.env, e.Export)
	case elect.Elected:
		s.printf("%s elected; observer lists and assignments are as before", textutil.Count(e.Leaders, "leader"))
	case elect.WritesChecked:
		s.printWrites(e.Availability)
	case elect.Rebuilding:
		s.printf("rebuilding %s; %s shows the progress", textutil.Count(e.Replicas, "replica"), s.quote(advice.Lag))
		s.printf("Saved files remain in the observer's log directories until 'observer-patch salvage delete'.")
	case elect.Advised:
		s.advise(s.env, e.Alternatives...)
	case elect.OffsetsUnrestorable:
		s.printUnrestorable(e)
	case elect.AwaitingRebuild:
		s.printf("\nWaiting for the rebuild, to remove its throttle. The replay can run meanwhile.")
	case elect.Copying:
		s.progress.Show(formatProgress(e.Progress))
	}
}

// printf prints a line.
func (s *electScreen) printf(format string, args ...any) {
	fmt.Fprintf(s.env.Out, format+"\n", args...)
}

func (s *electScreen) printDryRunNotice() {
	if s.dryRun {
		s.printf(dryRunNotice)
	}
}

var electionHeader = table.Row{
	"partition", "leader", "log end", "last record (UTC)", "other live logs", "offline", "loss",
}

func electionRow(e operate.Election) table.Row {
	if e.Leader == kafka.None {
		return table.Row{e, "none", "", "", "", cmdutil.Join(e.Offline), e.Problem}
	}
	best := e.Logs[0]
	var others []string
	for _, l := range e.Logs[1:] {
		others = append(others, fmt.Sprintf("%d: %d", l.Broker, l.End.Value))
	}
	var last string
	if !best.LastTime.IsZero() {
		last = best.LastTime.UTC().Format(time.DateTime)
	}
	loss := "records held only by offline replicas"
	if e.Safe {
		loss = "none with acks=all, unless a live replica lost its tail"
	}
	return table.Row{e, e.Leader, best.End.Value, last, strings.Join(others, ", "), cmdutil.Join(e.Offline), loss}
}

func (s *electScreen) printRisk(offline []int32) {
	if len(offline) == 0 {
		return
	}
	brokers := textutil.Brokers(offline)
	if s.request.Exported != "" {
		s.printf("\nRecords that %s accepted after the export are not in %s.", brokers, s.request.Exported)
	} else {
		s.printf("\nRecords held only by %s will be lost. If an offline broker still has its disk, start it instead.",
			brokers)
	}
	s.printf("On topics with an observer list, a returning broker saves the committed records that it truncates;")
	s.printf("'observer-patch salvage list --log-dir DIR' finds them on its host.\n")
}

func (s *electScreen) printProposal(p elect.Proposal) {
	printLines(s.env, safety.Describe(p.Losses))
	exportNotice := "exported to " + p.ExportDir + " first"
	if p.ExportDir == "" {
		exportNotice = "protected only by the brokers' saved files (--skip-export)"
	}
	if records := lo.SumBy(p.Losses, safety.Loss.RecordCount); records > 0 {
		s.printf("Up to %s of live replicas will be %s.", textutil.Count(records, "record"), exportNotice)
	}
	s.printDryRunNotice()
}

func (s *electScreen) printWrites(a health.Availability) {
	printAvailability(s.env, &s.connection, a)
	if a.Failing > 0 {
		s.printf("A new leader accepts acks=all once min.insync.replicas are in sync. If no other replica can join,")
		s.printf("add some with %s, or lower that setting with kafka-configs.sh.", advice.Step{Kind: advice.Reassign})
	}
}

func (s *electScreen) printDivergence(replicas []elect.Divergence) {
	s.printf("Observers have stopped replicating these partitions, because they have records that the leaders have lost:")
	s.printComparison(replicas)
	if d, found := lo.Find(replicas, func(d elect.Divergence) bool { return !d.OnlyObserver.Known }); found {
		s.printf("\nThe number of records is not known: %s", d.Problem)
	}
}

var divergenceHeader = table.Row{"partition", "observer", "only the observer has", "leader", "only the leader has"}

func divergenceRow(d elect.Divergence) table.Row {
	records := func(n kafka.Value[int64]) string {
		if !n.Known {
			return "some records"
		}
		return textutil.Count(n.Value, "record")
	}
	return table.Row{d, d.Observer, records(d.OnlyObserver), d.Leader, records(d.OnlyLeader)}
}

// printComparison compares the logs, and names the topics whose records a replay cannot restore.
func (s *electScreen) printComparison(replicas []elect.Divergence) {
	s.err = printFirstRows(s.env, s.verbose, replicas, divergenceHeader, divergenceRow)
	var internal []string
	for _, d := range replicas {
		if salvage.IsInternal(d.Topic) {
			internal = append(internal, d.Topic)
		}
	}
	if len(internal) > 0 {
		s.printf("\n%s can be exported, but not replayed.", textutil.JoinAnd(slices.Compact(internal)))
		s.printf("The discarded side's offset commits and transaction states are lost: " +
			"consumers may repeat records, and transactions may hang.")
	}
}

func (s *electScreen) printUnrestorable(e elect.OffsetsUnrestorable) {
	reason := "including a diverged observer. Name fewer partitions"
	if e.LosesQuorum {
		reason = "which the controller quorum may not survive"
	}
	s.printf("\nTheir original offsets cannot be restored: that takes an outage of %s, %s.",
		textutil.Brokers(e.Outage), reason)
}

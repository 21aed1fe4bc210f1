package recoverycmd

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/samber/lo"

	"observer-patch/internal/cli"
	"observer-patch/internal/cli/observerctl/cmdutil"
	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/group"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/safety"
	"observer-patch/internal/cluster/txn"
	"observer-patch/internal/recovery"
	"observer-patch/internal/recovery/failover"
	"observer-patch/internal/recovery/salvage"
	"observer-patch/internal/recovery/state"
	"observer-patch/internal/textutil"
)

// recoveryScreen implements [recovery.Operator]. It prints the events of a failover or salvage as text.
type recoveryScreen struct {
	*recoveryOptions
	env      *cmdutil.Env
	progress textutil.Progress
	// unheld is set if clients may have raced with the repairs.
	unheld bool
	// err is the first failure to print a table.
	err error
}

func (s *recoveryScreen) Runner() *operate.Runner { return &s.Changer.Runner }

func (s *recoveryScreen) Notify(event recovery.Event) {
	switch e := event.(type) {
	case failover.AwaitingSessions:
		s.progress.Show("waiting for the controller to fence " + textutil.Brokers(e.Brokers))
	case failover.AwaitingLeases:
		s.progress.Show(fmt.Sprintf("waiting %s for the leases of %s", seconds(e.Remaining), textutil.Brokers(e.Brokers)))
	case recovery.AwaitingISRs:
		s.progress.Show("waiting for the ISRs of " + textutil.Count(e.Partitions, "partition"))
	case salvage.Copying:
		s.Copies.Show(s.env.Out, &s.progress, e.Progress, func(int64) string {
			return fmt.Sprintf("To remove the limit, run %s with --throttle 0 in another terminal.",
				advice.Step{Kind: advice.CancelReassignment})
		})
	default:
		s.Copies.Latest = nil
		s.progress.Clear()
		s.printPlanning(event)
		s.printOutcome(event)
		s.printHold(event)
	}
}

// printPlanning prints the events up to the confirmation.
func (s *recoveryScreen) printPlanning(event recovery.Event) {
	switch e := event.(type) {
	case salvage.ExportUnreadable:
		s.printf("Skipped an unreadable export: %s.", e.Err)
	case failover.TooManyElections:
		s.printf("The cluster can store the truncation offsets of only %d partitions. In the others, a returning "+
			"replica deletes its lost records if the new leader's log starts after them. Copy its disks first.", e.Limit)
	case failover.NothingToElect:
		s.printNothingToElect(e)
	case salvage.NothingToSalvage:
		s.printf("no recovery is open, and no online replica has records that its leader lacks")
	case salvage.Unreadable:
		s.printf("Saved files on this host could not all be read: %s. Run this command as the broker's user.", e.Err)
	case failover.LogsCompared:
		s.Changer.Runner.Introduce()
		s.err = cmp.Or(s.err, cmdutil.PrintElections(s.env, s.verbose, e.Elections))
		s.printf("")
	case failover.PlanRefused:
		s.printf(operate.RefusalNotice)
	case failover.Fenced:
		s.printFenced(e)
	case failover.Proposal:
		s.printElectionPlan(e)
	case *salvage.Plan:
		s.printSalvagePlan(e, e.Records.Dir)
	case recovery.Undo:
		s.printUndo(e.Changes)
	}
}

// printOutcome prints the events after the confirmation.
func (s *recoveryScreen) printOutcome(event recovery.Event) {
	switch e := event.(type) {
	case recovery.Exported:
		s.printExport(e)
	case failover.GroupsUnreachable:
		s.printStep(false, "groups", "%s", e.Reason)
	case salvage.Reported:
		s.printSummary(e)
	case recovery.GroupsRepaired:
		s.printGroups(e)
	case recovery.TransactionsEnded:
		s.printTransactions(e)
	case failover.ResumeOffsets:
		s.printResumeOffsets(e.Offsets)
	case failover.Done:
		s.printStep(true, "leaders", "%s elected", humanize.Comma(int64(e.Leaders)))
		s.printStep(e.Writable == e.Partitions, "writes", "work on %s of %s, after %s",
			humanize.Comma(int64(e.Writable)), textutil.Count(e.Partitions, "partition"), seconds(e.Took))
		printActions(s.env, e.AtRisk, s.verbose)
	case salvage.Truncated:
		s.printStep(true, "replicas", "%s truncated in place", textutil.Count(e.Replicas, "replica"))
	case failover.BalanceFailed:
		s.printStep(false, "leaders", "not balanced: %s. The next switchover balances them", e.Reason)
	case salvage.RebuildDeferred:
		s.printStep(false, "replicas", "%s", e.Reason)
	case salvage.Rebuilding:
		s.printStep(true, "replicas", "copying %s in full", textutil.Count(e.Replicas, "replica"))
	case salvage.SettingsRestored:
		s.printSettings(e)
	case recovery.LeftOpen:
		s.printLeftOpen(e)
	case salvage.Closed:
		s.printClosed(e)
	case recovery.Advised:
		s.Advise(s.env, e.Alternatives...)
	}
}

// unheldRisks follows each message about clients that a failover could not hold.
const unheldRisks = "A transaction that was open can commit without some of its records, and consumer groups can " +
	"skip new records or read them twice."

// printHold prints the events that limit what the hold guarantees.
func (s *recoveryScreen) printHold(event recovery.Event) {
	switch e := event.(type) {
	case recovery.HoldExpired:
		s.unheld = true
		s.printStep(false, "hold", "expired before the repairs were finished. %s Only a salvage rewinds groups now. "+
			"Run it without waiting for the old site, because a later rewind repeats more records", unheldRisks)
	case recovery.StillHeld:
		s.printStep(false, "hold", "consumers and transactions wait for up to %.0f minutes, and then continue without "+
			"their repairs. Run the command again before that", state.HoldDuration.Minutes())
	case failover.GroupsAtRisk:
		if len(e.Absent) > 0 {
			s.printStep(false, "groups", "no members were seen to rejoin, so these groups may read new records twice: %s. "+
				"They may also skip some, where they have no commit or send offsets without a member ID. For up to %.0f "+
				"minutes, resetting their offsets needs client.id=%s", textutil.Sanitize(textutil.JoinAnd(e.Absent)),
				(state.HoldDuration + state.EvictionExtra).Minutes(), kafka.ExemptClientID)
		}
		if len(e.Background) > 0 {
			s.printStep(false, "groups", "these groups use group.protocol=consumer, and may skip new records if they send "+
				"offsets in a transaction without a member ID: %s", textutil.Sanitize(textutil.JoinAnd(e.Background)))
		}
		if len(e.MaySkip) > 0 {
			s.printStep(false, "groups", "%s", describeSkipping(e.MaySkip))
		}
	}
}

// printf prints a line.
func (s *recoveryScreen) printf(format string, args ...any) {
	fmt.Fprintf(s.env.Out, format+"\n", args...)
}

// printStep prints one line of the checklist.
func (s *recoveryScreen) printStep(complete bool, name, format string, args ...any) {
	mark := "!"
	if complete {
		mark = "✓"
	}
	s.printf("%s %-13s %s", mark, name, fmt.Sprintf(format, args...))
}

func printTable[T any](s *recoveryScreen, rows []T, header table.Row, row func(T) table.Row) {
	s.err = cmp.Or(s.err, cmdutil.PrintRows(s.env, s.verbose, rows, header, row))
}

func seconds(d time.Duration) string { return fmt.Sprintf("%.1f s", d.Seconds()) }

func (s *recoveryScreen) printNothingToElect(e failover.NothingToElect) {
	switch {
	case len(e.Racks) > 0:
		s.printf("%s is already the active site; %s shows what is left to do",
			textutil.JoinAnd(e.Racks), s.Quote(advice.Status))
	case e.Narrowed:
		s.printf("every selected partition has a leader")
	default:
		s.printf("every partition has a leader")
	}
}

func (s *recoveryScreen) printFenced(e failover.Fenced) {
	switch brokers := textutil.Brokers(e.Brokers); {
	case !e.ByLease:
		s.printStep(false, "fencing", "not verified for %s (--fenced)", brokers)
	case e.Remaining > 0:
		s.printStep(false, "fenced", "the leases of %s expire in %s", brokers, seconds(e.Remaining))
	default:
		s.printStep(true, "fenced", "the leases of %s have expired", brokers)
	}
}

// printUndo prints the changes that revert an earlier run's temporary settings. It lists every change for the user to
// review, because the values are read from the cluster's dynamic configuration, which other clients can write.
func (s *recoveryScreen) printUndo(undo safety.Plan) {
	if len(undo.Config)+len(undo.Assignments) == 0 {
		return
	}

	s.printf("An earlier run left temporary values. The original values that it stored in the cluster will be restored:")
	s.printUpdates(undo.Config)
	for _, a := range undo.Assignments {
		s.printf("  replicas of %s: %s", a.PartitionID, cmp.Or(cli.Join(a.Replicas), "as before the reassignment"))
	}
}

func (s *recoveryScreen) printUpdates(updates kafka.ConfigUpdates) {
	for _, key := range slices.Sorted(maps.Keys(updates)) {
		value := "deleted"
		if updates[key] != nil {
			value = cmp.Or(*updates[key], "empty")
		}
		s.printf("  %s: %s", key, value)
	}
}

func (s *recoveryScreen) printElectionPlan(p failover.Proposal) {
	remark := "If these brokers can return in time, start them instead."
	if p.Regains {
		remark = "The new leaders bring back records that these brokers have lost."
	}
	if len(p.Offline) > 0 {
		s.printf("Records held only by %s will be missing; a salvage can export them later. %s",
			textutil.Brokers(p.Offline), remark)
	}

	// Skip the truncation of offline replicas, which the previous message already describes.
	cmdutil.PrintLines(s.env, safety.Describe(lo.Reject(p.Losses, func(l safety.Loss, _ int) bool {
		return l.Reason == safety.Offline && l.Effect == safety.Truncated
	})))

	exportNotice := "exported to " + p.ExportDir + " first"
	if p.ExportDir == "" {
		exportNotice = "protected only by the brokers' saved files (--skip-export)"
	}
	if records := lo.SumBy(p.Losses, safety.Loss.RecordCount); records > 0 {
		s.printf("Up to %s of live replicas will be %s.", textutil.Count(records, "record"), exportNotice)
	}

	s.printClientPlan(p)

	if len(p.Tiered) > 0 {
		s.printf("%s", advice.TieredRisk(s.join(p.Tiered)))
	}
	if p.MayLowerMinISR {
		s.printf("To repair transactions and groups, min.insync.replicas may be lowered for a moment.")
	}
	if p.Site != nil && len(p.Site.Topics) > 0 {
		s.printSite(p.Site)
	}

	asks := !s.Yes && !s.DryRun // the confirmation prompt includes the same dates
	if !asks && !p.Staleness.Newest.IsZero() {
		s.printf("The new leaders' last records are dated %s; later records will be missing.", p.Staleness.Dates())
	}
}

// printClientPlan prints what a failover means for the applications.
func (s *recoveryScreen) printClientPlan(p failover.Proposal) {
	if len(p.WithoutHold) > 0 {
		s.unheld = true
		s.printf("The patch on %s cannot hold clients during the repairs. %s "+
			"To prevent that, stop the applications first.", textutil.Brokers(p.WithoutHold), unheldRisks)
	}

	if p.Elections > 0 && p.HasGroups {
		s.printf("Reads resume after groups beyond the new log end are rewound. A group that is too new for the " +
			"surviving brokers to know it may skip records.")
		s.printGroupsPreview(p.Groups)
	}
	if p.Elections > 0 && p.HasTransactions {
		s.printf("Affected transactional producers are fenced, and their open transactions aborted.")
	}
}

func (s *recoveryScreen) printGroupsPreview(p failover.GroupsPreview) {
	switch {
	case p.Err != nil && s.DryRun:
		s.printStep(false, "groups", "%s", p.Err)
	case p.Err != nil:
		s.printf("The groups could not be previewed in time; --dry-run waits for that.")
	case s.DryRun:
		s.printOffsets("These groups rejoin if they are running. Unless they commit again, they resume from", p.Offsets)
	}
	if retained := group.Replayed(p.Offsets); len(retained) > 0 {
		s.printf("%s", describeRetained(retained))
	}
	if len(p.MaySkip) > 0 {
		s.printf("%s", describeSkipping(p.MaySkip))
	}
}

// describeSkipping returns the sentence about the groups for which [group.Group.MaySkip] is set.
func describeSkipping(groups []string) string {
	return fmt.Sprintf("These groups may skip new records, because they use assign(), lack a commit, or are "+
		"rebalancing: %s.", textutil.Sanitize(textutil.JoinAnd(groups)))
}

// describeRetained returns the sentence about the groups that receive old records; see [group.Change.Retained].
func describeRetained(records map[string]int64) string {
	groups := lo.Map(slices.Sorted(maps.Keys(records)), func(name string, _ int) string {
		return fmt.Sprintf("%s (%s)", name, textutil.Count(records[name], "record"))
	})
	return fmt.Sprintf("These groups start at the beginning of partitions in which they have no commit, and receive old "+
		"records even with auto.offset.reset=latest: %s.", textutil.Sanitize(strings.Join(groups, ", ")))
}

func (s *recoveryScreen) printResumeOffsets(resume state.Offsets) {
	var offsets []string
	byID := maps.Collect(resume.All())
	for _, id := range slices.SortedFunc(maps.Keys(byID), kafka.PartitionID.Compare) {
		offsets = append(offsets, fmt.Sprintf("%s to %d", id, byID[id]))
	}
	if len(offsets) == 0 {
		return
	}

	shown := s.join(offsets)
	if shown != cmdutil.JoinNames(offsets, true) {
		shown += "; 'observerctl salvage report -v' lists all"
	}
	s.printStep(false, "offsets", "if records were lost, rewind offsets stored outside Kafka: %s", shown)
}

func (s *recoveryScreen) join(names []string) string { return cmdutil.JoinNames(names, s.verbose) }

// printOffsets lists every group that will be changed. The table of offsets may be shortened.
func (s *recoveryScreen) printOffsets(action string, changes []group.Change) {
	if len(changes) > 0 {
		groups := lo.Uniq(lo.Map(changes, func(c group.Change, _ int) string { return textutil.Sanitize(c.Group) }))
		s.printf("%s the offsets below: %s.", action, textutil.JoinAnd(groups))
		printTable(s, changes, groupHeader, groupRow)
	}
}

func (s *recoveryScreen) printSite(site *failover.Site) {
	racks := textutil.JoinAnd(site.Racks)
	s.printf("All brokers outside %s become observers of %s, only until the failback.", racks, s.join(site.Topics))
	for _, same := range lo.PartitionBy(site.MinISR, func(m operate.MinISR) int32 { return m.Lowered }) {
		topics := lo.Map(same, func(m operate.MinISR, _ int) string { return m.Topic })
		s.printf("min.insync.replicas is lowered to %d on %s, until more replicas are back.",
			same[0].Lowered, s.join(topics))
	}

	if slices.ContainsFunc(site.MinISR, func(m operate.MinISR) bool { return m.Inherited }) {
		s.printf("The cluster default is unchanged, so new topics reject acks=all writes until you run this command again.")
	}
	if len(site.MaxLag) > 0 {
		s.printf("observer.max.lag.ms is disabled until the salvage.")
	}
	if len(site.Stranded) > 0 {
		s.printf("These topics have no replica in %s, and are not restored: %s.", racks, s.join(site.Stranded))
	}
}

var groupHeader = table.Row{"group", "partition", "committed", "new offset"}

func groupRow(c group.Change) table.Row {
	var from any = "none"
	if c.From.Known {
		from = c.From.Value
	}
	return table.Row{textutil.Sanitize(c.Group), c.PartitionID, from, c.To}
}

func (s *recoveryScreen) printGroups(r recovery.GroupsRepaired) {
	groups := lo.UniqBy(r.Changes, func(c group.Change) string { return c.Group })
	text := "none needed a rewind"
	if len(r.Changes) > 0 {
		text = fmt.Sprintf("%s of %s set", textutil.Count(len(r.Changes), "offset"), textutil.Count(len(groups), "group"))
	}
	if r.Members > 0 {
		text += "; " + textutil.Count(r.Members, "member") + " forced to rejoin"
	}
	if r.Unavailable > 0 {
		text = fmt.Sprintf("not all repaired yet: writes fail on %s of %s",
			textutil.Count(r.Unavailable, "partition"), group.OffsetsTopic)
	}
	if len(r.Changes)+r.Members+r.Unavailable > 0 {
		s.printStep(r.IsComplete() && !s.unheld && len(group.MaySkip(r.Groups)) == 0, "groups", "%s", text)
	}
	if retained := group.Replayed(r.Changes); len(retained) > 0 {
		s.printStep(false, "groups", "%s", describeRetained(retained))
	}

	for _, name := range slices.Sorted(maps.Keys(r.Failed)) {
		s.printStep(false, "groups", "%q keeps its offsets for now: %s", name, r.Failed[name])
	}
	if s.verbose && len(r.Changes) > 0 {
		printTable(s, r.Changes, groupHeader, groupRow)
	}
}

func countTransactions(open []txn.Open) int {
	return txn.Count(lo.Map(open, func(o txn.Open, _ int) txn.Transaction { return o.Transaction }))
}

func (s *recoveryScreen) printTransactions(e recovery.TransactionsEnded) {
	outcomes := map[txn.Outcome]int{}
	for outcome, all := range lo.GroupBy(e.Transactions, func(o txn.Open) txn.Outcome { return o.Outcome }) {
		outcomes[outcome] = countTransactions(all)
	}

	var parts []string
	add := func(applies bool, format string, args ...any) {
		if applies {
			parts = append(parts, fmt.Sprintf(format, args...))
		}
	}

	add(outcomes[txn.Committed] > 0, "%d committed, as the coordinator had decided", outcomes[txn.Committed])
	add(outcomes[txn.Aborted] > 0, "%d aborted, as the coordinator had decided", outcomes[txn.Aborted])
	add(e.Left, "not all can be repaired until all partitions accept writes")
	if len(parts) > 0 {
		s.printStep(!e.Left && !s.unheld && len(e.MayBeTorn) == 0, "transactions", "%s", strings.Join(parts, "; "))
	}
	if len(e.MayBeTorn) > 0 {
		producers := lo.Map(e.MayBeTorn, func(o txn.Open, _ int) string {
			return cmp.Or(o.TransactionalID, fmt.Sprint("producer ", o.ProducerID))
		})
		s.printStep(false, "transactions", "%d aborted, because the outcome is unknown, but may be visible in other "+
			"partitions; check those of %s", countTransactions(e.MayBeTorn),
			textutil.Sanitize(textutil.JoinAnd(lo.Uniq(producers))))
	}
	for _, t := range e.Published {
		s.printStep(false, "transactions", "check offsets %d to %d of %s: producer %d has committed records that should "+
			"have been aborted", t.FirstOffset, t.MarkerOffset-1, t.PartitionID, t.ProducerID)
	}

	if len(e.Fenced) > 0 {
		s.printStep(!s.unheld, "producers", "fenced, and must restart: %s. Seek any consumers that feed them to the "+
			"committed offsets", textutil.Sanitize(s.join(e.Fenced)))
	}
	if len(e.Unfenced) > 0 {
		s.printStep(false, "producers", "restart %s, or they may commit the wrong records: their coordinators cannot "+
			"fence them yet", textutil.Sanitize(textutil.JoinAnd(e.Unfenced)))
	}
	if len(e.Denied) > 0 {
		s.printStep(false, "producers", "restart %s, or they may commit the wrong records: fencing needs WRITE on them",
			textutil.Sanitize(textutil.JoinAnd(e.Denied)))
	}
	if len(e.Stuck) > 0 {
		s.printStep(false, "producers", "need another transactional.id, because the coordinator has lost their epochs: %s",
			strings.Join(e.Stuck, ", "))
	}
}

func (s *recoveryScreen) printLeftOpen(e recovery.LeftOpen) {
	s.printf("\nThe recovery is open; %s shows its progress.", s.Quote(advice.Status))
	for _, finding := range e.Outstanding.Findings() {
		s.printf("  %s", finding)
	}
}

func (s *recoveryScreen) printClosed(e salvage.Closed) {
	s.printf("\nThe recovery is finished.")
	if e.LacksVoters {
		s.printf("The quorum still cannot survive a failure. Restore its redundancy now; see %s.",
			advice.Step{Kind: advice.HelpControllers})
	}
	if len(e.Saving) > 0 {
		s.printf("Saved files still take space on %s; see 'salvage delete --help'.", textutil.Brokers(e.Saving))
	}
}

func (s *recoveryScreen) printExport(e recovery.Exported) {
	if e.Failed > 0 {
		s.printStep(false, "export", "%s could not be written to %s", textutil.Count(e.Failed, "partition"), e.Dir)
		return
	}
	s.printStep(true, "export", "written to %s, and verified", e.Dir)
}

// printSummary prints the unfinished partitions and a summary of the report. Without -v, it omits why partitions are
// unfinished, because the command's error includes the first reason.
func (s *recoveryScreen) printSummary(e salvage.Reported) {
	if s.verbose {
		for _, p := range e.Problems {
			s.printStep(false, "unfinished", "%s: %s", p.PartitionID, p.Message)
		}
	} else if len(e.Problems) > 0 {
		names := lo.Map(e.Problems, func(p salvage.Problem, _ int) string { return p.String() })
		s.printStep(false, "unfinished", "%s", s.join(names))
	}

	s.printf("")
	cmdutil.PrintLines(s.env, summarizeReport(e.Report, s.verbose))
	if len(e.Report.Exports)+len(e.Report.InDoubt)+len(e.Report.Published) > 0 {
		s.printf("Run 'salvage report' for details, or 'salvage copy' to write records to a topic.")
		printActions(s.env, e.Report.Applications, s.verbose)
	}
}

func (s *recoveryScreen) printSettings(e salvage.SettingsRestored) {
	var restored []string
	if e.Topics > 0 {
		restored = append(restored, "min.insync.replicas of "+textutil.Count(e.Topics, "topic"))
	}
	if e.MaxLag {
		restored = append(restored, "observer.max.lag.ms")
	}
	s.printStep(true, "settings", "restored %s", textutil.JoinAnd(restored))
}

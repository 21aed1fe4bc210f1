package failover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/group"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/safety"
	"observer-patch/internal/cluster/triage"
	"observer-patch/internal/cluster/txn"
	"observer-patch/internal/errkind"
	"observer-patch/internal/recovery"
	"observer-patch/internal/recovery/export"
	"observer-patch/internal/recovery/rescue"
	"observer-patch/internal/recovery/state"
	"observer-patch/internal/recovery/store"
	"observer-patch/internal/textutil"
)

// plan is what one run of [Elect] or [ToSite] is going to do. Only a [planner] changes it.
type plan struct {
	options Options
	// before is the cluster from which the plan was made. Unlike later snapshots, it includes the replicas' logs.
	before *kafka.Snapshot
	// site holds the changes of a failover that remain after the elections. It is zero for [Elect].
	site Site
	// possible lists the leaderless partitions that have an electable replica. blocked lists the other leaderless
	// partitions.
	possible, blocked []triage.Election
	// winners maps each partition that has an electable replica to its planned leader.
	winners map[kafka.PartitionID]int32
	// keepsOrder is set for the partitions whose new order of replicas is not rolled back after the elections.
	keepsOrder map[kafka.PartitionID]bool
	staleness  triage.Staleness
	// warnings include those of the interrupted run that this run resumes.
	warnings state.Warnings
	// resuming is set if this run continues an interrupted run of the same kind ([ToSite] or [Elect]).
	resuming bool

	// changes holds all planned changes to the metadata, and losses lists the records that these changes could destroy.
	changes safety.Plan
	losses  []safety.Loss
	// overrides holds the planned changes that are rolled back after the elections.
	overrides state.TemporaryOverrides
}

// planner makes a [plan]. It changes nothing in the cluster.
type planner struct {
	*recovery.Run
	plan
}

func (plan *plan) isFailover() bool { return len(plan.site.Racks) > 0 }

func (plan *plan) selects(p health.Partition) bool {
	if plan.isFailover() {
		return plan.site.moves(p.Topic.Name)
	}
	return plan.options.Selection.Selects(p)
}

// chooseLeaders derives the elections and the new roles from the snapshot alone, and reports whether there is anything
// to do.
func (pl *planner) chooseLeaders(racks []string) (needed bool, err error) {
	if len(racks) > 0 {
		if err := pl.planSite(racks); err != nil {
			return false, err
		}
	}

	// An election changes the observer list and restores it afterwards. Plan against the list that the failover will
	// store, or the restore would undo the failover.
	moved := *pl.before
	moved.Observers = pl.before.Observers.With(pl.site.Config)
	pl.compareLogs(&moved)

	pl.resuming = pl.State.Running != nil && pl.isFailover() == (len(pl.State.Running.Racks) > 0)
	electsNothing := len(pl.possible) == 0 && !pl.resuming
	if electsNothing && len(pl.blocked) > 0 {
		if steps := triage.UnblockSteps(pl.before, pl.blocked); steps != nil {
			pl.Advise(advice.Procedure{Goal: advice.Unblock, Steps: steps})
		}
		return false, errkind.Refused.Errorf("no replica is electable: see the last column")
	}
	if electsNothing && !pl.site.changesAnything() {
		return false, pl.reportNothingToDo()
	}

	if err := pl.checkStaleness(); err != nil {
		return false, err
	}
	pl.chooseWarnings()
	if pl.changes, err = triage.PlanUnclean(&moved, pl.possible); err != nil {
		return false, err
	}
	pl.changes.Config = lo.Assign(pl.changes.Config, suspendMaxLag(&moved, pl.possible))
	temporary := lo.Reject(pl.changes.Assignments, func(a kafka.Assignment, _ int) bool {
		return pl.keepsOrder[a.PartitionID]
	})
	pl.overrides = store.NewOverrides(&moved, safety.Plan{Config: pl.changes.Config, Assignments: temporary})
	pl.changes.Config = lo.Assign(pl.site.Config, pl.changes.Config)

	if pl.losses, err = safety.Review(pl.before, pl.changes, true); err != nil {
		pl.Operator.Notify(PlanRefused{})
		return false, err
	}
	return true, nil
}

// checkStaleness refuses to revert an earlier failover unless the operator has asked for that. --yes is not enough.
func (pl *planner) checkStaleness() error {
	pl.staleness = triage.StalenessOf(pl.before, pl.possible, rescue.HistoryOf(pl.before, pl.State))
	if pl.resuming && slices.Equal(pl.State.Running.Racks, pl.site.Racks) {
		pl.options.Revert = pl.options.Revert || pl.State.Running.Revert
	}
	if len(pl.staleness.Reverted) == 0 || pl.options.Revert {
		return nil
	}
	return errkind.Refused.Errorf("the new leaders of %s were offline during the previous failover, and may have "+
		"nothing that was written since. To keep those records, start %s. To continue without them until "+
		"a salvage can export them, add --revert-failover",
		textutil.JoinFirst(pl.staleness.Reverted), textutil.Brokers(pl.offline()))
}

// checkCapacity refuses a failover whose state is too large to be stored in the cluster's dynamic configuration.
func (pl *planner) checkCapacity() error {
	record := func(stored *state.State) {
		pl.record(stored, pl.before)
		if limit := pl.before.Observers.MaxFailovers(); len(slices.Concat(lo.Values(stored.Failovers)...)) > limit {
			pl.Operator.Notify(TooManyElections{Limit: limit})
		}
	}

	hold := state.Hold{}
	hold.AddPartitions(pl.before, lo.Keys(pl.winners))
	config := lo.Assign(pl.changes.Config, state.HoldUpdates(&pl.before.Observers, hold, time.Now()))
	err := pl.Store.Check(pl.before, record, config, 0)
	if _, full := errors.AsType[*kafka.CapacityError](err); !full {
		return err
	}
	return advice.Refusef("the cluster cannot store the state of this failover: %w. Select only the most important "+
		"topics; with ZooKeeper, pass the topics to %s", err, advice.Step{Kind: advice.Elect})
}

func (pl *planner) compareLogs(s *kafka.Snapshot) {
	for _, planned := range triage.PlanElections(s) {
		switch p, _ := health.Find(s, planned.PartitionID); {
		case !pl.selects(p):
		case planned.Leader == kafka.None:
			pl.blocked = append(pl.blocked, planned)
		default:
			pl.possible = append(pl.possible, planned)
		}
	}

	if pl.isFailover() {
		pl.balanceWinners(s)
	}
	pl.winners = leadersOf(pl.possible)
	if all := slices.Concat(pl.blocked, pl.possible); len(all) > 0 {
		pl.Operator.Notify(LogsCompared{Elections: all})
	}
}

func (plan *plan) elects(id kafka.PartitionID) bool { return lo.HasKey(plan.winners, id) }

func leadersOf(elections []triage.Election) map[kafka.PartitionID]int32 {
	leaders := map[kafka.PartitionID]int32{}
	for _, e := range elections {
		leaders[e.PartitionID] = e.Leader
	}
	return leaders
}

// futureLeader returns the winner of a partition's election, or else its leader in s.
func (plan *plan) futureLeader(s *kafka.Snapshot, id kafka.PartitionID) int32 {
	if winner, found := plan.winners[id]; found {
		return winner
	}
	return s.LeaderOf(id)
}

func (pl *planner) reportNothingToDo() error {
	pl.Operator.Notify(NothingToElect{Narrowed: len(pl.Selection) > 0, Racks: pl.site.Racks})
	diverged, incomplete := triage.DivergedReplicas(pl.before, pl.Selection)
	if pl.State.Running != nil {
		pl.AdviseToContinue(pl.State.Running.Step())
	} else if len(diverged) > 0 {
		pl.AdviseToContinue(advice.Step{Kind: advice.Status}) // it knows whether a salvage is the right step
	}
	return incomplete
}

// offline returns the offline brokers that may hold records which the new leaders lack.
func (plan *plan) offline() []int32 {
	return sortedSet(lo.FlatMap(plan.possible, func(planned triage.Election, _ int) []int32 { return planned.Offline }))
}

func sortedSet(ids []int32) []int32 { return slices.Compact(slices.Sorted(slices.Values(ids))) }

// hasElected reports whether the interrupted run that this run resumes has elected any leader.
func (pl *planner) hasElected() bool {
	for id := range pl.State.TruncationOffsets.All() {
		if leader := pl.before.LeaderOf(id); leader != kafka.None && !slices.Contains(pl.State.Brokers, leader) {
			return pl.resuming
		}
	}
	return false
}

func (pl *planner) proposal() Proposal {
	p := Proposal{
		WithoutHold: state.BrokersWithoutHold(pl.before),
		Elections:   len(pl.possible),
		Offline:     pl.offline(),
		Losses:      pl.losses,
		Staleness:   pl.staleness,
		ExportDir:   pl.DirIfExporting(),
	}
	elected := lo.Map(pl.possible, func(planned triage.Election, _ int) string { return planned.Topic })
	if pl.hasElected() {
		p.Offline = sortedSet(slices.Concat(p.Offline, pl.State.Brokers))
		elected = append(elected, lo.Keys(pl.State.TruncationOffsets)...)
	}

	isElected := lo.Keyify(elected)
	p.Tiered = lo.FilterMap(pl.before.Topics, func(t kafka.Topic, _ int) (string, bool) {
		return t.Name, t.Tiered && (lo.HasKey(isElected, t.Name) || lo.HasKey(isElected, "__remote_log_metadata"))
	})
	p.Regains = len(p.Staleness.Reverted) == 0 && slices.ContainsFunc(pl.possible, func(planned triage.Election) bool {
		_, hasDiverged := pl.before.DivergedAt(planned.PartitionID, planned.Logs[0])
		return hasDiverged
	})

	if pl.isFailover() {
		p.Site = &pl.site
	}
	p.HasGroups = pl.before.Topic(group.OffsetsTopic) != nil
	p.HasTransactions = pl.before.Topic(txn.StateTopic) != nil
	stays := func(t kafka.Topic) bool { return !pl.site.moves(t.Name) }
	p.MayLowerMinISR = slices.ContainsFunc(pl.before.Topics, stays) && (p.HasTransactions || p.HasGroups)
	return p
}

// chooseWarnings sets the warnings that precede the confirmation prompt.
func (pl *planner) chooseWarnings() {
	if pl.hasElected() {
		pl.warnings = pl.State.Running.Warnings
		pl.staleness.Include(pl.warnings.Newest)
		pl.staleness.Include(pl.warnings.Oldest)
	}
	pl.warnings.Newest, pl.warnings.Oldest = pl.staleness.Newest, pl.staleness.Oldest
	pl.warnings.Risks = lo.Union(pl.warnings.Risks, pl.staleness.Risks())

	if late := pl.lateReplicas(); len(late) > 0 {
		names := lo.Uniq(lo.Map(late, func(r state.Replica, _ int) string { return r.PartitionID.String() }))
		brokers := sortedSet(lo.Map(late, func(r state.Replica, _ int) int32 { return r.Broker }))
		risk := advice.LateStartRisk(textutil.JoinFirst(names), textutil.Brokers(brokers))
		pl.warnings.Risks = lo.Union(pl.warnings.Risks, []string{risk})
	}

	lowered := lo.KeyBy(pl.site.MinISR, func(m operate.MinISR) string { return m.Topic })
	forgotten := lo.FilterMap(pl.blocked, func(e triage.Election, _ int) (string, bool) {
		return e.String(), lo.HasKey(lowered, e.Topic) && len(pl.before.Partition(e.Topic, e.Partition).ISR) == 0
	})
	if len(forgotten) > 0 {
		pl.warnings.Risks = lo.Union(pl.warnings.Risks, []string{fmt.Sprintf(
			"Lowering min.insync.replicas makes Kafka forget who may lead %s. When the offline brokers return, run %s.",
			textutil.JoinFirst(forgotten), advice.Step{Kind: advice.Elect})})
	}
}

// lateReplicas returns the replicas of the elected partitions that lack old records which another replica has.
func (plan *plan) lateReplicas() (late []state.Replica) {
	for _, planned := range plan.possible {
		for _, l := range planned.Logs {
			if l.StartsLate {
				late = append(late, state.Replica{PartitionID: planned.PartitionID, Broker: l.Broker})
			}
		}
	}
	return late
}

// previewTimeout is how long the preview of the groups may delay a failover.
const previewTimeout = 2 * time.Second

// previewGroups predicts the repair of the groups. Most coordinators are offline, so it has to read their logs. Except
// in a dry run, it stops after previewTimeout.
func (pl *planner) previewGroups(ctx context.Context) (preview GroupsPreview) {
	if !pl.DryRun {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, previewTimeout)
		defer cancel()
	}
	planned, err := pl.State.Clone()
	if err != nil {
		return GroupsPreview{Err: err}
	}

	pl.record(planned, pl.before)
	repair := group.Repair{
		Coordinators: group.NewCoordinators(pl.Client, pl.before),
		To:           store.Planning(planned).PlannedRewinds().Get,
		Start:        pl.logStart,
	}
	search := pl.Search(func(id kafka.PartitionID) int32 { return pl.futureLeader(pl.before, id) })
	groups, err := repair.Preview(ctx, search, pl.SkipGroups)
	for _, g := range groups {
		changes := lo.KeyBy(g.Changes, func(c group.Change) group.Key { return c.Key })
		for _, key := range slices.SortedFunc(maps.Keys(g.Affected), group.Key.Compare) {
			change, isChanged := changes[key]
			if !isChanged {
				change = group.Change{Key: key, From: kafka.Known(g.Affected[key].Offset), To: g.Affected[key].Offset}
			}
			preview.Offsets = append(preview.Offsets, change)
		}
	}
	preview.MaySkip, preview.Err = group.MaySkip(groups), err
	return preview
}

// logStart returns the log start offset of a partition's winner, or of the leader that an interrupted run has elected.
func (plan *plan) logStart(id kafka.PartitionID) int64 {
	p := plan.before.Partition(id.Topic, id.Partition)
	if p == nil {
		return 0
	}
	return p.Log(plan.futureLeader(plan.before, id)).Start.Value
}

// winnerLog returns the log of the planned leader of an origin's partition, or the zero value if there is none.
func (plan *plan) winnerLog(o export.Origin) kafka.Log {
	winner, elected := plan.winners[o.PartitionID()]
	if !elected || o.Find(plan.before) == nil {
		return kafka.Log{}
	}
	return plan.before.Partition(o.Topic, o.Partition).Log(winner)
}

// question returns the confirmation prompt for a failover or an election.
func (p Proposal) question() string {
	switch {
	case p.Site == nil:
		return "Elect " + textutil.Count(p.Elections, "leader") + p.Staleness.Clause() + "?"
	case len(p.Site.Topics) == 0:
		return "The site is back. End the interrupted failover?"
	}
	return fmt.Sprintf("Fail over %s to %s%s?",
		textutil.Count(len(p.Site.Topics), "topic"), textutil.JoinAnd(p.Site.Racks), p.Staleness.Clause())
}

// record adds the plan to the given recovery state, in memory only. It takes the leader epochs from the snapshot.
func (plan *plan) record(stored *state.State, s *kafka.Snapshot) {
	stored.Phase = state.Electing
	running := lo.FromPtr(stored.Running)
	if stored.Running == nil || plan.supersedes(stored.Running) {
		running.Racks, running.Selection, running.Revert = plan.site.Racks, plan.options.Selection, false
	}
	running.Revert = running.Revert || plan.options.Revert
	running.Warnings = plan.warnings
	stored.Running = &running

	isReadByGroups := func(e triage.Election) bool { return e.Topic != txn.StateTopic }
	if slices.ContainsFunc(plan.possible, isReadByGroups) {
		postponed := store.Planning(stored).Restart()
		running.GroupsFailed = running.GroupsFailed || postponed
	}

	offline := plan.offline()
	stored.Brokers = sortedSet(slices.Concat(stored.Brokers, offline))
	stored.Copies.Done = lo.Reject(stored.Copies.Done, func(r state.Replica, _ int) bool {
		return slices.Contains(offline, r.Broker)
	})

	// These replicas can be copied again only if they follow a complete log.
	followers := lo.Reject(plan.lateReplicas(), func(r state.Replica, _ int) bool {
		return plan.before.Partition(r.Topic, r.Partition).Log(plan.winners[r.PartitionID]).StartsLate
	})
	stored.Copies.Incomplete = lo.Union(stored.Copies.Incomplete, followers)

	stored.TemporaryOverrides = plan.overrides
	stored.TemporaryOverrides.Guards = plan.guardOthers(stored.Failovers, s)
	stored.MinISR = operate.MergeMinISR(stored.MinISR, plan.site.MinISR)
	stored.MaxLag = lo.UniqBy(slices.Concat(stored.MaxLag, plan.site.MaxLag), // keep the earliest original value
		func(d state.ConfigOverride) string { return d.Key })

	if t := s.Topic(txn.StateTopic); t != nil && len(plan.possible) > 0 {
		stored.Transactions.Unfenced = lo.Map(t.Partitions, func(p kafka.Partition, _ int) int32 { return p.ID })
	}

	stored.Unelected.DeleteFunc(func(id kafka.PartitionID, _ int64) bool { return plan.elects(id) })
	plan.recordRevertedCommits(stored, s)
	for _, planned := range plan.possible {
		recordTruncation(stored, s, planned.PartitionID, planned.Logs[0])
		if from, hasDiverged := s.DivergedAt(planned.PartitionID, planned.Logs[0]); hasDiverged {
			plan.recordDivergence(stored, planned.PartitionID, from)
		}
	}
}

// guardOthers protects the leaderless partitions that are not elected, and returns their original entries:
//
//  1. To elect an observer in one partition, the run makes it a full replica of the whole topic for a moment.
//  2. The old leader of another partition returns with an empty disk.
//  3. A full replica follows that leader, and so deletes the only copy of the partition.
func (plan *plan) guardOthers(failovers kafka.Failovers, s *kafka.Snapshot) kafka.Failovers {
	if len(plan.overrides.Config) == 0 {
		return nil
	}
	exposed := lo.Filter(plan.losses, func(l safety.Loss, _ int) bool {
		return l.Effect == safety.Unguarded && l.Reason == safety.Leaderless && !plan.elects(l.PartitionID)
	})
	slices.SortStableFunc(exposed, func(a, b safety.Loss) int { // the best log of each partition comes first
		return cmp.Or(cmp.Compare(b.Epoch, a.Epoch), cmp.Compare(b.Until, a.Until))
	})
	original := kafka.Failovers{}
	for _, l := range exposed {
		log := plan.before.Partition(l.Topic, l.Partition).Log(l.Broker)
		failovers.Guard(s.Topic(l.Topic), s.Partition(l.Topic, l.Partition), log, original)
	}
	return original
}

// recordRevertedCommits handles a group coordinator that never followed the winner of an earlier election. It brings
// back the commits from before that failover, so the partitions that keep their leaders need their rewinds again.
func (plan *plan) recordRevertedCommits(stored *state.State, s *kafka.Snapshot) {
	reverts := slices.ContainsFunc(plan.possible, func(e triage.Election) bool {
		epoch, planned := stored.Epochs.Get(e.PartitionID)
		elected := planned && s.Partition(e.Topic, e.Partition).HadLeaderSince(int32(epoch))
		return e.Topic == group.OffsetsTopic && elected && int64(e.Logs[0].LastEpoch.Value) <= epoch
	})
	if stored.EarlierTopics == nil && plan.electsGroupCoordinator() {
		stored.EarlierTopics = state.NewTopicSet(s.Topics)
	}
	if !reverts {
		return
	}

	for id, offset := range stored.TruncationOffsets.All() {
		_, isPlanned := store.Planning(stored).Planned(id)
		if !isPlanned && !plan.elects(id) && !textutil.IsInternal(id.Topic) {
			stored.RequireRewind(id, offset)
		}
	}

	// The commits for a deleted topic come back too, and would apply to a new topic with its name.
	recreated := stored.EarlierTopics.Recreated(s.Topics)
	for t, p := range s.Partitions() {
		switch id := (kafka.PartitionID{Topic: t.Name, Partition: p.ID}); {
		case !recreated[t.Name]:
		case plan.elects(id):
			store.Planning(stored).PlanRewind(id, 0)
		default:
			stored.RequireRewind(id, 0)
		}
	}
}

func (plan *plan) electsGroupCoordinator() bool {
	return slices.ContainsFunc(plan.possible, func(e triage.Election) bool { return e.Topic == group.OffsetsTopic })
}

// recordDivergence handles a winner that had diverged from the old leader, to whose records the groups' commits refer.
// If the old leaders had lost their disks, the election of the group coordinators restores the earlier commits instead,
// and those match the winner's log.
func (plan *plan) recordDivergence(stored *state.State, id kafka.PartitionID, from int64) {
	stored.Resume.Lower(id, from)
	stored.Regained = stored.Regained || !plan.isFailover()
	if from > 0 || !plan.electsGroupCoordinator() {
		store.Planning(stored).PlanRewind(id, from)
	}
}

func recordTruncation(stored *state.State, s *kafka.Snapshot, id kafka.PartitionID, winner kafka.Log) {
	store.Planning(stored).PlanElection(id, winner.End.Value)
	stored.Resume.Lower(id, winner.End.Value)

	// The partition may have had an earlier election whose leader this winner never followed. Consumer groups may have
	// read that leader's records, which the winner lacks, so they must be rewound to the earlier truncation offset.
	epoch, elected := stored.Epochs.Get(id)
	earlier, _ := stored.TruncationOffsets.Get(id)
	if elected && int64(winner.LastEpoch.Value) <= epoch {
		store.Planning(stored).PlanRewind(id, earlier)
		stored.Resume.Lower(id, earlier)
	}

	p := s.Partition(id.Topic, id.Partition)
	if from, hasDiverged := s.DivergedAt(id, winner); hasDiverged && from <= winner.Start.Value {
		stored.Failovers.AddDisjoint(s.Topic(id.Topic), p, winner)
	} else {
		stored.Failovers.Add(s.Topic(id.Topic), p, winner)
	}
	stored.Epochs.Set(id, int64(p.LeaderEpoch))
	stored.TruncationOffsets.Set(id, winner.End.Value)
	stored.Transactions.MayHang = true
}

// suspendMaxLag returns the updates that disable observer.max.lag.ms on the topics where an observer wins.
//
// [triage.PlanUnclean] temporarily takes the winner off the observer list, so it no longer counts toward that limit.
// The leader could then reject the writes with which this tool repairs transactions after the election. Disabling the
// limit costs no protection, because the winner would satisfy it if it were still an observer.
func suspendMaxLag(s *kafka.Snapshot, elections []triage.Election) kafka.ConfigUpdates {
	updates := kafka.ConfigUpdates{}
	for _, e := range elections {
		// Skip ZooKeeper clusters. Topics cannot override the limit there, and any other observer satisfies it.
		if s.Listed(e.Topic, e.Leader) && s.Observers.Of(e.Topic).MaxLag.Value > 0 && !s.Observers.ZooKeeper {
			updates[kafka.SettingMaxLag.Key(e.Topic)] = new("-1")
		}
	}
	return updates
}

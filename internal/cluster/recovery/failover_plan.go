package recovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/recovery/export"
	"observer-patch/internal/cluster/recovery/group"
	"observer-patch/internal/cluster/recovery/state"
	"observer-patch/internal/cluster/recovery/txn"
	"observer-patch/internal/cluster/safety"
	"observer-patch/internal/errkind"
	"observer-patch/internal/textutil"
)

// This file plans and performs the unclean elections of [Elect] and [Failover]. A partition's "winner" is the live
// replica with the best log, which becomes the leader. The winner's log end offset is the "truncation offset": the
// old leader's records from that offset on are lost. A "marker" is the control record that commits or aborts a
// transaction in a partition. A commit marker "publishes" records by making them visible to read_committed consumers.

// ElectionOptions control [Elect] and [Failover].
type ElectionOptions struct {
	Options
	// Fenced is the operator's assurance that the offline leaders have stopped. The run then does not wait for their
	// leases to expire.
	Fenced bool
	// Gaps requests offset gaps (see [GapPlan]), overriding the stored settings. A run that resumes an interrupted run
	// inherits that run's request.
	Gaps state.GapRequest
}

// election is the plan of one run of [Elect] or [Failover]. It is read-only once the steps have begun.
type election struct {
	*run
	options ElectionOptions
	// site holds the changes of a failover that remain after the elections. It is zero for [Elect].
	site Site
	// possible lists the leaderless partitions that have an electable replica. blocked lists the other leaderless
	// partitions.
	possible, blocked []operate.Election
	// winners maps each partition that has an electable replica to its planned leader.
	winners map[kafka.PartitionID]int32
	// keepsOrder is set for the partitions whose new order of replicas is not rolled back after the elections.
	keepsOrder map[kafka.PartitionID]bool
	gaps       GapPlan
	// resuming is set if this run continues an interrupted run of the same kind ([Failover] or [Elect]).
	resuming bool

	// changes holds all planned changes to the metadata, and losses lists the records that these changes could destroy.
	changes safety.Plan
	losses  []safety.Loss
	// overrides and gapSettings hold the planned changes that are temporary, and are rolled back after the elections.
	overrides   state.TemporaryOverrides
	gapSettings kafka.ConfigUpdates
}

// Elect makes the replica with the best log the leader of each selected partition that has no leader. It leaves
// observer lists, assignments and min.insync.replicas as they were. It repairs consumer groups and transactions where
// the partitions accept writes, and leaves the other repairs to [Salvage]. The snapshot must come from
// [kafka.Client.Inspect].
//
// The result is valid even with an error. An [errkind.Refused] error means that no leader was elected.
func Elect(
	ctx context.Context, client *kafka.Client, s *kafka.Snapshot, o ElectionOptions, operator Operator,
) (Result, error) {
	return runElection(ctx, client, s, nil, o, operator)
}

func (e *election) isFailover() bool { return len(e.site.Racks) > 0 }

func (e *election) failsOverAll() bool { return e.isFailover() && len(e.Selection) == 0 }

func (e *election) selects(p health.Partition) bool {
	if e.isFailover() {
		return e.site.moves(p.Topic.Name)
	}
	return e.Selection.Selects(p)
}

// runElection plans a run and executes it. racks is the target site of [Failover], and is empty for [Elect].
func runElection(
	ctx context.Context, client *kafka.Client, s *kafka.Snapshot, racks []string, o ElectionOptions, operator Operator,
) (result Result, err error) {
	if !o.DryRun {
		if s, err = awaitShrunkISRs(ctx, client, s, operator); err != nil {
			return result, err
		}
	}

	r, err := newRun(client, s, o.Options, operator)
	if err != nil {
		return result, err
	}

	client.ReadLeaderlessGaps(ctx, s)
	e := &election{run: r.at(r.afterUndo()), options: o}
	needed, err := e.plan(racks)
	result.Elections = slices.Concat(e.blocked, e.possible)
	if !needed {
		return result, err
	}

	if err := e.chooseGaps(); err != nil {
		return result, err
	}
	if err := e.establishFencing(ctx); err != nil {
		return result, err
	}

	e.sizeGaps(ctx)
	e.gapSettings = e.gaps.updates(e.snapshot.Observers)
	if e.mustBlockTruncation() {
		e.gapSettings[kafka.SavedMaxBytesKey] = new("0")
	}
	maps.Copy(e.changes.Config, e.gapSettings)

	if err := e.checkCapacity(); err != nil {
		return result, err
	}

	p := e.proposal(r.plannedUndo())
	result.GapPlan = p.Gaps
	result.Staleness = p.Staleness
	err = e.approve(ctx, p, operate.Plan{Question: p.question(), Risks: p.Staleness.Risks(), Steps: e.steps(&result)})
	return result, err
}

// at returns a copy of e that uses the snapshot s.
func (e *election) at(s *kafka.Snapshot) *election {
	later := *e
	later.run = e.run.at(s)
	return &later
}

// mustBlockTruncation reports whether replicas must be prevented from truncating until the leaders are elected.
//
// An observer has to become a full replica before it can be elected. If an old leader returned with an empty disk at
// that moment, the replica would follow that leader and truncate its own log. A replica truncates records only after it
// has copied them to a file, so setting the space for such files (observer.saved.max.bytes) to 0 prevents this. The
// setting cannot be used if a live replica has to truncate before writes can resume.
func (e *election) mustBlockTruncation() bool {
	truncates := func(l safety.Loss) bool { return l.Reason == safety.Diverged }
	return e.isFailover() && len(e.possible) > 0 && !slices.ContainsFunc(e.losses, truncates)
}

// plan derives the elections and the new roles from the snapshot alone, and reports whether there is anything to do.
func (e *election) plan(racks []string) (needed bool, err error) {
	if len(racks) > 0 {
		if err := e.planSite(racks); err != nil {
			return false, err
		}
	}

	// An election changes the observer list and restores it afterwards. Plan against the list that the failover will
	// store, or the restore would undo the failover.
	moved := *e.snapshot
	moved.Observers = e.snapshot.Observers.With(e.site.Config)
	e.compareLogs(&moved)

	e.resuming = e.state.Running != nil && e.isFailover() == (len(e.state.Running.Racks) > 0)
	electsNothing := len(e.possible) == 0 && !e.resuming
	if electsNothing && len(e.blocked) > 0 {
		e.adviseOnBlocked(e.blocked)
		return false, errkind.Refused.Errorf("no replica is electable: see the last column")
	}
	if electsNothing && !e.site.changesAnything() {
		return false, e.reportNothingToDo()
	}

	if e.changes, err = operate.PlanUnclean(&moved, e.possible); err != nil {
		return false, err
	}
	e.changes.Config = lo.Assign(e.changes.Config, operate.SuspendMaxLag(&moved, e.possible))
	temporary := lo.Reject(e.changes.Assignments, func(a kafka.Assignment, _ int) bool {
		return e.keepsOrder[a.PartitionID]
	})
	e.overrides = newOverrides(&moved, safety.Plan{Config: e.changes.Config, Assignments: temporary})
	e.changes.Config = lo.Assign(e.site.Config, e.changes.Config)

	if e.losses, err = safety.Review(e.snapshot, e.changes, true); err != nil {
		e.operator.Notify(PlanRefused{})
		return false, err
	}
	return true, nil
}

func (e *election) compareLogs(s *kafka.Snapshot) {
	for _, planned := range operate.PlanElections(s) {
		switch p, _ := health.Find(s, planned.PartitionID); {
		case !e.selects(p):
		case planned.Leader == kafka.None:
			e.blocked = append(e.blocked, planned)
		default:
			e.possible = append(e.possible, planned)
		}
	}

	if e.isFailover() {
		e.balanceWinners(s)
	}
	e.winners = leadersOf(e.possible)
	if all := slices.Concat(e.blocked, e.possible); len(all) > 0 {
		e.operator.Notify(LogsCompared{Elections: all})
	}
}

func leadersOf(elections []operate.Election) map[kafka.PartitionID]int32 {
	leaders := map[kafka.PartitionID]int32{}
	for _, e := range elections {
		leaders[e.PartitionID] = e.Leader
	}
	return leaders
}

func (e *election) reportNothingToDo() error {
	e.operator.Notify(NothingToElect{Narrowed: len(e.Selection) > 0, Racks: e.site.Racks})
	diverged, incomplete := operate.DivergedReplicas(e.snapshot, e.Selection)
	if e.state.Running != nil {
		e.adviseToContinue(e.state.Running.Step())
	} else if len(diverged) > 0 {
		e.adviseToContinue(e.salvageStep(advice.Forecast{Effect: advice.RecoversRecords}))
	}
	return incomplete
}

// offline returns the offline brokers that may hold records which the new leaders lack.
func (e *election) offline() []int32 {
	brokers := lo.FlatMap(e.possible, func(planned operate.Election, _ int) []int32 { return planned.Offline })
	return sortedSet(brokers)
}

// tiered returns the tiered topics that get a new leader, or all tiered topics if __remote_log_metadata gets one.
func (e *election) tiered() []string {
	elected := lo.KeyBy(e.possible, func(planned operate.Election) string { return planned.Topic })
	return lo.FilterMap(e.snapshot.Topics, func(t kafka.Topic, _ int) (string, bool) {
		return t.Name, t.Tiered && (lo.HasKey(elected, t.Name) || lo.HasKey(elected, "__remote_log_metadata"))
	})
}

func (e *election) proposal(undo safety.Plan) Proposal {
	p := Proposal{
		Undo:      undo,
		Elections: len(e.possible),
		Offline:   e.offline(),
		Gaps:      e.gaps,
		Tiered:    e.tiered(),
		Losses:    e.losses,
		Staleness: operate.StalenessOf(e.possible, e.state),
	}
	p.Regains = len(p.Staleness.Reverted) == 0 && slices.ContainsFunc(e.possible, func(planned operate.Election) bool {
		_, hasDiverged := e.snapshot.DivergedAt(planned.PartitionID, planned.Logs[0])
		return hasDiverged
	})

	if e.isFailover() {
		p.Site = &e.site
	}
	p.HasGroups = e.snapshot.Topic(group.OffsetsTopic) != nil
	p.HasTransactions = e.snapshot.Topic(txn.StateTopic) != nil
	p.MayLowerMinISR = !e.failsOverAll() && p.HasTransactions
	return p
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

// undoInterruptedElection rolls back an interrupted run. Restoring the order of the replicas can increase leader
// epochs, so the result is a copy of e whose snapshot contains the new epochs.
func (e *election) undoInterruptedElection(ctx context.Context) (*election, error) {
	reorders := len(e.state.TemporaryOverrides.Assignments) > 0
	if err := e.undoInterrupted(ctx); err != nil || !reorders {
		return e, err
	}

	now, err := e.client.Snapshot(ctx)
	if err != nil {
		return e, err
	}

	rebased := e.snapshot.Clone()
	for id := range e.winners {
		planned := rebased.Partition(id.Topic, id.Partition)
		p := now.Partition(id.Topic, id.Partition)
		if p == nil || !slices.Equal(p.Replicas, planned.Replicas) || p.HadLeaderSince(planned.LeaderEpoch) {
			return e, fmt.Errorf("the interrupted run was rolled back, but %s has changed since the plan was made; "+
				"run the command again", id)
		}
		planned.LeaderEpoch = p.LeaderEpoch
	}
	return e.at(rebased), nil
}

// exportEndangered exports the records that live replicas could lose in the elections.
func (e *election) exportEndangered(ctx context.Context) error {
	if e.SkipExport {
		return nil
	}

	byDir := map[string][]export.Range{}
	for _, loss := range e.losses {
		dir := e.dir
		if loss.Effect == safety.Unguarded {
			dir = filepath.Join(dir, PrecautionDir)
		}
		if loss.Exportable() {
			byDir[dir] = append(byDir[dir],
				export.Range{PartitionID: loss.PartitionID, Broker: loss.Broker, From: loss.From, Until: loss.Until})
		}
	}

	for _, dir := range slices.Sorted(maps.Keys(byDir)) {
		if _, err := export.FromBrokers(ctx, e.client, e.snapshot, byDir[dir], dir); err != nil {
			return fmt.Errorf("no leader was elected: %w", err)
		}
		e.operator.Notify(Exported{Dir: dir})
	}

	// The operator may have run 'salvage export' into the same directory before stopping the old leaders. Add all
	// unprocessed segments in the directory to the recovery state, so that a later salvage finds those segments too.
	exported, err := openExport(e.dir)
	if err != nil {
		return err
	}
	return e.state.Exports.Remember(exported.Where(func(s export.Segment) bool { return !s.Salvaged() }))
}

// storePlan stores the truncation offsets and the open transactions. It must run before the elections, because this
// information cannot be derived from the logs once the new leaders accept writes.
func (e *election) storePlan(ctx context.Context) (found openTransactions, err error) {
	e.record(e.state)
	if e.state.Transactions.MayHang {
		if found, err = e.findTransactions(ctx, e.search(e.futureLeader)); err != nil {
			return found, err
		}
	}
	return found, e.store.Save(ctx)
}

// record adds the plan to the given recovery state, in memory only.
func (e *election) record(stored *state.State) {
	stored.Phase = state.Electing
	if stored.Running == nil || e.supersedes(stored.Running) {
		stored.Running = &state.Command{Racks: e.site.Racks, Selection: e.Selection, Gaps: e.options.Gaps}
	}

	offline := e.offline()
	stored.Brokers = sortedSet(slices.Concat(stored.Brokers, offline))
	stored.Copies.Done = lo.Reject(stored.Copies.Done, func(r state.Replica, _ int) bool {
		return slices.Contains(offline, r.Broker)
	})

	stored.TemporaryOverrides = e.overrides
	recordMinISR(stored, e.site.MinISR)
	stored.MaxLag = lo.UniqBy(slices.Concat(stored.MaxLag, e.site.MaxLag), // keep the earliest original value
		func(d state.ConfigOverride) string { return d.Key })
	if e.isFailover() {
		stored.Failback = e.extendFailback(stored.Failback)
	}

	for _, planned := range e.possible {
		e.recordTruncation(stored, planned.PartitionID, planned.Logs[0])
	}
	e.recordGaps(&stored.Gaps)
}

func (e *election) recordTruncation(stored *state.State, id kafka.PartitionID, winner kafka.Log) {
	// The partition may have had an earlier election whose leader this winner never followed. Consumer groups may have
	// read that leader's records, which the winner lacks, so they must be rewound to the earlier truncation offset.
	epoch, elected := stored.Epochs.Get(id)
	earlier, _ := stored.TruncationOffsets.Get(id)
	if elected && int64(winner.LastEpoch.Value) <= epoch {
		stored.RequireRewind(id, earlier)
	}

	// Groups must also be rewound if the winner had diverged from the old leader, because their commits refer to the old
	// leader's records. Divergence at offset 0 is an exception. It means that the old leaders had lost their disks,
	// including the offset commits. The election restores the earlier commits, which match the winner's log.
	if from, hasDiverged := e.snapshot.DivergedAt(id, winner); hasDiverged {
		stored.Resume.Lower(id, from)
		if from > 0 {
			stored.RequireRewind(id, from)
		}
	}

	p := e.snapshot.Partition(id.Topic, id.Partition)
	stored.Failovers.Add(e.snapshot.Topic(id.Topic), p, winner)
	stored.Epochs.Set(id, int64(p.LeaderEpoch))
	stored.TruncationOffsets.Set(id, winner.End.Value)
	stored.RequireRewind(id, winner.End.Value) // canceled if an offset gap is confirmed
	stored.Transactions.MayHang = true
}

// configure applies everything but the elections.
func (e *election) configure(ctx context.Context) error {
	changes := e.changes
	changes.Deferred = changes.Unclean
	changes.Unclean = nil

	if err := e.apply(ctx, changes); err != nil {
		return err
	}
	if _, err := safety.AwaitConfig(ctx, e.client, changes.Config); err != nil {
		return err
	}

	former := map[kafka.PartitionID][]int32{}
	for _, a := range changes.Assignments {
		former[a.PartitionID] = e.snapshot.Partition(a.Topic, a.Partition).Replicas
	}
	if err := operate.AwaitReplaced(ctx, e.client, former); err != nil {
		return err
	}
	return e.setMinISR(ctx, e.site.MinISR)
}

// electDataLeaders elects the leaders of all topics except __transaction_state, and immediately writes the transaction
// markers that those partitions have lost.
func (e *election) electDataLeaders(ctx context.Context, open []txn.Open) (done TransactionsEnded, err error) {
	// Some transaction coordinators already accept commits, because they survived or were elected in an earlier failover.
	// Fence their producers first. Otherwise, as soon as a partition has a leader, a commit could publish records whose
	// abort marker was lost.
	publishers, err := e.search(e.leaderOf).FindPublishers(ctx, open)
	if err != nil {
		return done, err
	}
	if err := e.fenceWhenWritable(ctx, publishers, &done); err != nil {
		return done, err
	}
	// Do not leave work for a later run if a producer could not be fenced. Once the code below has written the abort
	// markers, that producer's commits can no longer publish the aborted records.
	done.Left = false

	// Fencing normally makes the coordinator write the missing abort markers. That fails if the coordinator is still
	// ending a later transaction of the same producer. The producer is then blocked, but only until the partitions of the
	// later transaction have leaders. After that, its next commit would publish the aborted records.
	//
	// Therefore elect in two waves. The first wave covers the partitions that need an abort marker from this tool, so that
	// those markers are written while the producer is still blocked.
	first := map[kafka.PartitionID]bool{}
	for _, o := range open {
		if len(publishers) > 0 && o.MustAbort() && !o.MarkerFollows {
			first[o.PartitionID] = true
		}
	}

	for _, isFirst := range []bool{true, false} {
		inWave := func(id kafka.PartitionID) bool { return first[id] == isFirst && id.Topic != txn.StateTopic }
		if err := e.elect(ctx, inWave); err != nil {
			return done, err
		}

		hanging := lo.Filter(open, func(o txn.Open, _ int) bool { return o.Hanging && inWave(o.PartitionID) })
		end := func(s *kafka.Snapshot) error { return e.endTransactions(ctx, s, hanging, &done) }
		if err := e.whileWritable(ctx, txn.PartitionsOf(hanging), end); err != nil {
			return done, err
		}
	}
	return done, nil
}

// elect elects the planned leaders of the partitions that match the given filter, and waits until they lead.
func (e *election) elect(ctx context.Context, selected func(kafka.PartitionID) bool) error {
	var wave safety.Plan
	wave.Unclean = lo.Filter(e.changes.Unclean, func(p safety.Election, _ int) bool { return selected(p.PartitionID) })
	if len(wave.Unclean) == 0 {
		return nil
	}

	err := e.apply(ctx, wave)
	if errkind.Of(err) == errkind.Refused {
		return errors.New(err.Error()) // drop errkind.Refused, which implies that nothing has changed
	}
	if err != nil {
		return err
	}
	return operate.AwaitLeaders(ctx, e.client, wave)
}

// electCoordinators elects the transaction coordinators, and immediately fences the producers whose latest state the
// coordinators have lost. A producer that is already retrying can still reach its coordinator first.
func (e *election) electCoordinators(
	ctx context.Context, found openTransactions, done TransactionsEnded,
) (TransactionsEnded, error) {
	if !e.state.Transactions.MayHang {
		return done, nil // the run elects nothing
	}

	search := e.search(e.futureLeader)
	outdated, err := search.FindOutdated(ctx, found.open)
	if err != nil {
		return done, err
	}

	if err := e.elect(ctx, func(id kafka.PartitionID) bool { return id.Topic == txn.StateTopic }); err != nil {
		return done, err
	}
	if err := e.fenceWhenWritable(ctx, outdated, &done); err != nil {
		return done, err
	}

	isElected := func(id kafka.PartitionID, _ int64) bool { return lo.HasKey(e.winners, id) }
	e.state.Transactions.Unsearched.DeleteFunc(isElected)
	done.Left = done.Left || len(e.state.Transactions.Unsearched) > 0
	return e.concludeTransactions(ctx, search, found, done)
}

func (e *election) fenceWhenWritable(ctx context.Context, outdated []txn.Outdated, done *TransactionsEnded) error {
	ids := lo.Map(outdated, func(t txn.Outdated, _ int) kafka.PartitionID { return t.PartitionID })
	return e.whileWritable(ctx, ids, func(s *kafka.Snapshot) error { return e.fenceProducers(ctx, s, outdated, done) })
}

// whileWritable waits for the ISRs of the given partitions to grow, and then calls the given function, which ends
// transactions in those partitions. If a partition is still below min.insync.replicas, the setting is lowered during
// the call. Topics that a failover moves are exempt, because the failover has already lowered their setting.
//
// The transactions cannot be left to [Salvage]: as soon as writes work, a producer's next commit would publish its
// hanging transaction, even if that transaction was aborted.
func (e *election) whileWritable(
	ctx context.Context, ids []kafka.PartitionID, end func(*kafka.Snapshot) error,
) (err error) {
	if len(ids) == 0 {
		return nil
	}

	// Ignore a timeout of this wait. The transaction coordinators may not be elected yet, so returning an error because of
	// one slow replica would leave them offline.
	s, err := e.awaitWritable(ctx, func(p health.Partition) bool { return slices.Contains(ids, p.PartitionID()) })
	if s == nil || ctx.Err() != nil {
		return cmp.Or(err, ctx.Err())
	}

	lowered := lowering{}
	originals := map[string]kafka.Value[int32]{}
	for _, id := range ids {
		if p, exists := health.Find(s, id); exists && p.State() == health.BelowMinISR && !e.site.moves(id.Topic) {
			lowered.add(p.Topic, len(p.ISR))
			originals[id.Topic] = kafka.Value[int32]{Value: p.Topic.MinISR.Value, Known: p.Topic.OwnMinISR}
		}
	}
	if len(lowered) == 0 || e.failsOverAll() {
		return end(s)
	}

	before := e.state.MinISR
	recordMinISR(e.state, sortedValues(lowered))
	if err := e.store.Save(ctx); err != nil {
		return err
	}

	// Restore the setting even after a failure or an interruption.
	defer func() {
		restoreErr := operate.SetMinISR(context.WithoutCancel(ctx), e.client, originals)
		if restoreErr == nil {
			e.state.MinISR = before
		}
		err = errors.Join(err, restoreErr)
	}()

	if err := e.setMinISR(ctx, sortedValues(lowered)); err != nil {
		return err
	}
	s, err = e.client.Snapshot(ctx)
	if err != nil {
		return err
	}
	return end(s)
}

func (e *election) futureLeader(id kafka.PartitionID) int32 {
	if winner, elected := e.winners[id]; elected {
		return winner
	}
	return e.leaderOf(id)
}

func (e *election) apply(ctx context.Context, plan safety.Plan) error {
	// establishFencing covered only the leaders that were known at planning time. If a partition has had another leader
	// since then, that leader may still accept writes, so refuse to elect.
	sameEpochs := func(now *kafka.Snapshot) error {
		for _, planned := range slices.Concat(plan.Unclean, plan.Deferred) {
			before := e.snapshot.Partition(planned.Topic, planned.Partition)
			p := now.Partition(planned.Topic, planned.Partition)
			if p != nil && p.HadLeaderSince(before.LeaderEpoch) {
				return errkind.Refused.Errorf(
					"%s may have had another leader since the plan was made (leader epoch %d, now %d); run the command again",
					planned, before.LeaderEpoch, p.LeaderEpoch)
			}
		}
		return nil
	}
	if len(plan.Unclean)+len(plan.Deferred) == 0 {
		sameEpochs = nil
	}

	return safety.ApplyIf(ctx, e.client, plan, e.losses, sameEpochs)
}

// settleRegained stops treating records as lost if a new leader contains them. That happens when a diverged observer is
// elected after its diverged records were exported, or were copied to a file on a broker. Such files are added to
// [state.Settled], so that they need no export. The exported segments move to [PrecautionDir], so that 'salvage copy'
// does not produce their records a second time.
func (e *election) settleRegained(ctx context.Context) error {
	logOf := func(o export.Origin) kafka.Log {
		winner, elected := e.winners[o.PartitionID()]
		if !elected || o.Find(e.snapshot) == nil {
			return kafka.Log{}
		}
		return e.snapshot.Partition(o.Topic, o.Partition).Log(winner)
	}

	for broker, reported := range e.snapshot.States {
		for _, f := range reported.Saved {
			origin := export.Origin{Topic: f.Topic, TopicID: f.TopicID, Partition: f.Partition}
			if logOf(origin).Holds(f.From, f.Until, f.Epoch) {
				e.store.Settled.Add(broker, f)
			}
		}
	}

	exported, err := openExport(e.dir)
	if err != nil {
		return err
	}
	regained := exported.Where(func(s export.Segment) bool {
		return !s.OneTransaction && !s.Salvaged() && logOf(s.Origin).Holds(s.From, s.Until, s.LastEpoch)
	})
	if len(regained.Segments) == 0 {
		return nil
	}

	// Remove the segments from the stored state before moving them. Otherwise, a run that is killed after the move would
	// leave the recovery waiting for segments that are no longer in the export directory.
	e.state.Exports.Forget(regained.IDs())
	if err := e.store.Save(ctx); err != nil {
		return err
	}
	return regained.MoveTo(filepath.Join(e.dir, PrecautionDir))
}

// checkWrites counts and reports the selected partitions that accept writes. The snapshot must be current.
func (e *election) checkWrites(ctx context.Context, began time.Time) Done {
	done := Done{Leaders: len(e.possible), Took: time.Since(began)}
	for p := range health.Partitions(e.snapshot) {
		// If the lost site returned while the failover was interrupted, no topic has moved. Count the operator's
		// selection instead, because "0 of 0 partitions" would look like success.
		selectedButUnmoved := len(e.site.Topics) == 0 && e.Selection.Selects(p)
		if e.selects(p) || selectedButUnmoved {
			done.Partitions++
			if !p.WritesFail() && !p.WritesUnknown() {
				done.Writable++
			}
		}
	}

	groups := listedGroups(ctx, e.client, e.snapshot)
	done.AtRisk = state.ApplicationsAtRisk(e.snapshot, lo.Keys(e.state.TruncationOffsets), groups)
	e.operator.Notify(done)
	return done
}

// finish stores and returns the remaining work. waitErr is the error, if any, from waiting for the ISRs to grow.
func (e *election) finish(ctx context.Context, done Done, waitErr error) (*state.Outstanding, error) {
	if e.supersedes(e.state.Running) {
		e.state.Running = nil
	}

	open, err := e.conclude(ctx)
	if err != nil {
		return nil, err
	}
	e.adviseAfterElection(open)

	// A partition without any live replica cannot get a leader. Count such a partition as a failure only if the operator
	// selected it explicitly.
	failed := lo.CountBy(e.blocked, func(planned operate.Election) bool {
		return len(planned.Offline) < len(planned.Replicas) || len(e.Selection) > 0
	})

	switch {
	case failed > 0:
		return open, fmt.Errorf("no leader was elected for %s; run the command again for details",
			textutil.Count(failed, "partition"))
	case e.isFailover() && done.Writable < done.Partitions:
		return open, advice.Errorf("%w; %s shows the next steps", cmp.Or(waitErr, errors.New("writes still fail on "+
			textutil.Count(done.Partitions-done.Writable, "partition"))), advice.Step{Kind: advice.Status})
	}
	return open, nil
}

// sortedValues returns the values in the order of their keys.
func sortedValues[V any](m map[string]V) []V {
	return lo.Map(slices.Sorted(maps.Keys(m)), func(key string, _ int) V { return m[key] })
}

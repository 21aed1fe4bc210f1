package failover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/samber/lo"
	"golang.org/x/sync/errgroup"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/group"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/triage"
	"observer-patch/internal/cluster/txn"
	"observer-patch/internal/recovery"
	"observer-patch/internal/recovery/export"
	"observer-patch/internal/recovery/rescue"
	"observer-patch/internal/recovery/state"
	"observer-patch/internal/recovery/store"
	"observer-patch/internal/textutil"
)

// The steps, in order.
const (
	stepUndo         = "check for an interrupted run"
	stepExport       = "export endangered records"
	stepHold         = "store the plan, and hold clients"
	stepConfigure    = "change roles and settings"
	stepFence        = "fence the producers of surviving coordinators"
	stepElect        = "elect leaders"
	stepWrites       = "wait for the ISRs"
	stepGroups       = "repair consumer groups"
	stepTransactions = "end hanging transactions"
	stepCoordinators = "elect transaction coordinators, and fence producers"
	stepAdmit        = "admit the remaining clients"
	stepFinish       = "check writes, and store what remains"
)

var stepNames = []string{
	stepUndo, stepExport, stepHold, stepConfigure, stepFence, stepElect, stepWrites, stepGroups, stepTransactions,
	stepCoordinators, stepAdmit, stepFinish,
}

// executor carries out a plan.
type executor struct {
	*recovery.Run
	plan   *plan
	result *Result
}

// execute runs the steps that follow the fencing of the old leaders. Clients are retrying all the time, so they are
// held from before the first election until their state is repaired. Writes outside transactions resume first, then
// consumer groups, and then transactions, whose coordinators' logs can take minutes to read.
func (e *executor) execute(ctx context.Context, begin func(step string)) (err error) {
	began := time.Now()
	begin(stepUndo)
	planned, err := e.undoInterrupted(ctx)
	if err != nil {
		return err
	}
	e.Use(planned)

	begin(stepExport)
	exported, err := exportEndangered(ctx, e.Client, e.Operator, e.plan, e.Dir)
	if err != nil {
		return err
	}

	begin(stepHold)
	survivors, err := e.hold(ctx, exported)
	if err != nil {
		return err
	}
	defer func() {
		if err != nil { // an observer that was promoted for an election must not remain a full replica
			err = errors.Join(err, e.Store.RollBack(context.WithoutCancel(ctx)))
		}
	}()

	begin(stepConfigure)
	if err := configure(ctx, e.Client, e.plan, planned); err != nil {
		return err
	}

	begin(stepFence) // unlike the hold, this still protects the producers if the command is killed
	producers, err := e.fenceSurvivors(ctx, txn.Producers{Pending: survivors.Affected})
	if err != nil {
		return err
	}

	begin(stepElect)
	if err := elect(ctx, e.Client, e.plan, planned, false); err != nil {
		return err
	}

	begin(stepWrites)
	briefly, cancel := context.WithTimeout(ctx, heartbeatWait) // one slow replica must not prolong the hold
	defer cancel()
	s, slow := recovery.AwaitWritable(briefly, e.Client, e.Operator, e.plan.before, e.plan.selects)
	took := time.Since(began)
	e.Use(cmp.Or(s, planned))

	begin(stepGroups)
	awaited, err := e.repairGroups(ctx)
	if err != nil {
		return err
	}
	var reads errgroup.Group
	defer func() { err = cmp.Or(err, reads.Wait()) }()
	coordinators := group.NewCoordinators(e.Client, e.Snapshot)
	reads.Go(func() (err error) {
		e.result.AbsentGroups, err = admitReads(ctx, e.Store, coordinators, awaited, e.plan.before)
		return err
	})

	begin(stepTransactions)
	open, found, err := e.examineTransactions(ctx, survivors.Unlisted)
	if err != nil {
		return err
	}
	ended, err := e.endHanging(ctx, open)
	if err != nil {
		return err
	}

	begin(stepCoordinators) // after the lost markers, because the coordinators write markers of their own at once
	if producers, err = e.startCoordinators(ctx, planned, producers.With(found)); err != nil {
		return err
	}

	begin(stepAdmit)
	if err := e.admitRest(ctx, awaited); err != nil {
		return err
	}
	if err := reads.Wait(); err != nil {
		return err
	}
	e.nameGroupsAtRisk(awaited)

	begin(stepFinish)
	_, waitErr := recovery.AwaitWritable(ctx, e.Client, e.Operator, e.plan.before, e.plan.selects)
	if slow != nil {
		took = time.Since(began)
	}
	done, err := e.checkElections(ctx, took)
	if err != nil {
		return err
	}
	// This is stored last, so that a run that resumes this one finds the same problems, and repeats the warnings.
	if e.State.Transactions.MayHang {
		if err := e.ConcludeTransactions(ctx, e.Search(e.futureLeader), open, ended, producers, false); err != nil {
			return err
		}
	}
	return e.finish(ctx, done, waitErr)
}

// undoInterrupted rolls back an interrupted run, and returns the snapshot for the elections. A rollback can move
// leaders and increase leader epochs.
func (e *executor) undoInterrupted(ctx context.Context) (*kafka.Snapshot, error) {
	if e.State.TemporaryOverrides.IsZero() {
		return e.plan.before, nil
	}
	if err := e.Store.TakeOver(ctx); err != nil {
		return nil, err
	}
	return withCurrentLeaders(ctx, e.Client, e.plan)
}

// hold stores the truncation offsets, which cannot be derived from the logs once the new leaders accept writes. In the
// same write, it holds the partitions that get a leader, and the transactions that may depend on them. It returns when
// all brokers know the hold.
func (e *executor) hold(ctx context.Context, exported exportedRecords) (survivors txn.Survivors, err error) {
	e.NoticeExpiry() // the confirmation and the export may have taken long
	e.plan.record(e.State, e.Snapshot)
	e.State.Running.SkipGroups, e.State.Running.HoldExpired = e.SkipGroups, e.result.HoldExpired

	// The operator may have run 'salvage export' into the same directory before stopping the old leaders. A later salvage
	// must find those segments too.
	if err := store.RememberExport(&e.State.Exports, e.Store.Unprocessed(e.Snapshot, exported.all)); err != nil {
		return survivors, err
	}
	// If a winner could not save its diverged records, only the export shows where they begin.
	for _, segment := range exported.inWinners.Segments {
		e.plan.recordDivergence(e.State, segment.PartitionID(), segment.From)
	}

	var open []txn.Open
	if e.State.Transactions.MayHang {
		if open, err = e.Search(e.futureLeader).OpenAtTruncation(ctx); err != nil {
			return survivors, err
		}
		survivors = e.Search(e.Snapshot.LeaderOf).AskSurvivors(ctx, open)
	}

	// A marker ends all open records of its producer. If a coordinator ended a producer's latest transaction now, it
	// would also end an earlier one whose marker was lost. Should the hold expire first, only the logs will show that.
	for _, id := range lo.Intersect(txn.PartitionsOf(open), lo.Keys(e.plan.winners)) {
		e.State.Transactions.Unsearched.Set(id, int64(e.Snapshot.Partition(id.Topic, id.Partition).LeaderEpoch))
	}
	e.Admission.HoldClients(e.Snapshot, lo.Union(lo.Keys(e.plan.winners), survivors.Unlisted), survivors.Affected, open)
	return survivors, e.Store.Save(ctx)
}

// repairGroups rewinds and admits the groups, except those that must wait for a transaction. It returns the groups
// whose members may still be fetching from their old positions.
func (e *executor) repairGroups(ctx context.Context) (awaited []group.Group, err error) {
	groups := e.rewind(ctx, group.Repair{Defers: true})
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	e.result.UnprotectedGroups = group.MaySkip(groups)
	inTransaction := func(g group.Group, _ int) bool { return g.InTransaction }
	e.Admission.AdmitGroups(e.Snapshot, group.Names(lo.Filter(groups, inTransaction)))

	// A resumed run also repeats the wait for the groups whose members the interrupted run has removed.
	hold := e.Admission.Hold()
	awaited = lo.Filter(groups, func(g group.Group, _ int) bool {
		return len(g.Affected) > 0 || e.plan.resuming && hold.Has(state.EvictedGroups, g.Name)
	})
	return awaited, e.Store.Save(ctx)
}

// rewind repairs the groups that are due, and returns all groups. It fills in the coordinators and offsets of repair. A
// failure does not stop the run, because transactions must still be repaired. The rewinds that remain are late from
// then on, and are left to a salvage.
func (e *executor) rewind(ctx context.Context, repair group.Repair) (groups []group.Group) {
	to := e.Admission.PlannedRewinds()
	if len(to) == 0 && !(e.plan.resuming && len(e.Admission.Hold()[state.EvictedGroups]) > 0) {
		return nil
	}

	var outcome recovery.GroupsRepaired
	coordinators := group.NewCoordinators(e.Client, e.Snapshot).Partitions()
	err := e.whileWritable(ctx, coordinators, func() (err error) {
		repair.Coordinators, repair.To, repair.Start = group.NewCoordinators(e.Client, e.Snapshot), to.Get, e.plan.logStart
		stale, err := repair.Refresh(ctx)
		if err != nil {
			return err
		}
		if groups, err = repair.Plan(ctx, e.SkipGroups); err != nil {
			return err
		}
		selected, others := lo.FilterReject(groups, func(g group.Group, _ int) bool { return e.Admission.IsDue(g.Name) })
		outcome, err = e.Rewind(ctx, repair, selected)
		for _, g := range others {
			outcome.Done = append(outcome.Done, g.Name)
			outcome.Groups = append(outcome.Groups, group.Group{Name: g.Name, MaySkip: g.MaySkip}) // former members are unknown
		}
		groups = outcome.Groups
		outcome.Done = lo.Reject(outcome.Done, func(name string, _ int) bool { return lo.HasKey(stale, repair.Of(name)) })
		return cmp.Or(err, errors.Join(lo.Values(stale)...))
	})
	if ctx.Err() != nil {
		return nil
	}
	if err != nil {
		e.Operator.Notify(GroupsUnreachable{Reason: err})
	}
	if err != nil || !outcome.IsComplete() {
		e.Admission.Postpone(slices.Concat(outcome.Done, e.SkipGroups))
	}

	// An operator who has selected partitions without their coordinators has not asked for the repair of those groups.
	leftOut := lo.CountBy(coordinators, func(id kafka.PartitionID) bool {
		return len(e.Selection) > 0 && e.futureLeader(id) == kafka.None
	})
	if err != nil || len(outcome.Failed) > 0 || outcome.Unavailable > leftOut {
		e.State.Running.GroupsFailed = true
	}
	return groups
}

// examineTransactions reads the coordinators' logs, and returns the open transactions and the producers to fence.
// unlisted are the coordinators that were not asked before the elections.
func (e *executor) examineTransactions(
	ctx context.Context, unlisted []kafka.PartitionID,
) (open []txn.Open, producers txn.Producers, err error) {
	pending := &e.State.Transactions
	if !pending.MayHang {
		return nil, producers, nil
	}

	e.NoticeExpiry()
	if !e.result.HoldExpired { // the transactions that were open at the elections are still open
		pending.Unsearched.DeleteFunc(func(id kafka.PartitionID, epoch int64) bool {
			electedIn, isElected := e.State.Epochs.Get(id)
			return e.plan.elects(id) || isElected && epoch == electedIn
		})
	}
	return e.Examine(ctx, e.Search(e.futureLeader), lo.Filter(pending.Unfenced, func(partition int32, _ int) bool {
		return slices.Contains(unlisted, kafka.PartitionID{Topic: txn.StateTopic, Partition: partition})
	}))
}

// endHanging writes the lost markers.
func (e *executor) endHanging(ctx context.Context, open []txn.Open) (ended txn.Ended, err error) {
	hanging := lo.Filter(open, func(o txn.Open, _ int) bool { return o.Hanging })
	err = e.whileWritable(ctx, txn.PartitionsOf(hanging), func() (err error) {
		ended, err = txn.End(ctx, e.Client, e.Snapshot, hanging)
		return err
	})
	return ended, err
}

// startCoordinators elects the transaction coordinators, lets them write markers, and fences their producers. The
// markers wait until the coordinators can write to their own logs, to prevent this:
//
//  1. A new coordinator finds a prepared transaction, and writes its markers.
//  2. It cannot record the completion, because its ISR has not grown yet.
//  3. Kafka retries that only when the broker sends its next marker. Until then, the producer cannot be fenced.
func (e *executor) startCoordinators(
	ctx context.Context, planned *kafka.Snapshot, p txn.Producers,
) (_ txn.Producers, err error) {
	if prepared := lo.Filter(p.Pending, func(p txn.Producer, _ int) bool { return p.Prepared }); len(prepared) > 0 {
		e.Admission.HoldMarkers(prepared)
		if err := e.Store.Save(ctx); err != nil {
			return p, err
		}
	}
	if err := elect(ctx, e.Client, e.plan, planned, true); err != nil {
		return p, err
	}

	err = e.whileWritable(ctx, p.Coordinators(), func() (err error) {
		if len(e.Admission.Hold()[state.HeldMarkers]) > 0 {
			e.Admission.AdmitMarkers()
			err = e.Store.SaveHold(ctx)
		}
		if err == nil {
			p, err = txn.Fence(ctx, e.Client, e.Snapshot, p, txn.MarkerTimeout)
		}
		return err
	})
	return p, err
}

// admitRest admits the producers, and then rewinds and admits the groups that have waited for their transactions.
// awaited is the result of repairGroups.
func (e *executor) admitRest(ctx context.Context, awaited []group.Group) error {
	e.NoticeExpiry()
	e.Admission.AdmitProducers(e.Snapshot)
	if waiting := e.Admission.Waiting(); len(waiting) > 0 {
		removed := map[string][]group.Member{}
		for _, g := range awaited {
			removed[g.Name] = g.Members
		}
		maySkip := group.MaySkip(e.rewind(ctx, group.Repair{Removed: removed}))
		e.result.UnprotectedGroups = lo.Union(e.result.UnprotectedGroups, lo.Intersect(waiting, maySkip))
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	e.Admission.AdmitAll()
	return e.Store.Save(ctx)
}

// nameGroupsAtRisk names each group at most once, with its worst risk. awaited is the result of repairGroups.
func (e *executor) nameGroupsAtRisk(awaited []group.Group) {
	r := e.result
	r.AbsentGroups = lo.Without(r.AbsentGroups, r.UnprotectedGroups...)
	for _, g := range awaited {
		isNamed := slices.Contains(r.AbsentGroups, g.Name) || slices.Contains(r.UnprotectedGroups, g.Name)
		if g.RejoinsInBackground() && !isNamed && e.Snapshot.Topic(txn.StateTopic) != nil {
			r.BackgroundGroups = append(r.BackgroundGroups, g.Name)
		}
	}
	e.Operator.Notify(GroupsAtRisk{Absent: r.AbsentGroups, Background: r.BackgroundGroups, MaySkip: r.UnprotectedGroups})
}

// fenceSurvivors does not wait for markers, because their partitions may have no leaders yet.
func (e *executor) fenceSurvivors(ctx context.Context, p txn.Producers) (_ txn.Producers, err error) {
	err = e.whileWritable(ctx, p.Coordinators(), func() (err error) {
		p, err = txn.Fence(ctx, e.Client, e.Snapshot, p, 0)
		return err
	})
	return p, err
}

// whileWritable waits for the ISRs of the given partitions to grow, and then calls a repair that writes to them. If a
// partition is still below min.insync.replicas, the setting is lowered during the call, because the repair must not
// outlast the hold.
func (e *executor) whileWritable(ctx context.Context, ids []kafka.PartitionID, repair func() error) (err error) {
	if len(ids) == 0 {
		return nil
	}

	// Ignore a timeout of this wait. The transaction coordinators may not be elected yet, so returning an error because of
	// one slow replica would leave them offline.
	s, err := recovery.AwaitWritable(ctx, e.Client, e.Operator, e.plan.before, func(p health.Partition) bool {
		return slices.Contains(ids, p.PartitionID())
	})
	if s == nil || ctx.Err() != nil {
		return cmp.Or(err, ctx.Err())
	}
	if e.plan.resuming { // if the old leaders are back, a lag limit may make them reject the repair
		e.Client.ReadStates(ctx, s)
	}
	e.Use(s)

	lowered := e.plan.loweringFor(s, ids)
	if len(lowered) == 0 {
		return repair()
	}
	before := e.State.MinISR
	e.State.MinISR = operate.MergeMinISR(e.State.MinISR, lowered)
	if err := e.Store.Save(ctx); err != nil {
		return err
	}

	// Restore the setting even after a failure or an interruption.
	defer func() {
		originals := map[string]kafka.Value[int32]{}
		for _, m := range lowered {
			originals[m.Topic] = kafka.Value[int32]{Value: m.Original, Known: !m.Inherited}
		}
		restoreErr := operate.SetMinISR(context.WithoutCancel(ctx), e.Client, originals)
		if restoreErr == nil {
			e.State.MinISR = before
		}
		err = errors.Join(err, restoreErr)
	}()

	if err := operate.LowerMinISR(ctx, e.Client, lowered); err != nil {
		return err
	}
	if s, err = e.Client.Snapshot(ctx); err != nil {
		return err
	}
	e.Use(s)
	return repair()
}

func (e *executor) futureLeader(id kafka.PartitionID) int32 {
	return e.plan.futureLeader(e.Snapshot, id)
}

// checkElections removes the temporary settings, and reports what the elections have achieved.
func (e *executor) checkElections(ctx context.Context, took time.Duration) (Done, error) {
	if err := errors.Join(e.Store.RollBack(ctx), e.forgetRecordsOfWinners(ctx)); err != nil {
		return Done{}, err
	}
	s, err := operate.SnapshotAfterChange(ctx, e.Client)
	if err != nil {
		return Done{}, err
	}
	e.Use(s)

	e.result.Resume = resumeOffsets(s, e.plan, e.State, e.Store.Settled)
	for id, offset := range e.result.Resume.All() {
		e.State.Resume.Lower(id, offset)
	}
	e.Operator.Notify(ResumeOffsets{Offsets: e.result.Resume})

	done := countWritable(s, e.plan)
	done.Took = took
	done.AtRisk = store.ApplicationsAtRisk(s, lo.Keys(e.State.TruncationOffsets), e.Client.ListGroups(ctx, s))
	e.result.ApplicationsAtRisk = done.AtRisk
	e.Operator.Notify(done)

	// Writes do not depend on the balance, so a failure here must not fail the failover.
	if err := balancePreferred(ctx, e.Client, e.plan, s, e.State.StaleReplicas(e.plan.before)); err != nil {
		e.Operator.Notify(BalanceFailed{Reason: err})
	}
	return done, ctx.Err()
}

// forgetRecordsOfWinners stops treating records as lost if a new leader contains them. That happens when a diverged
// observer is elected after its diverged records were exported or saved. The exported segments move to
// [export.PrecautionDir], so that 'salvage copy' does not produce their records a second time.
func (e *executor) forgetRecordsOfWinners(ctx context.Context) error {
	for broker, reported := range e.plan.before.States {
		for _, file := range reported.Saved {
			if e.plan.winnerLog(export.OriginOf(file)).Holds(file.From, file.Until, file.Epoch) {
				e.Store.Settled.Add(broker, file)
			}
		}
	}

	exported, err := openExport(e.plan, e.Dir)
	if len(exported.inWinners.Segments) == 0 {
		return err
	}

	// Remove the segments from the stored state before moving them. Otherwise, a run that is killed after the move would
	// leave the recovery waiting for segments that are no longer in the export directory.
	e.State.Exports.Forget(exported.inWinners.IDs())
	if err := e.Store.Save(ctx); err != nil {
		return err
	}
	return exported.inWinners.MoveTo(filepath.Join(e.Dir, export.PrecautionDir))
}

// finish stores the remaining work, and returns an error if the run has not achieved all that it promises. waitErr is
// the error, if any, from waiting for the ISRs to grow.
func (e *executor) finish(ctx context.Context, done Done, waitErr error) error {
	groupsFailed := e.State.Running.GroupsFailed
	if e.plan.supersedes(e.State.Running) {
		e.State.Running = nil
	}
	if e.plan.isFailover() && len(e.plan.site.Topics) == 0 { // the site may have returned before anything was lowered
		e.State.MinISR = lo.Reject(e.State.MinISR, func(m operate.MinISR, _ int) bool {
			return lo.FromPtr(e.Snapshot.Topic(m.Topic)).MinISR == kafka.Known(m.Original) && m.Original > m.Lowered
		})
	}
	if err := e.Conclude(ctx); err != nil {
		return err
	}
	e.adviseAfterElection(e.result.Recovery)

	// A partition without any live replica cannot get a leader. Count such a partition as a failure only if the operator
	// selected it explicitly.
	failed := lo.CountBy(e.plan.blocked, func(planned triage.Election) bool {
		return len(planned.Offline) < len(planned.Replicas) || len(e.Selection) > 0
	})
	unfenced := slices.Concat(e.result.Denied, e.result.Unfenced)
	status := advice.Step{Kind: advice.Status}
	switch {
	case len(e.result.Published) > 0:
		return e.result.PublishedError()
	case failed > 0:
		return fmt.Errorf("no leader was elected for %s; run the command again for details",
			textutil.Count(failed, "partition"))
	case e.plan.isFailover() && done.Writable < done.Partitions:
		return advice.Errorf("%w; %s shows the next steps", cmp.Or(waitErr, errors.New("writes still fail on "+
			textutil.Count(done.Partitions-done.Writable, "partition"))), status)
	case len(unfenced) > 0:
		return fmt.Errorf("%s could not be fenced, and can commit incomplete transactions; restart them now",
			textutil.Count(len(unfenced), "producer"))
	case e.result.HoldExpired || len(e.result.WithoutHold) > 0:
		return advice.Errorf("the leaders are elected, but clients were not held until their repairs, so transactions "+
			"may be incomplete and groups may skip records; %s shows the next steps", status)
	case groupsFailed:
		return advice.Errorf("the leaders are elected, but not all consumer groups were rewound, so they may skip "+
			"records; %s shows the next steps", status)
	}
	return nil
}

func (e *executor) adviseAfterElection(open *state.Outstanding) {
	if open == nil {
		return
	}

	// If the lost site has already returned, its disks may be empty. The next step then depends on a comparison of the
	// logs, which 'status' performs.
	isBack := len(open.Awaited) > 0 && lo.EveryBy(open.Awaited, func(b int32) bool { return e.Snapshot.Broker(b).Alive })
	changedNothing := len(e.plan.site.Topics)+len(e.plan.possible) == 0
	// A salvage refuses while an observer has the only copy of a partition. The latest snapshot has no logs to show that.
	diverged, _ := triage.DivergedReplicas(e.plan.before, nil)
	diverged = slices.DeleteFunc(diverged, func(d triage.DivergedReplica) bool { return e.plan.elects(d.PartitionID) })
	hasSoleCopy := len(rescue.SoleCopies(diverged, e.State)) > 0
	if isBack || hasSoleCopy || changedNothing && open.Interrupted == nil {
		e.AdviseToContinue(advice.Step{Kind: advice.Status})
		return
	}

	// Seconds after an outage, it is too early to advise writing off the offline brokers as lost. Show what to do after
	// they return instead.
	steps, writeOff := advice.SplitWriteOff(e.NextSteps(open))
	if len(writeOff) > 0 {
		steps = append(steps, open.DivergenceStep(e.Snapshot))
	}
	e.AdviseToContinue(steps...)
}

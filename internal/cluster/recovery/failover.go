package recovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/recovery/group"
	"observer-patch/internal/cluster/recovery/state"
	"observer-patch/internal/cluster/recovery/triage"
	"observer-patch/internal/cluster/recovery/txn"
	"observer-patch/internal/cluster/safety"
	"observer-patch/internal/errkind"
	"observer-patch/internal/textutil"
)

// ElectionOptions control [Elect] and [Failover].
type ElectionOptions struct {
	Options
	// Fenced is the operator's assurance that the offline leaders have stopped. The run then does not wait for their
	// leases to expire.
	Fenced bool
	// Revert permits leaders that lack everything since an earlier failover; see [triage.Staleness.Reverted].
	Revert bool
}

// Failover makes the given racks the active site of the selected topics, after the other racks were lost. Like [Elect],
// it elects new leaders. It also makes all other brokers observers, so that they cannot regain leadership before a
// switchover. Where min.insync.replicas or observer.max.lag.ms would stop writes, it relaxes them until [Salvage]
// restores them.
//
// The result is valid even with an error. An [errkind.Refused] error means that no leader was elected.
func Failover(
	ctx context.Context, client *kafka.Client, s *kafka.Snapshot, racks []string, o ElectionOptions, operator Operator,
) (Result, error) {
	if err := cmp.Or(o.Selection.Validate(s), operate.CheckSite(s, racks, o.Selection)); err != nil {
		return Result{}, err
	}

	s, err := awaitSessions(ctx, client, s, racks, o.Selection, operator)
	if err != nil {
		return Result{}, err
	}
	return runFailover(ctx, client, s, racks, o, operator)
}

// Elect makes the replica with the best log the leader of each selected partition that has no leader. It leaves
// observer lists, assignments and min.insync.replicas as they were. The snapshot must come from
// [kafka.Client.Inspect].
//
// The result is valid even with an error. An [errkind.Refused] error means that no leader was elected.
func Elect(
	ctx context.Context, client *kafka.Client, s *kafka.Snapshot, o ElectionOptions, operator Operator,
) (Result, error) {
	return runFailover(ctx, client, s, nil, o, operator)
}

// runFailover makes a plan, waits until the old leaders are fenced, and executes the plan. racks is empty for [Elect].
func runFailover(
	ctx context.Context, client *kafka.Client, s *kafka.Snapshot, racks []string, o ElectionOptions, operator Operator,
) (result Result, err error) {
	if !o.DryRun {
		if s, err = awaitShrunkISRs(ctx, client, s, operator); err != nil {
			return result, err
		}
	}
	r, err := newRun(ctx, client, s, o.Options, operator, &result)
	if err != nil {
		return result, err
	}

	undo := r.plannedUndo()
	r.use(r.afterUndo())
	p := &planner{run: r, failoverPlan: failoverPlan{options: o, before: r.snapshot}}
	needed, err := p.chooseLeaders(racks)
	result.Elections = slices.Concat(p.blocked, p.possible)
	if !needed {
		return result, err
	}
	if err := p.establishFencing(ctx); err != nil {
		return result, err
	}
	if err := p.chooseSettings(); err != nil {
		return result, err
	}

	f := &failover{run: r, plan: &p.failoverPlan, unelected: p.changes.Unclean}
	proposal := p.proposal(undo)
	result.Staleness, result.WithoutHold = proposal.Staleness, proposal.WithoutHold
	if _, isRehearsal := operator.(*rehearsalRun); o.DryRun && !isRehearsal {
		proposal.Groups = f.previewGroups(ctx)
		result.Groups = proposal.Groups
	}
	err = r.approve(ctx, proposal,
		operate.Plan{Question: proposal.question(), Risks: p.risks(), Steps: f.steps()})
	return result, err
}

// failover executes a plan.
type failover struct {
	*run
	plan *failoverPlan
	// unelected lists the planned elections that have not been made yet.
	unelected []safety.Election
}

// steps returns the steps that follow the fencing of the old leaders: hold, elect, repair and open. Clients are
// retrying all the time, so they are held from before the first election until their state is repaired. Only writes
// outside transactions resume with the elections.
func (f *failover) steps() []operate.Step {
	var (
		plan     operate.Plan
		began    time.Time
		open     []txn.Open
		unfenced []txn.Producer
		groups   []group.Group
		done     Done
		waitErr  error
	)
	// After a failure, an observer that was promoted for an election must not remain a full replica.
	addWithUndo := func(name string, step func(context.Context) error) {
		plan.Add(name, func(ctx context.Context) error {
			if err := step(ctx); err != nil {
				return errors.Join(err, f.rollBack(context.WithoutCancel(ctx), onlyRoles))
			}
			return nil
		})
	}
	awaitWrites := func(ctx context.Context) {
		_, waitErr = f.awaitWritable(ctx, f.plan.before, f.plan.selects)
		done.Took = time.Since(began)
	}

	plan.Add("check for an interrupted run", func(ctx context.Context) error {
		began = time.Now()
		return f.undoInterruptedElection(ctx)
	})
	plan.Add("export endangered records", f.exportEndangered)

	// Hold.
	plan.Add("store the plan, and hold clients", func(ctx context.Context) (err error) {
		open, unfenced, err = f.hold(ctx)
		return err
	})
	addWithUndo("change roles and settings", f.configure)
	// Unlike the hold, this still protects the producers if the command is killed.
	addWithUndo("fence the producers of surviving coordinators", func(ctx context.Context) (err error) {
		unfenced, err = f.fenceWhenWritable(ctx, unfenced, 0)
		return err
	})

	// Elect, and repair. The transaction coordinators are elected only after the lost markers have been written again,
	// because a marker ends all open records of its producer. If a coordinator aborted a producer's latest transaction
	// first, it would also abort an earlier transaction whose commit marker was lost.
	addWithUndo("elect leaders", func(ctx context.Context) error {
		return f.elect(ctx, func(id kafka.PartitionID) bool { return id.Topic != txn.StateTopic })
	})
	addWithUndo("end hanging transactions", func(ctx context.Context) error { return f.writeLostMarkers(ctx, open) })
	addWithUndo("elect transaction coordinators, and fence producers", func(ctx context.Context) error {
		return f.electCoordinators(ctx, open, unfenced)
	})
	addWithUndo("report the resume offsets, and remove temporary settings", f.concludeElections)
	plan.Add("repair consumer groups", func(ctx context.Context) error {
		briefly, cancel := context.WithTimeout(ctx, heartbeatWait) // one slow replica must not prolong the hold
		defer cancel()
		awaitWrites(briefly)
		groups = f.repairGroups(ctx)
		return ctx.Err()
	})

	// Open.
	plan.Add("admit consumers", func(ctx context.Context) (err error) {
		groups, err = f.admitConsumers(ctx, groups)
		return err
	})
	plan.Add("check writes", func(ctx context.Context) (err error) {
		if waitErr != nil {
			awaitWrites(ctx)
		}
		if err := f.settleRegained(ctx); err != nil {
			return err
		}
		done, err = f.checkWrites(ctx, done.Took)
		return err
	})
	plan.Add("wait for consumers to rejoin", func(ctx context.Context) error { return f.awaitLateMembers(ctx, groups) })

	if f.plan.isFailover() {
		plan.Add("balance the preferred leaders", func(ctx context.Context) error {
			// Writes do not depend on the balance, so a failure here must not fail the failover.
			if err := f.balancePreferred(ctx); err != nil && ctx.Err() == nil {
				f.operator.Notify(BalanceFailed{Reason: err})
			}
			return ctx.Err()
		})
	}
	plan.Add("store what remains", func(ctx context.Context) (err error) {
		f.result.Recovery, err = f.finish(ctx, done, waitErr)
		return err
	})
	return plan.Steps
}

// hold stores the truncation offsets and the open transactions, which cannot be derived from the logs once the new
// leaders accept writes. In the same write, it holds the partitions that get a leader, and the affected producers of
// the surviving coordinators. It returns those producers when all brokers know the hold.
func (f *failover) hold(ctx context.Context) (open []txn.Open, producers []txn.Producer, err error) {
	f.checkHold() // the confirmation and the export may have taken long
	f.plan.record(f.state, f.snapshot)
	f.state.Running.SkipGroups, f.state.Running.HoldExpired = f.SkipGroups, f.result.HoldExpired

	// If a winner could not save its diverged records, only the export shows where they begin.
	regained, err := f.regainedSegments()
	if err != nil {
		return nil, nil, err
	}
	for _, segment := range regained.Segments {
		f.plan.recordDivergence(f.state, segment.PartitionID(), segment.From)
	}

	if f.state.Transactions.MayHang {
		if open, err = f.findTransactions(ctx, f.search(f.futureLeader)); err != nil {
			return nil, nil, err
		}
		if producers, err = f.search(f.leaderOf).FindProducers(ctx, open, f.state.Transactions.Unfenced); err != nil {
			return nil, nil, err
		}
	}

	f.store.Hold.AddPartitions(f.snapshot, lo.Keys(f.plan.winners))
	f.holdProducers(producers, open)
	return open, producers, f.store.Save(ctx)
}

// configure applies everything but the elections.
func (f *failover) configure(ctx context.Context) error {
	changes := f.plan.changes
	changes.Deferred = changes.Unclean
	changes.Unclean = nil

	if err := f.apply(ctx, changes); err != nil {
		return err
	}
	if _, err := safety.AwaitConfig(ctx, f.client, changes.Config); err != nil {
		return err
	}

	former := map[kafka.PartitionID][]int32{}
	for _, a := range changes.Assignments {
		former[a.PartitionID] = f.snapshot.Partition(a.Topic, a.Partition).Replicas
	}
	if err := operate.AwaitReplaced(ctx, f.client, former); err != nil {
		return err
	}
	return f.lowerMinISR(ctx, nil)
}

// lowerMinISR lowers min.insync.replicas of the topics in which the given elections have just been made. Without
// elections, it lowers the setting of the topics that need none. The elections must come first:
//
//  1. A change of min.insync.replicas makes the controller forget the topic's eligible leader replicas (KIP-966).
//  2. The old site returns before the election.
//  3. The controller finds no eligible replica, so the partition has no leader although all brokers run.
func (f *failover) lowerMinISR(ctx context.Context, made []safety.Election) error {
	topicOf := func(e safety.Election) string { return e.Topic }
	elected, waiting := lo.KeyBy(made, topicOf), lo.KeyBy(f.unelected, topicOf)
	return f.setMinISR(ctx, lo.Filter(f.plan.site.MinISR, func(m state.MinISR, _ int) bool {
		return !lo.HasKey(waiting, m.Topic) && (made == nil || lo.HasKey(elected, m.Topic))
	}))
}

// elect elects the planned leaders of the partitions that match the given filter, and waits until they lead.
func (f *failover) elect(ctx context.Context, selected func(kafka.PartitionID) bool) error {
	var elections safety.Plan
	elections.Unclean, f.unelected = lo.FilterReject(f.unelected, func(p safety.Election, _ int) bool {
		return selected(p.PartitionID)
	})
	if len(elections.Unclean) == 0 {
		return nil
	}

	err := f.apply(ctx, elections)
	if errkind.Of(err) == errkind.Refused {
		return errors.New(err.Error()) // drop errkind.Refused, which implies that nothing has changed
	}
	if err != nil {
		return err
	}
	if err := triage.AwaitLeaders(ctx, f.client, elections); err != nil {
		return err
	}
	return f.lowerMinISR(ctx, elections.Unclean)
}

func (f *failover) apply(ctx context.Context, plan safety.Plan) error {
	// establishFencing covered only the leaders that were known at planning time. If a partition has had another leader
	// since then, that leader may still accept writes, so refuse to elect.
	sameEpochs := func(now *kafka.Snapshot) error {
		for _, planned := range slices.Concat(plan.Unclean, plan.Deferred) {
			epoch, _ := f.state.Epochs.Get(planned.PartitionID)
			p := now.Partition(planned.Topic, planned.Partition)
			if p != nil && p.HadLeaderSince(int32(epoch)) {
				return errkind.Refused.Errorf(
					"%s may have had another leader since the plan was made (leader epoch %d, now %d); run the command again",
					planned, epoch, p.LeaderEpoch)
			}
		}
		return nil
	}
	if len(plan.Unclean)+len(plan.Deferred) == 0 {
		sameEpochs = nil
	}

	return safety.ApplyIf(ctx, f.client, plan, f.plan.losses, sameEpochs)
}

// writeLostMarkers ends the hanging transactions, and then lets the coordinators write their own markers.
func (f *failover) writeLostMarkers(ctx context.Context, open []txn.Open) (err error) {
	// Search again if a coordinator has survived. In Kafka 4.3, it skips the markers of partitions without a leader, so
	// the transactions that it has ended since the first search may hang too.
	hasLeader := func(p kafka.Partition) bool { return p.Leader != kafka.None }
	if len(open) > 0 && slices.ContainsFunc(f.plan.before.Topic(txn.StateTopic).Partitions, hasLeader) {
		if open, err = f.search(f.futureLeader).Find(ctx, txn.PartitionsOf(open)); err != nil {
			return err
		}
	}

	hanging := lo.Filter(open, func(o txn.Open, _ int) bool { return o.Hanging })
	end := func() error { return f.endTransactions(ctx, hanging) }
	if err := f.whileWritable(ctx, txn.PartitionsOf(hanging), end); err != nil {
		return err
	}
	return f.release(ctx, kafka.HeldMarkers)
}

// electCoordinators elects the transaction coordinators, fences their producers and the given ones, and then admits
// all producers.
func (f *failover) electCoordinators(ctx context.Context, open []txn.Open, unfenced []txn.Producer) error {
	if !f.state.Transactions.MayHang {
		return f.admitProducers(ctx) // an interrupted run has done the rest
	}

	winnerOf := func(id kafka.PartitionID) int32 {
		if !f.plan.elects(id) {
			return kafka.None
		}
		return f.plan.winners[id]
	}
	producers, err := f.search(winnerOf).FindProducers(ctx, open, f.state.Transactions.Unfenced)
	if err != nil {
		return err
	}
	if err := f.elect(ctx, func(id kafka.PartitionID) bool { return id.Topic == txn.StateTopic }); err != nil {
		return err
	}
	if unfenced, err = f.fenceWhenWritable(ctx, append(producers, unfenced...), markerTimeout); err != nil {
		return err
	}

	f.checkHold()
	f.state.Transactions.Unsearched.DeleteFunc(func(id kafka.PartitionID, _ int64) bool { return f.plan.elects(id) })
	return f.concludeTransactions(ctx, f.search(f.futureLeader), open, unfenced, false)
}

func (f *failover) fenceWhenWritable(
	ctx context.Context, producers []txn.Producer, patience time.Duration,
) (unfenced []txn.Producer, err error) {
	ids := lo.Uniq(lo.Map(producers, func(p txn.Producer, _ int) kafka.PartitionID { return p.PartitionID }))
	err = f.whileWritable(ctx, ids, func() (err error) {
		unfenced, err = f.fenceProducers(ctx, producers, patience)
		return err
	})
	return unfenced, err
}

// repairGroups rewinds the groups that would skip new records, and returns all that read the elected partitions. An
// error does not fail the failover. The rewinds that remain are late from now on, and are left to [Salvage].
func (f *failover) repairGroups(ctx context.Context) []group.Group {
	var outcome GroupsRepaired
	rewinds := &f.state.Rewinds
	if len(rewinds.Held) == 0 {
		return nil
	}

	err := f.whileWritable(ctx, f.coordinators().Partitions(), func() error {
		repair, groups, err := f.planGroups(ctx, rewinds.Held, nil, f.SkipGroups)
		if err == nil {
			err = f.holdGroups(ctx, groups)
		}
		f.checkHold()
		if err == nil && len(rewinds.Held) > 0 {
			outcome, err = f.rewindGroups(ctx, repair, groups)
		}
		return err
	})
	if err != nil && ctx.Err() == nil {
		f.operator.Notify(GroupsUnreachable{Reason: err})
	}
	if err != nil || !outcome.IsComplete() {
		rewinds.Postpone(slices.Concat(outcome.done, f.SkipGroups))
	}
	rewinds.Held, rewinds.Reelected = nil, false
	return outcome.affected
}

// whileWritable waits for the ISRs of the given partitions to grow, and then calls a repair that writes to them. If a
// partition is still below min.insync.replicas, the setting is lowered during the call, because the repair must not
// outlast the hold. Topics that a failover moves, or that still need an election, are left to [failover.lowerMinISR].
func (f *failover) whileWritable(ctx context.Context, ids []kafka.PartitionID, repair func() error) (err error) {
	if len(ids) == 0 {
		return nil
	}

	// Ignore a timeout of this wait. The transaction coordinators may not be elected yet, so returning an error because of
	// one slow replica would leave them offline.
	s, err := f.awaitWritable(ctx, f.plan.before, func(p health.Partition) bool {
		return slices.Contains(ids, p.PartitionID())
	})
	if s == nil || ctx.Err() != nil {
		return cmp.Or(err, ctx.Err())
	}
	if f.plan.resuming { // if the old leaders are back, a lag limit may make them reject the repair
		f.client.ReadStates(ctx, s)
	}
	f.use(s)

	lowered := lowering{}
	originals := map[string]kafka.Value[int32]{}
	waiting := lo.KeyBy(f.unelected, func(e safety.Election) string { return e.Topic })
	for _, id := range ids {
		isExempt := f.plan.site.moves(id.Topic) || lo.HasKey(waiting, id.Topic)
		if p, exists := health.Find(s, id); exists && p.State() == health.BelowMinISR && !isExempt {
			lowered.add(p.Topic, len(p.ISR))
			originals[id.Topic] = kafka.Value[int32]{Value: p.Topic.MinISR.Value, Known: p.Topic.OwnMinISR}
		}
	}
	if len(lowered) == 0 || f.plan.failsOverAll() {
		return repair()
	}

	before := f.state.MinISR
	recordMinISR(f.state, sortedValues(lowered))
	if err := f.store.Save(ctx); err != nil {
		return err
	}

	// Restore the setting even after a failure or an interruption.
	defer func() {
		restoreErr := operate.SetMinISR(context.WithoutCancel(ctx), f.client, originals)
		if restoreErr == nil {
			f.state.MinISR = before
		}
		err = errors.Join(err, restoreErr)
	}()

	if err := f.setMinISR(ctx, sortedValues(lowered)); err != nil {
		return err
	}
	if s, err = f.client.Snapshot(ctx); err != nil {
		return err
	}
	f.use(s)
	return repair()
}

func (f *failover) futureLeader(id kafka.PartitionID) int32 {
	if winner, elected := f.plan.winners[id]; elected {
		return winner
	}
	return f.leaderOf(id)
}

// checkWrites counts and reports the selected partitions that accept writes.
func (f *failover) checkWrites(ctx context.Context, took time.Duration) (Done, error) {
	done := Done{Leaders: len(f.plan.possible), Took: took}
	s, err := operate.SnapshotAfterChange(ctx, f.client)
	if err != nil {
		return done, err
	}
	f.use(s)

	for p := range health.Partitions(f.snapshot) {
		// If the lost site returned while the failover was interrupted, no topic has moved. Count the operator's
		// selection instead, because "0 of 0 partitions" would look like success.
		selectedButUnmoved := len(f.plan.site.Topics) == 0 && f.Selection.Selects(p)
		if f.plan.selects(p) || selectedButUnmoved {
			done.Partitions++
			if !p.WritesFail() && !p.WritesUnknown() {
				done.Writable++
			}
		}
	}

	groups := listedGroups(ctx, f.client, f.snapshot)
	done.AtRisk = state.ApplicationsAtRisk(f.snapshot, lo.Keys(f.state.TruncationOffsets), groups)
	f.operator.Notify(done)
	f.result.ApplicationsAtRisk = done.AtRisk
	return done, nil
}

// finish stores and returns the remaining work. waitErr is the error, if any, from waiting for the ISRs to grow.
func (f *failover) finish(ctx context.Context, done Done, waitErr error) (*state.Outstanding, error) {
	if f.plan.supersedes(f.state.Running) {
		f.state.Running = nil
	}
	if f.plan.isFailover() && len(f.plan.site.Topics) == 0 { // the site may have returned before anything was lowered
		f.state.MinISR = lo.Reject(f.state.MinISR, func(m state.MinISR, _ int) bool {
			return lo.FromPtr(f.snapshot.Topic(m.Topic)).MinISR == kafka.Known(m.Original) && m.Original > m.Lowered
		})
	}

	open, err := f.conclude(ctx)
	if err != nil {
		return nil, err
	}
	f.adviseAfterElection(open)

	// A partition without any live replica cannot get a leader. Count such a partition as a failure only if the operator
	// selected it explicitly.
	failed := lo.CountBy(f.plan.blocked, func(planned triage.Election) bool {
		return len(planned.Offline) < len(planned.Replicas) || len(f.Selection) > 0
	})

	switch {
	case failed > 0:
		return open, fmt.Errorf("no leader was elected for %s; run the command again for details",
			textutil.Count(failed, "partition"))
	case f.plan.isFailover() && done.Writable < done.Partitions:
		return open, advice.Errorf("%w; %s shows the next steps", cmp.Or(waitErr, errors.New("writes still fail on "+
			textutil.Count(done.Partitions-done.Writable, "partition"))), advice.Step{Kind: advice.Status})
	case len(f.result.Denied) > 0:
		return open, fmt.Errorf("%s could not be fenced, and can commit incomplete transactions; restart them now",
			textutil.Count(len(f.result.Denied), "producer"))
	}
	return open, nil
}

package salvage

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/safety"
	"observer-patch/internal/cluster/triage"
	"observer-patch/internal/recovery"
	"observer-patch/internal/recovery/state"
	"observer-patch/internal/recovery/store"
)

// This file returns diverged replicas to service after their records were exported. A replica is either truncated in
// place, or deleted and copied again. Afterwards, the settings that a failover relaxed are restored.

// FullCopy is a replica that is deleted and copied from its leader again, because it cannot be truncated in place.
type FullCopy struct {
	kafka.PartitionID
	Broker int32      `json:"broker"`
	Reason CopyReason `json:"reason"`
}

// planRebuild decides which replicas are truncated in place, and which are deleted and copied again. Besides the given
// diverged replicas, it covers replicas that lack the leader's oldest records or may have missed tombstones. It skips a
// diverged replica if the offset of the divergence is unknown, because its records cannot be exported.
func (s *salvageRun) planRebuild(diverged []triage.DivergedReplica) (inPlace, copied []triage.DivergedReplica) {
	exportable := lo.Filter(diverged, func(d triage.DivergedReplica, _ int) bool { return d.Observer.Common.Known })

	replicas := withIncomplete(s.Snapshot, s.Selection, exportable)
	incomplete := s.State.IncompleteReplicas(s.Snapshot)
	for _, r := range slices.Concat(incomplete, s.State.StaleReplicas(s.Snapshot)) {
		p, _ := health.Find(s.Snapshot, r.PartitionID)
		if s.Selection.Selects(p) && p.Replica(r.Broker).Condition.Redundant() {
			d := triage.NewDivergedReplica(p, r.Broker)
			d.Observer.Incomplete = slices.Contains(incomplete, r)
			replicas = append(replicas, d)
		}
	}

	needsNoCopy := func(d triage.DivergedReplica, _ int) bool { return ReasonToCopy(d, s.Snapshot, s.State.Began) == "" }
	return lo.FilterReject(lo.UniqBy(replicas, replicaOf), needsNoCopy)
}

func (s *salvageRun) fullCopy(d triage.DivergedReplica, _ int) FullCopy {
	reason := ReasonToCopy(d, s.Snapshot, s.State.Began)
	return FullCopy{PartitionID: d.PartitionID, Broker: d.Observer.Broker, Reason: reason}
}

func replicaOf(d triage.DivergedReplica) state.Replica {
	return state.Replica{PartitionID: d.PartitionID, Broker: d.Observer.Broker}
}

func replicasOf(all []triage.DivergedReplica) []state.Replica {
	return lo.Map(all, func(d triage.DivergedReplica, _ int) state.Replica { return replicaOf(d) })
}

func (s *salvageRun) droppable(exports *exportResult, replicas []triage.DivergedReplica) []triage.DivergedReplica {
	return lo.Filter(replicas, func(d triage.DivergedReplica, _ int) bool { return s.mayDrop(exports, d.PartitionID) })
}

// truncate makes diverged replicas discard their exported records, and follow their leaders again. If writes depend on
// these replicas, it waits for them to catch up. Otherwise it returns them, so that the caller can wait later.
func (s *salvageRun) truncate(
	ctx context.Context, exports *exportResult,
) ([]triage.DivergedReplica, []Problem, error) {
	replicas := s.droppable(exports, s.sources.inPlace)
	if err := s.throttle(ctx, replicas, s.options.Rate); err != nil {
		return nil, nil, err
	}

	following, problems, err := s.truncateInPlace(ctx, replicas)
	if err != nil || !slices.ContainsFunc(following, s.blocksWrites) {
		return following, problems, err
	}
	return nil, problems, s.awaitCatchUp(ctx, following, s.options.Rate)
}

func (s *salvageRun) blocksWrites(d triage.DivergedReplica) bool {
	p, _ := health.Find(s.Snapshot, d.PartitionID)
	neededInISR := p.State() == health.BelowMinISR && p.HasTooFewFullReplicas()
	return neededInISR || p.RefusedBy == kafka.SettingMaxLag || p.ExceedsMaxLagAfter(health.Event{})
}

func (s *salvageRun) mover(replicas []triage.DivergedReplica, rate int64) (*operate.Mover, []operate.Move) {
	existing := lo.Filter(replicas, func(d triage.DivergedReplica, _ int) bool {
		return s.Snapshot.Partition(d.Topic, d.Partition) != nil
	})
	planned := planCatchUp(s.Snapshot, existing)

	return &operate.Mover{
		Client:   s.Client,
		Before:   s.Snapshot,
		Topics:   planned.Topics,
		Rate:     rate,
		Progress: func(p operate.Progress) { s.Operator.Notify(Copying{Progress: p}) },
	}, planned.Moves
}

func (s *salvageRun) throttle(ctx context.Context, replicas []triage.DivergedReplica, rate int64) error {
	if len(replicas) == 0 || rate == 0 {
		return nil
	}

	mover, moves := s.mover(replicas, rate)
	return mover.Throttle(ctx, moves)
}

// awaitCatchUp waits until the replicas have caught up with their leaders, and removes their throttle.
func (s *salvageRun) awaitCatchUp(ctx context.Context, replicas []triage.DivergedReplica, rate int64) error {
	if len(replicas) == 0 {
		return nil
	}

	mover, moves := s.mover(replicas, rate)
	if _, err := mover.Run(ctx, moves); err != nil {
		return advice.Errorf("%w. The replicas continue to catch up; after that, %s shows what is left to do",
			operate.Interruption(err), advice.Step{Kind: advice.Status})
	}
	return nil
}

// copyReplicas deletes the replicas that cannot be truncated in place, and copies them from their leaders. Each round
// takes one replica of a partition, and the next round begins when that replica is complete again.
func (s *salvageRun) copyReplicas(ctx context.Context, exports *exportResult) error {
	if err := s.awaitInterruptedCopies(ctx); err != nil {
		return err
	}

	queue := s.droppable(exports, s.sources.copied)
	if err := s.unblockCopies(ctx, queue); err != nil {
		return err
	}

	left := slices.Clone(queue)
	for len(queue) > 0 {
		if err := s.refresh(ctx); err != nil {
			return err
		}

		var round []triage.DivergedReplica
		round, queue = s.nextRound(queue)
		taken := replicasOf(round)
		left = slices.DeleteFunc(left, func(d triage.DivergedReplica) bool { return slices.Contains(taken, replicaOf(d)) })
		if err := s.throttle(ctx, round, s.options.CopyRate); err != nil {
			return err
		}
		if err := s.deleteAndAdd(ctx, round); err != nil {
			return err
		}
		if err := s.awaitCatchUp(ctx, round, s.options.CopyRate); err != nil {
			return err
		}
	}

	s.State.Copies.Running = nil
	s.State.Copies.Deferred = state.Fingerprint(s.Snapshot, lossesOn(left))
	return nil
}

// lossesOn returns the lost records of the replicas that have any.
func lossesOn(replicas []triage.DivergedReplica) []state.Unexported {
	return lo.FilterMap(replicas, func(d triage.DivergedReplica, _ int) (state.Unexported, bool) {
		loss := state.LossOn(d.PartitionID, d.Observer)
		return state.Unexported{Loss: loss, Broker: d.Observer.Broker}, d.Observer.Diverged
	})
}

// planUnblocking returns the topics whose min.insync.replicas must be lowered to avoid a deadlock. While a partition
// has fewer full replicas than min.insync.replicas, Kafka removes a replica only when all other replicas are in sync. A
// diverged replica never catches up, so two diverged replicas would block each other's removal. With a lower
// min.insync.replicas, Kafka does not wait for observers. It always waits for an offline full replica.
func (s *salvageRun) planUnblocking() []operate.MinISR {
	diverged := map[kafka.PartitionID][]int32{}
	lowered := operate.Lowering{}
	for _, d := range s.sources.copied {
		if d.Observer.Diverged {
			diverged[d.PartitionID] = append(diverged[d.PartitionID], d.Observer.Broker)
		}

		p, _ := health.Find(s.Snapshot, d.PartitionID)
		removesFull := !lo.EveryBy(diverged[d.PartitionID], p.IsObserver)
		hasTooFew := p.HasTooFewFullReplicas() || removesFull && p.FullInSync() < p.MinISR()
		isOfflineFull := func(broker int32) bool { return p.IsOffline(broker) && !p.IsObserver(broker) }
		if len(diverged[d.PartitionID]) > 1 && hasTooFew && !slices.ContainsFunc(p.Replicas, isOfflineFull) {
			lowered.Add(p.Topic, max(1, p.FullInSync()))
		}
	}
	return lowered.Sorted()
}

// unblockCopies lowers min.insync.replicas as planned. [salvageRun.restoreSettings] restores it later.
func (s *salvageRun) unblockCopies(ctx context.Context, queue []triage.DivergedReplica) error {
	queued := lo.KeyBy(queue, func(d triage.DivergedReplica) string { return d.Topic })

	lowered := lo.Filter(s.unblocking, func(m operate.MinISR, _ int) bool { return lo.HasKey(queued, m.Topic) })
	if len(lowered) == 0 {
		return nil
	}

	s.State.MinISR = operate.MergeMinISR(s.State.MinISR, lowered)
	if err := s.Store.Save(ctx); err != nil {
		return err
	}
	return operate.LowerMinISR(ctx, s.Client, lowered)
}

// awaitInterruptedCopies waits for the copies that an earlier run has begun, and removes their throttle.
func (s *salvageRun) awaitInterruptedCopies(ctx context.Context) error {
	var copying []triage.DivergedReplica
	for _, r := range s.State.Copies.Running {
		p, exists := health.Find(s.Snapshot, r.PartitionID)
		isAssigned := exists && slices.Contains(p.Replicas, r.Broker)
		if isAssigned && p.HasLeader() && p.Replica(r.Broker).Condition != health.Offline {
			copying = append(copying, triage.NewDivergedReplica(p, r.Broker))
		}
	}

	// The earlier run may have been interrupted before it deleted a replica that lacks the leader's oldest records. Such a
	// replica is not being copied, so waiting for it would never end.
	copying = slices.DeleteFunc(copying, func(d triage.DivergedReplica) bool { return d.Observer.Incomplete })
	return s.awaitCatchUp(ctx, copying, s.options.CopyRate)
}

// nextRound picks one queued replica of each partition, up to [operate.WaveSize], and also returns the remaining queue.
// A partition whose replica cannot be deleted now is dropped from the queue, and left to another run.
func (s *salvageRun) nextRound(queue []triage.DivergedReplica) (round, later []triage.DivergedReplica) {
	var refusal error
	partitionOf := func(d triage.DivergedReplica) kafka.PartitionID { return d.PartitionID }

	for _, replicas := range lo.PartitionBy(queue, partitionOf) {
		if len(round) >= operate.WaveSize {
			later = append(later, replicas...)
			continue
		}

		// Kafka would not complete a removal while a diverged full replica remains, so those are removed together.
		first, rest := lo.FilterReject(replicas, func(d triage.DivergedReplica, _ int) bool {
			p, exists := health.Find(s.Snapshot, d.PartitionID)
			return exists && d.Observer.Diverged && !p.IsObserver(d.Observer.Broker)
		})
		if len(first) == 0 {
			first, rest = replicas[:1], replicas[1:]
		}

		current, err := s.deletable(first)
		if err != nil {
			refusal = err
			continue
		}
		round = append(round, current...)
		later = append(later, rest...)
	}

	if refusal != nil {
		s.Operator.Notify(RebuildDeferred{Reason: refusal})
	}
	return round, later
}

// deletable returns the current state of planned replicas, or an error that explains why they cannot be deleted.
func (s *salvageRun) deletable(planned []triage.DivergedReplica) (current []triage.DivergedReplica, err error) {
	current = make([]triage.DivergedReplica, len(planned))
	for i := range planned {
		if current[i], err = s.unchanged(planned[i]); err != nil {
			return nil, err
		}
	}
	_, err = planDiscard(s.Snapshot, current)
	return current, err
}

// unchanged returns the current state of a planned replica. It fails if the plan no longer applies to that replica.
func (s *salvageRun) unchanged(planned triage.DivergedReplica) (triage.DivergedReplica, error) {
	broker := planned.Observer.Broker
	changed := fmt.Errorf("%s on broker %d has changed since the plan was made; run the command again", planned, broker)

	p, exists := health.Find(s.Snapshot, planned.PartitionID)
	isLiveFollower := exists && p.HasLeader() && p.Leader != broker && !p.IsOffline(broker)
	if !isLiveFollower || !slices.Contains(p.Replicas, broker) {
		return planned, changed
	}

	current, isExported := reexamine(planned, p)
	hasOwnRecords := current.Observer.Diverged || !current.Observer.Common.Known && !p.InISR(broker)
	if hasOwnRecords && !isExported {
		return planned, changed
	}
	return current, nil
}

// deleteAndAdd removes replicas from their assignments until the logs are deleted, and then adds them again.
func (s *salvageRun) deleteAndAdd(ctx context.Context, replicas []triage.DivergedReplica) error {
	if len(replicas) == 0 {
		return nil
	}

	plan, err := planDiscard(s.Snapshot, replicas)
	if err != nil {
		return err
	}
	// Accept the losses that the safety check finds. [salvageRun.deletable] has confirmed that these replicas contain no
	// lost records beyond those that were exported or written off.
	accepted, err := safety.Review(s.Snapshot, plan, true)
	if err != nil {
		return err
	}

	s.State.TemporaryOverrides = store.NewOverrides(s.Snapshot, plan)
	s.State.Copies.Running = replicasOf(replicas)
	if err := s.Store.Save(ctx); err != nil {
		return err
	}

	// Roll back even if the deletion fails, because the rollback is what adds the replicas to their assignments again.
	err = s.delete(ctx, plan, accepted, replicas)
	if err := errors.Join(err, s.Store.RollBack(context.WithoutCancel(ctx))); err != nil {
		return err
	}

	s.Operator.Notify(Rebuilding{Replicas: len(replicas)})
	return nil
}

func (s *salvageRun) delete(
	ctx context.Context, plan safety.Plan, accepted []safety.Loss, replicas []triage.DivergedReplica,
) error {
	if err := safety.Apply(ctx, s.Client, plan, accepted); err != nil {
		return err
	}
	if err := awaitDeleted(ctx, s.Client, replicas); err != nil {
		return err
	}

	s.State.Copies.Done = lo.Union(s.State.Copies.Done, s.State.Copies.Running)
	s.State.Copies.Incomplete = lo.Without(s.State.Copies.Incomplete, s.State.Copies.Running...)
	return nil
}

// restoreSettings restores the settings that a failover relaxed, except where that would stop writes. If necessary, it
// first waits for the given replicas, which were just truncated, to catch up.
func (s *salvageRun) restoreSettings(ctx context.Context, following []triage.DivergedReplica) error {
	if s.options.Rate > 0 || len(s.State.MinISR)+len(s.State.MaxLag) > 0 {
		if err := s.awaitCatchUp(ctx, following, s.options.Rate); err != nil {
			return err
		}
	}
	if err := s.refresh(ctx); err != nil {
		return err
	}

	lowered := len(s.State.MinISR)
	if err := s.restoreDurability(ctx); err != nil || len(s.State.MinISR) == lowered {
		return err
	}
	return s.refresh(ctx) // the advice on failing back needs a snapshot with the restored values
}

// restoreDurability restores min.insync.replicas and observer.max.lag.ms.
func (s *salvageRun) restoreDurability(ctx context.Context) error {
	// Without this check, a setting that cannot be read would be treated as already restored.
	if err := operate.CheckTopics(s.Snapshot, nil); err != nil {
		return err
	}

	restorable, kept := lo.FilterReject(s.State.MinISR, func(m operate.MinISR, _ int) bool {
		return m.Restorable(s.Snapshot)
	})

	values := map[string]kafka.Value[int32]{}
	for _, m := range restorable {
		// If somebody has changed the value since it was lowered, keep their value.
		if t := s.Snapshot.Topic(m.Topic); m.IsInEffect(t) && t.OwnMinISR {
			values[m.Topic] = m.Restored(s.Snapshot)
		}
	}

	limits := store.Undo(state.TemporaryOverrides{Config: s.State.MaxLag}, s.Snapshot)
	limitsAreMet := operate.CheckMaxLag(s.Snapshot, s.Snapshot.Observers.With(limits.Config)) == nil
	if !limitsAreMet {
		limits = safety.Plan{}
	}
	if err := errors.Join(operate.SetMinISR(ctx, s.Client, values), safety.Apply(ctx, s.Client, limits, nil)); err != nil {
		return err
	}

	s.State.MinISR = kept
	if limitsAreMet {
		s.State.MaxLag = nil
	}
	if len(values)+len(limits.Config) == 0 {
		return nil
	}

	s.Operator.Notify(SettingsRestored{Topics: len(values), MaxLag: len(limits.Config) > 0})
	_, err := recovery.AwaitWritable(ctx, s.Client, s.Operator, s.Snapshot, func(p health.Partition) bool {
		return lo.HasKey(values, p.Topic.Name)
	})
	return err
}

package failover

import (
	"context"
	"errors"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/recovery"
	"observer-patch/internal/cluster/safety"
)

func (s *salvaging) writesNeedRebuild(src sources) bool {
	return slices.ContainsFunc(src.diverged, func(d operate.DivergedReplica) bool {
		p, _ := health.Find(s.snapshot, d.PartitionID)
		neededInISR := p.State() == health.BelowMinISR && p.HasTooFewFullReplicas()
		return neededInISR || p.RefusedBy == kafka.SettingMaxLag || p.ExceedsMaxLagAfter(health.Event{})
	})
}

// rebuildFirst rebuilds the diverged replicas before the replay, which leaves their records only in the export.
func (s *salvaging) rebuildFirst(ctx context.Context, src sources) (rebuilt bool, err error) {
	if err := s.rememberExport(); err != nil {
		return false, err
	}
	s.settle(src, func(kafka.PartitionID) bool { return true })
	if rebuilt, err = s.rebuild(ctx, src, func(kafka.PartitionID) bool { return true }); !rebuilt {
		return false, err
	}
	return true, s.inspect(ctx)
}

// rebuild deletes the diverged and the incomplete replicas of the done partitions, and adds them again. It leaves out
// those that Kafka would not delete now. It waits for the copies if a throttle or a setting depends on them.
func (s *salvaging) rebuild(ctx context.Context, src sources, done func(kafka.PartitionID) bool) (bool, error) {
	exported := lo.Filter(src.diverged, func(d operate.DivergedReplica, _ int) bool { return d.Observer.Common.Known })
	partitionOf := func(d operate.DivergedReplica) kafka.PartitionID { return d.PartitionID }
	candidates := lo.PartitionBy(slices.Concat(exported, src.incomplete), partitionOf)
	slices.SortFunc(candidates, func(a, b []operate.DivergedReplica) int { return a[0].Compare(b[0].PartitionID) })
	var replicas []operate.DivergedReplica
	var refusal error
	for _, ofPartition := range candidates {
		if !done(ofPartition[0].PartitionID) {
			continue
		}
		if _, err := operate.PlanDiscard(s.snapshot, ofPartition); err != nil {
			refusal = err
			continue
		}
		replicas = append(replicas, ofPartition...)
	}
	if refusal != nil {
		s.operator.Notify(RebuildDeferred{Reason: refusal})
	}
	if len(replicas) == 0 {
		return false, nil
	}
	plan, err := operate.PlanDiscard(s.snapshot, replicas)
	if err != nil {
		return false, err
	}
	// These are the ranges that were exported, because both come from one snapshot.
	accepted, err := safety.Review(s.snapshot, plan, true)
	if err != nil {
		return false, err
	}
	copies := operate.PlanRebuild(s.snapshot, replicas)
	mover := operate.Mover{
		Client:   s.client,
		Before:   s.snapshot,
		Topics:   copies.Topics,
		Rate:     s.options.Rate,
		Progress: func(p operate.Progress) { s.operator.Notify(Copying{Progress: p}) },
	}
	s.state.Detours = newDetours(s.snapshot, plan)
	if err := s.store.Save(ctx); err != nil {
		return false, err
	}
	err = safety.Apply(ctx, s.client, plan, accepted)
	if err == nil {
		err = operate.AwaitDeleted(ctx, s.client, replicas)
	}
	// The rollback adds the replicas again, so the throttle must be in place before it.
	if err == nil && mover.Rate > 0 {
		err = mover.Throttle(ctx, copies.Moves)
	}
	if err := errors.Join(err, s.rollBack(context.WithoutCancel(ctx))); err != nil {
		return false, err
	}
	s.operator.Notify(Rebuilding{Replicas: len(replicas)})
	if mover.Rate == 0 && len(s.state.MinISR)+len(s.state.MaxLag) == 0 && !s.writesNeedRebuild(src) {
		return true, nil
	}
	if _, err := mover.Run(ctx, copies.Moves); err != nil {
		return false, advice.Errorf("%w. The rebuild continues; after it, %s shows what is left to do",
			operate.Interruption(err), advice.Step{Kind: advice.Status})
	}
	return true, nil
}

// restoreSettings takes back what a failover has relaxed, where writes would continue. It leaves a current snapshot.
func (s *salvaging) restoreSettings(ctx context.Context) error {
	if err := s.inspect(ctx); err != nil {
		return err
	}
	// Settings that cannot be read would pass for restored.
	if err := operate.CheckTopics(s.snapshot, nil); err != nil {
		return err
	}
	restorable, kept := lo.FilterReject(s.state.MinISR, func(m recovery.MinISR, _ int) bool {
		return m.Restorable(s.snapshot)
	})
	values := map[string]kafka.Value[int32]{}
	for _, m := range restorable {
		// Somebody else's value stays.
		if t := s.snapshot.Topic(m.Topic); t != nil && t.OwnMinISR && t.MinISR == kafka.Known(m.Lowered) {
			values[m.Topic] = kafka.Value[int32]{Value: m.Original, Known: !m.Inherited}
		}
	}
	bounds := remaining(s.snapshot, recovery.Detours{Config: s.state.MaxLag}, false)
	boundsHold := operate.CheckMaxLag(s.snapshot, s.snapshot.Observers.With(bounds.Config)) == nil
	if !boundsHold {
		bounds = safety.Plan{}
	}
	if err := errors.Join(operate.SetMinISR(ctx, s.client, values), safety.Apply(ctx, s.client, bounds, nil)); err != nil {
		return err
	}
	s.state.MinISR = kept
	if boundsHold {
		s.state.MaxLag = nil
	}
	if len(values)+len(bounds.Config) == 0 {
		return nil
	}
	s.operator.Notify(SettingsRestored{Topics: len(values), MaxLag: len(bounds.Config) > 0})
	_, err := s.awaitWritable(ctx, func(p health.Partition) bool { return lo.HasKey(values, p.Topic.Name) })
	return err
}

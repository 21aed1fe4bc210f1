package elect

import (
	"cmp"
	"context"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/errkind"
)

// compare adds the replicas to the result, and returns that part of it.
func (r *run) compare(diverged []operate.DivergedReplica) []Divergence {
	for _, d := range diverged {
		divergence := Divergence{PartitionID: d.PartitionID, Observer: d.Observer.Broker, Leader: d.Leader.Broker}
		unshared := func(log kafka.Log) kafka.Value[int64] {
			offsets := d.Unshared(log)
			return kafka.Known(offsets.Until - offsets.From)
		}
		if d.Observer.Common.Known {
			divergence.OnlyObserver = unshared(d.Observer)
			divergence.OnlyLeader = unshared(d.Leader)
		} else {
			divergence.Problem = cmp.Or(d.Observer.Problem, d.Leader.Problem)
		}
		r.result.Diverged = append(r.result.Diverged, divergence)
	}
	return r.result.Diverged
}

func observersOf(diverged []operate.DivergedReplica) []int32 {
	return sortedSet(lo.Map(diverged, func(d operate.DivergedReplica, _ int) int32 { return d.Observer.Broker }))
}

// discard rebuilds those of the replicas that are on the brokers of [Options.Discard].
func (r *run) discard(ctx context.Context, diverged []operate.DivergedReplica) error {
	diverged = slices.DeleteFunc(diverged, func(d operate.DivergedReplica) bool {
		return !slices.Contains(r.Discard, d.Observer.Broker)
	})
	listed := r.snapshot.Observers.Union()
	for _, id := range lo.Without(r.Discard, observersOf(diverged)...) {
		broker := r.snapshot.Broker(id)
		if !listed.MayContain(broker) {
			return errkind.Invalid.Errorf("--discard-diverged %d: expected an observer; the cluster has %s", id, listed)
		}
		if !broker.Alive {
			return errkind.Refused.Errorf("broker %d is offline, so its logs cannot be compared; start it first", id)
		}
		r.operator.Notify(NothingToDiscard{Broker: id})
	}
	if len(diverged) > 0 {
		return r.rebuild(ctx, diverged)
	}
	// An interrupted run may have finished the rebuild, and left its export.
	r.adviseToContinue()
	return nil
}

// rebuild deletes the replicas and adds them again. It waits for their copies only to remove a throttle.
func (r *run) rebuild(ctx context.Context, diverged []operate.DivergedReplica) error {
	p, err := operate.PlanDiscard(r.snapshot, diverged)
	if err != nil {
		return err
	}
	r.operator.Notify(RebuildPlanned{Replicas: r.compare(diverged)})
	copies := operate.PlanRebuild(r.snapshot, diverged)
	mover := operate.Mover{
		Client:   r.client,
		Before:   r.snapshot,
		Topics:   copies.Topics,
		Rate:     r.Rate,
		Progress: func(p operate.Progress) { r.operator.Notify(Copying{Progress: p}) },
	}
	// The rollback adds the replicas again, so the throttle must be in place before it.
	prepareCopies := func() error {
		if err := operate.AwaitDeleted(ctx, r.client, diverged); err != nil || r.Rate == 0 {
			return err
		}
		return mover.Throttle(ctx, copies.Moves)
	}
	if done, err := r.execute(ctx, p, Proposal{Rebuilds: len(diverged)}, prepareCopies); !done {
		return err
	}
	r.operator.Notify(Rebuilding{Replicas: len(diverged)})
	r.adviseToContinue()
	if r.Rate == 0 {
		return nil
	}
	r.operator.Notify(AwaitingRebuild{})
	if _, err := mover.Run(ctx, copies.Moves); err != nil {
		return advice.Errorf("%w. The rebuild continues; after it, %s shows how to remove the throttle",
			operate.Interruption(err), advice.Step{Kind: advice.Status})
	}
	return nil
}

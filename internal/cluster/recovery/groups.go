package recovery

import (
	"context"
	"errors"
	"fmt"
	"maps"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/kafka/recordbatch"
	"observer-patch/internal/cluster/recovery/group"
	"observer-patch/internal/cluster/recovery/state"
	"observer-patch/internal/cluster/recovery/txn"
)

// repairGroupsAfterElection rewinds the groups of the partitions that have got no offset gap. A failure leaves the
// rewinds to [Salvage], and does not fail the failover.
func (e *election) repairGroupsAfterElection(ctx context.Context, s, gaps *kafka.Snapshot, open []txn.Open) error {
	err := errors.Join(e.moveCommitsOutOfGaps(ctx, s, gaps), e.rewindGroups(ctx, s, open))
	if err != nil && ctx.Err() == nil {
		e.operator.Notify(GroupsUnreachable{Reason: err})
	}
	return ctx.Err()
}

// moveCommitsOutOfGaps finds idle groups whose committed offset lies inside a gap, and moves the offset to the start of
// the gap. The groups read the same records either way. But the old commit has the old leader's epoch, so a consumer
// with auto.offset.reset=none would fail at each start with LogTruncationException.
func (e *election) moveCommitsOutOfGaps(ctx context.Context, s, gaps *kafka.Snapshot) error {
	if len(e.state.Gaps.Ends) == 0 {
		return nil
	}

	repair := group.Repair{Skip: e.SkipGroups, OnlyIdle: true}
	repair.Resume = func(id kafka.PartitionID, offset int64) (int64, bool) {
		p := gaps.Partition(id.Topic, id.Partition)
		if p == nil {
			return offset, false
		}

		gap, within := lo.Find(p.Log(p.Leader).Gaps, func(gap kafka.OffsetRange) bool {
			return gap.From < offset && offset < gap.Until
		})
		return gap.From, within
	}

	result, err := repair.Apply(ctx, e.client, s)
	e.result.Groups = append(e.result.Groups, result.Changes...)
	if len(result.Changes)+len(result.Failed) > 0 {
		e.operator.Notify(GroupsRepaired{Result: result})
	}

	e.noteReaders(result.Found, func(id kafka.PartitionID, offset int64) bool {
		_, withinGap := repair.Resume(id, offset)
		return withinGap
	})
	return err
}

// planRewinds returns how far the groups go back at most.
func (s *salvaging) planRewinds(ctx context.Context) (group.Result, error) {
	var planned state.State
	planned.Rewinds.Done = s.state.Rewinds.Done
	planned.Rewinds.Offsets = state.Offsets{}
	for topic, offsets := range s.state.Rewinds.Offsets {
		planned.Rewinds.Offsets[topic] = maps.Clone(offsets)
	}

	for _, tail := range s.unexplainedTails() {
		if from, reused := s.firstReused(tail); reused {
			planned.RequireRewind(tail.PartitionID, from)
		}
	}

	if len(planned.Rewinds.Offsets) == 0 {
		return group.Result{}, nil
	}
	return s.rewindOf(&planned).Plan(ctx, s.client, s.snapshot)
}

// rewindOf returns the repair that carries out the pending rewinds of a state.
func (r *run) rewindOf(pending *state.State) group.Repair {
	return group.Repair{
		Skip:    r.SkipGroups,
		Rewound: pending.Rewinds.Done,
		Resume: func(id kafka.PartitionID, offset int64) (int64, bool) {
			truncatedAt, isPending := pending.Rewinds.Offsets.Get(id)
			return r.retained(id, min(offset, truncatedAt)), isPending
		},
	}
}

// retained raises an offset to the start of the leader's log. Below it, auto.offset.reset could skip to the end.
func (r *run) retained(id kafka.PartitionID, offset int64) int64 {
	return max(offset, r.leaderLog(id).Start.Value)
}

// rewindGroups carries out the pending rewinds with the coordinators in s. open has the open transactions. The rewinds
// stay in the state for the groups that it cannot reach.
func (r *run) rewindGroups(ctx context.Context, s *kafka.Snapshot, open []txn.Open) (err error) {
	if len(r.state.Rewinds.Offsets) == 0 {
		return nil
	}

	repair := r.rewindOf(r.state)
	if repair.Pending, err = r.pendingCommits(ctx, s, open); err != nil {
		return err
	}

	result, err := repair.Apply(ctx, r.client, s)
	r.result.Groups = append(r.result.Groups, result.Changes...)
	if err != nil {
		return fmt.Errorf("repair the consumer groups: %w", err)
	}
	r.result.FailedGroups = result.Failed

	r.noteReaders(result.Found, func(id kafka.PartitionID, offset int64) bool {
		truncatedAt, isPending := r.state.Rewinds.Offsets.Get(id)
		return isPending && offset > truncatedAt
	})

	r.state.Rewinds.Done = result.Repaired
	if result.Unavailable+len(result.Failed) == 0 {
		r.state.Rewinds = state.Rewinds{}
	}
	r.operator.Notify(GroupsRepaired{Result: result})
	return nil
}

// pendingCommits reads the commits of the transactions that their coordinators are going to end.
func (r *run) pendingCommits(ctx context.Context, s *kafka.Snapshot, open []txn.Open) (group.Commits, error) {
	pending := group.Commits{}
	for _, o := range open {
		p, exists := health.Find(s, o.PartitionID)
		endsNormally := o.Topic == group.OffsetsTopic && !o.Hanging && !o.IsEmpty()
		if !endsNormally || !exists || !p.HasLeader() {
			continue
		}

		if err := r.readCommits(ctx, p, o, pending); err != nil {
			return nil, fmt.Errorf("read the pending commits in %s: %w", o.PartitionID, err)
		}
	}
	return pending, nil
}

// readCommits adds the batches of one transaction to commits, up to and including its marker.
func (r *run) readCommits(ctx context.Context, p health.Partition, o txn.Open, commits group.Commits) error {
	log, err := r.client.OpenLog(ctx, p.Topic, p.ID, p.Leader)
	if err != nil {
		return err
	}

	ended := false
	return log.Read(ctx, o.FirstOffset, log.End, func(b recordbatch.Batch) error {
		if b.Header.ProducerID != o.ProducerID || ended {
			return nil
		}
		ended = b.Is(recordbatch.Control)
		return commits.Add(b)
	})
}

// repairAndStoreGroups stores the rewinds at once. The report can take long, and if it is interrupted, the next run
// must not rewind the groups again.
func (s *salvaging) repairAndStoreGroups(ctx context.Context, open []txn.Open) error {
	rewind := func(ctx context.Context) error { return s.rewindGroups(ctx, s.snapshot, open) }
	if err := s.store.Exclusively(ctx, rewind); err != nil {
		return err
	}
	return s.store.Save(context.WithoutCancel(ctx))
}

package recovery

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/recovery/export"
	"observer-patch/internal/cluster/recovery/group"
	"observer-patch/internal/cluster/recovery/state"
	"observer-patch/internal/cluster/recovery/txn"
	"observer-patch/internal/textutil"
)

// repairGroupsAfterElection rewinds consumer groups, so that they do not skip new records that reuse lost offsets.
// Partitions with an offset gap reuse no offsets, and need no rewind. An error does not fail the failover, because
// [Salvage] retries the rewinds.
func (e *election) repairGroupsAfterElection(
	ctx context.Context, s, gaps *kafka.Snapshot, open []txn.Open,
) (changes []group.Change, failed map[string]string) {
	moved, moveErr := e.moveCommitsOutOfGaps(ctx, s, gaps)
	rewound, rewindErr := e.rewindGroups(ctx, s, open, export.Export{})
	if err := errors.Join(moveErr, rewindErr); err != nil && ctx.Err() == nil {
		e.operator.Notify(GroupsUnreachable{Reason: err})
	}
	return append(moved, rewound.Changes...), rewound.Failed
}

// moveCommitsOutOfGaps finds groups without members whose committed offset lies inside an offset gap (a range of
// offsets that the new leader skipped), and moves the offset to the start of the gap. The second snapshot must include
// the leaders' gaps.
//
// The move does not change which records the groups read. Its purpose is to remove the old leader's epoch from the
// commit. With that epoch, a consumer with auto.offset.reset=none would fail at each start with LogTruncationException.
func (e *election) moveCommitsOutOfGaps(ctx context.Context, s, gaps *kafka.Snapshot) ([]group.Change, error) {
	if len(e.state.Gaps.Ends) == 0 {
		return nil, nil
	}

	repair := group.Repair{Skip: e.SkipGroups, OnlyIdle: true}
	repair.Resume = func(id kafka.PartitionID, offset int64) (int64, bool) {
		gap, within := lo.Find(leaderLog(gaps, id).Gaps, func(gap kafka.OffsetRange) bool {
			return gap.From < offset && offset < gap.Until
		})
		return gap.From, within
	}

	result, err := repair.Apply(ctx, e.client, s)
	if len(result.Changes)+len(result.Failed) > 0 {
		e.operator.Notify(GroupsRepaired{Result: result})
	}
	return result.Changes, err
}

// planRewinds returns the largest rewinds that the groups may need, and the value of [SalvagePlan.ReadFromStart].
func (s *salvageRun) planRewinds(ctx context.Context) (groups group.Result, readFromStart []string, err error) {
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
		return groups, nil, nil
	}

	groups, err = s.rewindOf(&planned).Plan(ctx, s.client, s.snapshot)
	return groups, s.readFromStart(planned.Rewinds.Offsets), err
}

// readFromStart returns the sorted topics in which groups with lost commits would be rewound to the start of a log.
func (s *salvageRun) readFromStart(rewinds state.Offsets) (topics []string) {
	hasCommits := func(e export.Segment) bool { return e.Topic == group.OffsetsTopic }
	exportedEarlier := slices.ContainsFunc(s.sources.reported.Segments, hasCommits)
	if !exportedEarlier && !slices.Contains(s.sources.topics(), group.OffsetsTopic) {
		return nil
	}

	for t, p := range s.snapshot.Partitions() {
		if !textutil.IsInternal(t.Name) && s.rewindsToStart(rewinds, kafka.PartitionID{Topic: t.Name, Partition: p.ID}) {
			topics = append(topics, t.Name)
		}
	}
	slices.Sort(topics)
	return slices.Compact(topics)
}

func (r *run) rewindsToStart(rewinds state.Offsets, id kafka.PartitionID) bool {
	offset, isPending := rewinds.Get(id)
	return isPending && offset <= leaderLog(r.snapshot, id).Start.Value
}

// rewindOf returns the repair that carries out the pending rewinds of a state.
func (r *run) rewindOf(pending *state.State) group.Repair {
	return group.Repair{
		Skip: slices.Concat(r.SkipGroups, pending.Rewinds.Done),
		Resume: func(id kafka.PartitionID, offset int64) (int64, bool) {
			truncatedAt, isPending := pending.Rewinds.Offsets.Get(id)
			return r.clampToLogStart(id, min(offset, truncatedAt)), isPending
		},
	}
}

// clampToLogStart returns the given offset, or the leader's log start offset if that is higher. An offset below the log
// start would trigger auto.offset.reset, which could skip to the end.
func (r *run) clampToLogStart(id kafka.PartitionID, offset int64) int64 {
	return max(offset, leaderLog(r.snapshot, id).Start.Value)
}

// rewindGroups applies the pending rewinds, using the coordinators in the given snapshot. It also takes into account
// the offset commits in the given open transactions and in the given export of lost records. If any group cannot be
// reached, the rewinds stay in the recovery state for a later run.
func (r *run) rewindGroups(
	ctx context.Context, s *kafka.Snapshot, open []txn.Open, lost export.Export,
) (result group.Result, err error) {
	if len(r.state.Rewinds.Offsets) == 0 {
		return result, nil
	}

	repair := r.rewindOf(r.state)
	repair.Pending, err = r.at(s).pendingCommits(ctx, open, lost)
	if err != nil {
		return result, err
	}

	result, err = repair.Apply(ctx, r.client, s)
	if err != nil {
		return result, fmt.Errorf("repair the consumer groups: %w", err)
	}

	r.state.Rewinds.Done = append(r.state.Rewinds.Done, result.Repaired...)
	if result.Unavailable+len(result.Failed) == 0 {
		r.state.Rewinds = state.Rewinds{}
	}
	r.operator.Notify(GroupsRepaired{Result: result})
	return result, nil
}

// pendingCommits reads the offset commits that were lost or are in open transactions; see [group.Repair].
func (r *run) pendingCommits(ctx context.Context, open []txn.Open, lost export.Export) (group.Commits, error) {
	pending := group.Commits{}
	if err := lost.ReadTopic(ctx, group.OffsetsTopic, pending.Add); err != nil {
		return nil, err
	}

	// A lost commit may refer to a topic that has since been deleted and re-created, so it does not prove that the group
	// has read any of the current records. Use the commit only if the group is rewound to the start of the log, where it
	// cannot skip records.
	maps.DeleteFunc(pending, func(key group.Key, _ group.Commit) bool {
		return !r.rewindsToStart(r.state.Rewinds.Offsets, key.PartitionID)
	})

	search := r.search(func(id kafka.PartitionID) int32 { return r.snapshot.Partition(id.Topic, id.Partition).Leader })
	for _, o := range open {
		endsNormally := o.Topic == group.OffsetsTopic && !o.Hanging && !o.IsEmpty()
		if !endsNormally || !isWritable(r.snapshot, o.PartitionID) { // a later run handles unwritable partitions
			continue
		}

		if err := search.ReadTransaction(ctx, o.Transaction, pending.Add); err != nil {
			return nil, fmt.Errorf("read the pending commits in %s: %w", o.PartitionID, err)
		}
	}
	return pending, nil
}

// repairAndStoreGroups rewinds the groups, and immediately records that in the stored recovery state. The later steps
// of a salvage can take long, and if they are interrupted, the next run must not rewind the groups again.
func (s *salvageRun) repairAndStoreGroups(
	ctx context.Context, exports *exportResult, open []txn.Open,
) (rewound group.Result, err error) {
	if len(s.state.Rewinds.Offsets) == 0 {
		return rewound, nil
	}

	err = s.store.Exclusively(ctx, func(ctx context.Context) (err error) {
		rewound, err = s.rewindGroups(ctx, s.snapshot, open, s.readableSegments(exports))
		return err
	})
	if err != nil {
		return rewound, err
	}
	return rewound, s.store.Save(context.WithoutCancel(ctx))
}

package recovery

import (
	"cmp"
	"context"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/recovery/group"
	"observer-patch/internal/cluster/recovery/state"
	"observer-patch/internal/cluster/recovery/txn"
)

func (r *run) coordinators() group.Coordinators { return group.NewCoordinators(r.client, r.snapshot) }

func hasMembers(g group.Group, _ int) bool { return len(g.Members) > 0 }

// clampToLogStart returns the given offset, or the leader's log start offset if that is higher. An offset below the log
// start would trigger auto.offset.reset, which could skip to the end.
func (r *run) clampToLogStart(id kafka.PartitionID, offset int64) int64 {
	return max(offset, leaderLog(r.snapshot, id).Start.Value)
}

// planGroups examines how a rewind to the given offsets affects each group. It takes the given lost commits into
// account, and the commits in open transactions.
func (r *run) planGroups(
	ctx context.Context, to state.Offsets, lost group.Commits, except []string,
) (repair group.Repair, groups []group.Group, err error) {
	repair = group.Repair{Coordinators: r.coordinators(), Pending: lo.Assign(lost)}
	repair.Resume = func(id kafka.PartitionID, offset int64) (int64, bool) {
		truncatedAt, isPending := to.Get(id)
		return r.clampToLogStart(id, min(offset, truncatedAt)), isPending
	}
	if err = r.readOpenCommits(ctx, repair.Pending); err == nil {
		groups, err = repair.Plan(ctx, except)
	}
	return repair, groups, err
}

func (r *run) readOpenCommits(ctx context.Context, commits group.Commits) error {
	search := r.search(r.leaderOf)
	open, err := search.List(ctx, r.coordinators().Partitions())
	for _, o := range slices.DeleteFunc(open, txn.Open.IsEmpty) {
		err = cmp.Or(err, search.ReadTransaction(ctx, o.Transaction, commits.Add))
	}
	return err
}

// readCommits reads the latest commits of all groups from the logs on the given brokers.
func (r *run) readCommits(ctx context.Context, source func(kafka.PartitionID) int32) (_ group.Commits, err error) {
	commits := group.Commits{}
	for _, id := range r.coordinators().Partitions() {
		if err == nil && source(id) != kafka.None {
			err = r.search(source).Read(ctx, id, 0, commits.Add)
		}
	}
	return commits, err
}

// rewindGroups repairs the groups that need it, and reports the outcome. It skips the groups whose
// coordinators reject writes.
func (r *run) rewindGroups(
	ctx context.Context, repair group.Repair, groups []group.Group,
) (outcome GroupsRepaired, err error) {
	rejectsWrites := func(id kafka.PartitionID) bool { return !isWritable(r.snapshot, id) }
	groups = lo.Reject(groups, func(g group.Group, _ int) bool { return rejectsWrites(repair.PartitionOf(g.Name)) })
	due, others := lo.FilterReject(groups, func(g group.Group, _ int) bool { return g.NeedsRepair() })

	// Read the open transactions again, because they could add commits until the groups were held.
	if err := r.readOpenCommits(ctx, repair.Pending); err != nil {
		return outcome, err
	}
	if due, err = repair.Apply(ctx, due); err != nil {
		return outcome, err
	}

	outcome = GroupsRepaired{Failed: map[string]string{}, Unavailable: lo.CountBy(repair.Partitions(), rejectsWrites)}
	for _, g := range append(due, others...) {
		if g.Err != nil {
			outcome.Failed[g.Name] = kafka.Reason(g.Err, "DESCRIBE and READ on the group and on its topics")
			continue
		}
		outcome.done = append(outcome.done, g.Name)
		outcome.Changes = append(outcome.Changes, g.Changes...)
		outcome.Members += len(g.Members)
	}
	outcome.affected = lo.Filter(append(due, others...), func(g group.Group, _ int) bool { return len(g.Affected) > 0 })
	r.store.Hold.Add(kafka.EvictedGroups, group.Names(lo.Filter(due, hasMembers))...)
	r.checkHold()

	r.result.Groups = append(r.result.Groups, outcome.Changes...)
	r.store.Findings.SkippedGroups = lo.Union(r.store.Findings.SkippedGroups, r.SkipGroups)
	r.result.FailedGroups = outcome.Failed
	r.operator.Notify(outcome)
	return outcome, nil
}

// previewGroups returns the commits that the failover is going to rewind, or to which it resets a group's members.
// Most coordinators are offline, so it has to read their logs, which takes too long for anything but a dry run.
func (f *failover) previewGroups(ctx context.Context) (changes []group.Change) {
	commits, err := f.readCommits(ctx, f.futureLeader)
	planned, cloneErr := f.state.Clone()
	if err := cmp.Or(err, cloneErr); err != nil {
		f.operator.Notify(GroupsUnreachable{Reason: err})
		return nil
	}

	f.plan.record(planned, f.snapshot)
	for key, commit := range commits {
		to, rewinds := planned.Rewinds.Held.Get(key.PartitionID)
		if rewinds && !slices.Contains(f.SkipGroups, key.Group) {
			changes = append(changes, group.Change{Key: key, From: kafka.Known(commit.Offset), To: min(commit.Offset, to)})
		}
	}
	slices.SortFunc(changes, func(a, b group.Change) int { return a.Compare(b.Key) })
	return changes
}

// forgetUnelected cancels the rewinds for the elections that an interrupted run has planned, but has not made. Such a
// partition still has no leader, or an old broker was the first to lead it, or it has records that the winner lacked.
func (r *run) forgetUnelected(ctx context.Context) {
	r.state.Rewinds.Held.DeleteFunc(func(id kafka.PartitionID, offset int64) (unelected bool) {
		epoch, _ := r.state.Epochs.Get(id)
		truncatedAt, _ := r.state.TruncationOffsets.Get(id)
		switch p := r.snapshot.Partition(id.Topic, id.Partition); {
		case p == nil || offset != truncatedAt || r.state.Rewinds.Reelected:
		case !p.HadLeaderSince(int32(epoch)):
			unelected = p.Leader == kafka.None || slices.Contains(r.state.Brokers, p.Leader)
		case r.leaderOf(id) != kafka.None:
			end, err := r.client.LeaderEpochEnd(ctx, p.Leader, id, int32(epoch))
			unelected = err == nil && end > truncatedAt
		}
		return unelected
	})
}

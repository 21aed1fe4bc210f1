package recovery

import (
	"context"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/group"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
)

// Rewind holds the groups that a repair has to protect, and then repairs them. It skips the groups whose coordinators
// reject writes. The groups stay held until the caller releases them.
func (r *Run) Rewind(ctx context.Context, repair group.Repair, groups []group.Group) (GroupsRepaired, error) {
	rejectsWrites := func(id kafka.PartitionID) bool { return !health.IsWritable(r.Snapshot, id) }
	groups = lo.Reject(groups, func(g group.Group, _ int) bool { return rejectsWrites(repair.PartitionOf(g.Name)) })
	due, others := lo.FilterReject(groups, func(g group.Group, _ int) bool { return g.NeedsRepair() || g.MayCommitLate() })
	outcome := GroupsRepaired{Failed: map[string]string{}, Unavailable: lo.CountBy(repair.Partitions(), rejectsWrites)}

	if len(due) > 0 {
		r.Admission.HoldGroups(due)
		if err := r.Store.Save(ctx); err != nil {
			return outcome, err
		}
	}

	// A late rewind needs the operator's consent, so stop if the hold has expired since the plan was made.
	wasPlanned := r.Admission.HasPlanned()
	r.NoticeExpiry()
	if wasPlanned && !r.Admission.HasPlanned() {
		return outcome, nil
	}
	due, err := repair.Apply(ctx, due)
	if err != nil {
		return outcome, err
	}

	outcome.Groups = append(due, others...)
	for _, g := range outcome.Groups {
		if g.Err != nil {
			outcome.Failed[g.Name] = kafka.Reason(g.Err, "DESCRIBE and READ on the group and on its topics")
		} else if !g.InTransaction {
			outcome.Done = append(outcome.Done, g.Name)
			outcome.Changes = append(outcome.Changes, g.Changes...)
			outcome.Members += len(g.Members)
		}
	}

	r.NoticeExpiry()
	r.Store.Findings.SkippedGroups = lo.Union(r.Store.Findings.SkippedGroups, r.SkipGroups)
	r.Store.Findings.Replayed = lo.Assign(r.Store.Findings.Replayed, group.Replayed(outcome.Changes))
	r.result.Groups = append(r.result.Groups, outcome.Changes...)
	r.result.FailedGroups = lo.Assign(r.result.FailedGroups, outcome.Failed)
	r.Operator.Notify(outcome)
	return outcome, nil
}

package loss

import (
	"context"
	"fmt"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/group"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/safety"
	"observer-patch/internal/cluster/txn"
	"observer-patch/internal/textutil"
)

// previewGroups leaves most missing permissions to the runner. A DENY rule for some groups would escape it, and is an
// error.
func (plan *Plan) previewGroups(ctx context.Context, client *kafka.Client) error {
	all := kafka.ToReadGroups(kafka.Wildcard)
	required := append(kafka.OnTopics([]string{group.OffsetsTopic}, kafka.OpRead), all...)
	listed := kafka.ToReadGroups(client.ListGroups(ctx, plan.s)...)
	missing, err := client.MissingPermissions(ctx, append(listed, required...))
	switch {
	case err != nil || lo.Some(missing, required):
		return err
	case len(missing) > 0:
		return client.RefuseWithout(all) // the principal must not see their names
	}

	if err := plan.readLostCommits(ctx, client); err != nil {
		return fmt.Errorf("read the lost commits: %w", err)
	}
	groups, _ := plan.repair(client, plan.s).Plan(ctx, plan.SkipGroups)
	plan.Rewinds = group.Rewinds(groups)
	examined := lo.KeyBy(groups, func(g group.Group) string { return g.Name })
	plan.onlyCommits = lo.Filter(plan.lostCommits, func(key group.Key, _ int) bool {
		g, found := examined[key.Group]
		isRestored := func(c group.Change) bool { return c.Key == key && !c.From.Known }
		return !found || g.Err != nil || slices.ContainsFunc(g.Changes, isRestored)
	})
	plan.running = group.Names(lo.Filter(groups, func(g group.Group, _ int) bool { return g.MustLeave() }))
	return nil
}

// readLostCommits reads the coordinators' stopped replicas.
func (plan *Plan) readLostCommits(ctx context.Context, client *kafka.Client) error {
	lost := group.Commits{}
	for _, r := range plan.Replicas {
		if r.Topic != group.OffsetsTopic || r.From == r.Until {
			continue
		}
		stopped := txn.Search{Client: client, Snapshot: plan.s, Source: func(kafka.PartitionID) int32 { return r.Broker }}
		if err := stopped.Read(ctx, r.PartitionID, r.From, lost.Add); err != nil {
			return err
		}
	}
	plan.lostCommits = slices.SortedFunc(slices.Values(lo.Union(plan.lostCommits, lo.Keys(lost))), group.Key.Compare)
	return nil
}

// noteOnlyCommits stores what a repeated run could no longer read once the coordinators' replicas have resumed.
func (plan *Plan) noteOnlyCommits(ctx context.Context, client *kafka.Client) error {
	if len(plan.onlyCommits) == 0 {
		return nil
	}
	return store(ctx, client, func(o *kafka.Observers) (kafka.ConfigUpdates, error) {
		return o.NoteUpdates(operate.LostCommitsNote, plan.onlyCommits)
	})
}

// repair moves a group back to the first deleted offset if it may have read deleted records. It has not if its commit
// has a later leader epoch than these records.
//
// A group that has lost its only commit of a partition would start at auto.offset.reset. It goes to the start of the
// log instead, because the lost offset may have been aborted, or may point into records that are lost too.
func (plan *Plan) repair(client *kafka.Client, s *kafka.Snapshot) group.Repair {
	ends, lost := plan.ends(), group.Commits{}
	for _, key := range plan.lostCommits {
		lost[key] = group.Commit{Offset: plan.s.LeaderLog(key.PartitionID).Start.Value}
	}
	return group.Repair{
		Coordinators: group.NewCoordinators(client, s),
		To:           ends.FirstLost,
		Lost:         lost,
		RestoresLost: true,
		Limit: func(key group.Key, commit group.Commit) int64 {
			// Only the plan's snapshot has the logs.
			return max(ends.Limit(key.PartitionID, commit.LeaderEpoch), plan.s.LeaderLog(key.PartitionID).Start.Value)
		},
	}
}

// groupRisks returns what the run cannot prevent.
func (plan *Plan) groupRisks() (risks []string) {
	add := func(format string, names []string) {
		if len(names) > 0 {
			risks = append(risks, fmt.Sprintf(format, textutil.Sanitize(textutil.JoinFirst(names))))
		}
	}
	add("The replicas stay stopped while these groups have members, so stop their consumers: %s.", plan.running)
	losing := lo.Uniq(lo.Map(plan.lostCommits, func(key group.Key, _ int) string { return key.Group }))
	add("These groups lose their last commits, so repeat any reset from just before the loss: %s.", losing)
	add("These groups are not rewound, and can skip new records: %s.", plan.SkipGroups)
	return risks
}

// rewindGroups waits for the resumed partitions of the coordinators. It fails unless no group can skip records.
func (plan *Plan) rewindGroups(
	ctx context.Context, client *kafka.Client, resumed []kafka.PartitionID, result *Result,
) error {
	s, _, err := safety.AwaitWrites(ctx, client, resumed)
	if err != nil {
		return err
	}
	result.Unchecked = plan.unchecked(s)
	if len(result.Unchecked) > 0 {
		return fmt.Errorf(uncheckedText, formatPartitions(result.Unchecked), advice.Step{Kind: advice.Status})
	}

	groups, err := plan.repair(client, s).RewindIdle(ctx, plan.SkipGroups)
	result.Rewinds, result.Failed = group.Rewinds(groups), group.Failed(groups)
	if err == nil && len(result.Failed) > 0 {
		return fmt.Errorf("the replicas stay stopped, because these groups could not be rewound, and would skip "+
			"records: %s. Stop their consumers, or accept that with --skip-group",
			textutil.Sanitize(textutil.JoinFirst(result.Failed)))
	}
	return err
}

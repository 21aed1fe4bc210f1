package loss

import (
	"context"
	"fmt"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/group"
	"observer-patch/internal/cluster/kafka"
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
	plan.running = group.Names(lo.Filter(groups, func(g group.Group, _ int) bool { return g.MustLeave() }))
	return nil
}

// readLostCommits reads the coordinators' stopped replicas. A group that has lost its only commit of a partition would
// start at auto.offset.reset. It goes to the start of the log instead, because the lost offset may have been aborted,
// or may point into records that are lost too.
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
	plan.lostCommits = lo.MapValues(lost, func(_ group.Commit, key group.Key) group.Commit {
		return group.Commit{Offset: plan.s.LeaderLog(key.PartitionID).Start.Value}
	})
	return nil
}

// repair moves a group back to the first deleted offset if it may have read deleted records. It has not if its commit
// has a later leader epoch than these records.
func (plan *Plan) repair(client *kafka.Client, s *kafka.Snapshot) group.Repair {
	ends := plan.ends()
	return group.Repair{
		Coordinators: group.NewCoordinators(client, s),
		To:           ends.FirstLost,
		Lost:         plan.lostCommits,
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
	losing := lo.Uniq(lo.Map(lo.Keys(plan.lostCommits), func(key group.Key, _ int) string { return key.Group }))
	slices.Sort(losing)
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

package operate

import (
	"context"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/kafka"
)

// CheckPermissions returns a [kafka.PermissionError] if permissions are missing, and stores them in r.Record.
func (r *Runner) CheckPermissions(ctx context.Context, client *kafka.Client, needs []kafka.Permission) error {
	missing, err := client.MissingPermissions(ctx, needs)
	if err != nil {
		return err
	}

	r.MissingPermissions = missing
	return client.RefuseWithout(missing)
}

// NeedsToConfigure returns the permissions needed to change the observer settings of the given topics, or else of the
// cluster.
func NeedsToConfigure(named []string) []kafka.Permission {
	needs := kafka.OnCluster(kafka.OpDescribe, kafka.OpDescribeConfigs, kafka.OpAlterConfigs)
	return append(needs, kafka.OnTopics(named, kafka.OpDescribe)...)
}

// Needs returns the permissions needed to run the reassignment at the given rate in bytes per second, where 0 is
// unlimited. The given topics are those that the operator has specified; see [NeedsToConfigure].
func (r *Reassignment) Needs(s *kafka.Snapshot, named []string, rate int64) []kafka.Permission {
	// Throttles left by earlier runs are removed even if rate is 0, which also needs ALTER_CONFIGS.
	throttled := lo.Filter(r.Topics, func(name string, _ int) bool {
		return lo.FromPtr(s.Topic(name)).HasOwnThrottle()
	})
	for _, move := range r.Moves {
		if rate > 0 && len(move.Copies) > 0 {
			throttled = append(throttled, move.Topic)
		}
	}

	return slices.Concat(
		NeedsToConfigure(named),
		kafka.OnCluster(kafka.OpAlter),
		kafka.OnTopics(r.Topics, kafka.OpDescribeConfigs),
		kafka.OnTopics(throttled, kafka.OpAlterConfigs),
	)
}

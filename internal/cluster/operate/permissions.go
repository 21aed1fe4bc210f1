package operate

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/errkind"
	"observer-patch/internal/textutil"
)

// CheckPermissions returns an [errkind.Refused] error if permissions are missing, and stores them in r.Record.
func (r *Runner) CheckPermissions(ctx context.Context, client *kafka.Client, needs []kafka.Permission) error {
	missing, err := client.MissingPermissions(ctx, needs)
	if err != nil {
		return err
	}

	r.MissingPermissions = missing
	if len(missing) == 0 {
		return nil
	}
	return errkind.Refused.Errorf("nothing was changed, because you need %s. Grant that with kafka-acls.sh, "+
		"or use another principal with --command-config", DescribePermissions(missing))
}

// DescribePermissions returns a phrase such as "ALTER on the cluster; READ on the topics orders and payments".
func DescribePermissions(permissions []kafka.Permission) string {
	withoutName := func(p kafka.Permission) kafka.Permission {
		return kafka.Permission{Resource: p.Resource, Operation: p.Operation}
	}

	var parts []string
	for _, alike := range lo.PartitionBy(permissions, withoutName) {
		parts = append(parts, fmt.Sprintf("%s on %s", alike[0].Operation, describeResources(alike)))
	}
	return strings.Join(parts, "; ")
}

func describeResources(alike []kafka.Permission) string {
	kind := strings.ReplaceAll(strings.ToLower(alike[0].Resource.String()), "_id", " ID")
	names := lo.Map(alike, func(p kafka.Permission, _ int) string { return p.Name })

	switch {
	case slices.Contains(names, kafka.Wildcard):
		return fmt.Sprintf("all %ss ('*')", kind)
	case len(names) == 1:
		return strings.TrimSpace("the " + kind + " " + names[0])
	}
	return fmt.Sprintf("the %ss %s", kind, textutil.JoinFirst(names))
}

// NeedsToConfigure returns the permissions needed to change the observer settings of the given topics. If no topic is
// given, the change affects all topics, so the principal must be able to see every topic.
func NeedsToConfigure(named []string) []kafka.Permission {
	needs := kafka.OnCluster(kafka.OpDescribe, kafka.OpDescribeConfigs, kafka.OpAlterConfigs)
	if len(named) == 0 {
		return append(needs, kafka.ToSeeAllTopics()...)
	}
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

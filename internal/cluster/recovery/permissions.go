package recovery

import (
	"context"
	"slices"
	"time"

	"github.com/samber/lo"
	"github.com/samber/lo/parallel"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/recovery/group"
	"observer-patch/internal/cluster/recovery/txn"
)

// Permissions returns the ACL permissions that a failover or a salvage with these options needs.
func Permissions(ctx context.Context, client *kafka.Client, s *kafka.Snapshot, o Options) []kafka.Permission {
	var selected []string
	for p := range health.Partitions(s) {
		if o.Selection.Selects(p) {
			selected = append(selected, p.Topic.Name)
		}
	}
	selected = slices.Compact(selected)

	var named []string
	if len(o.Selection) > 0 {
		named = selected
	}

	return slices.Concat(
		operate.NeedsToConfigure(named),
		kafka.OnCluster(kafka.OpAlter, kafka.OpClusterAction),
		kafka.OnTopics(selected, kafka.OpDescribeConfigs, kafka.OpRead, kafka.OpAlterConfigs),
		// Groups and transactions are repaired from their coordinators' logs, whichever topics are selected.
		kafka.OnTopics([]string{group.OffsetsTopic, txn.StateTopic}, kafka.OpDescribe, kafka.OpRead),
		kafka.ToReadGroups(kafka.Wildcard),
		kafka.ToReadGroups(lo.Without(ListGroups(ctx, client, s), o.SkipGroups...)...),
	)
}

// listingTimeout keeps a broker that has just failed from delaying a failover.
const listingTimeout = 2 * time.Second

// ListGroups returns the consumer groups that the responsive brokers report. Checking each group by name detects DENY
// rules for individual groups. Groups with an offline coordinator are missing from the result, so for them
// [Permissions] can only check the wildcard resource "*".
func ListGroups(ctx context.Context, client *kafka.Client, s *kafka.Snapshot) []string {
	ctx, cancel := context.WithTimeout(ctx, listingTimeout)
	defer cancel()

	brokers := s.BrokersWhere(func(b kafka.Broker) bool { return b.Alive && !b.Unresponsive })
	return slices.Concat(parallel.Map(brokers, func(broker int32, _ int) []string {
		resp, err := client.Ask(ctx, broker, kmsg.NewPtrListGroupsRequest())
		if err != nil {
			return nil
		}

		groups := resp.(*kmsg.ListGroupsResponse).Groups
		return lo.Map(groups, func(g kmsg.ListGroupsResponseGroup, _ int) string { return g.Group })
	})...)
}

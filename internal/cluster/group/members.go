package group

import (
	"cmp"
	"context"

	"github.com/samber/lo"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cluster/coordinator"
	"observer-patch/internal/cluster/kafka"
)

// Coordinators adds the requests that concern the members of groups.
type Coordinators struct {
	coordinator.Coordinators
	client *kafka.Client
	s      *kafka.Snapshot
}

// NewCoordinators is like [coordinator.New].
func NewCoordinators(client *kafka.Client, s *kafka.Snapshot) Coordinators {
	return Coordinators{Coordinators: coordinator.New(client, s), client: client, s: s}
}

// list returns the groups that the coordinators know, by name.
func (c Coordinators) list(ctx context.Context) (map[string]Group, error) {
	listed, err := c.List(ctx)
	groups := map[string]Group{}
	for _, g := range listed {
		// Kafka keeps the protocol type when the last member leaves. Connect, for one, has another, and no offsets.
		isSubscribed := g.ProtocolType == "consumer" || g.ProtocolType == "streams"
		groups[g.Group] = Group{Name: g.Group, Subscribed: isSubscribed, groupType: g.GroupType}
	}
	return groups, err
}

// Member is a member of a group.
type Member struct {
	id         string
	instanceID *string
	// client is its client ID and address, which stay the same when it rejoins.
	client string
	// topics is its subscription. Kafka hides it while a classic group is rebalancing.
	topics []string
}

// subscribedTopics decodes the subscription of a classic group's member. It returns nil for other content.
func subscribedTopics(metadata []byte) []string {
	var subscription kmsg.ConsumerMemberMetadata
	if subscription.ReadFrom(metadata) != nil {
		return nil
	}
	return subscription.Topics
}

// sourceTopics returns the topics that a streams group reads. The topology may be nil.
func sourceTopics(topology *kmsg.StreamsGroupDescribeResponseGroupTopology) (topics []string) {
	for _, s := range lo.FromPtr(topology).Subtopologies {
		topics = append(topics, s.SourceTopics...)
		for _, t := range s.RepartitionSourceTopics {
			topics = append(topics, t.Topic)
		}
	}
	return topics
}

func (c Coordinators) members(ctx context.Context, g Group) (members []Member, err error) {
	add := func(id string, instanceID *string, client string, topics []string) {
		members = append(members, Member{id, instanceID, client, topics})
	}

	var req kmsg.Request = &kmsg.DescribeGroupsRequest{Groups: []string{g.Name}}
	switch g.groupType {
	case "consumer": // KIP-848
		req = &kmsg.ConsumerGroupDescribeRequest{Groups: []string{g.Name}}
	case "streams": // KIP-1071
		req = &kmsg.StreamsGroupDescribeRequest{Groups: []string{g.Name}}
	}
	resp, err := c.client.Ask(ctx, c.Of(g.Name), req)

	var code int16
	switch resp := resp.(type) {
	case *kmsg.DescribeGroupsResponse:
		for _, g := range resp.Groups {
			code = g.ErrorCode
			for _, m := range g.Members {
				add(m.MemberID, m.InstanceID, m.ClientID+m.ClientHost, subscribedTopics(m.ProtocolMetadata))
			}
		}
	case *kmsg.ConsumerGroupDescribeResponse:
		for _, g := range resp.Groups {
			code = g.ErrorCode
			for _, m := range g.Members {
				topics := m.SubscribedTopics
				for _, assigned := range m.TargetAssignment.TopicPartitions { // for a subscription by a pattern
					topics = append(topics, assigned.Topic)
				}
				add(m.MemberID, m.InstanceID, m.ClientID+m.ClientHost, topics)
			}
		}
	case *kmsg.StreamsGroupDescribeResponse:
		for _, g := range resp.Groups {
			code = g.ErrorCode
			for _, m := range g.Members {
				add(m.MemberID, m.InstanceID, m.ClientID+m.ClientHost, sourceTopics(g.Topology))
			}
		}
	}

	// Kafka also returns this error if the group exists, but uses another protocol than the request expects. Treating the
	// group as empty is safe, because the coordinator rejects our commit if the group has members.
	if code == kerr.GroupIDNotFound.Code {
		return nil, nil
	}
	return members, cmp.Or(err, kerr.ErrorForCode(code))
}

// IsEmpty reports whether a group is known to have no members.
func (c Coordinators) IsEmpty(ctx context.Context, g Group) bool {
	members, err := c.members(ctx, g)
	return err == nil && len(members) == 0
}

// evict removes members of a group. They rejoin, and start from the committed offsets.
func (c Coordinators) evict(ctx context.Context, g Group, members []Member) error {
	if len(members) == 0 {
		return nil
	}
	if g.groupType == "streams" { // Kafka has no request that removes these members, so leave on their behalf
		resp, err := c.client.Ask(ctx, c.Of(g.Name),
			&kmsg.StreamsGroupHeartbeatRequest{Group: g.Name, MemberID: members[0].id, MemberEpoch: -1})
		if err != nil {
			return err
		}
		return cmp.Or(leaveError(resp.(*kmsg.StreamsGroupHeartbeatResponse).ErrorCode), c.evict(ctx, g, members[1:]))
	}

	req := &kmsg.LeaveGroupRequest{Group: g.Name}
	reason := "observerctl rewinds the group after a loss of records"
	for _, m := range members {
		req.Members = append(req.Members,
			kmsg.LeaveGroupRequestMember{MemberID: m.id, InstanceID: m.instanceID, Reason: &reason})
	}
	resp, err := c.client.Ask(ctx, c.Of(g.Name), req)
	if err != nil {
		return err
	}

	left := resp.(*kmsg.LeaveGroupResponse)
	for _, m := range left.Members {
		err = cmp.Or(err, leaveError(m.ErrorCode))
	}
	return cmp.Or(leaveError(left.ErrorCode), err)
}

// leaveError ignores that a member has already left.
func leaveError(code int16) error {
	if code == kerr.UnknownMemberID.Code {
		return nil
	}
	return kerr.ErrorForCode(code)
}

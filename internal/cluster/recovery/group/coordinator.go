package group

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/samber/lo"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/safety"
)

// Coordinators sends requests to the group coordinators, which are the leaders of [OffsetsTopic] in a snapshot.
type Coordinators struct {
	client *kafka.Client
	s      *kafka.Snapshot
	// partitions lists the partitions of [OffsetsTopic], indexed by number.
	partitions []health.Partition
}

// NewCoordinators returns the coordinators of a snapshot. There are none if [OffsetsTopic] does not exist.
func NewCoordinators(client *kafka.Client, s *kafka.Snapshot) Coordinators {
	c := Coordinators{client: client, s: s}
	if t := s.Topic(OffsetsTopic); t != nil {
		c.partitions = health.PartitionsOf(s, t)
	}
	return c
}

// Partitions returns all partitions of [OffsetsTopic].
func (c Coordinators) Partitions() []kafka.PartitionID {
	return lo.Map(c.partitions, func(p health.Partition, _ int) kafka.PartitionID { return p.PartitionID() })
}

// PartitionOf returns the partition of [OffsetsTopic] that stores a group.
func (c Coordinators) PartitionOf(group string) kafka.PartitionID {
	return c.s.Topic(OffsetsTopic).PartitionFor(group)
}

// of returns the coordinator of a group, or [kafka.None].
func (c Coordinators) of(group string) int32 {
	return c.partitions[c.PartitionOf(group).Partition].Leader
}

// awaitLoaded waits until the coordinators have read their logs. ListGroups cannot be used for this, because it
// silently omits the groups of a partition that has not begun to load. Instead, awaitLoaded fetches the offsets of one
// made-up group per partition, which fails until the partition is loaded.
func (c Coordinators) awaitLoaded(ctx context.Context) error {
	probes := map[int32]string{}
	for n := 0; len(probes) < len(c.partitions); n++ {
		name := fmt.Sprintf("observer-patch-probe-%d", n)
		probes[c.PartitionOf(name).Partition] = name
	}

	return safety.Await(ctx, func() (string, error) {
		for broker, groups := range lo.GroupBy(lo.Values(probes), c.of) {
			if broker == kafka.None {
				continue
			}
			_, err := c.offsets(ctx, broker, groups...)
			loading := fmt.Sprintf("broker %d to load its consumer groups", broker)
			if errors.Is(err, kerr.CoordinatorLoadInProgress) {
				return loading, safety.ErrInProgress
			}
			if kerr.IsRetriable(err) {
				return loading, nil
			}
			if err != nil {
				return "", err
			}
		}
		return "", nil
	})
}

// list returns the groups that the coordinators know, by name.
func (c Coordinators) list(ctx context.Context) (map[string]Group, error) {
	groups := map[string]Group{}
	leaders := lo.Map(c.partitions, func(p health.Partition, _ int) int32 { return p.Leader })
	for _, broker := range lo.Without(lo.Uniq(leaders), kafka.None) {
		resp, err := c.client.Ask(ctx, broker, kmsg.NewPtrListGroupsRequest())
		if err != nil {
			return nil, err
		}

		listed := resp.(*kmsg.ListGroupsResponse)
		if err := kerr.ErrorForCode(listed.ErrorCode); err != nil {
			return nil, fmt.Errorf("list the groups of broker %d: %w", broker, err)
		}

		for _, g := range listed.Groups {
			// Share groups keep their offsets elsewhere (KIP-932).
			if g.GroupType != "share" && c.of(g.Group) == broker {
				// Kafka keeps the protocol type when the last member leaves. Connect, for one, has another, and no offsets.
				isSubscribed := g.ProtocolType == "consumer" || g.ProtocolType == "streams"
				groups[g.Group] = Group{Name: g.Group, Subscribed: isSubscribed, groupType: g.GroupType}
			}
		}
	}
	return groups, nil
}

// offsets returns the committed offsets of groups that share a coordinator. It omits commits in open transactions.
func (c Coordinators) offsets(ctx context.Context, broker int32, groups ...string) (map[Key]Commit, error) {
	req := kmsg.NewPtrOffsetFetchRequest()
	for _, name := range groups {
		g := kmsg.NewOffsetFetchRequestGroup()
		g.Group = name
		req.Groups = append(req.Groups, g)
	}

	resp, err := c.client.Ask(ctx, broker, req)
	if err != nil {
		return nil, err
	}

	commits := map[Key]Commit{}
	for _, g := range resp.(*kmsg.OffsetFetchResponse).Groups {
		if err := kerr.ErrorForCode(g.ErrorCode); err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
			return nil, fmt.Errorf("read the offsets of group %q: %w", g.Group, err)
		}
		for _, t := range g.Topics {
			topic := c.topicName(t.Topic, t.TopicID)
			for _, p := range t.Partitions {
				key := Key{Group: g.Group, PartitionID: kafka.PartitionID{Topic: topic, Partition: p.Partition}}
				if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
					return nil, fmt.Errorf("read the offset of group %q for %s: %w", g.Group, key.PartitionID, err)
				}
				if p.Offset >= 0 {
					commits[key] = Commit{Offset: p.Offset, Metadata: lo.FromPtr(p.Metadata)}
				}
			}
		}
	}
	return commits, nil
}

// topicName returns the given name, or looks up the topic ID if the name is empty. From Kafka 4.2 on, responses contain
// only the ID.
func (c Coordinators) topicName(name string, id [16]byte) string {
	if name != "" {
		return name
	}
	t, _ := lo.Find(c.s.Topics, func(t kafka.Topic) bool { return t.ID == id })
	return t.Name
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
	resp, err := c.client.Ask(ctx, c.of(g.Name), req)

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

// evict removes members of a group. They rejoin, and start from the committed offsets.
func (c Coordinators) evict(ctx context.Context, g Group, members []Member) error {
	if len(members) == 0 {
		return nil
	}
	if g.groupType == "streams" { // Kafka has no request that removes these members, so leave on their behalf
		resp, err := c.client.Ask(ctx, c.of(g.Name),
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
	resp, err := c.client.Ask(ctx, c.of(g.Name), req)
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

var errNotEmpty = errors.New("its members rejoin before the new offsets can be committed")

// commit stores offsets for a group without members. The commits carry no leader epoch, so consumers do not check them
// for log truncation.
func (c Coordinators) commit(ctx context.Context, group string, changes []Change) error {
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Group = group
	for _, change := range changes {
		if last := len(req.Topics) - 1; last < 0 || req.Topics[last].Topic != change.Topic {
			id := c.s.Topic(change.Topic).ID
			req.Topics = append(req.Topics, kmsg.OffsetCommitRequestTopic{Topic: change.Topic, TopicID: id})
		}
		p := kmsg.NewOffsetCommitRequestTopicPartition()
		p.Partition = change.Partition
		p.Offset = change.To
		p.Metadata = &change.metadata
		t := &req.Topics[len(req.Topics)-1]
		t.Partitions = append(t.Partitions, p)
	}

	resp, err := c.client.Ask(ctx, c.of(group), req)
	if err != nil {
		return err
	}

	for _, t := range resp.(*kmsg.OffsetCommitResponse).Topics {
		for _, p := range t.Partitions {
			err = cmp.Or(err, kerr.ErrorForCode(p.ErrorCode))
		}
	}
	if errors.Is(err, kerr.UnknownMemberID) || errors.Is(err, kerr.IllegalGeneration) {
		return errNotEmpty
	}
	return err
}

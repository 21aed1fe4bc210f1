package fakekafka

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/samber/lo"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/test/framework/segment"
)

// findCoordinator handles FindCoordinator requests with a single key or a batch of keys.
func (c *Cluster) findCoordinator(req *kmsg.FindCoordinatorRequest) kmsg.Response {
	topic := OffsetsTopic
	if req.CoordinatorType == 1 {
		topic = TransactionsTopic
	}
	find := func(key string, _ int) kmsg.FindCoordinatorResponseCoordinator {
		p := c.partition(topic, c.partitionFor(topic, key).Partition)
		if p == nil || p.Leader == none {
			return kmsg.FindCoordinatorResponseCoordinator{Key: key, NodeID: none, ErrorCode: kerr.CoordinatorNotAvailable.Code}
		}
		return kmsg.FindCoordinatorResponseCoordinator{Key: key, NodeID: p.Leader, Host: host, Port: c.broker(p.Leader).port}
	}
	if len(req.CoordinatorKeys) > 0 {
		return &kmsg.FindCoordinatorResponse{Coordinators: lo.Map(req.CoordinatorKeys, find)}
	}
	found := find(req.CoordinatorKey, 0)
	return &kmsg.FindCoordinatorResponse{
		ErrorCode: found.ErrorCode,
		NodeID:    found.NodeID,
		Host:      found.Host,
		Port:      found.Port,
	}
}

// groupCoordinator returns the coordinator of a group, or an error if the request did not reach it.
func (c *Cluster) groupCoordinator(to route, group string) (leader, *kerr.Error) {
	l, err := c.leaderFor(to, c.partitionFor(OffsetsTopic, group))
	switch {
	case err == nil:
		return l, nil
	case to.sharded:
		return l, kerr.CoordinatorNotAvailable
	}
	return l, kerr.NotCoordinator
}

// listGroups handles ListGroups. It silently omits groups whose __consumer_offsets partition has no leader.
func (c *Cluster) listGroups(to route, req *kmsg.ListGroupsRequest) kmsg.Response {
	resp := kmsg.NewPtrListGroupsResponse()
	t := c.topic(OffsetsTopic)
	if t == nil {
		return resp
	}
	passes := func(filter []string, value string) bool {
		return len(filter) == 0 || slices.ContainsFunc(filter, func(s string) bool { return strings.EqualFold(s, value) })
	}
	for _, p := range t.partitions {
		l, err := c.leaderFor(to, p.name())
		if err != nil {
			continue
		}
		groups := l.groups()
		for _, name := range slices.Sorted(maps.Keys(groups)) {
			g := groups[name]
			out := kmsg.ListGroupsResponseGroup{Group: name, ProtocolType: g.ProtocolType, GroupState: g.state()}
			if c.spec.Version >= "3.8" {
				out.GroupType = "consumer"
				if g.isClassic() {
					out.GroupType = "classic"
				}
			}
			if passes(req.StatesFilter, out.GroupState) && passes(req.TypesFilter, out.GroupType) {
				resp.Groups = append(resp.Groups, out)
			}
		}
	}
	return resp
}

// describeGroups handles DescribeGroups, which supports only classic groups. Since Kafka 4.0, it returns an error for
// any other group (KIP-1043).
func (c *Cluster) describeGroups(to route, req *kmsg.DescribeGroupsRequest) kmsg.Response {
	resp := kmsg.NewPtrDescribeGroupsResponse()
	for _, name := range req.Groups {
		l, err := c.groupCoordinator(to, name)
		out := kmsg.DescribeGroupsResponseGroup{Group: name, ErrorCode: code(err)}
		if err == nil {
			c.describeClassicGroup(l, &out)
		}
		resp.Groups = append(resp.Groups, out)
	}
	return resp
}

func (c *Cluster) describeClassicGroup(l leader, out *kmsg.DescribeGroupsResponseGroup) {
	g, known := l.group(out.Group)
	if !known || !g.isClassic() {
		out.State = "Dead"
		if c.spec.Version >= "4.0" {
			out.ErrorCode = kerr.GroupIDNotFound.Code
		}
		return
	}
	out.State = g.state()
	out.ProtocolType = g.ProtocolType
	for _, m := range g.Members {
		out.Protocol = classicAssignor
		out.Members = append(out.Members, kmsg.DescribeGroupsResponseGroupMember{
			MemberID:         m.MemberID,
			ClientID:         m.ClientID,
			ClientHost:       m.ClientHost,
			ProtocolMetadata: m.Subscription,
			MemberAssignment: m.Assignment,
		})
	}
}

func (c *Cluster) consumerGroupDescribe(to route, req *kmsg.ConsumerGroupDescribeRequest) kmsg.Response {
	resp := kmsg.NewPtrConsumerGroupDescribeResponse()
	for _, name := range req.Groups {
		l, err := c.groupCoordinator(to, name)
		out := kmsg.ConsumerGroupDescribeResponseGroup{Group: name, ErrorCode: code(err)}
		if c.spec.Version < "4.0" { // the API is listed, but the old coordinator does not implement it
			out.ErrorCode = kerr.UnsupportedVersion.Code
		} else if err == nil {
			c.describeConsumerGroup(l, &out)
		}
		resp.Groups = append(resp.Groups, out)
	}
	return resp
}

func (c *Cluster) describeConsumerGroup(l leader, out *kmsg.ConsumerGroupDescribeResponseGroup) {
	g, _ := l.group(out.Group)
	if g.isClassic() {
		out.ErrorCode = kerr.GroupIDNotFound.Code
		return
	}
	out.State = g.state()
	out.Epoch = g.Generation
	out.AssignmentEpoch = g.Generation
	out.AssignorName = serverAssignor
	for _, m := range g.Members {
		member := kmsg.ConsumerGroupDescribeResponseGroupMember{
			MemberID:    m.MemberID,
			MemberEpoch: g.Generation,
			ClientID:    m.ClientID,
			ClientHost:  m.ClientHost,
			MemberType:  1,
		}
		var assignment kmsg.ConsumerMemberAssignment
		lo.Must0(assignment.ReadFrom(m.Assignment))
		for _, t := range assignment.Topics {
			member.SubscribedTopics = append(member.SubscribedTopics, t.Topic)
			member.Assignment.TopicPartitions = append(member.Assignment.TopicPartitions,
				kmsg.AssignmentTopicPartition{TopicID: c.topic(t.Topic).id, Topic: t.Topic, Partitions: t.Partitions})
		}
		member.TargetAssignment = member.Assignment
		out.Members = append(out.Members, member)
	}
}

// leaveGroup handles LeaveGroup requests of version 3 and later.
func (c *Cluster) leaveGroup(to route, req *kmsg.LeaveGroupRequest) kmsg.Response {
	l, err := c.groupCoordinator(to, req.Group)
	resp := &kmsg.LeaveGroupResponse{ErrorCode: code(err)}
	if err != nil {
		return resp
	}
	g, _ := l.group(req.Group)
	for _, m := range req.Members {
		out := kmsg.LeaveGroupResponseMember{MemberID: m.MemberID, InstanceID: m.InstanceID}
		if !g.hasMember(m.MemberID) {
			out.ErrorCode = kerr.UnknownMemberID.Code
		} else if err := l.rebalance(g); err != nil {
			return &kmsg.LeaveGroupResponse{ErrorCode: err.Code}
		}
		resp.Members = append(resp.Members, out)
	}
	return resp
}

// offsetFetch handles OffsetFetch requests of version 8 and later.
func (c *Cluster) offsetFetch(to route, req *kmsg.OffsetFetchRequest) kmsg.Response {
	resp := kmsg.NewPtrOffsetFetchResponse()
	for _, q := range req.Groups {
		l, err := c.groupCoordinator(to, q.Group)
		var g *group
		if err == nil {
			g, err = l.visibleGroup(q.Group, req.RequireStable)
		}
		out := kmsg.OffsetFetchResponseGroup{Group: q.Group, ErrorCode: code(err)}
		if err == nil {
			out.Topics = c.describeOffsets(g, q.Topics, req.RequireStable)
		}
		resp.Groups = append(resp.Groups, out)
	}
	return resp
}

// visibleGroup returns a group as OffsetFetch sees it. A request for stable offsets waits for a hidden batch in vain.
func (l leader) visibleGroup(name string, requireStable bool) (*group, *kerr.Error) {
	batches := l.log().batches
	if len(batches) > 0 && batches[len(batches)-1].hidden {
		if requireStable {
			return nil, kerr.NotCoordinator
		}
		batches = batches[:len(batches)-1]
	}
	return cmp.Or(l.replay(batches)[name], &group{name: name}), nil
}

// joinGroup handles only a JoinGroup request without protocols, which creates the group and is then rejected.
func (c *Cluster) joinGroup(to route, req *kmsg.JoinGroupRequest) kmsg.Response {
	l, err := c.groupCoordinator(to, req.Group)
	if err == nil {
		err = l.store(encodeRecord(&kmsg.GroupMetadataKey{Version: groupKey, Group: req.Group}, &kmsg.GroupMetadataValue{}))
	}
	return &kmsg.JoinGroupResponse{ErrorCode: cmp.Or(err, kerr.InconsistentGroupProtocol).Code}
}

func (c *Cluster) describeOffsets(
	g *group, requested []kmsg.OffsetFetchRequestGroupTopic, requireStable bool,
) (topics []kmsg.OffsetFetchResponseGroupTopic) {
	var names []TopicPartition
	if requested == nil {
		names = sortedPartitions(g.offsets)
	}
	for _, t := range requested {
		for _, index := range t.Partitions {
			names = append(names, TopicPartition{Topic: c.topicName(t.Topic, t.TopicID), Partition: index})
		}
	}
	for _, name := range names {
		if len(topics) == 0 || topics[len(topics)-1].Topic != name.Topic {
			id := lo.FromPtr(c.topic(name.Topic)).id
			topics = append(topics, kmsg.OffsetFetchResponseGroupTopic{Topic: name.Topic, TopicID: id})
		}
		value, committed := g.offsets[name]
		out := kmsg.OffsetFetchResponseGroupTopicPartition{
			Partition:   name.Partition,
			Offset:      none,
			LeaderEpoch: none,
			Metadata:    &value.Metadata,
		}
		if requireStable && slices.Contains(g.pending, name) {
			out.ErrorCode = kerr.UnstableOffsetCommit.Code
		} else if committed {
			out.Offset = value.Offset
			out.LeaderEpoch = value.LeaderEpoch
		}
		t := &topics[len(topics)-1]
		t.Partitions = append(t.Partitions, out)
	}
	return topics
}

// offsetCommit handles OffsetCommit. Like Kafka, it does not check that the offsets exist in the logs.
func (c *Cluster) offsetCommit(to route, req *kmsg.OffsetCommitRequest) kmsg.Response {
	var records []segment.Record
	for _, t := range req.Topics {
		for _, q := range t.Partitions {
			if p := c.partition(c.topicName(t.Topic, t.TopicID), q.Partition); p != nil {
				records = append(records, encodeCommit(req.Group, p.name(), kmsg.OffsetCommitValue{
					Offset:          q.Offset,
					LeaderEpoch:     q.LeaderEpoch,
					Metadata:        lo.FromPtr(q.Metadata),
					CommitTimestamp: c.now(),
				}))
			}
		}
	}
	l, err := c.groupCoordinator(to, req.Group)
	if err == nil {
		g, _ := l.group(req.Group)
		err = g.acceptsCommit(req.MemberID, req.Generation)
	}
	if err == nil && len(records) > 0 {
		err = l.store(records...)
	}
	resp := kmsg.NewPtrOffsetCommitResponse()
	for _, t := range req.Topics {
		out := kmsg.OffsetCommitResponseTopic{Topic: t.Topic, TopicID: t.TopicID}
		for _, q := range t.Partitions {
			result := kmsg.OffsetCommitResponseTopicPartition{Partition: q.Partition, ErrorCode: code(err)}
			if c.partition(c.topicName(t.Topic, t.TopicID), q.Partition) == nil {
				result.ErrorCode = kerr.UnknownTopicOrPartition.Code
			}
			out.Partitions = append(out.Partitions, result)
		}
		resp.Topics = append(resp.Topics, out)
	}
	return resp
}

package group

import (
	"context"
	"errors"
	"fmt"
	"math"
	"unicode/utf16"

	"github.com/samber/lo"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/safety"
)

// partitionOf returns the partition of [OffsetsTopic] that stores a group (GroupCoordinator.partitionFor).
func partitionOf(group string, partitions int) int32 {
	var hash int32
	for _, unit := range utf16.Encode([]rune(group)) {
		hash = 31*hash + int32(unit)
	}
	if hash == math.MinInt32 {
		return 0
	}
	return max(hash, -hash) % int32(partitions)
}

// coordinators sends requests to the group coordinators, which are the leaders of [OffsetsTopic] in a snapshot.
type coordinators struct {
	client *kafka.Client
	s      *kafka.Snapshot
	// partitions lists the partitions of [OffsetsTopic], indexed by number.
	partitions []health.Partition
}

// of returns the coordinator of a group, or [kafka.None] if the group's partition of [OffsetsTopic] rejects writes.
func (c coordinators) of(group string) int32 {
	p := c.partitions[partitionOf(group, len(c.partitions))]
	if p.State() != health.Writable {
		return kafka.None
	}
	return p.Leader
}

// awaitLoaded waits until the coordinators have read their logs. ListGroups cannot be used for this, because it
// silently omits the groups of a partition that has not begun to load. Instead, awaitLoaded fetches the offsets of one
// made-up group per partition, which fails until the partition is loaded.
func (c coordinators) awaitLoaded(ctx context.Context) error {
	probes := map[int32]string{}
	for n := 0; len(probes) < len(c.partitions); n++ {
		name := fmt.Sprintf("observer-patch-probe-%d", n)
		probes[partitionOf(name, len(c.partitions))] = name
	}

	return safety.Await(ctx, func() (string, error) {
		for broker, groups := range lo.GroupBy(lo.Values(probes), c.of) {
			if broker == kafka.None {
				continue
			}
			_, err := c.offsets(ctx, broker, groups...)
			if kerr.IsRetriable(err) {
				return fmt.Sprintf("broker %d to load its consumer groups", broker), nil
			}
			if err != nil {
				return "", err
			}
		}
		return "", nil
	})
}

// list returns the type of each group that the coordinators know: "classic", "consumer" or another one, or "" before
// Kafka 3.8.
func (c coordinators) list(ctx context.Context) (map[string]string, error) {
	types := map[string]string{}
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
				types[g.Group] = g.GroupType
			}
		}
	}
	return types, nil
}

// offsets returns the committed offsets of groups that share a coordinator. It omits commits in open transactions.
func (c coordinators) offsets(ctx context.Context, broker int32, groups ...string) (map[Key]Commit, error) {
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
func (c coordinators) topicName(name string, id [16]byte) string {
	if name != "" {
		return name
	}
	t, _ := lo.Find(c.s.Topics, func(t kafka.Topic) bool { return t.ID == id })
	return t.Name
}

// members returns the members of a group, in the form that a LeaveGroup request needs.
func (c coordinators) members(ctx context.Context, group, groupType string) ([]kmsg.LeaveGroupRequestMember, error) {
	var members []kmsg.LeaveGroupRequestMember
	reason := "observerctl rewinds the group after a loss of records"
	add := func(id string, instance *string) {
		members = append(members, kmsg.LeaveGroupRequestMember{MemberID: id, InstanceID: instance, Reason: &reason})
	}

	var code int16
	if groupType == "consumer" { // KIP-848
		resp, err := c.client.Ask(ctx, c.of(group), &kmsg.ConsumerGroupDescribeRequest{Groups: []string{group}})
		if err != nil {
			return nil, err
		}
		for _, g := range resp.(*kmsg.ConsumerGroupDescribeResponse).Groups {
			code = g.ErrorCode
			for _, m := range g.Members {
				add(m.MemberID, m.InstanceID)
			}
		}
	} else {
		resp, err := c.client.Ask(ctx, c.of(group), &kmsg.DescribeGroupsRequest{Groups: []string{group}})
		if err != nil {
			return nil, err
		}

		for _, g := range resp.(*kmsg.DescribeGroupsResponse).Groups {
			// Wait until the group is stable. During a rebalance, a member learns of its removal immediately, and rejoins before
			// we can commit. A member of a stable group learns of it only with its next heartbeat.
			if g.State == "PreparingRebalance" || g.State == "CompletingRebalance" {
				return nil, kerr.RebalanceInProgress
			}
			code = g.ErrorCode
			for _, m := range g.Members {
				add(m.MemberID, m.InstanceID)
			}
		}
	}

	// Kafka also returns this error if the group exists, but uses another protocol than the request expects. Treating the
	// group as empty is safe, because the coordinator rejects our commit if the group has members.
	if code == kerr.GroupIDNotFound.Code {
		return nil, nil
	}
	return members, kerr.ErrorForCode(code)
}

// evict removes the members of a group, and returns their number. They rejoin, and start from the committed offsets.
func (c coordinators) evict(ctx context.Context, group, groupType string) (int, error) {
	members, err := c.members(ctx, group, groupType)
	if err != nil || len(members) == 0 {
		return 0, err
	}

	resp, err := c.client.Ask(ctx, c.of(group), &kmsg.LeaveGroupRequest{Group: group, Members: members})
	if err != nil {
		return 0, err
	}

	left := resp.(*kmsg.LeaveGroupResponse)
	codes := []int16{left.ErrorCode}
	for _, m := range left.Members {
		codes = append(codes, m.ErrorCode)
	}

	for _, code := range lo.Without(codes, 0, kerr.UnknownMemberID.Code) {
		return 0, kerr.ErrorForCode(code)
	}
	return len(members), nil
}

// commit stores offsets for a group without members. The commits carry no leader epoch, so consumers do not check them
// for log truncation.
func (c coordinators) commit(ctx context.Context, group string, changes []Change) error {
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
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
				return err
			}
		}
	}
	return nil
}

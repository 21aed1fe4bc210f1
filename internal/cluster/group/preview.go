package group

import (
	"context"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"

	"github.com/samber/lo"
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/kafka/recordbatch"
	"observer-patch/internal/cluster/txn"
)

// The key versions in [OffsetsTopic] that describe a group. Each key begins with the group ID.
const (
	classicGroupKey   = 2  // GroupMetadataKey
	consumerMemberKey = 5  // ConsumerGroupMemberMetadataKey (KIP-848)
	assignmentKey     = 7  // ConsumerGroupTargetAssignmentMemberKey (KIP-848)
	streamsGroupKey   = 17 // StreamsGroupMetadataKey (KIP-1071)
)

// Preview is like [Repair.Plan], but needs no coordinator. It reads their logs from the brokers that search selects,
// which can take long. It counts the commits of open transactions, and the groups have no members.
func (r Repair) Preview(ctx context.Context, search txn.Search, except []string) ([]Group, error) {
	logs := make([]loggedGroups, len(r.Partitions()))
	all, ctx := errgroup.WithContext(ctx)
	all.SetLimit(parallelism)
	for i, id := range r.Partitions() {
		logs[i] = loggedGroups{commits: Commits{}, open: map[int64]Commits{}, members: map[string]map[string]loggedMember{}}
		if search.Source(id) != kafka.None {
			all.Go(func() error { return search.Read(ctx, id, 0, logs[i].add) })
		}
	}
	if err := all.Wait(); err != nil {
		return nil, err
	}

	byName := map[string]Group{}
	for _, log := range logs {
		for _, open := range log.open {
			maps.Copy(log.commits, open)
		}
		keys := lo.GroupBy(lo.Keys(log.commits), func(key Key) string { return key.Group })
		for _, name := range lo.Without(lo.Union(lo.Keys(keys), lo.Keys(log.members)), except...) {
			g := Group{Name: name, Subscribed: lo.HasKey(log.members, name)}
			var members []Member
			for _, m := range log.members[name] {
				topics := m.subscribed
				for _, id := range m.assigned {
					topics = append(topics, r.TopicName("", id))
				}
				members = append(members, Member{topics: topics})
			}
			commits := make(map[Key]Commit, len(keys[name]))
			for _, key := range keys[name] {
				commits[key] = log.commits[key]
			}
			r.decide(&g, members, commits)
			byName[name] = g
		}
	}
	return lo.Map(slices.Sorted(maps.Keys(byName)), func(name string, _ int) Group { return byName[name] }), nil
}

// loggedGroups is the content of one partition of [OffsetsTopic].
type loggedGroups struct {
	commits Commits
	// open holds the commits of each producer's open transaction.
	open map[int64]Commits
	// members is keyed by group and member ID. A group keeps its entry after its last consumer has left.
	members map[string]map[string]loggedMember
}

type loggedMember struct {
	subscribed []string
	// assigned holds topic IDs. With KIP-848, they are all that shows which topics a pattern has matched.
	assigned [][16]byte
}

func (l loggedGroups) add(b recordbatch.Batch) error {
	producer := b.Header.ProducerID
	if b.Is(recordbatch.Control) {
		marker, err := txn.MarkerOf(b)
		if marker.Value.Committed {
			maps.Copy(l.commits, l.open[producer])
		}
		delete(l.open, producer)
		return err
	}
	commits := l.commits
	if b.Is(recordbatch.Transactional) {
		if l.open[producer] == nil {
			l.open[producer] = Commits{}
		}
		commits = l.open[producer]
	}

	records, err := b.Records()
	if err != nil {
		return err
	}
	for _, r := range records {
		if len(r.Key) < 2 {
			continue
		}
		version := binary.BigEndian.Uint16(r.Key)
		if version <= lastCommitKey {
			err = commits.addRecord(r)
		} else {
			err = l.addMembers(version, &kbin.Reader{Src: r.Key[2:]}, r.Value)
		}
		if err != nil {
			return fmt.Errorf("%w: the record at offset %d: %w", recordbatch.ErrCorrupt, r.Offset, err)
		}
	}
	return nil
}

func (l loggedGroups) addMembers(version uint16, key *kbin.Reader, value []byte) error {
	if !slices.Contains([]uint16{classicGroupKey, consumerMemberKey, assignmentKey, streamsGroupKey}, version) {
		return nil
	}

	group := key.String()
	members := l.members[group]
	if members == nil {
		members = map[string]loggedMember{}
	}
	switch {
	case (version == consumerMemberKey || version == assignmentKey) && value == nil: // a member's records end together
		delete(members, key.String())
		return key.Complete()
	case value == nil:
		delete(l.members, group)
		return nil
	case version == consumerMemberKey || version == assignmentKey:
		id := key.String()
		m, err := members[id].with(version, value)
		if err != nil {
			return err
		}
		members[id] = m
	case version == classicGroupKey:
		var stored kmsg.GroupMetadataValue
		if err := stored.ReadFrom(value); err != nil || stored.ProtocolType != "consumer" {
			return err
		}
		clear(members)
		for _, m := range stored.Members {
			members[m.MemberID] = loggedMember{subscribed: subscribedTopics(m.Subscription)}
		}
	}
	l.members[group] = members
	return key.Complete()
}

// with applies a ConsumerGroupMemberMetadataValue or a ConsumerGroupTargetAssignmentMemberValue. kmsg has no types for
// them.
func (m loggedMember) with(keyVersion uint16, value []byte) (loggedMember, error) {
	r := &kbin.Reader{Src: value}
	r.Int16() // the version
	if keyVersion == assignmentKey {
		m.assigned = nil
		for range r.CompactArrayLen() {
			m.assigned = append(m.assigned, r.Uuid())
			r.Span(4 * max(0, int(r.CompactArrayLen()))) // the partitions
			kmsg.SkipTags(r)
		}
		return m, r.Complete()
	}

	for range []string{"InstanceId", "RackId", "ClientId", "ClientHost"} {
		r.CompactNullableString()
	}
	m.subscribed = nil
	for range r.CompactArrayLen() {
		m.subscribed = append(m.subscribed, r.CompactString())
	}
	return m, r.Complete()
}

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
	"observer-patch/internal/cluster/recovery/txn"
)

// The key versions in [OffsetsTopic] that describe a group. Each key begins with the group ID.
const (
	classicGroupKey   = 2  // GroupMetadataKey
	consumerMemberKey = 5  // ConsumerGroupMemberMetadataKey (KIP-848)
	streamsGroupKey   = 17 // StreamsGroupMetadataKey (KIP-1071)
)

// Preview is like [Repair.Plan], but needs no coordinator. It reads their logs from the brokers that search selects,
// which can take long. It counts the commits of all transactions, and the groups have no members.
func (r Repair) Preview(ctx context.Context, search txn.Search, except []string) ([]Group, error) {
	logs := make([]loggedGroups, len(r.partitions))
	all, ctx := errgroup.WithContext(ctx)
	all.SetLimit(parallelism)
	for i, id := range r.Partitions() {
		logs[i] = loggedGroups{commits: Commits{}, members: map[string]map[string][]string{}}
		if search.Source(id) != kafka.None {
			all.Go(func() error { return search.Read(ctx, id, 0, logs[i].add) })
		}
	}
	if err := all.Wait(); err != nil {
		return nil, err
	}

	byName := map[string]Group{}
	for _, log := range logs {
		keys := lo.GroupBy(lo.Keys(log.commits), func(key Key) string { return key.Group })
		for _, name := range lo.Without(lo.Union(lo.Keys(keys), lo.Keys(log.members)), except...) {
			g := Group{Name: name, Subscribed: lo.HasKey(log.members, name)}
			var members []Member
			for _, topics := range log.members[name] {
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
	// members has an entry for each group that has ever had consumers. It maps their member IDs to their subscriptions.
	members map[string]map[string][]string
}

func (l loggedGroups) add(b recordbatch.Batch) error {
	records, err := b.Records()
	if err != nil || b.Is(recordbatch.Control) {
		return err
	}

	for _, r := range records {
		if len(r.Key) < 2 {
			continue
		}
		version := binary.BigEndian.Uint16(r.Key)
		if version <= lastCommitKey {
			err = l.commits.addRecord(r)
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
	if !slices.Contains([]uint16{classicGroupKey, consumerMemberKey, streamsGroupKey}, version) {
		return nil
	}

	group := key.String()
	members := l.members[group]
	if members == nil {
		members = map[string][]string{}
	}
	switch {
	case version == consumerMemberKey && value == nil:
		delete(members, key.String())
		return key.Complete()
	case value == nil:
		delete(l.members, group)
		return nil
	case version == consumerMemberKey:
		topics, err := readSubscribedTopics(value)
		if err != nil {
			return err
		}
		members[key.String()] = topics
	case version == classicGroupKey:
		var stored kmsg.GroupMetadataValue
		if err := stored.ReadFrom(value); err != nil || stored.ProtocolType != "consumer" {
			return err
		}
		clear(members)
		for _, m := range stored.Members {
			members[m.MemberID] = subscribedTopics(m.Subscription)
		}
	}
	l.members[group] = members
	return key.Complete()
}

// readSubscribedTopics decodes the beginning of a ConsumerGroupMemberMetadataValue, for which kmsg has no type.
func readSubscribedTopics(value []byte) (topics []string, err error) {
	r := kbin.Reader{Src: value}
	r.Int16() // the version
	for range []string{"InstanceId", "RackId", "ClientId", "ClientHost"} {
		r.CompactNullableString()
	}
	for range r.CompactArrayLen() {
		topics = append(topics, r.CompactString())
	}
	return topics, r.Complete()
}

package fakekafka

import (
	"cmp"
	"maps"
	"slices"

	"github.com/samber/lo"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/test/framework/segment"
)

// The key versions in [OffsetsTopic].
const (
	offsetKey = 1
	groupKey  = 2
)

// The model stores groups that use the consumer protocol (KIP-848) in the classic format, and distinguishes the two
// kinds by their assignor.
const (
	classicAssignor = "range"
	serverAssignor  = "uniform"
)

// position is the next offset to consume, with the leader epoch of the previous record (-1 if unknown).
type position struct {
	offset int64
	epoch  int32
}

type group struct {
	kmsg.GroupMetadataValue
	name    string
	offsets map[TopicPartition]kmsg.OffsetCommitValue
	// pending are the partitions with an offset in an open transaction.
	pending []TopicPartition
}

func (g *group) isClassic() bool { return g.Protocol == nil || *g.Protocol != serverAssignor }

func (g *group) state() string {
	if len(g.Members) == 0 {
		return "Empty"
	}
	return "Stable"
}

func (g *group) hasMember(id string) bool {
	return slices.ContainsFunc(g.Members, func(m kmsg.GroupMetadataValueMember) bool { return m.MemberID == id })
}

// groupRecord is a decoded record of [OffsetsTopic]. It is an offset commit if metadata is nil.
type groupRecord struct {
	group     string
	metadata  *kmsg.GroupMetadataValue
	partition TopicPartition
	commit    kmsg.OffsetCommitValue
}

// groupRecords decodes the batch. It caches the result, because every request reads the whole log.
func (b *batch) groupRecords() []groupRecord {
	if b.decoded != nil {
		return b.decoded
	}
	for _, r := range b.records {
		var metadataKey kmsg.GroupMetadataKey
		var metadata kmsg.GroupMetadataValue
		var key kmsg.OffsetCommitKey
		var commit kmsg.OffsetCommitValue
		if decodeRecord(r, groupKey, &metadataKey, &metadata) {
			b.decoded = append(b.decoded, groupRecord{group: metadataKey.Group, metadata: &metadata})
		} else if decodeRecord(r, offsetKey, &key, &commit) {
			name := TopicPartition{Topic: key.Topic, Partition: key.Partition}
			b.decoded = append(b.decoded, groupRecord{group: key.Group, partition: name, commit: commit})
		}
	}
	return b.decoded
}

// groups replays the coordinator's log, and returns the groups by name.
func (l leader) groups() map[string]*group { return l.replay(l.log().batches) }

func (l leader) replay(batches []*batch) map[string]*group {
	loaded := map[string]*group{}
	named := func(name string) *group {
		if loaded[name] == nil {
			loaded[name] = &group{name: name, offsets: map[TopicPartition]kmsg.OffsetCommitValue{}}
		}
		return loaded[name]
	}
	for _, b := range batches {
		for _, r := range b.groupRecords() {
			g := named(r.group)
			switch {
			case r.metadata != nil:
				g.GroupMetadataValue = *r.metadata
			case l.log().isAborted(b):
			case b.transactional && l.log().markerOf(b) == nil:
				g.pending = append(g.pending, r.partition)
			case r.commit.Offset == none:
				delete(g.offsets, r.partition)
			default:
				g.offsets[r.partition] = r.commit
			}
		}
	}
	return loaded
}

// deleteOffsets models GroupCoordinator.onPartitionsDeleted. It commits the offset -1 in place of a tombstone.
func (c *Cluster) deleteOffsets(topic string) {
	for i := range lo.FromPtr(c.topic(OffsetsTopic)).partitions {
		l, err := c.leaderNear(Anywhere, TopicPartition{Topic: OffsetsTopic, Partition: int32(i)})
		if err != nil {
			continue
		}
		for _, g := range l.groups() {
			for _, name := range sortedPartitions(g.offsets) {
				if name.Topic == topic {
					_ = l.store(offsetRecord(g.name, name, position{offset: none, epoch: none}, c.now())) // Kafka only logs it
				}
			}
		}
	}
}

// group returns the group with the given name, or an empty group if it is unknown.
func (l leader) group(name string) (g *group, known bool) {
	g, known = l.groups()[name]
	return cmp.Or(g, &group{name: name}), known
}

// rebalance stores the next generation of a group.
func (l leader) rebalance(g *group, members ...kmsg.GroupMetadataValueMember) *kerr.Error {
	g.Version = 3
	g.ProtocolType = "consumer"
	g.Generation++
	g.CurrentStateTimestamp = l.view.now()
	g.Members = members
	return l.store(encodeRecord(&kmsg.GroupMetadataKey{Version: groupKey, Group: g.name}, &g.GroupMetadataValue))
}

// acceptsCommit returns an error unless the member may commit offsets. It models ClassicGroup.validateOffsetCommit.
func (g *group) acceptsCommit(member string, generation int32) *kerr.Error {
	switch {
	case generation < 0 && len(g.Members) == 0:
		return nil
	case !g.hasMember(member):
		return kerr.UnknownMemberID
	case generation != g.Generation:
		return kerr.IllegalGeneration
	}
	return nil
}

func offsetRecord(group string, name TopicPartition, at position, timestamp int64) segment.Record {
	return encodeCommit(group, name, kmsg.OffsetCommitValue{
		Offset:          at.offset,
		LeaderEpoch:     at.epoch,
		CommitTimestamp: timestamp,
	})
}

func encodeCommit(group string, name TopicPartition, value kmsg.OffsetCommitValue) segment.Record {
	value.Version = 3
	key := kmsg.OffsetCommitKey{Version: offsetKey, Group: group, Topic: name.Topic, Partition: name.Partition}
	return encodeRecord(&key, &value)
}

func sortedPartitions[V any](m map[TopicPartition]V) []TopicPartition {
	return slices.SortedFunc(maps.Keys(m), func(a, b TopicPartition) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
}

// CommitOffset commits an offset for a group without members, as kafka-consumer-groups does. An epoch of -1 means none.
// The error is a [kerr.Error].
func (c *Cluster) CommitOffset(group, topic string, partition int32, offset int64, epoch int32) error {
	defer c.lock()()
	l, err := c.coordinatorNear(Anywhere, OffsetsTopic, group)
	if err != nil {
		return err
	}
	if l.holds("evicted", group) {
		return kerr.UnknownMemberID
	}
	g, _ := l.group(group)
	if err := g.acceptsCommit("", none); err != nil {
		return err
	}
	name := TopicPartition{Topic: topic, Partition: partition}
	return asError(l.store(offsetRecord(group, name, position{offset: offset, epoch: epoch}, c.now())))
}

// HideLastCommit makes OffsetFetch omit the last batch of a group's coordinator, until another one is written. The
// coordinator of Kafka 4.0 and later does that if the high watermark advances just as it has finished loading.
func (c *Cluster) HideLastCommit(group string) {
	defer c.lock()()
	l, _ := c.coordinatorNear(Anywhere, OffsetsTopic, group)
	batches := l.log().batches
	batches[len(batches)-1].hidden = true
}

// CommittedOffset returns a group's committed offset, or -1 if there is none or the coordinator is unavailable.
func (c *Cluster) CommittedOffset(group, topic string, partition int32) int64 {
	defer c.lock()()
	l, err := c.coordinatorNear(Anywhere, OffsetsTopic, group)
	if err != nil {
		return none
	}
	g, _ := l.group(group)
	if value, ok := g.offsets[TopicPartition{Topic: topic, Partition: partition}]; ok {
		return value.Offset
	}
	return none
}

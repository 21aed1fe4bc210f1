package state

import (
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/kafka"
)

const (
	// HoldDuration is how long a [Hold] lasts unless it is renewed. Brokers enforce the same limit.
	HoldDuration = 2 * time.Minute
	// EvictionExtra is how long [EvictedGroups] outlast the rest of a hold. Brokers use the same value.
	EvictionExtra = 8 * time.Minute

	holdNote      = "hold"
	holdExpiryKey = kafka.NotePrefix + holdNote + ".expiry"
	// digestsPerKey keeps a config value below the protocol's limit of 32,767 bytes.
	digestsPerKey = 3000
)

// HoldKind selects one of the lists of a [Hold].
type HoldKind string

// The lists of a hold.
const (
	// HeldPartitions return no records to consumers. For a coordinator's partition, all of its groups or transactional
	// IDs are held.
	HeldPartitions HoldKind = "partitions"
	// HeldTransactionalIDs cannot begin, continue or end a transaction.
	HeldTransactionalIDs HoldKind = "transactional-ids"
	// HeldMarkers are producer IDs for which coordinators cannot write commit and abort markers.
	HeldMarkers HoldKind = "markers"
	// HeldGroups accept no new members, and no offsets in a transaction.
	HeldGroups HoldKind = "groups"
	// EvictedGroups accept no commit from outside the group until a member has joined. Unlike the other lists, this one
	// makes no client wait, and lasts [EvictionExtra] longer.
	EvictedGroups HoldKind = "evicted"
	// RunningRepairs means nothing to brokers. It keeps the hold stored and renewed while the other lists are empty, so
	// that a run can tell whether it has been in force throughout.
	RunningRepairs HoldKind = "repairs"
)

var holdKinds = []HoldKind{HeldPartitions, HeldTransactionalIDs, HeldMarkers, HeldGroups, EvictedGroups, RunningRepairs}

// Hold lists the clients that brokers keep waiting during a repair. This tool's own requests are exempt. It is stored
// in the cluster's dynamic configuration, with the CRC-32 of each name; see ObserverHold.java.
type Hold map[HoldKind][]string

func holdDigest(name string, _ int) string {
	return strconv.FormatUint(uint64(crc32.ChecksumIEEE([]byte(name))), 16)
}

// Add adds names to a list.
func (h Hold) Add(kind HoldKind, names ...string) {
	h[kind] = lo.Union(h[kind], lo.Map(names, holdDigest))
}

// Has reports whether a list contains a name.
func (h Hold) Has(kind HoldKind, name string) bool {
	return slices.Contains(h[kind], holdDigest(name, 0))
}

// Remove removes names from a list.
func (h Hold) Remove(kind HoldKind, names ...string) {
	h[kind] = lo.Without(h[kind], lo.Map(names, holdDigest)...)
}

// AddPartitions holds partitions of the snapshot. If they make up a whole topic, it takes only one entry.
func (h Hold) AddPartitions(s *kafka.Snapshot, ids []kafka.PartitionID) {
	var names []string
	for topic, held := range lo.GroupBy(ids, func(id kafka.PartitionID) string { return id.Topic }) {
		if len(held) == len(s.Topic(topic).Partitions) {
			names = append(names, topic)
			continue
		}
		for _, id := range held {
			names = append(names, fmt.Sprintf("%s:%d", topic, id.Partition))
		}
	}
	h.Add(HeldPartitions, names...)
}

// HasPartition reports whether a partition is held.
func (h Hold) HasPartition(id kafka.PartitionID) bool {
	return h.Has(HeldPartitions, id.Topic) || h.Has(HeldPartitions, fmt.Sprintf("%s:%d", id.Topic, id.Partition))
}

// RemoveTopic releases all partitions of a topic, which may be nil.
func (h Hold) RemoveTopic(t *kafka.Topic) {
	h[HeldPartitions] = lo.Without(h[HeldPartitions], digestsOf(t)...)
}

// KeepOnlyTopic releases all partitions but those of a topic, which may be nil.
func (h Hold) KeepOnlyTopic(t *kafka.Topic) {
	h[HeldPartitions] = lo.Intersect(h[HeldPartitions], digestsOf(t))
}

// digestsOf returns all entries that can hold partitions of a topic.
func digestsOf(t *kafka.Topic) []string {
	if t == nil {
		return nil
	}
	names := lo.Map(t.Partitions, func(p kafka.Partition, _ int) string { return fmt.Sprintf("%s:%d", t.Name, p.ID) })
	return lo.Map(append(names, t.Name), holdDigest)
}

// BlocksClients reports whether the hold makes any client wait.
func (h Hold) BlocksClients() bool {
	return len(slices.Concat(lo.Values(h)...)) > len(h[EvictedGroups])
}

// LoadHold returns the stored hold, which may be empty, and its expiry by the brokers' clocks; see
// [kafka.Snapshot.BrokerTime].
func LoadHold(o *kafka.Observers) (h Hold, expiry time.Time) {
	h = Hold{}
	for key, list := range o.NoteConfigs(holdNote) {
		kind, _, _ := strings.Cut(strings.TrimPrefix(key, kafka.NotePrefix+holdNote+"."), ".")
		if slices.Contains(holdKinds, HoldKind(kind)) {
			h[HoldKind(kind)] = append(h[HoldKind(kind)], strings.Split(list, ",")...)
		}
	}

	ms, _ := strconv.ParseInt(o.Configs[holdExpiryKey], 10, 64) // brokers also treat a malformed hold as expired
	return h, time.UnixMilli(ms)
}

// HoldInForce is like [LoadHold], but omits the lists that have expired. It omits all if the expiry is
// implausibly late, because brokers then end the hold at a time that is unknown.
func HoldInForce(s *kafka.Snapshot) (h Hold, expiry time.Time) {
	h, expiry = LoadHold(&s.Observers)
	switch remaining := expiry.Sub(s.BrokerTime()); {
	case remaining <= -EvictionExtra || remaining > HoldDuration+10*time.Second:
		return Hold{}, time.Time{}
	case remaining <= 0:
		return Hold{EvictedGroups: h[EvictedGroups]}, expiry
	}
	return h, expiry
}

// HoldUpdates returns the updates that replace the stored hold. An empty hold is deleted.
func HoldUpdates(o *kafka.Observers, h Hold, expiry time.Time) kafka.ConfigUpdates {
	updates := kafka.ConfigUpdates{}
	for key := range o.NoteConfigs(holdNote) {
		updates[key] = nil
	}
	for kind, digests := range h {
		for i, chunk := range slices.Collect(slices.Chunk(digests, digestsPerKey)) {
			updates[kafka.ChunkKey(holdNote+"."+string(kind), i)] = new(strings.Join(chunk, ","))
			updates[holdExpiryKey] = new(strconv.FormatInt(expiry.UnixMilli(), 10))
		}
	}

	maps.DeleteFunc(updates, func(key string, value *string) bool { return value != nil && *value == o.Configs[key] })
	return updates
}

// BrokersWithoutHold returns the online brokers that have not reported their patch, and so may ignore a hold.
func BrokersWithoutHold(s *kafka.Snapshot) []int32 {
	return s.BrokersWhere(func(b kafka.Broker) bool {
		return b.Alive && !b.Unresponsive && s.States[b.ID].Generation == 0
	})
}

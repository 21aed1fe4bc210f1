package operate

import (
	"cmp"
	"errors"
	"maps"
	"slices"

	"github.com/google/uuid"
	"github.com/samber/lo"

	"observer-patch/internal/cluster/kafka"
)

// This file shrinks an [Election] that would not fit into a ZooKeeper node. It leaves out what the cluster knows
// anyway: the names of the topics, most of their IDs, and the offsets that the brokers' own entries have.

// idPrefix is the number of characters, of six bits each, that identify a topic.
const idPrefix = 6

// PackedTopics has an [Election]'s entries in columns, which compress better than records.
type PackedTopics struct {
	// IDs has the ID prefixes of all topics, without separators.
	IDs string `json:"ids"`
	// MinISR and Partitions have one element for each topic. The first is empty, or has the original value, the lowered
	// one, and 1 if the original was inherited.
	MinISR     [][]int32 `json:"minIsr"`
	Partitions [][]int32 `json:"partitions"`
	// Orders and EpochGaps have one element for each of these partitions. A gap is the Epoch of its last
	// [kafka.ElectedEnd] minus [LogEnd.LastEpoch], or -1 if that entry does not describe a [LogEnd].
	Orders    [][]int32 `json:"orders"`
	EpochGaps []int32   `json:"epochGaps"`
}

func (p *PackedTopics) validate() error {
	partitions := lo.SumBy(p.Partitions, func(ids []int32) int { return len(ids) })
	isValid := len(p.IDs) == idPrefix*len(p.MinISR) && len(p.Partitions) == len(p.MinISR) &&
		len(p.Orders) == partitions && len(p.EpochGaps) == partitions &&
		lo.EveryBy(p.MinISR, func(m []int32) bool { return len(m) == 0 || len(m) == 3 && 1 <= m[1] && m[1] <= m[0] })
	if !isValid {
		return errors.New("its packed topics are inconsistent")
	}
	return nil
}

// byIDPrefix returns the topics that their prefix identifies.
func byIDPrefix(s *kafka.Snapshot) map[string]*kafka.Topic {
	topics := map[string]*kafka.Topic{}
	for i := range s.Topics {
		if t := &s.Topics[i]; t.ID != uuid.Nil {
			if prefix := t.EncodedID()[:idPrefix]; lo.HasKey(topics, prefix) {
				topics[prefix] = nil
			} else {
				topics[prefix] = t
			}
		}
	}
	return lo.PickBy(topics, func(_ string, t *kafka.Topic) bool { return t != nil })
}

type endKey struct {
	topicID   string
	partition int32
}

// lastEnds returns each partition's entry with the highest epoch.
func lastEnds(entries []kafka.ElectedEnd) map[endKey]kafka.EpochEnd {
	last := map[endKey]kafka.EpochEnd{}
	for _, e := range entries {
		if key := (endKey{e.TopicID, e.Partition}); e.Epoch >= last[key].Epoch {
			last[key] = e.EpochEnd
		}
	}
	return last
}

// Pack returns a smaller note without the repaired ends. It must be stored together with the given entries.
func (e *Election) Pack(s *kafka.Snapshot, entries []kafka.ElectedEnd) *Election {
	orders := lo.GroupBy(e.Orders, func(o Order) string { return o.Topic })
	minISR := lo.KeyBy(e.MinISR, func(m MinISR) string { return m.Topic })
	ends := lo.KeyBy(e.Ends, func(end LogEnd) kafka.PartitionID { return end.PartitionID }) // the latest ones
	last, topics, packed := lastEnds(entries), byIDPrefix(s), map[LogEnd]bool{}

	p := &PackedTopics{}
	var ids []byte
	for _, prefix := range slices.Sorted(maps.Keys(topics)) {
		t := topics[prefix]
		if len(orders[t.Name]) == 0 {
			continue
		}
		setting, partitions := []int32{}, []int32{}
		if m, found := minISR[t.Name]; found {
			setting = []int32{m.Original, m.Lowered, 0}
			if m.Inherited {
				setting[2] = 1
			}
		}
		for _, o := range orders[t.Name] {
			gap := int32(-1)
			end, hasEnd := ends[o.PartitionID]
			entry, hasEntry := last[endKey{t.EncodedID(), o.Partition}]
			if hasEnd && hasEntry && end.Fork == nil && !end.Repaired && end.LastEpoch <= end.Epoch &&
				entry == (kafka.EpochEnd{Epoch: end.Epoch, End: end.Offset}) {
				gap = end.Epoch - end.LastEpoch
				packed[end] = true
			}
			partitions = append(partitions, o.Partition)
			p.Orders, p.EpochGaps = append(p.Orders, o.Replicas), append(p.EpochGaps, gap)
		}
		ids, p.MinISR, p.Partitions = append(ids, prefix...), append(p.MinISR, setting), append(p.Partitions, partitions)
		delete(orders, t.Name)
		delete(minISR, t.Name)
	}
	p.IDs = string(ids)

	rest := *e
	rest.Packed = p
	rest.Orders = lo.Filter(e.Orders, func(o Order, _ int) bool { return lo.HasKey(orders, o.Topic) })
	rest.MinISR = lo.Filter(e.MinISR, func(m MinISR, _ int) bool { return lo.HasKey(minISR, m.Topic) })
	rest.Ends = lo.Filter(e.Ends, func(end LogEnd, _ int) bool { return !packed[end] && !end.Repaired })
	withEnds := lo.KeyBy(rest.Ends, func(end LogEnd) string { return end.Topic })
	rest.TopicIDs = lo.PickBy(e.TopicIDs, func(topic string, _ uuid.UUID) bool {
		return lo.HasKey(orders, topic) || lo.HasKey(minISR, topic) || lo.HasKey(withEnds, topic)
	})
	return &rest
}

// unpack is the inverse of [Election.Pack]. It omits the topics that no longer exist.
func (e *Election) unpack(s *kafka.Snapshot) {
	p := e.Packed
	if p == nil {
		return
	}
	e.Packed, e.TopicIDs = nil, lo.Assign(e.TopicIDs)
	last, topics := lastEnds(s.Observers.ElectedEnds()), byIDPrefix(s)
	next := 0
	for i, partitions := range p.Partitions {
		orders, gaps := p.Orders[next:], p.EpochGaps[next:]
		next += len(partitions)
		t := topics[p.IDs[i*idPrefix:][:idPrefix]]
		if t == nil {
			e.hasUnseen = true
			continue
		}

		e.TopicIDs[t.Name] = t.ID
		if m := p.MinISR[i]; len(m) > 0 {
			e.MinISR = append(e.MinISR, MinISR{Topic: t.Name, Original: m[0], Lowered: m[1], Inherited: m[2] == 1})
		}
		for j, partition := range partitions {
			id := kafka.PartitionID{Topic: t.Name, Partition: partition}
			e.Orders = append(e.Orders, Order{PartitionID: id, Replicas: orders[j]})
			if entry, found := last[endKey{t.EncodedID(), partition}]; found && gaps[j] >= 0 {
				end := LogEnd{PartitionID: id, Offset: entry.End, Epoch: entry.Epoch, LastEpoch: entry.Epoch - gaps[j]}
				e.Ends = append(e.Ends, end)
			}
		}
	}
	slices.SortFunc(e.MinISR, func(a, b MinISR) int { return cmp.Compare(a.Topic, b.Topic) })
	slices.SortFunc(e.Orders, func(a, b Order) int { return a.Compare(b.PartitionID) })
	slices.SortFunc(e.Ends, CompareEnds)
}

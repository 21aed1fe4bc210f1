package operate

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/errkind"
	"observer-patch/internal/textutil"
)

// ErrNoTopics indicates that a snapshot has no partitions.
var ErrNoTopics = errors.New("there are no topics")

// Selector selects whole topics ("orders") and single partitions ("orders:0"), as Kafka's own tools do. The usual form
// "orders-0" is not used for partitions, because it is also a valid topic name. An empty selector selects everything.
type Selector []string

// PartitionArgument returns the element of a [Selector] that selects only this partition.
func PartitionArgument(id kafka.PartitionID) string {
	return fmt.Sprintf("%s:%d", id.Topic, id.Partition)
}

// HasTopic reports whether the topic is selected as a whole.
func (sel Selector) HasTopic(topic string) bool { return len(sel) == 0 || slices.Contains(sel, topic) }

// HasPartition reports whether the partition is selected, alone or with its topic.
func (sel Selector) HasPartition(id kafka.PartitionID) bool {
	return sel.HasTopic(id.Topic) || slices.Contains(sel, PartitionArgument(id))
}

// Selects is [Selector.HasPartition] for a partition of a snapshot.
func (sel Selector) Selects(p health.Partition) bool { return sel.HasPartition(p.PartitionID()) }

// Shortened replaces the partitions of each topic that is completely selected with the topic's name.
func (sel Selector) Shortened(s *kafka.Snapshot) (short Selector) {
	selected := lo.Keyify(sel)
	for _, t := range s.Topics {
		own := lo.FilterMap(health.PartitionsOf(s, &t), func(p health.Partition, _ int) (string, bool) {
			argument := PartitionArgument(p.PartitionID())
			return argument, lo.HasKey(selected, argument)
		})
		if len(own) == len(t.Partitions) {
			own = []string{t.Name}
		}
		short = append(short, own...)
	}
	return short
}

// Validate returns an [errkind.Invalid] error if an element matches nothing in s. If the selector is empty and s has no
// partitions, it returns [ErrNoTopics].
func (sel Selector) Validate(s *kafka.Snapshot) error {
	var partitions []kafka.PartitionID
	for p := range health.Partitions(s) {
		partitions = append(partitions, p.PartitionID())
	}

	if name, hint, found := sel.FindUnknown(partitions); found {
		hint = cmp.Or(hint, ", or you need DESCRIBE on it")
		return errkind.Invalid.Errorf("no topic or partition matches %q%s", name, hint)
	}
	if len(partitions) == 0 {
		return ErrNoTopics
	}
	return nil
}

// FindUnknown returns the first element of sel that matches none of the partitions. hint is a suggested correction to
// append to an error message, or empty.
func (sel Selector) FindUnknown(partitions []kafka.PartitionID) (name, hint string, found bool) {
	known := map[string]bool{}
	for _, id := range partitions {
		known[id.Topic] = true
		known[PartitionArgument(id)] = true
	}

	name, found = lo.Find(sel, func(name string) bool { return !known[name] })
	if !found {
		return "", "", false
	}

	if id, ok := lo.Find(partitions, func(id kafka.PartitionID) bool { return id.String() == name }); ok {
		return name, "; as an argument, that partition is written " + PartitionArgument(id), true
	}
	return name, textutil.DidYouMean(name, "", slices.Sorted(maps.Keys(known))), true
}

// ObservedBy returns the topics whose observer list includes a broker of the rack. It refuses if there are none.
func ObservedBy(s *kafka.Snapshot, rack string) ([]string, error) {
	if err := CheckRequest(s, Request{Racks: []string{rack}}, kafka.ObserverList{}); err != nil {
		return nil, err
	}

	var topics []string
	for _, t := range s.Topics {
		if slices.ContainsFunc(s.Brokers, func(b kafka.Broker) bool { return b.Rack == rack && s.Listed(t.Name, b.ID) }) {
			topics = append(topics, t.Name)
		}
	}

	if len(topics) == 0 {
		return nil, advice.Refusef("no topic has observers in rack %q; %s shows the observers",
			rack, advice.Step{Kind: advice.StatusDetails})
	}
	return topics, nil
}

package operate

import (
	"context"
	"maps"
	"slices"
	"strconv"

	"github.com/samber/lo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/safety"
)

// MinISR is a lowered min.insync.replicas.
type MinISR struct {
	Topic    string `json:"topic"`
	Original int32  `json:"original"`
	// Inherited is set if the topic had no value of its own.
	Inherited bool  `json:"inherited,omitempty"`
	Lowered   int32 `json:"lowered"`
}

// IsInEffect reports whether the topic still has a lowered value. That is not always Lowered, because a run records its
// value before it replaces the one of an earlier run. t may be nil.
func (m MinISR) IsInEffect(t *kafka.Topic) bool {
	return t != nil && t.MinISR.Known &&
		(t.MinISR.Value == m.Lowered || m.Lowered < t.MinISR.Value && t.MinISR.Value < m.Original)
}

// Restorable reports whether the topic would accept writes with its original min.insync.replicas, or is gone.
func (m MinISR) Restorable(s *kafka.Snapshot) bool {
	t := s.Topic(m.Topic)
	if t == nil {
		return true
	}
	if !t.MinISR.Known { // the current value cannot be read, so leave the restore to a later run
		return false
	}

	original := *t
	original.MinISR = kafka.Known(m.Original)
	return lo.EveryBy(health.PartitionsOf(s, &original), func(p health.Partition) bool {
		inSync := lo.CountBy(p.Replicas, func(broker int32) bool {
			joins := !p.TreatsAsObserver(broker) || p.AutoPromotes()
			return joins && p.Replica(broker).Condition.Healthy()
		})
		return inSync >= p.MinISR()
	})
}

// Restored returns the min.insync.replicas to restore. An unknown value means that the topic's override should be
// deleted, so that the topic inherits the brokers' default again. The override is kept if a broker's default is below
// the lowered value. Otherwise, someone could forge the stored state to make a command reduce the setting.
func (m MinISR) Restored(s *kafka.Snapshot) kafka.Value[int32] {
	inherits := m.Inherited
	for _, broker := range s.States {
		inherits = inherits && (!broker.MinISR.Known || broker.MinISR.Value >= m.Lowered)
	}
	return kafka.Value[int32]{Value: m.Original, Known: !inherits}
}

// Lowering maps each topic to the lower min.insync.replicas that a run needs.
type Lowering map[string]MinISR

// Add plans to lower the topic's min.insync.replicas to the given value, unless a lower value is already planned.
func (l Lowering) Add(t *kafka.Topic, inSync int) {
	if m, found := l[t.Name]; !found || int32(inSync) < m.Lowered {
		l[t.Name] = MinISR{Topic: t.Name, Original: t.MinISR.Value, Inherited: !t.OwnMinISR, Lowered: int32(inSync)}
	}
}

// Sorted returns the values in the order of their topics.
func (l Lowering) Sorted() []MinISR {
	return lo.Map(slices.Sorted(maps.Keys(l)), func(topic string, _ int) MinISR { return l[topic] })
}

// MergeMinISR adds lowered values to those of earlier runs. A topic that was lowered before keeps the original from the
// first time.
func MergeMinISR(recorded, lowered []MinISR) []MinISR {
	byTopic := Lowering(lo.KeyBy(recorded, func(m MinISR) string { return m.Topic }))
	for _, m := range lowered {
		if earlier, found := byTopic[m.Topic]; found {
			earlier.Lowered = m.Lowered
			earlier.Original = max(earlier.Original, m.Lowered) // the setting may have been increased since the earlier run
			m = earlier
		}
		byTopic[m.Topic] = m
	}
	return byTopic.Sorted()
}

// LowerMinISR sets min.insync.replicas on each topic. It never changes the cluster default, because that can prevent
// unpatched Kafka 4.0.1 to 4.1.2 nodes from starting.
func LowerMinISR(ctx context.Context, client *kafka.Client, lowered []MinISR) error {
	values := map[string]kafka.Value[int32]{}
	for _, m := range lowered {
		values[m.Topic] = kafka.Known(m.Lowered)
	}
	return SetMinISR(ctx, client, values)
}

// LoweringChanges returns what [LowerMinISR] asks for.
func LoweringChanges(lowered []MinISR) []kafka.ConfigChange {
	return lo.Map(lowered, func(m MinISR, _ int) kafka.ConfigChange {
		return setConfig(kmsg.ConfigResourceTypeTopic, m.Topic, kafka.MinISRKey, strconv.Itoa(int(m.Lowered)))
	})
}

// SetMinISR sets min.insync.replicas for each topic in the map, and waits until a broker reports the change. An entry
// whose Known field is false removes the topic's override.
//
// It needs ALTER_CONFIGS on the topics.
func SetMinISR(ctx context.Context, client *kafka.Client, values map[string]kafka.Value[int32]) error {
	if len(values) == 0 {
		return nil
	}

	var changes []kafka.ConfigChange
	for _, topic := range slices.Sorted(maps.Keys(values)) {
		text := ""
		if values[topic].Known {
			text = strconv.Itoa(int(values[topic].Value))
		}
		changes = append(changes, setConfig(kmsg.ConfigResourceTypeTopic, topic, kafka.MinISRKey, text))
	}

	if err := client.AlterConfigs(ctx, changes...); err != nil {
		return err
	}

	return safety.Await(ctx, func() (string, error) {
		s, err := client.Snapshot(ctx)
		if err != nil {
			return "", err
		}
		for topic, value := range values {
			t := s.Topic(topic)
			if t == nil {
				continue
			}

			applied := t.OwnMinISR == value.Known && (!value.Known || t.MinISR == value)
			if !applied {
				return "the new min.insync.replicas of " + topic, nil
			}
		}
		return "", nil
	})
}

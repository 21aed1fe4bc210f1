package operate

import (
	"context"
	"maps"
	"slices"
	"strconv"

	"github.com/samber/lo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/safety"
)

// CheckSite checks that the racks and topics of a failover exist. Selecting individual topics requires KRaft.
func CheckSite(s *kafka.Snapshot, racks, topics []string) error {
	if len(topics) > 0 && s.Observers.ZooKeeper {
		return advice.Refusef("with ZooKeeper all topics share one observer list, and move together; omit the topics")
	}
	return checkRequest(s, Request{Racks: racks, Topics: topics}, kafka.ObserverList{})
}

// outsideOf returns an observer list that contains all brokers outside the racks.
func outsideOf(s *kafka.Snapshot, racks []string) kafka.ObserverList {
	outside := kafka.ObserverList{Racks: lo.Without(s.Racks(), racks...)}
	if s.Observers.ZooKeeper {
		outside.Racks = nil // listing a rack requires KRaft
	}
	outside.IDs = s.BrokersWhere(func(b kafka.Broker) bool {
		return !slices.Contains(racks, b.Rack) && !outside.Contains(b)
	})
	return outside
}

// PlanSiteLists returns the observer list updates that move the given topics, which must be sorted, to the given racks.
// Replicas in these racks become full replicas, and all other replicas become observers. A list that already has that
// effect is left alone. The updates also record the present lists for a [Failback].
//
// If the last argument is true, the cluster default changes too, so that new topics start in the racks. If the new
// default would affect any other existing topic, that topic gets the old default as its own list.
func PlanSiteLists(s *kafka.Snapshot, racks, topics []string, all bool) (kafka.ConfigUpdates, error) {
	outside := outsideOf(s, racks)
	onSite := func(broker int32) bool { return slices.Contains(racks, s.Broker(broker).Rack) }
	agrees := func(list kafka.ListSetting, brokers []int32) bool {
		return list.Stored && lo.EveryBy(brokers, func(b int32) bool { return list.Value.Contains(s.Broker(b)) != onSite(b) })
	}

	updates := kafka.ConfigUpdates{}
	defaults := s.Observers.Of(kafka.ClusterDefault).List
	newDefault := all && !agrees(defaults, s.BrokersWhere(func(kafka.Broker) bool { return true }))
	if newDefault {
		maps.Copy(updates, s.Observers.ListUpdates(kafka.ClusterDefault, outside))
	}

	for _, t := range s.Topics {
		_, moves := slices.BinarySearch(topics, t.Name)
		brokers := lo.Uniq(lo.FlatMap(t.Partitions, func(p kafka.Partition, _ int) []int32 { return p.Replicas }))
		spansSites := slices.ContainsFunc(brokers, onSite) && !lo.EveryBy(brokers, onSite)
		followsDefault := all && inherits(s, t.Name)
		// A topic outside the racks would have only observers, which then all act as full replicas.
		losesObservers := !s.Observers.ZooKeeper && !slices.ContainsFunc(brokers, onSite) &&
			slices.ContainsFunc(brokers, func(b int32) bool { return s.Listed(t.Name, b) })
		isAffected := (spansSites || losesObservers) && !agrees(defaults, brokers)
		changesByAccident := !moves && newDefault && followsDefault && isAffected

		switch {
		case moves && !followsDefault && !agrees(s.Observers.Of(t.Name).List, brokers):
			maps.Copy(updates, s.Observers.ListUpdates(t.Name, outside))
		case !changesByAccident:
		case s.Observers.ZooKeeper:
			return nil, advice.Refusef("%s needs no failover, but with ZooKeeper all topics move together; "+
				"%s elects leaders only where they are missing", t.Name, advice.Step{Kind: advice.Elect})
		default:
			maps.Copy(updates, s.Observers.ListUpdates(t.Name, defaults.Value))
		}
	}
	if len(updates) > 0 {
		f := Failback{Absent: absentFollowers(s, topics)}
		_ = f.record(s, updates) // a damaged note must not prevent a failover, and 'status' reports it
		forgetIfRestored(s, updates)
	}
	return updates, nil
}

// absentFollowers returns the offline replicas of those partitions of the topics that have a leader.
func absentFollowers(s *kafka.Snapshot, topics []string) (brokers []int32) {
	for _, topic := range topics {
		for _, p := range health.PartitionsOf(s, s.Topic(topic)) {
			if p.HasLeader() {
				brokers = lo.Union(brokers, lo.Filter(p.Replicas, func(id int32, _ int) bool { return p.IsOffline(id) }))
			}
		}
	}
	return brokers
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

package failover

import (
	"maps"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/recovery/roles"
)

// planSiteLists returns the observer list updates that move the given topics, which must be sorted, to the given racks.
// Replicas in these racks become full replicas, and all other replicas become observers. A list that already has that
// effect is left alone. The updates also record the present lists for a [operate.Failback].
//
// If the last argument is true, the cluster default changes too, so that new topics start in the racks. If the new
// default would affect any other existing topic, that topic gets the old default as its own list.
func planSiteLists(s *kafka.Snapshot, racks, topics []string, all bool) (kafka.ConfigUpdates, error) {
	outside := roles.OutsideOf(s, racks)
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
		followsDefault := all && operate.Inherits(s, t.Name)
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
		roles.RecordFailback(s, updates, absentFollowers(s, topics))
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

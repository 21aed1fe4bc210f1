package operate

import (
	"maps"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/safety"
)

// UnlistWinners returns the given plan of unclean elections, with the observer lists that these elections need.
//
// The controller does not pick an observer in an unclean election, so the plan removes the winning observers from the
// observer list. The caller restores the list afterwards. With KRaft, the plan overrides the list per topic, or changes
// the cluster default if that needs fewer keys. With ZooKeeper, it always changes the default. If no list is stored, it
// stores one, because a controller's observer.ids file may include the winner.
//
// If the winner is listed through its rack, the rack is normally replaced by the IDs of its other brokers. While any
// broker's rack is unknown, those IDs cannot be determined, and the plan removes the whole rack instead.
func UnlistWinners(s *kafka.Snapshot, p safety.Plan) (safety.Plan, error) {
	if err := CheckTopics(s, nil); err != nil {
		return p, err
	}

	wholeRack := slices.ContainsFunc(s.Brokers, kafka.Broker.RackUnknown)
	requests := map[string]Request{}
	for _, e := range p.Unclean {
		fromFile := !s.Observers.Of(e.Topic).List.Stored
		if !s.Listed(e.Topic, e.Leader) && !fromFile {
			continue
		}

		scope := e.Topic
		if s.Observers.ZooKeeper {
			scope = kafka.ClusterDefault
		}

		r := requests[scope]
		r.IgnoreFile = true
		r.Brokers = append(r.Brokers, e.Leader)
		rack := s.Broker(e.Leader).Rack
		if wholeRack && slices.Contains(s.Observers.Of(scope).List.Value.Racks, rack) {
			r.Racks = append(r.Racks, rack)
		}
		requests[scope] = r
	}

	c := NewChange()
	for _, scope := range slices.Sorted(maps.Keys(requests)) {
		if err := c.unlist(s, scope, requests[scope]); err != nil {
			return p, err
		}
	}

	p.Config = c.Updates
	if viaDefault := unlistByDefault(s, p, requests); viaDefault != nil && len(viaDefault) < len(p.Config) {
		p.Config = viaDefault
	}
	return p, nil
}

// unlistByDefault returns an alternative to the per-topic lists in p.Config, which removes the winners from the default
// list instead. It returns nil if the default cannot be changed.
//
// A topic still gets its own list in two cases. Either it needs no election but has a replica on a removed broker, or
// the new default would put more of its replicas at risk than p.Config does.
func unlistByDefault(s *kafka.Snapshot, p safety.Plan, requests map[string]Request) kafka.ConfigUpdates {
	if s.Observers.ZooKeeper || !s.Observers.Of(kafka.ClusterDefault).List.Stored {
		return nil
	}

	c := NewChange()
	var all Request
	for topic, r := range requests {
		if Inherits(s, topic) {
			all.Brokers = lo.Union(all.Brokers, r.Brokers)
			all.Racks = lo.Union(all.Racks, r.Racks)
		} else if c.unlist(s, topic, r) != nil {
			return nil
		}
	}

	if c.unlist(s, kafka.ClusterDefault, all) != nil {
		return nil
	}

	byTopic := s.Observers.With(p.Config)
	lossesByTopic := func(p safety.Plan) map[string]int {
		counts := map[string]int{}
		for _, loss := range safety.Losses(s, p) {
			counts[loss.Topic]++
		}
		return counts
	}

	needed := lossesByTopic(p)
	p.Config = c.Updates
	caused := lossesByTopic(p)
	unlisted := func(broker int32) bool { return all.selects(s.Broker(broker)) }
	hostsUnlisted := func(p kafka.Partition) bool { return slices.ContainsFunc(p.Replicas, unlisted) }
	for _, t := range s.Topics {
		_, elected := requests[t.Name]
		bystander := !elected && slices.ContainsFunc(t.Partitions, hostsUnlisted)
		needsOwnList := bystander || caused[t.Name] > needed[t.Name]
		if Inherits(s, t.Name) && needsOwnList {
			maps.Copy(c.Updates, s.Observers.ListUpdates(t.Name, byTopic.Of(t.Name).List.Value))
		}
	}
	return c.Updates
}

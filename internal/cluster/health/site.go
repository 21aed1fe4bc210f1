package health

import (
	"slices"

	"observer-patch/internal/cluster/kafka"
)

// ObserverSite returns the sorted racks to fail over to. It considers the partitions whose leader is missing or does
// not respond, and collects the racks of their surviving observers. It returns nil if any surviving replica of these
// partitions is a full replica or has no rack.
func ObserverSite(s *kafka.Snapshot) []string {
	var racks []string
	for p := range Partitions(s) {
		if p.HasLeader() && !s.Broker(p.Leader).Unresponsive {
			continue
		}

		for _, id := range p.Replicas {
			switch b := s.Broker(id); {
			case p.IsOffline(id) || b.Unresponsive:
			case !p.IsObserver(id) || b.Rack == "":
				return nil
			case !slices.Contains(racks, b.Rack):
				racks = append(racks, b.Rack)
			}
		}
	}

	slices.Sort(racks)
	return racks
}

package health

import (
	"slices"

	"observer-patch/internal/cluster/kafka"
)

// ObserverSite returns the sorted racks to fail over to: those of the surviving observers of the partitions whose
// leader is missing or does not respond. It returns nil if a full replica of such a partition survives, or a replica
// without a rack.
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

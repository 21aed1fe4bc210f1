package health

import (
	"cmp"
	"maps"
	"slices"

	"observer-patch/internal/cluster/kafka"
)

// QuorumSurvives reports whether a majority of the controllers is online once the given nodes are lost. It is true with
// ZooKeeper, where any broker can be the controller, and false if the quorum is unknown.
func QuorumSurvives(s *kafka.Snapshot, lost []int32) bool {
	if s.Quorum == nil {
		return s.Observers.ZooKeeper && !s.NoController
	}
	return count(s.Quorum.Alive(), func(id int32) bool { return slices.Contains(lost, id) }) <= SpareVoters(s.Quorum)
}

// SpareVoters returns how many more voters can fail.
func SpareVoters(q *kafka.Quorum) int { return len(q.Alive()) - (len(q.Voters)/2 + 1) }

// ControllerRacks maps node IDs to racks. Kafka reports a rack only for controllers that are also brokers.
type ControllerRacks map[int32]string

// Of returns the rack of a controller, or "" if it is unknown.
func (z ControllerRacks) Of(s *kafka.Snapshot, id int32) string {
	return cmp.Or(z[id], s.Broker(id).Rack)
}

// In returns the voters that are known to be in the rack.
func (z ControllerRacks) In(s *kafka.Snapshot, rack string) []int32 {
	if s.Quorum == nil {
		return nil
	}
	return slices.DeleteFunc(s.Quorum.Alive(), func(id int32) bool { return z.Of(s, id) != rack })
}

// LosesQuorum reports whether a rack outage breaks the quorum. That is unknown with ZooKeeper, and if it depends on a
// controller whose rack is unknown.
func (z ControllerRacks) LosesQuorum(s *kafka.Snapshot, rack string) kafka.Value[bool] {
	best := QuorumSurvives(s, z.In(s, rack))
	worst := QuorumSurvives(s, append(z.In(s, rack), z.In(s, "")...))
	if s.Quorum == nil || best != worst {
		return kafka.Value[bool]{}
	}
	return kafka.Known(!best)
}

// Tolerance returns how many racks, whichever they are, the quorum can lose. The bounds differ if that depends on
// controllers whose rack is unknown. The snapshot must have a quorum.
func (z ControllerRacks) Tolerance(s *kafka.Snapshot) (least, most int) {
	voters := map[string]int{}
	for _, id := range s.Quorum.Alive() {
		voters[z.Of(s, id)]++
	}
	unknown := voters[""]
	delete(voters, "")
	sizes := slices.Sorted(maps.Values(voters))
	tolerated := func(sizes []int, spare int) (racks int) {
		for _, size := range slices.Backward(sizes) {
			spare -= size
			if spare >= 0 {
				racks++
			}
		}
		return racks
	}
	// At worst the unknown ones are all in the largest rack; at best each has its own.
	spare := SpareVoters(s.Quorum)
	return tolerated(sizes, spare-unknown), tolerated(append(slices.Repeat([]int{1}, unknown), sizes...), spare)
}

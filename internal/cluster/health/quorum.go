package health

import (
	"cmp"
	"maps"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/kafka"
)

// QuorumSurvives reports whether a majority of the controllers is online once the given nodes are lost. It is true with
// ZooKeeper, where any broker can be the controller, and false if the quorum is unknown.
func QuorumSurvives(s *kafka.Snapshot, lost []int32) bool {
	if s.Quorum == nil {
		return s.Observers.ZooKeeper && !s.NoController
	}
	lostVoters := lo.CountBy(s.Quorum.Alive(), func(id int32) bool { return slices.Contains(lost, id) })
	return lostVoters <= SpareVoters(s.Quorum)
}

// SpareVoters returns how many more voters can fail.
func SpareVoters(q *kafka.Quorum) int {
	majority := len(q.Voters)/2 + 1
	return len(q.Alive()) - majority
}

// ControllerRacks maps node IDs to racks. Kafka reports a rack only for controllers that are also brokers.
type ControllerRacks map[int32]string

// Of returns the rack of a controller, or "" if it is unknown.
func (r ControllerRacks) Of(s *kafka.Snapshot, id int32) string {
	return cmp.Or(r[id], s.Broker(id).Rack)
}

// In returns the voters that are known to be in the rack.
func (r ControllerRacks) In(s *kafka.Snapshot, rack string) []int32 {
	if s.Quorum == nil {
		return nil
	}
	return slices.DeleteFunc(s.Quorum.Alive(), func(id int32) bool { return r.Of(s, id) != rack })
}

// LosesQuorum reports whether a rack outage breaks the quorum. That is unknown with ZooKeeper, and if it depends on a
// controller whose rack is unknown.
func (r ControllerRacks) LosesQuorum(s *kafka.Snapshot, rack string) kafka.Value[bool] {
	inRack := r.In(s, rack)
	unplaced := r.In(s, "")
	survivesAtBest := QuorumSurvives(s, inRack)
	survivesAtWorst := QuorumSurvives(s, slices.Concat(inRack, unplaced))
	if s.Quorum == nil || survivesAtBest != survivesAtWorst {
		return kafka.Value[bool]{}
	}
	return kafka.Known(!survivesAtBest)
}

// Tolerance returns how many arbitrary racks can fail without breaking the quorum. least and most differ if the answer
// depends on controllers whose rack is unknown. s.Quorum must not be nil.
func (r ControllerRacks) Tolerance(s *kafka.Snapshot) (least, most int) {
	voters := map[string]int{}
	for _, id := range s.Quorum.Alive() {
		voters[r.Of(s, id)]++
	}

	unplaced := voters[""]
	delete(voters, "")
	sizes := slices.Sorted(maps.Values(voters))
	spare := SpareVoters(s.Quorum)

	// At worst, all voters with an unknown rack are in the largest rack. At best, each is in a rack of its own.
	least = racksWithin(spare-unplaced, sizes)
	ownRacks := slices.Repeat([]int{1}, unplaced)
	most = racksWithin(spare, slices.Concat(ownRacks, sizes))
	return least, most
}

// racksWithin returns how many racks can fail, the largest first, without losing more than spare voters. sizes lists
// the number of voters in each rack, in ascending order.
func racksWithin(spare int, sizes []int) int {
	racks := 0
	for _, size := range slices.Backward(sizes) {
		spare -= size
		if spare >= 0 {
			racks++
		}
	}
	return racks
}

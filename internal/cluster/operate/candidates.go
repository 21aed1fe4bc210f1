package operate

import (
	"cmp"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/layout"
)

// ObserverCandidates returns the live brokers that could be suggested as observers. A broker qualifies if it is the
// last replica in each of its assignments, after more than min.insync.replicas other replicas. The result is sorted by
// ascending number of replicas.
func ObserverCandidates(s *kafka.Snapshot) []int32 {
	needed := map[int32]bool{}
	replicas := map[int32]int{}
	for p := range health.Partitions(s) {
		for i, id := range p.Replicas {
			needed[id] = needed[id] || i < len(p.Replicas)-1 || i <= p.MinISR()
			replicas[id]++
		}
	}

	candidates := s.BrokersWhere(func(b kafka.Broker) bool { return b.Alive && !needed[b.ID] })
	slices.SortStableFunc(candidates, func(a, b int32) int { return cmp.Compare(replicas[a], replicas[b]) })
	return candidates
}

// StandbyRack guesses which rack is meant to hold the observers. That is the only rack without replicas or, in a
// cluster with two racks, the rack without preferred leaders. It returns the arguments for a protect command that
// places enough observers there to accept writes after a failover.
func StandbyRack(s *kafka.Snapshot) (targets advice.Targets, found bool) {
	racks := s.Racks()
	active := map[string]bool{}
	minISR := 0
	for t, p := range s.Partitions() {
		minISR = max(minISR, int(t.MinISR.Value))
		for i, id := range p.Replicas {
			if i == 0 || len(racks) > 2 {
				active[s.Broker(id).Rack] = true
			}
		}
	}

	standby := lo.Without(racks, lo.Keys(active)...)
	if len(standby) != 1 || slices.ContainsFunc(s.Brokers, func(b kafka.Broker) bool { return !b.Alive }) {
		return targets, false
	}

	brokers := s.BrokersWhere(func(b kafka.Broker) bool { return b.Rack == standby[0] })
	targets.Observers = min(len(brokers), minISR)
	if !s.Features().Overrides || s.Observers.UsesFile() {
		targets.Brokers = brokers
	} else {
		targets.Racks = standby
	}
	// The other racks must have enough brokers to accept writes without the standby rack.
	return targets, len(s.Brokers)-len(brokers) >= max(2, minISR)
}

// Successors chooses a replacement for each lost broker from the new brokers. A running broker counts as new if it has
// no replicas, or only those that Kafka has placed there since the layout was applied. Successors prefers brokers
// outside the surviving racks, so that the cluster gets a second site again. It returns nil if there are too few new
// brokers, or if the stored layout is damaged.
func Successors(s *kafka.Snapshot, lost []int32) []int32 {
	stored, err := layout.Load(s)
	if err != nil {
		return nil
	}

	established, hasReplicas := map[int32]bool{}, map[int32]bool{}
	for i := range s.Topics {
		t := &s.Topics[i]
		shaped := stored.Shaped(t)
		for _, p := range t.Partitions {
			for _, id := range p.Replicas {
				hasReplicas[id] = true
				established[id] = established[id] || int(p.ID) < shaped
			}
		}
	}
	if !slices.ContainsFunc(lost, func(id int32) bool { return established[id] }) { // the layout shows nothing
		established = hasReplicas
	}

	usable := s.BrokersWhere(func(b kafka.Broker) bool { return b.Alive && !slices.Contains(stored.Drained, b.ID) })
	surviving, spare := lo.FilterReject(usable, func(id int32, _ int) bool { return established[id] })
	if len(spare) < len(lost) {
		return nil
	}

	listed := s.Observers.Union()
	return lo.Map(lost, func(old int32, _ int) int32 {
		drawbacks := func(id int32) (score int) {
			b := s.Broker(id)
			for _, applies := range []bool{ // each outweighs all that follow
				listed.Contains(b) && !listed.Contains(s.Broker(old)), // an observer cannot replace a full replica
				slices.ContainsFunc(surviving, func(other int32) bool { return s.Broker(other).Rack == b.Rack }),
				b.Rack != s.Broker(old).Rack,
				hasReplicas[id],
			} {
				score *= 2
				if applies {
					score++
				}
			}
			return score
		}
		best := slices.MinFunc(spare, func(a, b int32) int { return drawbacks(a) - drawbacks(b) })
		spare = lo.Without(spare, best)
		return best
	})
}

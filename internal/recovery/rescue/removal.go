package rescue

import (
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/triage"
)

// Removals returns the assignments without the diverged replicas, which must be grouped by partition.
func Removals(s *kafka.Snapshot, diverged []triage.DivergedReplica) []kafka.Assignment {
	var out []kafka.Assignment
	for i, d := range diverged {
		if i == 0 || diverged[i-1].PartitionID != d.PartitionID {
			current := s.Partition(d.Topic, d.Partition).Replicas
			out = append(out, kafka.Assignment{PartitionID: d.PartitionID, Replicas: current})
		}

		last := &out[len(out)-1]
		last.Replicas = lo.Without(last.Replicas, d.Observer.Broker)
	}
	return out
}

// remainingWhere calls f for the non-diverged replicas of the diverged partitions, and returns the sorted brokers for
// which f is true.
func remainingWhere(
	s *kafka.Snapshot, diverged []triage.DivergedReplica, f func(health.Partition, int32) bool,
) []int32 {
	var brokers []int32
	for _, a := range Removals(s, diverged) {
		p, _ := health.Find(s, a.PartitionID)
		for _, broker := range a.Replicas {
			if f(p, broker) {
				brokers = append(brokers, broker)
			}
		}
	}

	slices.Sort(brokers)
	return slices.Compact(brokers)
}

// CompetingBrokers returns the brokers that must stop before the diverged replicas can be elected.
func CompetingBrokers(s *kafka.Snapshot, diverged []triage.DivergedReplica) []int32 {
	return remainingWhere(s, diverged, func(_ health.Partition, b int32) bool { return s.Broker(b).Alive })
}

// BlockingBrokers returns the brokers that must join the ISRs before Kafka completes the removal of diverged replicas.
func BlockingBrokers(s *kafka.Snapshot, diverged []triage.DivergedReplica) []int32 {
	brokers := remainingWhere(s, diverged, health.Partition.BlocksRemoval)
	for _, d := range diverged {
		p, _ := health.Find(s, d.PartitionID)
		brokers = lo.Union(brokers, p.OfflineBlockers(d.Observer.Broker))
	}
	return brokers
}

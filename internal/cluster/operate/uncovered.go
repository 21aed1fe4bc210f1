package operate

import (
	"fmt"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/textutil"
)

// Uncovered returns warnings about the selected topics on which automatic promotion is enabled but can have no effect.
// That is the case if a partition has no observer. With the policy under-min-isr, it is also the case if
// min.insync.replicas is 1, because an ISR with a leader is never smaller than that.
func Uncovered(s *kafka.Snapshot, topics Selector) []string {
	if s.Observers.Unknown {
		return nil
	}

	var unobserved, minISROne []string
	for i := range s.Topics {
		t := &s.Topics[i]
		settings := s.Observers.Of(t.Name)
		switch {
		case !topics.HasTopic(t.Name) || settings.Promotion == kafka.Manual:
		case !lo.EveryBy(health.PartitionsOf(s, t), health.Partition.HasObserver):
			unobserved = append(unobserved, t.Name)
		case settings.Promotion == kafka.UnderMinISR && t.MinISR.Known && t.MinISR.Value <= 1:
			minISROne = append(minISROne, t.Name)
		}
	}

	var lines []string
	add := func(topics []string, why string) {
		if len(topics) > 0 {
			lines = append(lines, fmt.Sprintf("Promotion cannot help topics that %s: %s", why, textutil.JoinFirst(topics)))
		}
	}

	add(unobserved, "have partitions without an observer")
	add(minISROne, "have min.insync.replicas=1, so that a single broker acknowledges writes")
	return lines
}

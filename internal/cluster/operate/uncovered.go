package operate

import (
	"fmt"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/textutil"
)

// Uncovered returns warnings about the selected topics on which automatic promotion is enabled but can have no effect.
// That is the case if a partition has no observer, or one of the [PromotionLimits].
func Uncovered(s *kafka.Snapshot, topics Selector) []string {
	if s.Observers.Unknown {
		return nil
	}

	var unobserved []string
	var limits PromotionLimits
	for p := range health.Partitions(s) {
		switch {
		case !topics.HasTopic(p.Topic.Name) || p.Settings().Promotion == kafka.Manual:
		case !p.HasObserver():
			unobserved = append(unobserved, p.Topic.Name)
		default:
			limits.Add(p)
		}
	}
	return append(cannotHelp(unobserved, "that have partitions without an observer: %s"), limits.Warnings()...)
}

// PromotionLimits collects the topics that have observers, but whose writes no promotion can ever restore. A promotion
// needs a leader whose ISR is smaller than min.insync.replicas, and a controller.
type PromotionLimits struct {
	minISROne, withoutQuorum []string
}

// Add checks a partition.
func (l *PromotionLimits) Add(p health.Partition) {
	if !p.Topic.MinISR.Known || !p.HasObserver() || p.AlwaysPromotes() {
		return
	}
	if p.MinISR() == 1 && p.Settings().Promotion != kafka.UnderReplicated {
		l.minISROne = append(l.minISROne, p.Topic.Name)
	}
	if losesQuorumFirst(p) {
		l.withoutQuorum = append(l.withoutQuorum, p.Topic.Name)
	}
}

// losesQuorumFirst reports whether every loss of full replicas that stops writes also breaks the controller quorum.
func losesQuorumFirst(p health.Partition) bool {
	voters := lo.FromPtr(p.Snapshot.Quorum).Voters
	combined := lo.CountBy(voters, func(v kafka.Voter) bool {
		return slices.Contains(p.Replicas, v.ID) && !p.IsObserver(v.ID)
	})
	// At best, all the surviving full replicas are voters.
	lost := combined - (p.MinISR() - 1)
	return lost > 0 && 2*lost >= len(voters)
}

// Topics returns the affected topics.
func (l *PromotionLimits) Topics() []string { return lo.Union(l.minISROne, l.withoutQuorum) }

// Warnings describes each limit, and what would help.
func (l *PromotionLimits) Warnings() []string {
	return slices.Concat(
		cannotHelp(l.minISROne, "that have min.insync.replicas=1, so that a single broker acknowledges writes: %s. "+
			"Set it to 2."),
		cannotHelp(l.withoutQuorum, "whose full replicas are on the controllers: %s. The failures that stop their writes "+
			"also break the quorum. Run controllers in other zones, so that a majority survives."),
	)
}

// cannotHelp returns a warning unless there are no topics. Their names replace the %s in the format.
func cannotHelp(topics []string, format string) []string {
	if len(topics) == 0 {
		return nil
	}
	return []string{"Promotion cannot help topics " + fmt.Sprintf(format, textutil.JoinFirst(lo.Uniq(topics)))}
}

package operate

import (
	"fmt"
	"slices"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/textutil"
)

// Uncovered describes the selected topics that their promotion policy cannot help: those with a partition that has no
// observer and, for under-min-isr, those with min.insync.replicas=1, which no ISR with a leader falls below.
func Uncovered(s *kafka.Snapshot, topics Selector) []string {
	if s.Observers.Unknown {
		return nil
	}
	var none, alone []string
	for i := range s.Topics {
		t := &s.Topics[i]
		settings := s.Observers.Of(t.Name)
		switch {
		case !topics.Matches(t.Name, "") || settings.Promotion == kafka.Manual:
		case !settings.List.Known: // an observer.ids file may list observers
		case slices.ContainsFunc(t.Partitions, func(p kafka.Partition) bool {
			return !slices.ContainsFunc(p.Replicas, func(id int32) bool { return s.Observer(t, &p, id) })
		}):
			none = append(none, t.Name)
		case settings.Promotion == kafka.UnderMinISR && t.MinISR.Known && t.MinISR.Value <= 1:
			alone = append(alone, t.Name)
		}
	}
	var out []string
	for _, u := range []struct {
		topics []string
		why    string
	}{
		{none, "have partitions without an observer"},
		{alone, "have min.insync.replicas=1, so that a single broker acknowledges writes"},
	} {
		if len(u.topics) > 0 {
			out = append(out, fmt.Sprintf("It does not help topics that %s: %s", u.why, textutil.JoinFirst(u.topics)))
		}
	}
	return out
}

package health

import (
	"slices"

	"observer-patch/internal/cluster/kafka"
)

// Protection is the degree to which observers cover a partition.
type Protection int

// The degrees of protection.
const (
	Unprotected Protection = iota // no replica is known to be an observer
	Exempt                        // the same, on purpose: the topic's own observer count is 0
	Impaired                      // it has observers, but each is unhealthy or the only in-sync replica
	Protected                     // it has a healthy observer
)

// ProtectionOf classifies a partition of a snapshot from [kafka.Client.Inspect].
func ProtectionOf(s *kafka.Snapshot, t *kafka.Topic, p *kafka.Partition) Protection {
	protection := Unprotected
	if s.Observers.Exempt(t.Name) {
		protection = Exempt
	}
	for _, b := range p.Replicas {
		switch {
		case s.Observer(t, p, b) && Of(s, t, p, b).Condition.Healthy() && !OnlyInSync(p, b):
			return Protected
		case s.Observer(t, p, b) || roleUnknown(s, t, b):
			protection = Impaired
		}
	}
	return protection
}

// OnlyInSync reports whether the broker is the whole ISR. Such an observer is the primary copy, and backs up nothing.
func OnlyInSync(p *kafka.Partition, b int32) bool { return slices.Equal(p.ISR, []int32{b}) }

// NoSpareReplica reports whether the partition has observers, and exactly min.insync.replicas full replicas. Restarting
// one of those fails writes, under automatic promotion until an observer has joined.
func NoSpareReplica(s *kafka.Snapshot, t *kafka.Topic, p *kafka.Partition) bool {
	observers := count(p.Replicas, func(b int32) bool { return s.Observer(t, p, b) })
	return observers > 0 && len(p.Replicas)-observers == MinISR(t, p)
}

// PresumedObserver reports whether a replica is caught up but outside the ISR while the topic's observer list is
// unknown. Most likely the observer.ids file lists it, but it may also be a full replica that is about to join.
func PresumedObserver(s *kafka.Snapshot, t *kafka.Topic, p *kafka.Partition, b int32) bool {
	return !s.Observers.Of(t.Name).List.Known && !slices.Contains(p.Adding, b) && Of(s, t, p, b).Condition == CaughtUp
}

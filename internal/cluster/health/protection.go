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
	Impaired                      // its observers are unhealthy, or are the only copy
	Protected                     // it has a healthy observer
)

// ProtectionOf classifies a partition of a snapshot from [kafka.Client.Inspect].
func ProtectionOf(s *kafka.Snapshot, t *kafka.Topic, p *kafka.Partition) Protection {
	protection := Unprotected
	if s.Observers.Exempt(t.Name) {
		protection = Exempt
	}
	for _, b := range p.Replicas {
		switch onlyCopy := b == p.Leader && len(p.ISR) == 1; {
		case s.Observer(t, p, b) && !onlyCopy && Of(s, t, p, b).Condition.Healthy():
			return Protected
		case s.Observer(t, p, b) || roleUnknown(s, t, b):
			protection = Impaired
		}
	}
	return protection
}

// NoSpareReplica reports whether the partition has observers, and exactly min.insync.replicas full replicas. Restarting
// one of those fails writes, under automatic promotion until an observer has joined.
func NoSpareReplica(s *kafka.Snapshot, t *kafka.Topic, p *kafka.Partition) bool {
	observers := count(p.Replicas, func(b int32) bool { return s.Observer(t, p, b) })
	return observers > 0 && len(p.Replicas)-observers == MinISR(t, p)
}

// PresumedObserver reports whether a replica is caught up but outside the ISR while the topic's observer list is
// unknown. Most likely the brokers' text file lists it; but it may also be a full replica that is about to join.
func PresumedObserver(s *kafka.Snapshot, t *kafka.Topic, p *kafka.Partition, b int32) bool {
	return !s.Observers.Of(t.Name).List.Known && !slices.Contains(p.Adding, b) && Of(s, t, p, b).Condition == CaughtUp
}

package health

import (
	"slices"

	"github.com/samber/lo"
)

// Protection describes whether a partition has a healthy observer.
type Protection int

// The degrees of protection.
const (
	Unprotected Protection = iota // no replica is known to be an observer
	Exempt                        // intentionally unprotected: the topic's own observer count is 0
	Impaired                      // every observer is unhealthy, or is in an ISR without full replicas
	Protected                     // it has a healthy observer
)

// Protection classifies a partition of a snapshot from [kafka.Client.Inspect].
func (p Partition) Protection() Protection {
	protection := Unprotected
	if p.Snapshot.Observers.Exempt(p.Topic.Name) {
		protection = Exempt
	}

	for _, broker := range p.Replicas {
		observer := p.IsObserver(broker)
		switch {
		case observer && p.Replica(broker).Condition.Healthy() && !p.IsPrimaryCopy(broker):
			return Protected
		case observer || p.RoleUnknown(broker):
			protection = Impaired
		}
	}
	return protection
}

// IsPrimaryCopy reports whether the broker is in an ISR that consists only of observers. Such an observer holds the
// primary data, so it does not count as a backup.
func (p Partition) IsPrimaryCopy(broker int32) bool { return p.InISR(broker) && p.FullInSync() == 0 }

// HasOneFullReplica reports whether the partition has observers but only one full replica, so that it acknowledges
// records that exist on a single broker.
func (p Partition) HasOneFullReplica() bool { return p.MinISR() == 1 && p.HasNoSpareReplica() }

// RackHoldsISR reports whether all full replicas are in one rack, and an observer is in another. If the first rack is
// cut off from the rest of the cluster, it keeps acknowledging writes unless observer.lease.ms is set.
func (p Partition) RackHoldsISR() bool {
	var home string
	for _, broker := range p.Replicas {
		if p.IsObserver(broker) {
			continue
		}
		rack := p.Snapshot.Broker(broker).Rack
		isOtherRack := home != "" && rack != home
		if rack == "" || isOtherRack {
			return false
		}
		home = rack
	}

	elsewhere := func(broker int32) bool { return p.Snapshot.Broker(broker).Rack != home }
	return slices.ContainsFunc(p.Replicas, elsewhere) && !p.AlwaysPromotes()
}

// HasNoSpareReplica reports whether the partition has observers, and exactly min.insync.replicas full replicas.
// Restarting a full replica then fails writes; with automatic promotion, only until an observer has joined the ISR. It
// is false if the observers are always in the ISR.
func (p Partition) HasNoSpareReplica() bool {
	observers := lo.CountBy(p.Replicas, p.IsObserver)
	return observers > 0 && len(p.Replicas)-observers == p.MinISR() && !p.AlwaysPromotes()
}

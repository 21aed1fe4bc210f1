package health

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/textutil"
)

// Clocks describes the clock skew between the brokers and the active controller. Skew matters for the lease
// (observer.lease.ms): recent metadata renews a leader's lease, and the broker computes the age of that metadata from
// the controller's timestamp and its own clock.
type Clocks struct {
	// Behind is set if the controller's clock is behind the clocks of some brokers. To those brokers, new metadata appears
	// too old to renew a lease reliably.
	Behind Skew
	// Ahead is set if the controller's clock is ahead. To the affected brokers, new metadata is dated in the future.
	Ahead Skew
}

// Skew is a difference between clocks, in one direction.
type Skew struct {
	// Brokers is sorted, and empty if there is no such difference.
	Brokers []int32
	Largest time.Duration
}

// ClocksOf returns the skews that exceed half of the shortest lease. The result is empty if no lease is set.
func ClocksOf(s *kafka.Snapshot) Clocks {
	var clocks Clocks
	lease := shortestLease(&s.Observers)
	if lease == 0 {
		return clocks
	}

	for _, broker := range slices.Sorted(maps.Keys(s.States)) {
		state := s.States[broker]
		sinceApplied := state.MetadataAge - max(0, state.MetadataDelay)
		switch {
		case sinceApplied > lease: // The broker receives no metadata, so its measurement is outdated.
		case state.MetadataDelay > lease/2:
			clocks.Behind.add(broker, state.MetadataDelay)
		case state.MetadataDelay < -lease/2:
			clocks.Ahead.add(broker, -state.MetadataDelay)
		}
	}
	return clocks
}

func (s *Skew) add(broker int32, difference time.Duration) {
	s.Brokers = append(s.Brokers, broker)
	s.Largest = max(s.Largest, difference.Round(100*time.Millisecond))
}

// shortestLease returns 0 if no lease is set.
func shortestLease(o *kafka.Observers) time.Duration {
	shortest := o.Of(kafka.ClusterDefault).Lease.Value
	for _, topic := range o.Overrides() {
		lease := o.Of(topic).Lease.Value
		isShorter := shortest == 0 || lease < shortest
		if lease > 0 && isShorter {
			shortest = lease
		}
	}
	return shortest
}

// Warnings describes each difference and its remedy.
func (c Clocks) Warnings() []string {
	var warnings []string
	if len(c.Behind.Brokers) > 0 {
		warnings = append(warnings, fmt.Sprintf("The active controller's clock is about %s behind that of %s, or "+
			"metadata takes that long to apply. With a lease, a replica that starts or fails can then interrupt "+
			"clients. Synchronize the clocks.", c.Behind.Largest, textutil.Brokers(c.Behind.Brokers)))
	}
	if len(c.Ahead.Brokers) > 0 {
		warnings = append(warnings, fmt.Sprintf("The active controller's clock is about %s ahead of that of %s. "+
			"Metadata that arrives late can extend a lease by that much, even past a failover. Synchronize the clocks.",
			c.Ahead.Largest, textutil.Brokers(c.Ahead.Brokers)))
	}
	return warnings
}

// MaxBrokerSkew is how far the brokers' clocks may differ. To find the outcome of a transaction that has lost its
// marker, a recovery compares timestamps from the coordinator and from the partitions' leaders.
const MaxBrokerSkew = time.Second

// BrokerClockWarnings returns a warning if the clocks of two brokers certainly differ by more than half of
// [MaxBrokerSkew]. It knows only the brokers that have answered.
func BrokerClockWarnings(s *kafka.Snapshot) []string {
	brokers := s.BrokersWhere(func(b kafka.Broker) bool { return s.States[b.ID].ClockAhead.Known })
	if len(brokers) == 0 {
		return nil
	}

	atLeast := func(id int32) time.Duration { return s.States[id].ClockAhead.Value }
	atMost := func(id int32) time.Duration { return atLeast(id) + s.States[id].RoundTrip }
	ahead := slices.MaxFunc(brokers, func(a, b int32) int { return cmp.Compare(atLeast(a), atLeast(b)) })
	behind := slices.MinFunc(brokers, func(a, b int32) int { return cmp.Compare(atMost(a), atMost(b)) })
	skew := atLeast(ahead) - atMost(behind)
	if skew <= MaxBrokerSkew/2 {
		return nil
	}
	return []string{fmt.Sprintf("The clock of broker %d is about %s ahead of broker %d's. If clocks differ by more "+
		"than %s, a failover can commit a transaction that its producer has not committed. Synchronize the clocks.",
		ahead, skew.Round(100*time.Millisecond), behind, MaxBrokerSkew)}
}

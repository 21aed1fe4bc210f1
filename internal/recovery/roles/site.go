package roles

import (
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
)

// CheckSite checks that the racks and topics of a failover exist. Selecting individual topics requires KRaft.
func CheckSite(s *kafka.Snapshot, racks, topics []string) error {
	if len(topics) > 0 && s.Observers.ZooKeeper {
		return advice.Refusef("with ZooKeeper all topics share one observer list, and move together; omit the topics")
	}
	return operate.CheckRequest(s, operate.Request{Racks: racks, Topics: topics}, kafka.ObserverList{})
}

// OutsideOf returns an observer list that contains all brokers outside the racks.
func OutsideOf(s *kafka.Snapshot, racks []string) kafka.ObserverList {
	outside := kafka.ObserverList{Racks: lo.Without(s.Racks(), racks...)}
	if s.Observers.ZooKeeper {
		outside.Racks = nil // listing a rack requires KRaft
	}
	outside.IDs = s.BrokersWhere(func(b kafka.Broker) bool {
		return !slices.Contains(racks, b.Rack) && !outside.Contains(b)
	})
	return outside
}

// RecordFailback adds the present lists to the updates of a failover, for a later [Failback]. absent is
// [Failback.Absent].
func RecordFailback(s *kafka.Snapshot, updates kafka.ConfigUpdates, absent []int32) {
	// A damaged note must not prevent a failover, and 'status' reports it.
	_ = recordFailback(&operate.Failback{Absent: absent}, s, updates)
	operate.ForgetIfRestored(s, updates)
}

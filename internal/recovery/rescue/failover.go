package rescue

import (
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/recovery/state"
)

// FailoverToISR returns the failover for partitions that are below min.insync.replicas although all their live replicas
// are in sync, if the rest of their site is lost. It elects no leader, and only changes roles and lowers that setting.
// This also applies to a topic that was created after a failover, and has inherited the higher default.
// All partitions must have a leader, and open may be nil.
func FailoverToISR(s *kafka.Snapshot, open *state.Outstanding) (targets advice.Targets, found bool) {
	if open != nil && open.Interrupted != nil {
		return targets, false
	}

	hasFailedOver := open != nil && len(open.MinISR) > 0
	liveRacks := lo.Uniq(lo.FilterMap(s.Brokers, func(b kafka.Broker, _ int) (string, bool) { return b.Rack, b.Alive }))
	isLastRack := len(liveRacks) == 1 &&
		slices.ContainsFunc(s.Brokers, func(b kafka.Broker) bool { return b.Rack != liveRacks[0] })
	for p := range health.Partitions(s) {
		if p.State() != health.BelowMinISR {
			continue
		}
		absent := lo.Without(p.Replicas, p.ISR...)
		isSiteLost := p.FullInSync() == 0 || isLastRack || hasFailedOver && lo.EveryBy(absent, p.IsObserver)
		if isSiteLost && lo.EveryBy(absent, p.IsOffline) {
			targets.Topics = append(targets.Topics, p.Topic.Name)
			targets.Racks = lo.Union(targets.Racks, lo.Map(p.ISR, func(id int32, _ int) string { return s.Broker(id).Rack }))
		}
	}

	slices.Sort(targets.Racks)
	targets.Topics = slices.Compact(targets.Topics)
	// A first failover applies to all topics. So does every failover with ZooKeeper, which has only one observer list.
	if !hasFailedOver || s.Observers.ZooKeeper {
		targets.Topics = nil
	}
	return targets, len(targets.Racks) > 0 && targets.Racks[0] != "" && ExposedByFailover(s, targets.Racks) == nil
}

// ExposedByFailover returns the partitions in which an observer in the racks keeps records that a running leader lacks.
// A failover would leave that leader in place, and would make the observer a full replica, which truncates its log.
func ExposedByFailover(s *kafka.Snapshot, racks []string) (exposed []kafka.PartitionID) {
	for p := range health.Partitions(s) {
		isExposed := func(l kafka.Log) bool {
			return l.Diverged && p.Lists(l.Broker) && slices.Contains(racks, s.Broker(l.Broker).Rack)
		}
		if p.HasLeader() && !s.Broker(p.Leader).Unresponsive && slices.ContainsFunc(p.Logs, isExposed) {
			exposed = append(exposed, p.PartitionID())
		}
	}
	return exposed
}

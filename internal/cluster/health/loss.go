package health

import (
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/kafka"
)

// AfterLoss predicts the snapshot after the given brokers have failed simultaneously and a controller has fenced them.
// The result lacks the leader epoch histories of the partitions that lose their leader; see
// [kafka.Client.ReadLeaderless].
func AfterLoss(s *kafka.Snapshot, lost []int32) *kafka.Snapshot {
	after := s.Clone()
	after.Brokers = slices.Clone(s.Brokers)
	for i, b := range s.Brokers {
		if slices.Contains(lost, b.ID) {
			after.Brokers[i] = kafka.Broker{ID: b.ID, Rack: b.Rack, Host: b.Host, Port: b.Port}
		}
	}

	after.States = lo.Assign(s.States)
	for _, id := range lost {
		delete(after.States, id)
	}
	for id, state := range after.States {
		state.Leases = lo.Assign(state.Leases)
		after.States[id] = state
	}

	for p := range Partitions(after) {
		p.lose(lost)
	}
	return after
}

// lose applies the loss of the brokers to the partition. It replaces slices instead of modifying them, because the
// original snapshot shares them.
func (p Partition) lose(lost []int32) {
	p.Offline = lo.Union(p.Offline, lo.Intersect(p.Replicas, lost))
	p.Logs = slices.Clone(p.Logs)
	for i, log := range p.Logs {
		if slices.Contains(lost, log.Broker) {
			p.Logs[i] = kafka.Log{Broker: log.Broker, Problem: "the broker is offline"}
		}
	}

	event := Event{Lost: lost}
	switch {
	case !p.HasLeader():
	case p.hasLeaderAfter(event):
		p.Leader = p.leaderAfter(event)
		p.ISR = lo.Union(lo.Without(p.ISR, lost...), []int32{p.Leader})
	default:
		p.Leader = kafka.None
		p.RefusedBy = ""
		p.startLeases()

		// Divergence is relative to the leader's log, and there is no leader any more.
		for i := range p.Logs {
			p.Logs[i].Diverged = false
			p.Logs[i].Common = kafka.Value[int64]{}
		}
	}
}

// startLeases simulates the lease reports that the surviving replicas would send once the leader is gone. They are
// usually missing from the original snapshot: while a partition has a leader, a broker reports on it only if a replica
// has not confirmed the lease setting.
func (p Partition) startLeases() {
	lease := p.Settings().Lease.Value
	for _, broker := range p.Replicas {
		state := p.Snapshot.States[broker]
		if lease == 0 || !state.Reported() || p.IsOffline(broker) {
			continue
		}

		state.Leases[p.PartitionID()] = kafka.Lease{
			LeaderEpoch: p.LeaderEpoch,
			Remaining:   kafka.Known(lease),
			Unconfirmed: state.Leases[p.PartitionID()].Unconfirmed,
		}
	}
}

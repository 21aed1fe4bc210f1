package health

import (
	"slices"
	"time"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/kafka"
)

// Fencing is what the replicas of a leaderless partition can prove about its former leaders.
type Fencing struct {
	// Remaining is the time until no former leader commits anything. It is unknown if no replica can prove that.
	Remaining kafka.Value[time.Duration]
	// Unconfirmed are the brokers that prevent a proof, because they may run without the lease.
	Unconfirmed []int32
}

// Fencing evaluates the lease reports in states, which is keyed by broker ID. A leader that is cut off from the
// controllers loses its lease as soon as any one follower stops fetching for long enough. A complete proof from one
// replica is therefore sufficient. docs/internals/lease.md has the protocol.
func (p Partition) Fencing(states map[int32]kafka.BrokerState) Fencing {
	// A replica with older metadata may have missed a leader, or may yet learn that it was elected itself.
	reports := map[int32]kafka.Lease{}
	for _, broker := range p.Replicas {
		report := states[broker].Leases[p.PartitionID()]
		if report.Remaining.Known && report.LeaderEpoch == p.LeaderEpoch {
			reports[broker] = report
		}
	}

	var proofs []time.Duration
	var fewest []int32
	for _, broker := range p.Replicas {
		report, reported := reports[broker]
		// A replica that reports the partition as leaderless does not lead it, with or without a lease.
		unconfirmed := lo.Without(report.Unconfirmed, lo.Keys(reports)...)
		switch {
		case !reported:
		case len(unconfirmed) == 0:
			proofs = append(proofs, report.Remaining.Value)
		case fewest == nil || len(unconfirmed) < len(fewest):
			fewest = unconfirmed
		}
	}

	if len(proofs) == 0 {
		return Fencing{Unconfirmed: fewest}
	}
	return Fencing{Remaining: kafka.Known(slices.Min(proofs))}
}

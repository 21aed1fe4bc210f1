package triage

import (
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
)

// History is what earlier failovers mean for an election. The zero value describes a cluster that has had none.
type History struct {
	// Reverts reports whether electing the log may discard everything that was written since a failover.
	Reverts func(p health.Partition, winner kafka.Log) bool
	// QuorumRecovered is set while former leaders may follow another controller quorum, which renews their leases.
	QuorumRecovered bool
}

func (h History) reverts(p health.Partition, winner kafka.Log) bool {
	return h.Reverts != nil && h.Reverts(p, winner)
}

package triage

import (
	"fmt"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/textutil"
)

// DivergedReplica is a replica whose log does not match its leader's. Usually it is an observer with records that the
// leader has lost, and the patched broker has stopped its fetcher instead of truncating those records.
type DivergedReplica struct {
	kafka.PartitionID
	// Observer.Common is the first offset at which the two logs differ. It is unknown without READ on the topic.
	Observer, Leader kafka.Log
}

// NewDivergedReplica describes the broker's replica of the partition. It does not compare the logs.
func NewDivergedReplica(p health.Partition, broker int32) DivergedReplica {
	return DivergedReplica{PartitionID: p.PartitionID(), Observer: p.Log(broker), Leader: p.Log(p.Leader)}
}

// DivergedReplicas returns the diverged replicas of the selected partitions. If some online replicas could not be
// compared with their leaders, it also returns an error that lists them.
func DivergedReplicas(s *kafka.Snapshot, sel operate.Selector) (diverged []DivergedReplica, incomplete error) {
	var unknown []string
	var cause string
	for p := range health.Partitions(s) {
		if !p.HasLeader() || !sel.Selects(p) {
			continue
		}
		for _, b := range p.Replicas {
			switch r := p.Replica(b); {
			case r.Condition == health.Diverged:
				diverged = append(diverged, NewDivergedReplica(p, b))
			case r.Condition == health.Unknown && !p.InISR(b):
				unknown = append(unknown, fmt.Sprintf("%s on broker %d", p.Name(), b))
				cause = r.Cause
			}
		}
	}

	if len(unknown) > 0 {
		incomplete = fmt.Errorf("cannot compare %s with the leader: %s", textutil.JoinFirst(unknown), cause)
	}
	return diverged, incomplete
}

// SoleCopies returns the names of the partitions whose leader has none of a diverged observer's records, for example
// after a restart with an empty disk. Truncating that observer would delete its entire log.
func SoleCopies(diverged []DivergedReplica) []string {
	return slices.Compact(lo.FilterMap(diverged, func(d DivergedReplica, _ int) (string, bool) {
		log := d.Observer
		return d.String(), log.Common.Known && log.Common.Value <= log.Start.Value && !log.Empty()
	}))
}

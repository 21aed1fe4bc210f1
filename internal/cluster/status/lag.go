package status

import (
	"slices"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
)

// ReplicaLag is the position of one replica relative to its leader.
type ReplicaLag struct {
	Partition string `json:"partition"`
	Broker    int32  `json:"broker"`
	// Role is "leader", "in sync", "follower" (outside the ISR) or "observer".
	Role string `json:"role"`
	// LogEnd is the log end offset.
	LogEnd kafka.Value[int64] `json:"logEnd"`
	// Behind is the lag in records. It is never negative.
	Behind kafka.Value[int64] `json:"behind"`
	// Problem explains why the lag is unknown or not meaningful.
	Problem string `json:"problem"`
}

// Lag returns the lag of the replicas whose logs were read into s. Unless all is set, it omits caught-up replicas.
func Lag(s *kafka.Snapshot, all bool) []ReplicaLag {
	lags := []ReplicaLag{}
	for t, p := range s.Partitions() {
		leader := p.Log(p.Leader)
		for _, l := range p.Logs {
			r := ReplicaLag{Partition: health.Name(t, p), Broker: l.Broker, Role: "follower", LogEnd: l.End, Problem: l.Problem}
			switch {
			case l.Broker == p.Leader:
				r.Role = "leader"
			case s.Observer(t, p, l.Broker):
				r.Role = "observer"
			case slices.Contains(p.ISR, l.Broker):
				r.Role = "in sync"
			}
			switch {
			case p.Leader == kafka.None && r.Problem == "":
				r.Problem = "no leader"
			case l.End.Known && leader.End.Known:
				r.Behind = kafka.Known(max(0, leader.End.V-l.End.V))
				if l.End.V > leader.End.V {
					r.Problem = "has records that the leader lost"
				}
			}
			if all || r.Problem != "" || r.Behind.V > 0 {
				lags = append(lags, r)
			}
		}
	}
	return lags
}

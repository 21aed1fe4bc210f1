package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/textutil"
)

// QuorumState tells whether the cluster has an active controller.
type QuorumState string

// The states of the quorum.
const (
	QuorumAvailable QuorumState = "available"
	QuorumLost      QuorumState = "lost"
	QuorumUnknown   QuorumState = "unknown"
	QuorumZooKeeper QuorumState = "zookeeper" // Kafka does not describe the ensemble
)

// Quorum describes the KRaft controllers, and the zone outages that they survive.
type Quorum struct {
	State       QuorumState  `json:"state"`
	Controllers []Controller `json:"controllers"`
	// SurvivesZones is how many zones can be lost, whichever they are. It is unknown if it depends on an unknown zone.
	SurvivesZones kafka.Value[int] `json:"survivesZones"`
}

// Controller is a voter of the quorum. Zone is empty if it is unknown.
type Controller struct {
	ID    int32  `json:"id"`
	Zone  string `json:"zone"`
	Alive bool   `json:"alive"`
}

// NewQuorum evaluates the quorum of a snapshot. The zones may be nil.
func NewQuorum(s *kafka.Snapshot, zones health.ControllerZones) Quorum {
	q := Quorum{State: QuorumUnknown, Controllers: []Controller{}}
	switch {
	case s.NoController:
		q.State = QuorumLost
	case s.Quorum != nil:
		q.State = QuorumAvailable
		for _, v := range s.Quorum.Voters {
			q.Controllers = append(q.Controllers, Controller{v.ID, zones.Of(s, v.ID), slices.Contains(s.Quorum.Alive(), v.ID)})
		}
		if least, most := zones.Tolerance(s); least == most {
			q.SurvivesZones = kafka.Known(least)
		}
	case s.Observers.ZooKeeper:
		q.State = QuorumZooKeeper
	}
	return q
}

func (q Quorum) where(f func(Controller) bool) []int32 {
	var ids []int32
	for _, c := range q.Controllers {
		if f(c) {
			ids = append(ids, c.ID)
		}
	}
	return ids
}

func (q Quorum) offline() []int32 { return q.where(func(c Controller) bool { return !c.Alive }) }

// String summarizes the quorum in one line.
func (q Quorum) String() string {
	switch q.State {
	case QuorumLost:
		return "lost: no controller responds"
	case QuorumUnknown:
		return "unknown"
	case QuorumZooKeeper:
		return "ZooKeeper: not checked"
	}
	var zones []string
	for _, c := range q.Controllers {
		if c.Alive {
			zones = append(zones, cmp.Or(c.Zone, "?"))
		}
	}
	text := textutil.Count(len(q.Controllers), "controller")
	if len(zones) < len(q.Controllers) {
		text = fmt.Sprintf("%d of %s online", len(zones), text)
	}
	if slices.ContainsFunc(zones, func(zone string) bool { return zone != "?" }) {
		text += plural(len(zones), " in zone ", " in zones ") + strings.Join(zones, ", ")
	} else {
		text += plural(len(zones), " in an unknown zone", " in unknown zones")
	}
	switch n := q.SurvivesZones; {
	case !n.Known:
		return text + ": unknown whether it survives a lost zone"
	case n.V == 0:
		return text + ": one lost zone can break it"
	case n.V == 1:
		return text + ": survives one lost zone, not two"
	default:
		return fmt.Sprintf("%s: survives %d lost zones, not %d", text, n.V, n.V+1)
	}
}

// FailoverRisk explains how the quorum limits failover to observers. It is empty if the quorum survives two lost zones.
func (q Quorum) FailoverRisk() string {
	const needs = "Failover needs the controller quorum"
	unplaced := q.where(func(c Controller) bool { return c.Alive && c.Zone == "" })
	switch n := q.SurvivesZones; {
	case q.State == QuorumZooKeeper:
		return "Failover needs a majority of the ZooKeeper ensemble, whose zones are not checked."
	case q.State != QuorumAvailable:
		return needs + ", which could not be read."
	case !n.Known:
		return fmt.Sprintf("%s, whose zones are unknown: pass each to status, as --controller-zone %d=ZONE.",
			needs, unplaced[0])
	case n.V < 2:
		return fmt.Sprintf("%s, which %s can break; see 'observer-patch help controllers'.",
			needs, plural(n.V+1, "one lost zone", "two lost zones"))
	}
	return ""
}

// offlineControllers returns the dedicated controllers that are offline. Combined ones are reported as brokers.
func (rb *builder) offlineControllers() []int32 {
	return slices.DeleteFunc(rb.Quorum.offline(), func(id int32) bool { return rb.byID[id] != nil && !rb.byID[id].Alive })
}

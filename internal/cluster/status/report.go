// Package status turns a snapshot of a cluster into a report for operators: the verdict, its cause, what to do, and
// what not to do.
package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
)

// Verdict is the first word of a report.
type Verdict string

// The verdicts, from good to bad.
const (
	OK       Verdict = "ok"       // every partition accepts writes and has all its replicas
	Unknown  Verdict = "unknown"  // nothing is wrong as far as can be seen, but not everything can be seen
	Degraded Verdict = "degraded" // writes work, but something has failed
	Failing  Verdict = "failing"  // writes fail, or records are about to be lost
)

// Report is what the command status prints.
type Report struct {
	Verdict  Verdict `json:"verdict"`
	Headline string  `json:"headline"`
	Cluster  string  `json:"cluster"`
	// Partitions counts all partitions, BelowMinISR those that refuse writes with acks=all, Leaderless those without a leader.
	Partitions  int      `json:"partitions"`
	BelowMinISR int      `json:"belowMinIsr"`
	Leaderless  int      `json:"leaderless"`
	Cause       []string `json:"cause"`
	Do          []Action `json:"do"`
	DoNot       []string `json:"doNot"`
	// Unknown describes what could not be read, and why.
	Unknown   []string         `json:"unknown"`
	Brokers   []Broker         `json:"brokers"`
	Zones     []Loss           `json:"zones"`
	Observers ObserverSettings `json:"observers"`
	// Trouble lists the first partitions that refuse writes or whose observers have stopped replicating.
	Trouble []Partition `json:"trouble"`
}

// Action is something that helps.
type Action struct {
	Command string `json:"command"`
	Effect  string `json:"effect"`
}

// Broker is the state of a broker, and what its restart would stop now.
type Broker struct {
	ID       int32  `json:"id"`
	Zone     string `json:"zone"`
	Alive    bool   `json:"alive"`
	Observer bool   `json:"observer"`
	// Leads and InSync count partitions; Replicas counts all that the broker has.
	Replicas int `json:"replicas"`
	InSync   int `json:"inSync"`
	Leads    int `json:"leads"`
	// Behind counts the records that an observer lacks, and Lagging the partitions of which it lacks some.
	Behind  int64 `json:"behind"`
	Lagging int   `json:"lagging"`
	// Diverged counts the partitions of which it keeps records that the leader has lost.
	Diverged int `json:"diverged"`
	// Stops and Leaderless count the partitions that would refuse writes, or have no leader, without the broker.
	Stops      int `json:"stops"`
	Leaderless int `json:"leaderless"`
	// slow counts the partitions of which the broker should be in sync, and is not. helps counts those in whose ISR an
	// observer is because the others are not enough.
	slow, helps int
	// unread counts the partitions of an observer whose leader's log could not be read.
	unread int
}

// Loss is what the loss of a zone would stop.
type Loss struct {
	Zone    string  `json:"zone"`
	Brokers []int32 `json:"brokers"`
	Stops   int     `json:"stops"`
	// Leaderless counts those of the partitions that would also have no leader.
	Leaderless int `json:"leaderless"`
	// Majority is whether the controllers would lose their majority; unknown where they are separate nodes.
	Majority kafka.Value[bool] `json:"losesControllers"`
}

// ObserverSettings are the cluster's settings for observers.
type ObserverSettings struct {
	Set           bool    `json:"set"`
	Brokers       []int32 `json:"brokers"`
	AutoPromotion bool    `json:"autoPromotion"`
	Topics        string  `json:"topics"`
}

// Partition is a partition in trouble.
type Partition struct {
	Name     string  `json:"partition"`
	Problem  string  `json:"problem"`
	Leader   int32   `json:"leader"`
	Replicas []int32 `json:"replicas"`
	ISR      []int32 `json:"isr"`
}

// maxTrouble is how many partitions a report lists.
const maxTrouble = 20

// NewReport makes the report. The snapshot needs the logs that operate.ReadObservers reads.
func NewReport(s *kafka.Snapshot) *Report {
	r := &Report{Cluster: s.ClusterID, Unknown: append([]string{}, s.Missing...), Cause: []string{}, Do: []Action{}, DoNot: []string{}, Zones: []Loss{}, Trouble: []Partition{}}
	r.Observers = ObserverSettings{Set: s.Observers.Set, Brokers: append([]int32{}, s.Observers.IDs...), AutoPromotion: s.Observers.AutoPromotion, Topics: cmp.Or(s.Observers.Topics, ".*")}
	m := maker{Report: r, s: s}
	m.count()
	m.losses()
	m.causes()
	m.actions()
	m.warnings()
	m.verdict()
	return r
}

type maker struct {
	*Report
	s *kafka.Snapshot
	// underReplicated counts the partitions that lack an in-sync replica, diverged the logs that observers keep.
	underReplicated, diverged int
	// silent counts the partitions that have a leader or an in-sync replica that does not answer.
	silent int
	// lastInSync are the dead brokers that have every confirmed record of a partition without a leader; first is one of these partitions.
	lastInSync []int32
	// notElected are the live ones. Kafka does not trust them after a crash.
	notElected []int32
	first      string
}

// count fills in what partitions say about themselves and about brokers.
func (m *maker) count() {
	place := map[int32]int{}
	for i, b := range m.s.Brokers {
		place[b.ID] = i
		m.Brokers = append(m.Brokers, Broker{ID: b.ID, Zone: b.Rack, Alive: b.Alive, Observer: slices.Contains(m.s.Observers.IDs, b.ID)})
	}
	for t, p := range m.s.Partitions() {
		m.Partitions++
		problem := ""
		switch operate.StateNow(t, p) {
		case operate.Leaderless:
			m.Leaderless++
			problem = "no leader"
			m.first = cmp.Or(m.first, operate.Name(t, p))
			for _, b := range operate.LastInSync(p) {
				list := &m.lastInSync
				if m.s.Broker(b).Alive {
					list = &m.notElected
				}
				if !slices.Contains(*list, b) {
					*list = append(*list, b)
				}
			}
		case operate.BelowMinISR:
			m.BelowMinISR++
			problem = "below min.insync.replicas"
		}
		missing := false
		for _, id := range p.Replicas {
			b := &m.Brokers[place[id]]
			b.Replicas++
			l := p.Log(id)
			switch {
			case slices.Contains(p.ISR, id):
				b.InSync++
				if m.s.Observer(t, p, id) && operate.NonObservers(m.s, t, p) < operate.MinISR(t, p) {
					b.helps++
				}
			case l.Diverged:
				b.Diverged++
				problem = cmp.Or(problem, fmt.Sprintf("observer %d keeps records that the leader has lost", id))
			case m.s.Observer(t, p, id):
				leader := p.Log(p.Leader).End
				if p.Leader != kafka.None && !(l.End.Known && leader.Known) {
					b.unread++
				} else if lag := leader.V - l.End.V; lag > 0 {
					b.Behind += lag
					b.Lagging++
				}
			case !slices.Contains(p.Adding, id):
				missing = true
				if p.Leader != kafka.None {
					b.slow++
				}
			}
			if id == p.Leader {
				b.Leads++
			}
		}
		if missing {
			m.underReplicated++
		}
		if slices.ContainsFunc(p.ISR, func(b int32) bool { return m.s.Broker(b).Silent }) {
			m.silent++
		}
		if problem != "" && len(m.Trouble) < maxTrouble {
			m.Trouble = append(m.Trouble, Partition{Name: operate.Name(t, p), Problem: problem, Leader: p.Leader, Replicas: p.Replicas, ISR: p.ISR})
		}
	}
	for _, b := range m.Brokers {
		m.diverged += b.Diverged
	}
	slices.Sort(m.lastInSync)
	slices.Sort(m.notElected)
}

// losses works out what the loss of each zone and the restart of each broker would stop.
func (m *maker) losses() {
	zones := map[string][]int32{}
	for i := range m.Brokers {
		b := &m.Brokers[i]
		if !b.Alive {
			continue
		}
		if b.Zone != "" {
			zones[b.Zone] = append(zones[b.Zone], b.ID)
		}
		impact := operate.ImpactOf(m.s, operate.Event{Lost: []int32{b.ID}})
		b.Stops, b.Leaderless = impact.Stops, impact.Leaderless
	}
	for zone, brokers := range zones {
		impact := operate.ImpactOf(m.s, operate.Event{Lost: brokers})
		m.Zones = append(m.Zones, Loss{Zone: zone, Brokers: brokers, Stops: impact.Stops, Leaderless: impact.Leaderless, Majority: m.losesMajority(brokers)})
	}
	slices.SortFunc(m.Zones, func(a, b Loss) int { return strings.Compare(a.Zone, b.Zone) })
}

// losesMajority reports whether the controllers would lose their majority with these brokers. That is only known when
// all controllers are brokers, too.
func (m *maker) losesMajority(brokers []int32) kafka.Value[bool] {
	if m.s.Quorum == nil || slices.ContainsFunc(m.s.Quorum.Voters, func(v kafka.Voter) bool { return m.s.Broker(v.ID).Host == "" }) {
		return kafka.Value[bool]{}
	}
	left := slices.DeleteFunc(m.s.Quorum.Alive(), func(id int32) bool { return slices.Contains(brokers, id) })
	return kafka.Known(2*len(left) <= len(m.s.Quorum.Voters))
}

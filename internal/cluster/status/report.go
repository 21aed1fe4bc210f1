// Package status derives operator reports from a cluster snapshot: write availability, causes, recovery steps and
// replica lag.
package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
)

// Verdict is the overall health of a cluster.
type Verdict string

// The verdicts, in order of severity.
const (
	OK       Verdict = "ok"       // every partition accepts writes and has all its replicas
	Unknown  Verdict = "unknown"  // no failure was found, but the snapshot is incomplete
	Degraded Verdict = "degraded" // writes work, but something has failed
	Failing  Verdict = "failing"  // writes fail, or records are about to be lost
)

// Report is the health of a cluster. Its JSON encoding is the output of 'status -o json'.
type Report struct {
	Verdict  Verdict `json:"verdict"`
	Headline string  `json:"headline"`
	Cluster  string  `json:"cluster"`
	// Partitions counts all partitions, BelowMinISR those that refuse writes with acks=all, Leaderless those without a
	// leader.
	Partitions  int      `json:"partitions"`
	BelowMinISR int      `json:"belowMinIsr"`
	Leaderless  int      `json:"leaderless"`
	Cause       []string `json:"cause"`
	Do          []Action `json:"do"`
	DoNot       []string `json:"doNot"`
	// Unknown describes what could not be read, and why.
	Unknown   []string         `json:"unknown"`
	Brokers   []Broker         `json:"brokers"`
	Zones     []ZoneImpact     `json:"zones"`
	Observers ObserverSettings `json:"observers"`
	// Overrides has the effective settings of each topic that overrides any.
	Overrides []ObserverSettings `json:"overrides"`
	// Trouble lists up to 20 partitions that reject writes or have diverged observers.
	Trouble []Partition `json:"trouble"`
}

// Action is a recovery step: a command line or an instruction, and its predicted effect.
type Action struct {
	Command string `json:"command"`
	Effect  string `json:"effect"`
}

// Broker is the state of a broker and the predicted impact of restarting it.
type Broker struct {
	ID    int32  `json:"id"`
	Zone  string `json:"zone"`
	Alive bool   `json:"alive"`
	// Observer reports whether the broker is listed for a topic that it hosts or, if it hosts none, for any.
	Observer bool `json:"observer"`
	// Replicas, InSync and Leads count the partitions that the broker hosts, is in the ISR of, and leads.
	Replicas int `json:"replicas"`
	InSync   int `json:"inSync"`
	Leads    int `json:"leads"`
	// Behind is an observer's total lag in records, and Lagging the number of partitions on which it lags.
	Behind  int64 `json:"behind"`
	Lagging int   `json:"lagging"`
	// Diverged counts the partitions on which it has records that the leader lost.
	Diverged int `json:"diverged"`
	// Stops and Leaderless count the partitions that would refuse writes, or have no leader, without the broker.
	Stops      int `json:"stops"`
	Leaderless int `json:"leaderless"`
	// outOfSync counts regular replicas outside the ISR, and backfilling observer replicas that an ISR needs in place
	// of those.
	outOfSync, backfilling int
	// unread counts observer replicas whose lag is unknown.
	unread int
	// listed counts the replicas of topics that list the broker.
	listed int
}

// ZoneImpact is the predicted impact of a zone outage. Stops counts the partitions that would stop accepting writes.
type ZoneImpact struct {
	Zone    string  `json:"zone"`
	Brokers []int32 `json:"brokers"`
	Stops   int     `json:"stops"`
	// Leaderless counts the partitions that would lose their leader.
	Leaderless int `json:"leaderless"`
	// LosesQuorum reports whether the controller quorum would be lost. It is unknown with dedicated controllers.
	LosesQuorum kafka.Value[bool] `json:"losesControllers"`
}

// Partition is an unhealthy partition. Leader is -1 if it has none.
type Partition struct {
	Name     string  `json:"partition"`
	Problem  string  `json:"problem"`
	Leader   int32   `json:"leader"`
	Replicas []int32 `json:"replicas"`
	ISR      []int32 `json:"isr"`
}

// maxTrouble is how many partitions a report lists.
const maxTrouble = 20

// NewReport evaluates a snapshot. Call [operate.ReadObservers] first.
func NewReport(s *kafka.Snapshot) *Report {
	r := &Report{
		Cluster: s.ClusterID,
		Unknown: append([]string{}, s.Missing...),
		Cause:   []string{},
		Do:      []Action{},
		DoNot:   []string{},
		Zones:   []ZoneImpact{},
		Trouble: []Partition{},
	}
	r.Observers, r.Overrides = settingsOf(s, kafka.ClusterDefault), []ObserverSettings{}
	for _, topic := range s.Observers.Overrides() {
		r.Overrides = append(r.Overrides, settingsOf(s, topic))
	}
	rb := builder{Report: r, s: s}
	rb.count()
	rb.predictOutages()
	rb.addCauses()
	fixes := rb.checkConfig()
	rb.addActions()
	rb.addWarnings()
	rb.setVerdict()
	if r.Verdict != Failing { // during an outage, every action is a way to recover
		r.Do = append(r.Do, fixes...)
	}
	return r
}

// builder holds the intermediate totals from which a Report is derived.
type builder struct {
	*Report
	s *kafka.Snapshot
	// underReplicated counts partitions, and diverged counts observer replicas.
	underReplicated, diverged int
	// unresponsive counts the partitions with an unresponsive ISR member.
	unresponsive int
	// lastInSync are the offline brokers that are clean election candidates for a leaderless partition.
	lastInSync []int32
	// notElected are such brokers that are online, but ineligible after an unclean shutdown.
	notElected      []int32
	firstLeaderless string
	// alwaysJoin names the partitions with observers but fewer full replicas than min.insync.replicas.
	alwaysJoin []string
	// misconfigured is set if a key is invalid, or a listed rack has no broker.
	misconfigured bool
}

// count computes the partition and per-broker totals.
func (rb *builder) count() {
	index := map[int32]int{}
	for i, b := range rb.s.Brokers {
		index[b.ID] = i
		rb.Brokers = append(rb.Brokers, Broker{ID: b.ID, Zone: b.Rack, Alive: b.Alive})
	}
	for t, p := range rb.s.Partitions() {
		rb.Partitions++
		problem := ""
		switch health.StateNow(t, p) {
		case health.Leaderless:
			rb.Leaderless++
			problem = "no leader"
			rb.firstLeaderless = cmp.Or(rb.firstLeaderless, health.Name(t, p))
			for _, b := range health.LastInSync(p) {
				list := &rb.lastInSync
				if rb.s.Broker(b).Alive {
					list = &rb.notElected
				}
				if !slices.Contains(*list, b) {
					*list = append(*list, b)
				}
			}
		case health.BelowMinISR:
			rb.BelowMinISR++
			problem = "below min.insync.replicas"
		}
		missing, alwaysJoin := false, health.AlwaysJoin(rb.s, t, p)
		if alwaysJoin && slices.ContainsFunc(p.Replicas, func(id int32) bool { return rb.s.Observer(t, p, id) }) {
			rb.alwaysJoin = append(rb.alwaysJoin, health.Name(t, p))
		}
		for _, id := range p.Replicas {
			b := &rb.Brokers[index[id]]
			b.Replicas++
			if rb.s.Listed(t.Name, id) {
				b.listed++
			}
			l := p.Log(id)
			switch {
			case slices.Contains(p.ISR, id):
				b.InSync++
				if rb.s.Observer(t, p, id) && !alwaysJoin && health.NeedsObservers(rb.s, t, p) {
					b.backfilling++
				}
			case l.Diverged:
				b.Diverged++
				problem = cmp.Or(problem, fmt.Sprintf("observer %d keeps records that the leader has lost", id))
			case rb.s.Observer(t, p, id):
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
					b.outOfSync++
				}
			}
			if id == p.Leader {
				b.Leads++
			}
		}
		if missing {
			rb.underReplicated++
		}
		if slices.ContainsFunc(p.ISR, func(b int32) bool { return rb.s.Broker(b).Unresponsive }) {
			rb.unresponsive++
		}
		if problem != "" && len(rb.Trouble) < maxTrouble {
			rb.Trouble = append(rb.Trouble, Partition{
				Name: health.Name(t, p), Problem: problem, Leader: p.Leader, Replicas: p.Replicas, ISR: p.ISR,
			})
		}
	}
	listed := rb.s.Observers.Union()
	for i, b := range rb.Brokers {
		rb.Brokers[i].Observer = b.listed > 0 || b.Replicas == 0 && listed.Contains(rb.s.Broker(b.ID))
		rb.diverged += b.Diverged
	}
	slices.Sort(rb.lastInSync)
	slices.Sort(rb.notElected)
}

// predictOutages computes the impact of losing each broker and each zone.
func (rb *builder) predictOutages() {
	zones := map[string][]int32{}
	for i := range rb.Brokers {
		b := &rb.Brokers[i]
		if !b.Alive {
			continue
		}
		if b.Zone != "" {
			zones[b.Zone] = append(zones[b.Zone], b.ID)
		}
		impact := health.ImpactOf(rb.s, health.Event{Lost: []int32{b.ID}})
		b.Stops, b.Leaderless = impact.Stops, impact.Leaderless
	}
	for zone, brokers := range zones {
		impact := health.ImpactOf(rb.s, health.Event{Lost: brokers})
		rb.Zones = append(rb.Zones, ZoneImpact{
			Zone:        zone,
			Brokers:     brokers,
			Stops:       impact.Stops,
			Leaderless:  impact.Leaderless,
			LosesQuorum: rb.losesQuorum(brokers),
		})
	}
	slices.SortFunc(rb.Zones, func(a, b ZoneImpact) int { return strings.Compare(a.Zone, b.Zone) })
}

// losesQuorum reports whether losing the brokers breaks the controller quorum. This is known only in combined mode.
func (rb *builder) losesQuorum(brokers []int32) kafka.Value[bool] {
	dedicated := func(v kafka.Voter) bool { return rb.s.Broker(v.ID).Host == "" }
	if rb.s.Quorum == nil || slices.ContainsFunc(rb.s.Quorum.Voters, dedicated) {
		return kafka.Value[bool]{}
	}
	left := slices.DeleteFunc(rb.s.Quorum.Alive(), func(id int32) bool { return slices.Contains(brokers, id) })
	return kafka.Known(2*len(left) <= len(rb.s.Quorum.Voters))
}

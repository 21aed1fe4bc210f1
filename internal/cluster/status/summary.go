package status

import (
	"fmt"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/layout"
	"observer-patch/internal/textutil"
)

// Summary contains the counts and per-broker data of a [Report].
type Summary struct {
	Cluster string `json:"cluster"`
	// Partial is set if topics may be hidden, so that all counts are lower bounds.
	Partial bool `json:"partial,omitempty"`
	// Partitions counts all partitions.
	Partitions int `json:"partitions"`
	// BelowMinISR counts the partitions that have a leader, but fewer in-sync replicas than min.insync.replicas.
	BelowMinISR int `json:"belowMinIsr"`
	// Leaderless counts the partitions without a leader.
	Leaderless int `json:"leaderless"`
	// Refused counts the partitions that have enough in-sync replicas, but reject acks=all because of an observer
	// setting.
	Refused Refusals `json:"refused"`
	// Hanging counts the partitions that accept writes, but wait for an in-sync replica that has stopped fetching.
	Hanging int `json:"hanging"`
	// Writable counts the partitions that are known to accept writes with acks=all.
	Writable int `json:"writable"`
	// AtMinISR counts the partitions that stop accepting writes if one more member of their ISR fails.
	AtMinISR int `json:"atMinIsr"`
	// UnderReplicated counts the partitions with a full replica outside the ISR.
	UnderReplicated int         `json:"underReplicated"`
	Protection      Protection  `json:"protection"`
	ObserverLag     ObserverLag `json:"observerLag"`
	Quorum          Quorum      `json:"quorum"`
	// Drift is the difference from the layout that protect has stored, or null if there is no layout.
	Drift *layout.Drift `json:"drift"`
	// Recovery is what the full profile has left to do after a failover or a loss of records, or null.
	Recovery  any              `json:"recovery"`
	Brokers   []Broker         `json:"brokers"`
	Racks     []RackImpact     `json:"racks"`
	Observers ObserverSettings `json:"observers"`
	// Overrides lists the effective observer settings of each topic that overrides a cluster default.
	Overrides []ObserverSettings `json:"overrides"`
	// Trouble lists the partitions that reject writes or have diverged observers.
	Trouble []Partition `json:"trouble"`
}

// rejecting counts the partitions that are known to reject writes with acks=all.
func (s *Summary) rejecting() int { return s.BelowMinISR + s.Leaderless + s.Refused.Total() }

// Uncertain counts the partitions for which it is unknown whether they accept writes.
func (s *Summary) Uncertain() int { return s.Partitions - s.Writable - s.rejecting() - s.Hanging }

// Refusals counts partitions by the setting that makes their leader reject acks=all writes.
type Refusals struct {
	// MaxLag is observer.max.lag.ms: no remote copy has caught up within that time.
	MaxLag int `json:"maxLag"`
	// Lease is observer.lease.ms: the leader has lost contact with the controllers and with at least one replica.
	Lease int `json:"lease"`
}

// Total counts all refused partitions.
func (r Refusals) Total() int { return r.MaxLag + r.Lease }

// Broker is the state of a broker and the predicted impact of restarting it.
type Broker struct {
	ID    int32  `json:"id"`
	Rack  string `json:"rack"`
	Alive bool   `json:"alive"`
	// Observer reports whether the broker is on the observer list of a topic that it hosts. For a broker without replicas,
	// any observer list counts.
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
	// Stops and Leaderless count the partitions that would reject writes, or have no leader, without the broker.
	Stops      int `json:"stops"`
	Leaderless int `json:"leaderless"`
	// AtMinISR counts the partitions whose ISR would fall below min.insync.replicas without the broker, at least until an
	// observer joins.
	AtMinISR int `json:"atMinIsr"`
	// Conditions counts the broker's replicas by their health.
	Conditions map[health.Condition]int `json:"conditions"`
	// SavedRecords describes the records that the broker has saved to files before truncating its logs. The value is
	// unknown if the broker cannot report them.
	SavedRecords kafka.Value[[]kafka.SavedRecords] `json:"savedRecords"`
	// listed counts the broker's replicas in topics whose observer list includes the broker.
	listed int
}

// RackImpact is the predicted impact of a rack outage. Stops counts the partitions that would stop accepting writes.
type RackImpact struct {
	Rack    string  `json:"rack"`
	Brokers []int32 `json:"brokers"`
	Stops   int     `json:"stops"`
	// Leaderless counts the partitions that would lose their leader.
	Leaderless int `json:"leaderless"`
	// LosesQuorum reports whether the controller quorum would be lost. It can be unknown.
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

// Protection counts the partitions by their [health.Protection]. The counts add up to all partitions.
type Protection struct {
	Protected   int `json:"protected"`
	Impaired    int `json:"impaired"`
	Unprotected int `json:"unprotected"`
	Exempt      int `json:"exempt"`
	// Unknown counts the partitions whose observer list is unreadable.
	Unknown int `json:"unknown"`
	// UnprotectedTopics are the topics with an unprotected partition, sorted.
	UnprotectedTopics []string `json:"unprotectedTopics"`
}

// String summarizes the coverage in one line.
func (p Protection) String() string {
	total := p.Protected + p.Impaired + p.Unprotected + p.Exempt + p.Unknown
	if p.Unknown > 0 && p.Unknown == total {
		return "unknown for " + fraction(total, total)
	}

	text := fraction(p.Protected, total)
	add := func(n int, what string) {
		if n > 0 {
			text += fmt.Sprintf("; %s %s", number(n), what)
		}
	}

	add(p.Impaired, "without a confirmed backup on an observer")
	add(p.Unknown, "unknown")
	add(p.Exempt, "intentionally unprotected")
	if p.Unprotected > 0 {
		text += "; unprotected: " + textutil.JoinFirst(p.UnprotectedTopics)
	}
	return text
}

// ObserverSettings are the effective observer settings of a topic or, if Topic is empty, the cluster defaults.
type ObserverSettings struct {
	Topic string `json:"topic,omitempty"`
	// Unknown is set if the settings could not be read. The other fields are then meaningless.
	Unknown bool `json:"unknown,omitempty"`
	// Set reports whether the cluster's configuration has a list, and FromFile whether the observer.ids files apply.
	Set      bool `json:"set"`
	FromFile bool `json:"fromFile,omitempty"`
	// IgnoresFiles is set if the stored list overrides observer.ids files that have other brokers.
	IgnoresFiles bool             `json:"ignoresFiles,omitempty"`
	Brokers      []int32          `json:"brokers"`
	Racks        []string         `json:"racks"`
	Promotion    kafka.Policy     `json:"promotion"`
	Count        kafka.Value[int] `json:"count"`
	// MaxLagMs and LeaseMs are absent if they are off.
	MaxLagMs int64 `json:"maxLagMs,omitempty"`
	LeaseMs  int64 `json:"leaseMs,omitempty"`
}

func settingsOf(s *kafka.Snapshot, topic string) ObserverSettings {
	o := s.Observers.Of(topic)
	filesDiffer := !lo.EveryBy(lo.Values(s.Observers.Files), o.List.Value.Equal)
	return ObserverSettings{
		IgnoresFiles: topic == kafka.ClusterDefault && o.List.Stored && filesDiffer,
		Topic:        topic,
		Unknown:      s.Observers.Unknown,
		Set:          o.List.Stored,
		FromFile:     !o.List.Stored && s.Observers.UsesFile(),
		Promotion:    o.Promotion,
		Count:        o.Count,
		MaxLagMs:     o.MaxLag.Value.Milliseconds(),
		LeaseMs:      o.Lease.Value.Milliseconds(),
		Brokers:      append([]int32{}, o.List.Value.IDs...),
		Racks:        append([]string{}, o.List.Value.Racks...),
	}
}

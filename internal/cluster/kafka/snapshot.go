package kafka

import (
	"cmp"
	"encoding/json"
	"iter"
	"net"
	"slices"
	"sort"
	"strconv"
	"time"
	"unicode/utf16"
)

// Value is an optional value. The zero Value is unknown, and encodes as JSON null.
type Value[T any] struct {
	Value T
	Known bool
}

// Known returns a known value.
func Known[T any](v T) Value[T] { return Value[T]{Value: v, Known: true} }

// MarshalJSON encodes the value, or null.
func (v Value[T]) MarshalJSON() ([]byte, error) {
	if !v.Known {
		return []byte("null"), nil
	}
	return json.Marshal(v.Value)
}

// UnmarshalJSON is the inverse of [Value.MarshalJSON].
func (v *Value[T]) UnmarshalJSON(text []byte) error {
	*v = Value[T]{Known: string(text) != "null"}
	return json.Unmarshal(text, &v.Value)
}

// None is the leader ID of a leaderless partition.
const None int32 = -1

// Snapshot is the state of a cluster. It is assembled from several requests, and is therefore not atomic.
type Snapshot struct {
	ClusterID string
	Login     Login
	// Visibility is set only in a snapshot of all topics.
	Visibility Visibility
	// Quorum describes the KRaft controllers. It is nil in ZooKeeper mode, and when it is unknown.
	Quorum *Quorum
	// NoController reports that brokers respond but that none of them reaches a KRaft controller: the quorum is lost, is
	// on the other side of a network partition, or has just changed its leader.
	NoController bool
	// QuorumCommits reports that the quorum is not lost although NoController is set, because a broker has received new
	// metadata meanwhile; see [Client.receivesMetadata].
	QuorumCommits bool
	// IgnoredSettings lists the keys of the stored observer settings, if a broker with the minimal profile ignores them.
	IgnoredSettings []string
	// HiddenRoles lists the keys of the stored lists and promotion policies, if only stock brokers have responded. These
	// redact the values.
	HiddenRoles []string
	// CanEnableELR reports that eligible leader replicas (KIP-966) are supported, but not enabled.
	CanEnableELR bool
	// markersNeedClusterAction is set before Kafka 3.8; see [ToEndTransactions].
	markersNeedClusterAction bool
	// ShowsRegistrations reports that Brokers includes every registered broker, even if it is fenced (KIP-1073).
	ShowsRegistrations bool
	Observers          Observers
	// Brokers lists the brokers that are registered or hold replicas, sorted by ID.
	Brokers []Broker
	// Topics are ordered by name.
	Topics []Topic
	// States maps the ID of each responsive broker to the state that it reports; see [Client.ReadStates].
	States map[int32]BrokerState
	// SavedUncommitted reports that brokers have saved files, and that [Client.CleanSince] proves that none of their
	// records was committed. It is set by [Client.ReadStates].
	SavedUncommitted bool
	// Unconfirmed lists the nodes that look alive, but that [Client.InspectForRestart] has not seen following the active
	// controller.
	Unconfirmed []int32
	// Missing describes what could not be read, and why.
	Missing []string
}

// Broker is the registration and health of a broker.
type Broker struct {
	ID int32
	// Rack is broker.rack; empty when it is not set or not known.
	Rack string
	// Host and Port are the advertised listener for this client; zero if the broker is not registered.
	Host string
	Port int32
	// Alive reports whether the broker is registered and not fenced.
	Alive bool
	// Unregistered reports that the broker is known to have no registration, which needs Kafka 4.0 (KIP-1073).
	Unregistered bool
	// Unresponsive reports that the broker is not fenced yet, but does not respond.
	Unresponsive bool
	// Unpatched reports that the broker hides the value of an observer.* key; see [Snapshot.PatchedBrokers].
	Unpatched bool
	// Minimal reports that the broker runs the minimal profile of the patch.
	Minimal bool
	// Guarded reports that no replica on the broker deletes committed records, whatever its role, unless an operator has
	// given them up. Only the minimal profile reports it.
	Guarded Value[bool]
	// Outdated reports that the broker's observer configuration differs from the most common one.
	Outdated bool
	// OutdatedSettings is like Outdated, but ignores the keys in which this tool stores its own state.
	OutdatedSettings bool
	// Retention applies to the topics that do not override it; see [Snapshot.RetentionOf].
	Retention Value[Retention]
	// Rules holds the value of each of the [WriteRules].
	Rules [len(WriteRules)]RuleValue
	// uncleanElection applies to the topics that do not override it; see [Snapshot.UncleanElectionOn].
	uncleanElection Value[bool]
}

// UncleanElectionOn returns a topic's unclean.leader.election.enable on one broker. It turns off that broker's guard.
func (s *Snapshot) UncleanElectionOn(t *Topic, broker int32) Value[bool] {
	if t.ownUncleanElection {
		return Known(t.UncleanElection)
	}
	return s.Broker(broker).uncleanElection
}

// RackUnknown reports whether the broker's rack is unknown because the broker is offline. Before Kafka 4.0 (KIP-1073),
// clients cannot read the rack of an offline broker, although the patched cluster still uses that rack.
func (b Broker) RackUnknown() bool { return !b.Alive && b.Host == "" && b.Rack == "" }

// Address returns the broker's HOST:PORT.
func (b Broker) Address() string { return net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port))) }

// Topic is a topic with its partitions.
type Topic struct {
	Name string
	// ID is the topic ID (KIP-516); zero if the cluster has none.
	ID [16]byte
	// Unreadable reports that the principal lacks READ on the topic.
	Unreadable bool
	// needsDescribeConfigs reports that the principal may not read the topic's settings.
	needsDescribeConfigs bool
	// MinISR is the effective min.insync.replicas.
	MinISR Value[int32]
	// OwnMinISR reports that the topic overrides the brokers' min.insync.replicas.
	OwnMinISR bool
	// Throttled is the value of [ThrottledReplicas].
	Throttled string
	// LeaderThrottled is the value of [LeaderThrottledReplicas].
	LeaderThrottled string
	// UncleanElection is the effective unclean.leader.election.enable. Like the other topic settings, it is valid only if
	// [Topic.HasConfig] returns true.
	UncleanElection bool
	// Compacted reports that cleanup.policy includes compact.
	Compacted bool
	// Tiered is remote.storage.enable (KIP-405).
	Tiered bool
	// DeleteRetention is delete.retention.ms, the time for which a compacted log keeps tombstones.
	DeleteRetention time.Duration
	// neverExpires reports that cleanup.policy lacks delete, so that retentionMs and retentionBytes do not apply.
	neverExpires bool
	// retentionMs and retentionBytes are retention.ms and retention.bytes. Negative values mean no limit.
	retentionMs    int64
	retentionBytes int64
	// These report which settings the topic overrides. The other values are those of the broker that has described it.
	ownRetentionMs, ownRetentionBytes, ownCleanupPolicy, ownUncleanElection bool
	ownRules                                                                [len(WriteRules)]bool
	// StrictMinISR reports that leaders enforce a MinISR above the replication factor, as they do before Kafka 3.7.
	StrictMinISR bool
	// Partitions are ordered by number.
	Partitions []Partition
}

// Partition is the committed state of a partition. Lists of broker IDs keep the cluster's order.
type Partition struct {
	ID int32
	// Replicas is the assignment, the preferred leader first. During a reassignment it includes Adding and Removing.
	Replicas []int32
	Adding   []int32
	Removing []int32
	// Leader is None when there is none.
	Leader      int32
	LeaderEpoch int32
	ISR         []int32
	// Offline are the replicas whose broker or log directory is offline, according to the controller.
	Offline []int32
	// ELR lists the eligible leader replicas. LastLeader is the last known leader of a leaderless partition. Both are
	// empty unless the cluster has enabled KIP-966.
	ELR        []int32
	LastLeader []int32
	// RefusedBy is the setting that makes the leader reject acks=all writes: [SettingMaxLag], [SettingLease], or empty if
	// neither does. It is set by [Client.ReadStates].
	RefusedBy Setting
	// Uncommitted reports that the high watermark stayed below the leader's log end, without moving, for [CatchUpWindow].
	// [Log.Stalled] is then set for the ISR members that are behind. Both are set by [Client.Inspect].
	Uncommitted bool
	// Logs are the results of [Client.Inspect], sorted by broker ID.
	Logs []Log
}

// Broker returns the broker with the given ID. An unknown ID yields an offline broker.
func (s *Snapshot) Broker(id int32) Broker {
	if b := s.broker(id); b != nil {
		return *b
	}
	return Broker{ID: id}
}

func (s *Snapshot) broker(id int32) *Broker {
	// Most clusters number their brokers consecutively, so try a direct index before the binary search. This lookup
	// dominates the time of a large report.
	if len(s.Brokers) > 0 {
		if i := int(id - s.Brokers[0].ID); 0 <= i && i < len(s.Brokers) && s.Brokers[i].ID == id {
			return &s.Brokers[i]
		}
	}

	i := sort.Search(len(s.Brokers), func(i int) bool { return s.Brokers[i].ID >= id })
	if i == len(s.Brokers) || s.Brokers[i].ID != id {
		return nil
	}
	return &s.Brokers[i]
}

func (s *Snapshot) alive() []int32 {
	return s.BrokersWhere(func(b Broker) bool { return b.Alive })
}

func (s *Snapshot) responsive() []int32 {
	return s.BrokersWhere(func(b Broker) bool { return b.Alive && !b.Unresponsive })
}

// Racks returns the known racks of the brokers, sorted.
func (s *Snapshot) Racks() []string {
	var out []string
	for _, b := range s.Brokers {
		if b.Rack != "" {
			out = append(out, b.Rack)
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// BrokersWhere returns the sorted IDs of the brokers that satisfy f.
func (s *Snapshot) BrokersWhere(f func(Broker) bool) []int32 {
	var out []int32
	for _, b := range s.Brokers {
		if f(b) {
			out = append(out, b.ID)
		}
	}
	return out
}

// Topic returns the named topic, or nil.
func (s *Snapshot) Topic(name string) *Topic {
	if i, found := s.topicIndex(name); found {
		return &s.Topics[i]
	}
	return nil
}

// Retains reports whether retention.ms keeps a record of the given age. It is valid if MinISR is known.
func (t *Topic) Retains(age time.Duration) bool {
	return t.neverExpires || t.retentionMs < 0 || age.Milliseconds() < t.retentionMs
}

// Partition returns the given partition, or nil.
func (s *Snapshot) Partition(topic string, id int32) *Partition {
	if t := s.Topic(topic); t != nil {
		if i, found := t.partitionIndex(id); found {
			return &t.Partitions[i]
		}
	}
	return nil
}

// Partitions iterates over all partitions with their topics.
func (s *Snapshot) Partitions() iter.Seq2[*Topic, *Partition] {
	return func(yield func(*Topic, *Partition) bool) {
		for i := range s.Topics {
			t := &s.Topics[i]
			for j := range t.Partitions {
				if !yield(t, &t.Partitions[j]) {
					return
				}
			}
		}
	}
}

// topicIndex, like partitionIndex, reads only the sort key, because other fields may be written concurrently.
func (s *Snapshot) topicIndex(name string) (int, bool) {
	return sort.Find(len(s.Topics), func(i int) int { return cmp.Compare(name, s.Topics[i].Name) })
}

func (t *Topic) partitionIndex(id int32) (int, bool) {
	return sort.Find(len(t.Partitions), func(i int) int { return cmp.Compare(id, t.Partitions[i].ID) })
}

// Clone returns a copy in which the fields of topics and partitions can be set. All other slices and maps are shared.
func (s *Snapshot) Clone() *Snapshot {
	clone := *s
	clone.Topics = slices.Clone(s.Topics)
	for i, t := range s.Topics {
		clone.Topics[i].Partitions = slices.Clone(t.Partitions)
	}
	return &clone
}

// HasConfig reports whether the topic's configuration could be read. Every topic has a min.insync.replicas.
func (t *Topic) HasConfig() bool { return t.MinISR.Known }

// LeaderOf returns the leader of a partition if it responds, and otherwise [None].
func (s *Snapshot) LeaderOf(id PartitionID) int32 {
	p := s.Partition(id.Topic, id.Partition)
	if p == nil || s.Broker(p.Leader).Unresponsive {
		return None
	}
	return p.Leader
}

// LeaderLog returns the log of a partition's leader. Its values are unknown if the partition has no leader.
func (s *Snapshot) LeaderLog(id PartitionID) Log {
	p := s.Partition(id.Topic, id.Partition)
	if p == nil {
		return Log{}
	}
	return p.Log(p.Leader)
}

// PartitionFor returns the partition of a coordinator's topic that stores a group or a transactional ID
// (GroupCoordinator.partitionFor).
func (t *Topic) PartitionFor(name string) PartitionID {
	var hash int32
	for _, unit := range utf16.Encode([]rune(name)) {
		hash = 31*hash + int32(unit)
	}
	return PartitionID{Topic: t.Name, Partition: max(hash, -hash, 0) % int32(len(t.Partitions))}
}

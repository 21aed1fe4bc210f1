package kafka

import (
	"cmp"
	"encoding/json"
	"iter"
	"slices"
	"sort"
	"time"
)

// Value is an answer that may be missing. Its zero value is unknown, which is never the same as 0. In
// JSON unknown is null.
type Value[T any] struct {
	V     T
	Known bool
}

// Known returns a known value.
func Known[T any](v T) Value[T] { return Value[T]{V: v, Known: true} }

// MarshalJSON encodes the value, or null.
func (v Value[T]) MarshalJSON() ([]byte, error) {
	if !v.Known {
		return []byte("null"), nil
	}
	return json.Marshal(v.V)
}

// None is the leader of a partition without one.
const None int32 = -1

// NoEpoch is the last epoch of a log without a batch.
const NoEpoch int32 = -1

// Snapshot is the state of a cluster within a short time. It is data: nothing in it changes by itself.
type Snapshot struct {
	ClusterID string
	// Quorum describes the KRaft controllers. It is nil in ZooKeeper mode, and when it is unknown.
	Quorum *Quorum
	// NoController is whether brokers answer, but no KRaft controller does: the controllers have no majority.
	NoController bool
	Observers    Observers
	// Brokers are ordered by id: those that are alive, and all others that are registered or hold replicas.
	Brokers []Broker
	// Topics are ordered by name.
	Topics []Topic
	// Missing describes what could not be read, and why.
	Missing []string
}

// Broker is a broker of the cluster.
type Broker struct {
	ID int32
	// Rack is broker.rack; empty when it is not set or not known.
	Rack string
	// Host and Port are those of the listener that answers this client; empty for a broker that is not registered.
	Host string
	Port int32
	// Alive is whether the broker is registered and not fenced.
	Alive bool
	// Silent is whether a broker that counts as alive does not answer. It has just died, or hangs.
	Silent bool
	// Unpatched is whether the broker does not know observers, although some are configured.
	Unpatched bool
	// Outdated is whether the broker knows another configuration of observers than most others.
	Outdated bool
}

// Quorum is the KRaft quorum (DescribeQuorum, KIP-595).
type Quorum struct {
	Leader int32
	// Voters are ordered by id.
	Voters []Voter
}

// Voter is a controller with a vote.
type Voter struct {
	ID int32
	// Fetched is when the voter last fetched from the leader, by the leader's clock (KIP-836, Kafka 3.5).
	Fetched Value[time.Time]
}

// voterTimeout is how far a voter's last fetch may lie behind the newest one. Voters fetch at least twice a second.
const voterTimeout = 5 * time.Second

// Alive returns the leader and the voters that follow it.
func (q *Quorum) Alive() []int32 {
	var newest time.Time
	for _, v := range q.Voters {
		if v.Fetched.Known && v.Fetched.V.After(newest) {
			newest = v.Fetched.V
		}
	}
	var out []int32
	for _, v := range q.Voters {
		if v.ID == q.Leader || v.Fetched.Known && newest.Sub(v.Fetched.V) <= voterTimeout {
			out = append(out, v.ID)
		}
	}
	return out
}

// Topic is a topic with its partitions.
type Topic struct {
	Name string
	// ID is the topic's id (KIP-516); zero where the cluster has none.
	ID [16]byte
	// MinISR is min.insync.replicas as it applies to the topic.
	MinISR Value[int32]
	// Throttled is the topic's list of ThrottledReplicas.
	Throttled string
	// Partitions are ordered by number.
	Partitions []Partition
	// noObservers is whether observer.topics leaves the topic out.
	noObservers bool
}

// Partition is the committed state of a partition. Lists of broker ids keep the cluster's order.
type Partition struct {
	ID int32
	// Replicas is the assignment, the preferred leader first. During a reassignment it includes Adding and Removing.
	Replicas []int32
	Adding   []int32
	Removing []int32
	// Leader is None when there is none.
	Leader int32
	ISR    []int32
	// ELR are the eligible leader replicas, and LastLeader is the last known leader of a partition without one
	// (KIP-966). Both are empty where the feature is off.
	ELR, LastLeader []int32
	// Logs are those that ReadLogs has read, ordered by broker.
	Logs []Log
}

// Log is the end of one replica's log, as that replica's broker reports it.
type Log struct {
	Broker int32
	// End is the offset after the last record.
	End Value[int64]
	// LastEpoch is the leader epoch of the last batch; NoEpoch in an empty log. Compare logs by the pair
	// (LastEpoch, End), never by End alone.
	LastEpoch Value[int32]
	// LastTime is the newest time stamp of the last batch: by default the producer's clock.
	LastTime time.Time
	// Diverged is whether the log has records that its leader lacks; FindDiverged fills it in. Where that lasts,
	// the replica has stopped replicating. Common is the offset up to which the two logs are the same.
	Diverged bool
	Common   Value[int64]
	// Problem describes why something is unknown.
	Problem string
}

// Log returns the replica's log. Everything is unknown in one that was not read.
func (p *Partition) Log(broker int32) Log {
	i, found := slices.BinarySearchFunc(p.Logs, broker, func(l Log, id int32) int { return cmp.Compare(l.Broker, id) })
	if !found {
		return Log{Broker: broker, Problem: "not read"}
	}
	return p.Logs[i]
}

// Broker returns the broker with the id. One that is not in the snapshot is not alive.
func (s *Snapshot) Broker(id int32) Broker {
	if b := s.broker(id); b != nil {
		return *b
	}
	return Broker{ID: id}
}

func (s *Snapshot) broker(id int32) *Broker {
	i, found := slices.BinarySearchFunc(s.Brokers, id, func(b Broker, id int32) int { return cmp.Compare(b.ID, id) })
	if !found {
		return nil
	}
	return &s.Brokers[i]
}

func (s *Snapshot) alive() []int32 {
	var out []int32
	for _, b := range s.Brokers {
		if b.Alive {
			out = append(out, b.ID)
		}
	}
	return out
}

// Topic returns the topic with the name, nil when there is none.
func (s *Snapshot) Topic(name string) *Topic {
	if i, found := s.topicIndex(name); found {
		return &s.Topics[i]
	}
	return nil
}

// Partition returns a partition, nil when there is none.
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

// topicIndex and partitionIndex read only names and numbers: other fields may be written at the same time.
func (s *Snapshot) topicIndex(name string) (int, bool) {
	return sort.Find(len(s.Topics), func(i int) int { return cmp.Compare(name, s.Topics[i].Name) })
}

func (t *Topic) partitionIndex(id int32) (int, bool) {
	return sort.Find(len(t.Partitions), func(i int) int { return cmp.Compare(id, t.Partitions[i].ID) })
}

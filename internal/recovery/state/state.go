// Package state reads the state of a recovery on the full profile, and the hold that keeps clients waiting. A
// recovery is the work that remains after an unclean election or another loss of records. Its state is stored in the
// cluster's dynamic configuration, so that any machine can resume it. Package recovery/store writes it.
//
// A "run" is one execution of 'failover' or 'salvage'. A salvage exports the records that the leaders have lost. It
// reads them from diverged replicas, and from "saved files", to which brokers copy records before truncating them.
// Records or brokers are "written off" once the operator has declared them permanently lost.
package state

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"iter"
	"maps"
	"strconv"
	"time"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
)

// The names of the notes, which are documents that this tool stores in the cluster's default broker configuration.
// Brokers also check whether [kafka.RecoveryNote] exists; see ObserverTruncationGuard.java.
const (
	// SettledNote stores [Settled].
	SettledNote = "settled"
	// QuorumRecoveredKey is the cluster default that a quorum recovery adds. Its value is the time, in RFC 3339.
	QuorumRecoveredKey = kafka.NotePrefix + "quorum-recovered"
	// FormerVotersKey is the cluster default that stores the number of voters before a quorum recovery, if there were at
	// least [MinRedundantVoters]. The key remains after the recovery is closed.
	FormerVotersKey = kafka.NotePrefix + "former-voters"
)

// MinRedundantVoters is the size of the smallest quorum that survives a failure. A quorum of two needs both voters.
const MinRedundantVoters = 3

// Phase is the stage of a recovery. Another failover resets any phase to [Electing].
type Phase string

// The phases, in their order. A stored [State] has one of the first three.
const (
	// Electing means that a failover is running or was interrupted. [State.Running] holds the arguments to resume it.
	Electing Phase = "electing"
	// Waiting means that no command is running. The recovery waits for brokers to return, or for the next salvage.
	Waiting Phase = "waiting"
	// Salvaging means that a salvage, which exports the lost records, is running or was interrupted.
	Salvaging Phase = "salvaging"
	// Finished means that nothing is left to do.
	Finished Phase = "finished"
)

// State describes an open recovery. A run records each change here before making it, and removes the entry once the
// resulting work is done.
type State struct {
	// Phase decides the next step; see [Outstanding.Steps].
	Phase Phase     `json:"phase"`
	Began time.Time `json:"began"`
	// Owner identifies the run that works on the recovery. A later run takes over, and the earlier one stops.
	Owner string `json:"owner,omitempty"`
	// Running is the unfinished failover or election. It is set in the phase [Electing], and only there.
	Running *Command `json:"running,omitempty"`

	// Brokers lists the brokers that were offline during an election, and may hold acknowledged records.
	Brokers []int32 `json:"brokers,omitempty"`
	// WrittenOff lists the brokers that an operator has declared lost. The recovery stays open until they are replaced.
	WrittenOff []int32 `json:"writtenOff,omitempty"`
	// Stalled lists the brokers on which a diverged replica could not be truncated, because it did not fetch.
	Stalled []int32 `json:"stalled,omitempty"`
	// Regained is set if diverged replicas were elected to restore their records. The exports then have the records of the
	// former leaders, which belong at the ends of their topics.
	Regained bool `json:"regained,omitempty"`
	// Exports lists the exported segments that a salvage has yet to process. Salvaged lists the segments that the report
	// already counts.
	Exports  Exports `json:"exports,omitempty"`
	Salvaged Exports `json:"salvaged,omitempty"`

	// TruncationOffsets maps each partition that may have lost records to its first lost offset. After an election, that
	// is the new leader's log end offset at the time.
	TruncationOffsets Offsets `json:"truncationOffsets,omitempty"`
	// Epochs maps each partition to the highest leader epoch that its lost records can have. Together with the topic ID,
	// the epoch identifies a loss.
	Epochs Offsets `json:"epochs,omitempty"`
	// Failovers holds the truncation offsets of all elections, in the form that brokers read. Only a run loads it.
	Failovers kafka.Failovers `json:"-"`
	// Unelected holds the partitions whose election was planned but not made. The fields above still list that election,
	// but it has rewound no group. The value is [MaxOffset], or the lowest offset that a salvage has rewound to since.
	Unelected Offsets `json:"unelected,omitempty"`
	// Resume maps each partition to the first lost offset that new records may reuse. A consumer that stores its own
	// offsets must seek back to this offset if it has read further.
	Resume Offsets `json:"resume,omitempty"`

	// EarlierTopics holds the topics that existed at the first election of a group coordinator.
	EarlierTopics TopicSet `json:"earlierTopics,omitempty"`

	Rewinds      Rewinds      `json:"rewinds,omitzero"`
	Transactions Transactions `json:"transactions,omitzero"`
	Copies       Copies       `json:"copies,omitzero"`

	// TemporaryOverrides are rolled back after an election, or after a replica was deleted in order to be copied again.
	TemporaryOverrides TemporaryOverrides `json:"temporaryOverrides,omitzero"`
	// MinISR and MaxLag record the min.insync.replicas and observer.max.lag.ms settings that were relaxed to allow writes.
	// They are restored when enough replicas are back.
	MinISR []operate.MinISR `json:"minIsr,omitempty"`
	MaxLag []ConfigOverride `json:"maxLag,omitempty"`

	// QuorumRecovered is set after 'quorum recover'. The lost site may then still be running with its own controller
	// quorum.
	QuorumRecovered bool `json:"-"`
}

// Rewinds is the remaining work on consumer groups. A planned rewind is made while the brokers hold the group, and a
// late one afterwards.
type Rewinds struct {
	// Planned and Late map each partition to the offset to which groups must be rewound.
	Planned Offsets `json:"held,omitempty"`
	Late    Offsets `json:"offsets,omitempty"`
	// Reelected is set if a planned rewind is from an election that has been made, although a newer one is planned.
	Reelected bool `json:"reelected,omitempty"`
	// Admitted is set once the planned rewinds have been made, except for the groups in Waiting.
	Admitted bool     `json:"admitted,omitempty"`
	Waiting  []string `json:"waiting,omitempty"`
	// Done lists the groups that need no late rewind, and Undecided those that wait for the operator's decision.
	Done      []string `json:"done,omitempty"`
	Undecided []string `json:"undecided,omitempty"`
}

// IsZero reports whether there are no rewinds to store.
func (r Rewinds) IsZero() bool { return len(r.Planned)+len(r.Late) == 0 }

// Transactions is the remaining work on transactions.
type Transactions struct {
	// MayHang is set while transactions may hang, or while coordinators may have lost the latest state of a producer.
	MayHang bool `json:"mayHang,omitempty"`
	// Unfenced lists the coordinators' partitions whose affected producers have not all been fenced since an election.
	Unfenced []int32 `json:"unfenced,omitempty"`
	// InDoubt lists the transactions whose outcome is in doubt, and whose records are not exported yet.
	InDoubt []Transaction `json:"inDoubt,omitempty"`
	// Unsearched holds the partitions that have not been searched for hanging transactions since they had no leader. The
	// values are their leader epochs at that time.
	Unsearched Offsets `json:"unsearched,omitempty"`
	// Unmarked lists the transactions whose abort marker may have been lost. An entry is removed once a run has found the
	// marker that ended the transaction.
	Unmarked []Transaction `json:"unmarked,omitempty"`
}

// Transaction identifies the records of a transaction in one partition.
type Transaction struct {
	kafka.PartitionID
	ProducerID    int64 `json:"producerId"`
	ProducerEpoch int16 `json:"producerEpoch"`
	FirstOffset   int64 `json:"firstOffset"`
}

// Copies tracks the replicas that a salvage deletes and copies again from their leaders.
type Copies struct {
	// Running lists the replicas that are being copied. They must catch up before another replica is deleted.
	Running []Replica `json:"running,omitempty"`
	// Done lists the replicas that were copied since their broker returned; see [State.StaleReplicas].
	Done []Replica `json:"done,omitempty"`
	// Incomplete lists the replicas that were found to lack their leader's oldest records, until they are deleted. A
	// snapshot does not show that for a replica that is offline or in the ISR.
	Incomplete []Replica `json:"incomplete,omitempty"`
	// Deferred is the [Fingerprint] of the diverged replicas that the last salvage has exported, but could not delete.
	Deferred string `json:"deferred,omitempty"`
}

// Command holds the arguments that resume a failover. Racks is empty for 'elect'.
type Command struct {
	Racks      []string `json:"racks,omitempty"`
	Selection  []string `json:"selection,omitempty"`
	SkipGroups []string `json:"skipGroups,omitempty"`
	// Revert is set if the operator has agreed to lose what was written since an earlier failover.
	Revert bool `json:"revert,omitempty"`
	// The remaining fields make each run that resumes the command repeat its warnings. GroupsFailed is set if groups were
	// admitted without their rewinds.
	HoldExpired  bool     `json:"holdExpired,omitempty"`
	GroupsFailed bool     `json:"groupsFailed,omitempty"`
	Warnings     Warnings `json:"warnings,omitzero"`
}

// Warnings are the parts of a plan that a later run cannot derive once the leaders are elected.
type Warnings struct {
	// Risks are sentences for the operator.
	Risks []string `json:"risks,omitempty"`
	// Newest and Oldest are the timestamps of the winners' last records.
	Newest time.Time `json:"newest,omitzero"`
	Oldest time.Time `json:"oldest,omitzero"`
	// Unverified lists the former leaders whose fencing rests on --fenced.
	Unverified []int32 `json:"unverified,omitempty"`
}

// RequireRewind records a late rewind for all groups beyond the given offset of a partition.
func (state *State) RequireRewind(id kafka.PartitionID, offset int64) {
	state.Rewinds.Late.Lower(id, offset)
	state.Rewinds.Done = nil
	state.Resume.Lower(id, offset)
}

// TemporaryOverrides are the changes to observer settings and assignments that a run must roll back. The state keeps
// the original values, because Kafka does not.
type TemporaryOverrides struct {
	Config      []ConfigOverride     `json:"config,omitempty"`
	Assignments []AssignmentOverride `json:"assignments,omitempty"`
	// Guards holds the original entries of [State.Failovers] for the partitions whose logs are protected while Config
	// makes their brokers full replicas.
	Guards kafka.Failovers `json:"guards,omitempty"`
}

// IsZero reports whether there is nothing to roll back.
func (d TemporaryOverrides) IsZero() bool { return len(d.Config)+len(d.Assignments)+len(d.Guards) == 0 }

// TemporaryOverride is a temporary change to one value.
type TemporaryOverride[K, V any] struct {
	Key       K `json:"key"`
	Original  V `json:"original"`
	Temporary V `json:"temporary"`
}

// ConfigOverride is a temporary value of a cluster default. A nil value means that the key is not set.
type ConfigOverride = TemporaryOverride[string, *string]

// AssignmentOverride is a temporary assignment of a partition.
type AssignmentOverride = TemporaryOverride[kafka.PartitionID, []int32]

// Offsets maps a topic name and a partition number to an offset.
type Offsets map[string]map[int32]int64

// Get returns the offset of a partition, if it has one.
func (o Offsets) Get(id kafka.PartitionID) (int64, bool) {
	offset, found := o[id.Topic][id.Partition]
	return offset, found
}

// All iterates over the partitions and their offsets, in no particular order.
func (o Offsets) All() iter.Seq2[kafka.PartitionID, int64] {
	return func(yield func(kafka.PartitionID, int64) bool) {
		for topic, partitions := range o {
			for partition, offset := range partitions {
				if !yield(kafka.PartitionID{Topic: topic, Partition: partition}, offset) {
					return
				}
			}
		}
	}
}

// Set stores the offset of a partition.
func (o *Offsets) Set(id kafka.PartitionID, offset int64) {
	if *o == nil {
		*o = Offsets{}
	}
	if (*o)[id.Topic] == nil {
		(*o)[id.Topic] = map[int32]int64{}
	}
	(*o)[id.Topic][id.Partition] = offset
}

// Lower sets the partition's entry to the given offset, unless the entry is already lower.
func (o *Offsets) Lower(id kafka.PartitionID, offset int64) {
	if stored, found := o.Get(id); !found || offset < stored {
		o.Set(id, offset)
	}
}

// Raise sets the partition's entry to the given offset, unless the entry is already higher.
func (o *Offsets) Raise(id kafka.PartitionID, offset int64) {
	if stored, found := o.Get(id); !found || offset > stored {
		o.Set(id, offset)
	}
}

// DeleteFunc removes the offsets for which del returns true.
func (o Offsets) DeleteFunc(del func(id kafka.PartitionID, offset int64) bool) {
	for topic, partitions := range o {
		maps.DeleteFunc(partitions, func(partition int32, offset int64) bool {
			return del(kafka.PartitionID{Topic: topic, Partition: partition}, offset)
		})
		if len(partitions) == 0 {
			delete(o, topic)
		}
	}
}

// Load returns the open recovery, or nil if there is none. It fails if the stored state is damaged.
func Load(s *kafka.Snapshot) (*State, error) { return Topics{}.Load(s) }

func readState(o kafka.Observers) (bound *boundState, stored bool, err error) {
	bound = &boundState{State: State{Phase: Waiting}}
	stored, err = o.ReadNote(kafka.RecoveryNote, bound)
	return bound, stored, err
}

// Owner returns the stored [State.Owner], which is empty if no recovery is open.
func Owner(o kafka.Observers) (string, error) {
	bound, _, err := readState(o)
	return bound.Owner, err
}

// Load is like the function [Load]. It also adds the digest of each topic in the snapshot or in the stored state.
func (all Topics) Load(s *kafka.Snapshot) (*State, error) {
	bound, stored, err := readState(s.Observers)
	if err != nil {
		return nil, err
	}

	all.Add(s)
	state := all.resolve(bound)

	recoveredAt, recovered := s.Observers.Configs[QuorumRecoveredKey]
	state.QuorumRecovered = recovered
	if stored {
		return state, nil
	}
	if !recovered {
		return nil, nil
	}

	state.Began, _ = time.Parse(time.RFC3339, recoveredAt) // zero if it is malformed
	// Treat unresponsive brokers as offline too. After a quorum recovery, the metadata lists the lost brokers as alive
	// until their sessions expire.
	state.Brokers = s.BrokersWhere(func(b kafka.Broker) bool { return !b.Alive || b.Unresponsive })
	return state, nil
}

// LacksVoters reports whether the quorum could survive the failure of a voter before a quorum recovery, and now has too
// few voters for that.
func LacksVoters(s *kafka.Snapshot) bool {
	_, wasRedundant := s.Observers.Configs[FormerVotersKey]
	return wasRedundant && s.Quorum != nil && len(s.Quorum.Voters) < MinRedundantVoters
}

// hasAllVoters reports whether a recovered quorum, which begins with one voter, has grown to its former size.
func hasAllVoters(s *kafka.Snapshot) bool {
	former, _ := strconv.Atoi(s.Observers.Configs[FormerVotersKey])
	return s.Quorum != nil && len(s.Quorum.Voters) >= max(former, 2)
}

// Settled is the set of saved files that were exported or written off, keyed by [fileID]. It is kept after a recovery
// closes, because the files remain until an operator deletes them on the broker's host.
type Settled map[string]bool

func fileID(broker int32, f kafka.SavedRecords) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%d %d %d %d %s %s", broker, f.From, f.Until, f.Epoch, f.TopicID, f.PartitionID))
	return base64.RawURLEncoding.EncodeToString(sum[:9])
}

// LoadSettled returns the settled files. It fails if the note is damaged.
func LoadSettled(s *kafka.Snapshot) (Settled, error) {
	var ids []string
	if _, err := s.Observers.ReadNote(SettledNote, &ids); err != nil {
		return nil, err
	}
	return lo.MapValues(lo.Keyify(ids), func(struct{}, string) bool { return true }), nil
}

// Has reports whether a broker's saved file is settled.
func (s Settled) Has(broker int32, f kafka.SavedRecords) bool { return s[fileID(broker, f)] }

// Add marks a broker's saved file as exported or written off.
func (s Settled) Add(broker int32, f kafka.SavedRecords) { s[fileID(broker, f)] = true }

// Prune forgets the files that have been deleted, provided that every broker has reported its files.
func (s Settled) Prune(snapshot *kafka.Snapshot) {
	exists := Settled{}
	for _, b := range snapshot.Brokers {
		state := snapshot.States[b.ID]
		if !state.Reported() {
			return
		}
		for _, f := range state.Saved {
			exists.Add(b.ID, f)
		}
	}

	maps.DeleteFunc(s, func(id string, _ bool) bool { return !exists[id] })
}

// Clone returns a deep copy of the state, without its failovers.
func (state *State) Clone() (*State, error) {
	document, err := json.Marshal(state)
	if err != nil {
		return nil, err
	}

	copied := &State{Failovers: kafka.Failovers{}}
	return copied, json.Unmarshal(document, copied)
}

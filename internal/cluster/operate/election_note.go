package operate

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/google/uuid"
	"github.com/samber/lo"

	"observer-patch/internal/cluster/kafka"
)

// ElectionNote is the name of the note [Election].
const ElectionNote = "election"

// Election records what 'observerctl elect' has changed on the minimal profile, until all of it is restored. The
// command stores it before it makes the changes.
type Election struct {
	// Offline lists the brokers that may have records which the new leaders lack.
	Offline []int32 `json:"offline,omitempty"`
	// Unlisted are the observers that were taken off the list.
	Unlisted []int32 `json:"unlisted,omitempty"`
	// UsedFiles is set if the list came from the observer.ids files, until the election stored one.
	UsedFiles bool `json:"usedFiles,omitempty"`
	// TopicIDs identifies the topics in this note, because a new topic may get the name of a deleted one.
	TopicIDs map[string]uuid.UUID `json:"topicIds,omitempty"`
	// Orders holds the original assignments of the partitions that had lost their full replicas.
	Orders []Order  `json:"orders,omitempty"`
	MinISR []MinISR `json:"minIsr,omitempty"`

	// Ends holds the ends of the winners' logs, in the order of [CompareEnds]. A partition has one for each of its
	// elections, because a later one can return to any earlier log.
	Ends []LogEnd `json:"ends,omitempty"`
	// MayLackRewinds is set if group coordinators were elected after an end was marked as [LogEnd.Repaired].
	MayLackRewinds bool `json:"mayLackRewinds,omitempty"`
	// Elected is set once the winners have become the leaders.
	Elected bool `json:"elected,omitempty"`
	// Checked is set once all groups were compared with Ends. Groups then lists those that could not be rewound.
	Checked bool     `json:"checked,omitempty"`
	Groups  []string `json:"groups,omitempty"`
	// Hanging lists the partitions in which the last check has found a hanging transaction.
	Hanging []string `json:"hanging,omitempty"`
	// Unfenced lists the transactional IDs that the last check could not fence.
	Unfenced []string `json:"unfenced,omitempty"`
	// Unsearched lists the partitions that stayed without a leader when the transaction coordinators were elected. Their
	// old leaders can return with transactions that the coordinators have lost. Only the epochs are set.
	Unsearched []LogEnd `json:"unsearched,omitempty"`

	// Packed is set only in the stored form of a large note; see [Election.Pack].
	Packed *PackedTopics `json:"packed,omitempty"`

	// hasUnseen is set if the note has a topic that the snapshot lacks.
	hasUnseen bool
}

// Order is the order of a partition's replicas.
type Order struct {
	kafka.PartitionID
	Replicas []int32 `json:"replicas"`
}

// LogEnd is the offset from which new records replace the lost ones. These have a leader epoch of at most Epoch.
type LogEnd struct {
	kafka.PartitionID
	Offset int64 `json:"offset"`
	Epoch  int32 `json:"epoch"`
	// LastEpoch is the leader epoch of the winner's last record.
	LastEpoch int32 `json:"lastEpoch"`
	// Fork is set if the winner is known to have records that a previous leader has lacked. It is the offset from which
	// that leader may have written other records. Only a commit in LastEpoch proves that a group has not read those.
	Fork *int64 `json:"fork,omitempty"`
	// Repaired is set if an earlier run has left no group or transaction to repair.
	Repaired bool `json:"repaired,omitempty"`
}

// OpenEnds returns the ends that the groups and transactions have to be compared with. The others are omitted, because
// a commit without a leader epoch does not show that its group has since read new records.
func (e *Election) OpenEnds() []LogEnd {
	return lo.Filter(e.Ends, func(end LogEnd, _ int) bool { return !end.Repaired || e.MayLackRewinds })
}

// ForkOf returns the offset from which this election has given up records of another log, or false if it has not.
func (e LogEnd) ForkOf(log kafka.Log) (int64, bool) {
	common := max(min(e.Offset, log.EndOf(e.LastEpoch)), log.Start.Value)
	return common, common < log.EndOf(e.Epoch)
}

// CompareEnds orders ends by partition, and then from the earliest election to the latest.
func CompareEnds(a, b LogEnd) int {
	return cmp.Or(a.Compare(b.PartitionID), cmp.Compare(a.Epoch, b.Epoch))
}

// Contradicts reports whether a commit proves that its group has read other records than the winner has at the same
// offsets, from an unknown offset on. That happens if the winner was offline for as long as those records had a leader.
func (e LogEnd) Contradicts(offset int64, epoch int32) bool {
	return e.Fork == nil && 0 < offset && offset <= e.Offset && e.LastEpoch < epoch && epoch <= e.Epoch
}

// Limit returns the highest offset that a group may keep, given the leader epoch of its commit, or -1 if it has none.
func (e LogEnd) Limit(epoch int32) int64 {
	switch {
	case epoch > max(e.Epoch, -1): // the group has read records from after the election
		return math.MaxInt64
	case e.Fork != nil && (epoch < 0 || epoch != e.LastEpoch):
		return min(*e.Fork, e.Offset)
	}
	return e.Offset
}

// LogEnds groups ends by partition.
type LogEnds map[kafka.PartitionID][]LogEnd

// GroupEnds keeps the order of each partition's ends.
func GroupEnds(ends []LogEnd) LogEnds {
	return lo.GroupBy(ends, func(e LogEnd) kafka.PartitionID { return e.PartitionID })
}

// Limit returns the lowest [LogEnd.Limit] of a partition.
func (ends LogEnds) Limit(id kafka.PartitionID, epoch int32) int64 {
	limit := int64(math.MaxInt64)
	for _, end := range ends[id] {
		limit = min(limit, end.Limit(epoch))
	}
	return limit
}

// FirstLost returns the lowest offset that a partition may have lost, or false if it has no end.
func (ends LogEnds) FirstLost(id kafka.PartitionID) (int64, bool) {
	return ends.Limit(id, -1), len(ends[id]) > 0
}

// LoadElection returns the note, or nil if there is none. It fails if the note is damaged. It omits the topics that
// were deleted and created again.
func LoadElection(s *kafka.Snapshot) (*Election, error) {
	e := &Election{}
	if found, err := s.Observers.ReadNote(ElectionNote, e); !found || err != nil {
		return nil, err
	}
	isNew := func(topic string) bool {
		id, isRecorded := e.TopicIDs[topic]
		return isRecorded && s.Topic(topic) != nil && s.Topic(topic).ID != id
	}
	e.Orders = slices.DeleteFunc(e.Orders, func(o Order) bool { return isNew(o.Topic) })
	e.MinISR = slices.DeleteFunc(e.MinISR, func(m MinISR) bool { return isNew(m.Topic) })
	e.Ends = slices.DeleteFunc(e.Ends, func(end LogEnd) bool { return isNew(end.Topic) })
	isUnseen := func(topic string) bool { return s.Topic(topic) == nil }
	e.hasUnseen = slices.ContainsFunc(e.Orders, func(o Order) bool { return isUnseen(o.Topic) }) ||
		slices.ContainsFunc(e.MinISR, func(m MinISR) bool { return isUnseen(m.Topic) }) ||
		slices.ContainsFunc(e.Ends, func(end LogEnd) bool { return isUnseen(end.Topic) })
	e.unpack(s)
	return e, nil
}

// CheckVisible refuses to change a note with topics that may be hidden, and would be taken for deleted. e may be nil.
func (e *Election) CheckVisible(s *kafka.Snapshot) error {
	if e == nil || !e.hasUnseen {
		return nil
	}
	return s.CheckAllVisible()
}

// IsFinished reports whether no group or transaction is left to repair.
func (e *Election) IsFinished(s *kafka.Snapshot) bool {
	return e.Checked && len(e.Groups) == 0 && !e.HasTransactionsLeft(s)
}

// HasTransactionsLeft reports whether the last check has left work, or an unsearched partition has a leader again.
func (e *Election) HasTransactionsLeft(s *kafka.Snapshot) bool {
	hasReturned := func(end LogEnd) bool { return s.LeaderOf(end.PartitionID) != kafka.None }
	return len(e.Hanging)+len(e.Unfenced) > 0 || slices.ContainsFunc(e.Unsearched, hasReturned)
}

// StillUnlisted returns the observers that e has taken off the list, and that are not back on it. e may be nil.
func (e *Election) StillUnlisted(s *kafka.Snapshot) []int32 {
	return lo.Reject(lo.FromPtr(e).Unlisted, func(id int32, _ int) bool { return s.Listed(kafka.ClusterDefault, id) })
}

// Validate is called by [kafka.Observers.ReadNote]. Anybody with ALTER_CONFIGS on the cluster can write the note.
func (e *Election) Validate() error {
	for _, m := range e.MinISR {
		if m.Lowered < 1 || m.Original < m.Lowered {
			return fmt.Errorf("min.insync.replicas cannot have been lowered from %d to %d", m.Original, m.Lowered)
		}
	}
	for _, end := range e.Ends {
		if offset := end.Limit(-1); offset < 0 {
			return fmt.Errorf("%d is not an offset", offset)
		}
	}
	if e.Packed != nil {
		return e.Packed.validate()
	}
	return nil
}

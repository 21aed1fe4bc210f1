package state

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"sort"
	"time"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/recovery/export"
)

const (
	incidentNote = "incident"
	incidentKey  = kafka.NotePrefix + incidentNote + ".0"
)

// reportLifetime is how long a decided topic stays in the report at least. Only a later loss removes it.
const reportLifetime = 7 * 24 * time.Hour

// Incident is what applications have lost in the latest incidents, and what their owners have decided. It outlives the
// recovery, so that an owner who takes a week holds up neither protection nor the failback.
type Incident struct {
	// Number and Began identify the latest incident; see [Incident.Begin].
	Number int       `json:"number"`
	Began  time.Time `json:"began"`
	// Offline are the brokers that its elections have left behind.
	Offline []int32 `json:"offline,omitempty"`
	// Leaderless has the leader epochs of the partitions that needed a second election when it began.
	Leaderless Offsets `json:"leaderless,omitempty"`
	// AfterLoss is set if replicas may have lost records before the elections, so that even their disks prove nothing.
	AfterLoss bool `json:"afterLoss,omitempty"`

	// Topics has the application topics that are known to be affected, by topic ID, or by name if there is no ID.
	Topics map[string]History `json:"topics,omitempty"`
	// Exports have the segments of the tails, and the coordinators' records that decide their transactions.
	Exports Exports `json:"exports,omitempty"`
	// Coordinators identifies the exported segments of __transaction_state.
	Coordinators []string `json:"coordinators,omitempty"`
	// Streams has the application IDs of Kafka Streams that were seen.
	Streams []string `json:"streams,omitempty"`
}

// History has one topic's loss in each incident, the oldest first.
type History []*TopicLoss

// TopicLoss is what one topic has lost in one incident.
type TopicLoss struct {
	Topic   string `json:"topic"`
	TopicID string `json:"topicId"`
	// Incident and Since are the number and the beginning of the incident. The records were lost no later than that.
	Incident int       `json:"incident"`
	Since    time.Time `json:"since"`
	// Managed is [export.Kind.IsManaged]. Such a topic needs no decision.
	Managed bool `json:"managed,omitempty"`
	// AfterLoss is that of the incident. Even a partition without a trace of a loss may then have had one.
	AfterLoss bool `json:"afterLoss,omitempty"`

	// Tails are sorted by partition, epoch and offset.
	Tails       []Tail        `json:"tails,omitempty"`
	Unrecovered []Unrecovered `json:"unrecovered,omitempty"`
	// Gaps are the offset gaps in place of the lost records, and Reused the lost offsets that no known gap covers.
	Gaps   []Range `json:"gaps,omitempty"`
	Reused []Range `json:"reused,omitempty"`

	// Groups have committed the offset of a lost record. A consumer that has not committed leaves no trace.
	Groups []string `json:"groups,omitempty"`
	// LostCommits are the groups that have lost a commit for this topic.
	LostCommits []string `json:"lostCommits,omitempty"`
	// Repeating are the groups that have lost transactional commits, and so process records twice despite exactly-once.
	Repeating []string `json:"repeating,omitempty"`
	// Published has the offsets of records that should have been aborted, but that read_committed consumers can see.
	Published []Range `json:"published,omitempty"`
	// Unacknowledged is set when there is a finding that no replay can repair. The owner's next decision about the
	// topic clears it, and sets Acknowledged.
	Unacknowledged bool `json:"unacknowledged,omitempty"`
	Acknowledged   bool `json:"acknowledged,omitempty"`
}

// Range is some offsets of a partition.
type Range struct {
	Partition int32 `json:"partition"`
	kafka.OffsetRange
}

// Tail is the exported records of one partition and leader epoch.
type Tail struct {
	export.Tail
	// Segments identify the files that were read to count them; see [export.Segment.ID].
	Segments []string `json:"segments"`
	// Decision is empty until one has been carried out.
	Decision Decision `json:"decision,omitempty"`
	// Lost is the tail's part of the [Loss]. It is unknown until the records have been compared with a leader's.
	Lost kafka.Value[int64] `json:"lost"`
}

// Decision is what the owner of a topic has done with its lost records.
type Decision string

// The decisions. The last four occur only in a [Report].
const (
	Replayed      Decision = "replayed" // appended to their topic
	Copied        Decision = "copied"   // appended to a side topic
	Kept          Decision = "kept"     // left in the export
	Accepted      Decision = "accepted" // no export has the records, and the owner or the operator has given them up
	Undecided     Decision = "undecided"
	AwaitsSalvage Decision = "awaits-salvage" // nothing is exported yet
	Needless      Decision = "none"           // there is nothing to decide
)

// Unrecovered is the part of a loss that no export has.
type Unrecovered struct {
	Partition int32 `json:"partition"`
	// Epoch is the last leader epoch that the records can have.
	Epoch int32 `json:"epoch"`
	From  int64 `json:"from"`
	// Until is unknown if nothing tells how many records there were. There may have been none.
	Until  kafka.Value[int64] `json:"until"`
	Reason Reason             `json:"reason"`
	// Interrupted is set if it is the outcome of the transaction at From that is missing. The partition has lost no
	// offsets, and Epoch has no meaning. From is 0 if the offset of the transaction is unknown.
	Interrupted bool `json:"interrupted,omitempty"`
}

// Reason says why records are not exported.
type Reason string

// The reasons.
const (
	NotYetSalvaged Reason = "not-yet-salvaged" // occurs only in a [Report]
	Expired        Reason = "expired"          // retention, DeleteRecords or tiered storage has removed them
	WrittenOff     Reason = "written-off"
	NoEvidence     Reason = "no-evidence" // no replica is known to have kept the whole log
)

// LoadIncident returns the stored incident, which may be empty. If the note is damaged, it returns an empty incident
// and an error.
func LoadIncident(s *kafka.Snapshot) (*Incident, error) {
	incident := &Incident{}
	if _, err := s.Observers.ReadNote(incidentNote, incident); err != nil {
		return &Incident{}, err
	}
	return incident, nil
}

// note returns the value to store, or nil to delete the note.
func (in *Incident) note() any {
	if in.Number+len(in.Topics)+len(in.Exports)+len(in.Streams) == 0 {
		return nil
	}
	return in
}

func topicKey(name, id string) string {
	if id == (&kafka.Topic{}).EncodedID() {
		return name
	}
	return id
}

// Find returns the losses of a topic. id is in the form of [kafka.Topic.EncodedID].
func (in *Incident) Find(name, id string) History { return in.Topics[topicKey(name, id)] }

// Add returns the loss of a topic in the latest incident, and begins one if there is none.
func (in *Incident) Add(s *kafka.Snapshot, name, id string) *TopicLoss {
	history := in.Find(name, id)
	if n := len(history); n > 0 && history[n-1].Incident == in.Number {
		return history[n-1]
	}

	loss := &TopicLoss{Topic: name, TopicID: id, Incident: in.Number, Since: in.Began, AfterLoss: in.AfterLoss}
	if t := s.TopicOfFile(name, id); t != nil {
		loss.Managed = export.KindOf(t).IsManaged()
	}

	if in.Topics == nil {
		in.Topics = map[string]History{}
	}
	in.Topics[topicKey(name, id)] = append(history, loss)
	return loss
}

// Owner returns the loss that a record belongs to: the first one that covers it, or else that of the latest incident.
func (in *Incident) Owner(s *kafka.Snapshot, o export.Origin, epoch int32, offset int64) *TopicLoss {
	if loss := in.Find(o.Topic, o.TopicID).covering(o.Partition, epoch, offset); loss != nil {
		return loss
	}
	return in.Add(s, o.Topic, o.TopicID)
}

// FirstReused returns the lowest offset of a partition that the latest incident reuses, or [math.MaxInt64].
func (in *Incident) FirstReused(t *kafka.Topic, partition int32) int64 {
	first := int64(math.MaxInt64)
	for _, loss := range in.Find(t.Name, t.EncodedID()) {
		for _, r := range loss.Reused {
			if loss.Incident == in.Number && r.Partition == partition {
				first = min(first, r.From)
			}
		}
	}
	return first
}

// Sorted returns the losses by topic name, and those of one name from the oldest on.
func (in *Incident) Sorted() []*TopicLoss {
	losses := slices.Concat(lo.Values(in.Topics)...)
	slices.SortFunc(losses, func(a, b *TopicLoss) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Incident, b.Incident), cmp.Compare(a.TopicID, b.TopicID))
	})
	return losses
}

// Undecided returns the sorted names of the topics that wait for their owners.
func (in *Incident) Undecided() []string {
	names := lo.FilterMap(in.Sorted(), func(l *TopicLoss, _ int) (string, bool) { return l.Topic, l.IsUndecided() })
	return slices.Compact(names)
}

// KnownTails returns the tails of losses as [export.Evidence] takes them.
func KnownTails(losses ...*TopicLoss) map[string][]export.Tail {
	known := map[string][]export.Tail{}
	for _, loss := range losses {
		for _, tail := range loss.Tails {
			key := export.Origin{Topic: loss.Topic, TopicID: loss.TopicID, Partition: tail.Partition}.Key()
			known[key] = append(known[key], tail.Tail)
		}
	}
	return known
}

// Trim forgets the segments that no decision can need. The recovery must be over, so that no more records turn up.
func (in *Incident) Trim() {
	var needed []string
	uncertain := false
	for _, loss := range in.Sorted() {
		needed = append(needed, loss.Segments()...)
		uncertain = uncertain || slices.ContainsFunc(loss.Tails, Tail.mayNeedCoordinator)
	}

	if !uncertain {
		in.Coordinators = nil
	}
	if len(in.Topics) == 0 {
		*in = Incident{}
	}
	in.Offline = nil
	in.Leaderless = nil
	in.Exports.Forget(lo.Without(in.Exports.Segments(), slices.Concat(needed, in.Coordinators)...))
}

func (t Tail) mayNeedCoordinator() bool { return t.Uncertain > 0 || t.IsUndecided() }

// IsUndecided reports whether the records wait for the owner of their topic.
func (t Tail) IsUndecided() bool { return t.Decision == "" && t.Missing+t.Uncertain > 0 }

// IsUndecided reports whether the topic waits for its owner.
func (l *TopicLoss) IsUndecided() bool {
	return !l.Managed && (l.Unacknowledged || slices.ContainsFunc(l.Tails, Tail.IsUndecided))
}

// IsUnproven reports whether no lost record was found, and only the evidence that there is none is missing.
// An interrupted transaction is a finding, even without its records.
func (l *TopicLoss) IsUnproven() bool {
	lacksEvidence := func(u Unrecovered) bool { return u.Reason == NoEvidence && !u.Interrupted }
	return len(l.Tails)+len(l.Published) == 0 && len(l.Unrecovered) > 0 && lo.EveryBy(l.Unrecovered, lacksEvidence)
}

// Segments returns the segments of all tails.
func (l *TopicLoss) Segments() []string {
	return lo.Uniq(lo.FlatMap(l.Tails, func(t Tail, _ int) []string { return t.Segments }))
}

// covering returns the first loss that has cut a leader epoch at or before an offset, or nil. A loss that has exported
// such records comes before one that only may have had them.
func (h History) covering(partition, epoch int32, offset int64) *TopicLoss {
	for _, loss := range h {
		first, end := loss.tailsOf(partition)
		cuts := func(t Tail) bool { return !t.Interrupted && t.Epoch == epoch && t.From <= offset }
		if slices.ContainsFunc(loss.Tails[first:end], cuts) {
			return loss
		}
	}

	covers := func(u Unrecovered) bool {
		return !u.Interrupted && u.Partition == partition && epoch <= u.Epoch && u.From <= offset
	}
	loss, _ := lo.Find(h, func(l *TopicLoss) bool { return slices.ContainsFunc(l.Unrecovered, covers) })
	return loss
}

// Explains reports whether records of a leader epoch, from an offset on, belong to a loss that is on record.
func (h History) Explains(partition, epoch int32, from int64) bool {
	return h.covering(partition, epoch, from) != nil
}

// Update merges a new count of a partition's lost records into the loss. tails were counted in the given segments.
// decision is what was carried out on them, if anything.
//
// A stored tail is replaced if all its segments were read again, or if a new tail covers it. Its decision carries over
// if it still holds for the new count; see [Tail.settles].
func (l *TopicLoss) Update(partition int32, segments []string, tails []export.Tail, decision Decision) {
	first, end := l.tailsOf(partition)
	replaced, kept := lo.FilterReject(l.Tails[first:end], func(old Tail, _ int) bool {
		covered := slices.ContainsFunc(tails, func(t export.Tail) bool { return t.Covers(old.Tail) })
		return covered || lo.Every(segments, old.Segments)
	})

	for _, counted := range tails {
		if slices.ContainsFunc(kept, func(old Tail) bool { return old.Covers(counted) }) {
			continue
		}

		lost, mayBeMore := countLost(counted, replaced)
		if mayBeMore {
			l.AddUnrecovered(Unrecovered{
				Partition:   partition,
				Epoch:       counted.Epoch,
				From:        counted.From,
				Reason:      NoEvidence,
				Interrupted: counted.Interrupted,
			})
		}
		wasReported := slices.ContainsFunc(replaced, func(old Tail) bool { return old.Ambiguous && old.Covers(counted) })
		l.Unacknowledged = l.Unacknowledged || counted.Ambiguous && !wasReported

		tail := Tail{Tail: counted, Segments: segments, Lost: lost}
		if counted.Missing+counted.Uncertain == 0 {
			tail.Decision = decision
		}
		for _, old := range replaced {
			stands := tail.Decision == "" || old.Decision == Replayed
			if stands && old.settles(counted) {
				tail.Decision = old.Decision
			}
		}
		kept = append(kept, tail)

		// Records that had expired on one replica may have turned up on another. They are no longer unrecovered.
		l.Unrecovered = lo.FilterMap(l.Unrecovered, func(u Unrecovered, _ int) (Unrecovered, bool) {
			reachesEnd := u.Until.Known && u.Until.Value <= counted.Until
			if u.Partition != partition || counted.Epoch > u.Epoch || !reachesEnd {
				return u, true
			}

			u.Until.Value = min(u.Until.Value, counted.From)
			return u, u.From < u.Until.Value
		})
	}

	slices.SortFunc(kept, func(a, b Tail) int {
		return cmp.Or(cmp.Compare(a.Epoch, b.Epoch), cmp.Compare(a.From, b.From))
	})
	l.Tails = slices.Replace(l.Tails, first, end, kept...)
}

// countLost returns [Tail.Lost] for a new count. A replay makes records present, and a later incident can make them
// missing again. So after the first comparison, the loss grows only by records that are both new and missing.
//
// mayBeMore is set if the counts do not tell a producer's retry of new records from a killed replay of the old ones.
func countLost(counted export.Tail, replaced []Tail) (lost kafka.Value[int64], mayBeMore bool) {
	old, wasCounted := lo.Find(replaced, func(t Tail) bool { return t.Lost.Known && counted.Covers(t.Tail) })
	if counted.Uncompared {
		return old.Lost, false
	}
	if !wasCounted {
		// A tail shrinks when an open transaction turns out not to be lost. Its replayed records were lost all the same.
		wider, _ := lo.Find(replaced, func(t Tail) bool { return t.Covers(counted) })
		return kafka.Known(max(counted.Missing, min(wider.Lost.Value, counted.Missing+counted.Present))), false
	}

	newlyMissing := counted.Missing - old.Missing
	newlyFound := newlyMissing + counted.Present - old.Present
	mayBeMore = newlyFound > 0 && counted.Present > old.Present && old.Missing+old.Uncertain > 0
	return kafka.Known(old.Lost.Value + max(0, min(newlyMissing, newlyFound))), mayBeMore
}

// tailsOf returns the indexes [first, end) of a partition's tails.
func (l *TopicLoss) tailsOf(partition int32) (first, end int) {
	first = sort.Search(len(l.Tails), func(i int) bool { return l.Tails[i].Partition >= partition })
	end = sort.Search(len(l.Tails), func(i int) bool { return l.Tails[i].Partition > partition })
	return first, end
}

// settles reports whether the decision about a tail also holds for a new count of its records.
func (t Tail) settles(counted export.Tail) bool {
	switch {
	case !t.Covers(counted):
		return false
	case t.Decision == Replayed:
		return counted.Missing == 0 // another failover can lose the replayed records
	case t.Decision == Copied:
		return maps.Equal(t.Verdicts, counted.Verdicts)
	}
	return true
}

// Keep decides that the undecided records of the selected tails stay in their exports.
func (l *TopicLoss) Keep(selects func(Tail) bool) {
	for i, tail := range l.Tails {
		if tail.IsUndecided() && selects(tail) {
			l.Tails[i].Decision = Kept
		}
	}
}

// AddUnrecovered records offsets that no export has. If they have expired, the owner must acknowledge that.
func (l *TopicLoss) AddUnrecovered(u Unrecovered) {
	same := func(old Unrecovered) bool {
		return old.Partition == u.Partition && old.From == u.From && old.Interrupted == u.Interrupted
	}
	isExplained := func(old Unrecovered) bool { return same(old) && (old.Reason != NoEvidence || u.Reason == NoEvidence) }
	if slices.ContainsFunc(l.Unrecovered, isExplained) {
		return
	}

	l.Unrecovered = append(l.Unrecovered, u)
	l.Unacknowledged = l.Unacknowledged || u.Reason == Expired
}

// AddPublished records aborted records that have become visible.
func (l *TopicLoss) AddPublished(r Range) {
	if !slices.Contains(l.Published, r) {
		l.Published = append(l.Published, r)
		l.Unacknowledged = true
	}
}

// HasRecordAt reports whether an export has the given offset of a partition.
func (h History) HasRecordAt(partition int32, offset int64) bool {
	has := func(t Tail) bool { return t.Partition == partition && t.From <= offset && offset < t.Until }
	return slices.ContainsFunc(h, func(l *TopicLoss) bool { return slices.ContainsFunc(l.Tails, has) })
}

// HasTail reports whether a selected tail has the record with the given partition, leader epoch and offset.
func (l *TopicLoss) HasTail(partition, epoch int32, offset int64, selects func(Tail) bool) bool {
	first, end := l.tailsOf(partition)
	return slices.ContainsFunc(l.Tails[first:end], func(t Tail) bool {
		return t.Epoch == epoch && t.From <= offset && offset < t.Until && selects(t)
	})
}

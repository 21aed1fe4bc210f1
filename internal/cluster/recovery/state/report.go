package state

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/recovery/export"
	"observer-patch/internal/cluster/recovery/txn"
)

// Report is the incident report. Its JSON encoding is the output of 'salvage report -o json'.
type Report struct {
	Cluster string `json:"cluster"`
	Phase   Phase  `json:"phase"`
	// Incident is the number of the latest incident, and Loss the sum of its rows. Loss is not exact while a transaction
	// coordinator has lost records that no salvage has read, because they can affect any topic.
	Incident int  `json:"incident"`
	Loss     Loss `json:"loss"`
	// Topics has a row for each incident and application topic that has lost records or may have. The rows are sorted by
	// incident, the latest first, and then by name.
	Topics []TopicReport `json:"topics"`
}

// TopicReport is the loss of one topic, with its totals and what its owner must do.
type TopicReport struct {
	TopicLoss
	Kind    export.Kind `json:"kind"`
	Tiered  bool        `json:"tiered"`
	Deleted bool        `json:"deleted,omitempty"`
	// Loss is the sum of Partitions, which has those that have lost records or may have.
	Loss       Loss              `json:"loss"`
	Partitions []PartitionReport `json:"partitions"`
	// Oldest and Newest are the timestamps of the exported records.
	Oldest time.Time `json:"oldest,omitzero"`
	Newest time.Time `json:"newest,omitzero"`
	// Locations are the exports, as HOST:DIRECTORY.
	Locations []string `json:"locations,omitempty"`
	Decision  Decision `json:"decision"`
	Actions   []Action `json:"actions"`
}

// PartitionReport is the loss of one partition in one incident.
type PartitionReport struct {
	Partition int32 `json:"partition"`
	Loss      Loss  `json:"loss"`
	// ResumeFrom is the offset to which a reader that stores its own offsets must go back, if it is beyond it. It is null
	// if an offset gap makes that unnecessary.
	ResumeFrom kafka.Value[int64] `json:"resumeFrom"`
}

// Action is something that only the owner of an application can do.
type Action struct {
	Kind     ActionKind `json:"kind"`
	Subjects []string   `json:"subjects,omitempty"`
}

// ActionKind says what to do.
type ActionKind string

// The kinds of action. The comments name their subjects, where a report has any.
const (
	Decide            ActionKind = "decide"
	ResetStreams      ActionKind = "reset-streams" // application IDs
	RestartConnect    ActionKind = "restart-connect"
	CheckSchemas      ActionKind = "check-schemas"
	RestartCaches     ActionKind = "restart-caches"
	CheckCommits      ActionKind = "check-commits"      // groups
	ReconcileReaders  ActionKind = "reconcile-readers"  // groups
	CheckTransactions ActionKind = "check-transactions" // groups that process records twice
	CheckPublished    ActionKind = "check-published"
	RewindReaders     ActionKind = "rewind-readers"
	Resend            ActionKind = "resend"
	CheckTiered       ActionKind = "check-tiered"
)

// restarts has the action for each kind of topic whose readers keep its content in memory, lost records included.
var restarts = map[export.Kind]ActionKind{
	export.Connect:   RestartConnect,
	export.Schemas:   CheckSchemas,
	export.Compacted: RestartCaches,
}

// NewReport reads the report from the notes in a snapshot. It fails if one of them is damaged.
func NewReport(s *kafka.Snapshot) (*Report, error) {
	open, err := Load(s)
	if err != nil {
		return nil, err
	}

	incident, err := LoadIncident(s)
	if err != nil {
		return nil, err
	}

	settled, err := LoadSettled(s)
	if err != nil {
		return nil, err
	}

	return incident.Report(s, open, settled)
}

// Report describes the incidents, including what no salvage has recorded yet. open is the open recovery, or nil.
func (in *Incident) Report(s *kafka.Snapshot, open *State, settled Settled) (*Report, error) {
	report := &Report{Cluster: s.ClusterID, Phase: Finished, Loss: Loss{Certainty: Exactly}, Topics: []TopicReport{}}
	found := Sightings(s, settled)
	unexported := lo.KeyBy(found, func(seen Sighting) string { return seen.Topic })
	switch {
	case open != nil:
		report.Phase = open.Phase
	case len(found) > 0:
		report.Phase = Waiting
	case len(in.Undecided()) > 0:
		report.Phase = Deciding
	}

	all, err := clone(in)
	if err != nil {
		return nil, err
	}
	open = cmp.Or(open, &State{})
	all.account(s, open, settled, NotYetSalvaged)
	if unexplained := slices.DeleteFunc(found, open.Explains); len(unexplained) > 0 {
		all.AddUnexplained(s, open, settled, unexplained, NotYetSalvaged)
	}
	report.Incident = all.Number
	if lo.HasKey(unexported, txn.StateTopic) { // these records can name a lost commit in any topic
		report.Loss.Certainty = Unknown
	}

	locations := in.Exports.Locations()
	for _, loss := range all.Sorted() {
		history := all.Find(loss.Topic, loss.TopicID)
		isLatest := len(history) > 0 && loss == history[len(history)-1]
		hasUnexported := isLatest && lo.HasKey(unexported, loss.Topic)
		row := newRow(s, loss, open, hasUnexported)
		places := lo.Map(loss.Segments(), func(id string, _ int) string { return locations[id] })
		row.Locations = lo.Without(lo.Uniq(places), "")
		row.Actions = row.actions(in.Streams)
		report.Topics = append(report.Topics, row)
		if row.Incident == report.Incident {
			report.Loss = report.Loss.Plus(row.Loss)
		}
	}
	slices.SortStableFunc(report.Topics, func(a, b TopicReport) int { return cmp.Compare(b.Incident, a.Incident) })
	return report, nil
}

// partitions returns the loss of each partition.
func (l *TopicLoss) partitions(open *State) []PartitionReport {
	losses := map[int32]Loss{}
	add := func(partition int32, loss Loss) {
		losses[partition] = cmp.Or(losses[partition], Loss{Certainty: Exactly}).Plus(loss)
	}
	resume := map[int32]kafka.Value[int64]{}
	lower := func(partition int32, offset int64) {
		if !resume[partition].Known || offset < resume[partition].Value {
			resume[partition] = kafka.Known(offset)
		}
	}

	for _, t := range l.Tails {
		add(t.Partition, Loss{Certainty: Exactly, Records: t.Lost.Value})
		if !t.Lost.Known || t.Uncertain > 0 || t.Ambiguous {
			add(t.Partition, Loss{Certainty: Unknown})
		}
	}
	for _, r := range l.Reused {
		add(r.Partition, Loss{Certainty: Exactly})
		lower(r.Partition, r.From)
	}
	for _, u := range l.Unrecovered {
		add(u.Partition, Loss{Certainty: Unknown})
		if u.Interrupted {
			continue
		}

		// A salvage compares a gap with the lost offsets. For records that are gone, that never happens.
		inGap := open.TruncationOffsets[l.Topic][u.Partition] <= u.From && u.From < open.Gaps.Ends[l.Topic][u.Partition]
		if u.Reason != NotYetSalvaged || !inGap {
			lower(u.Partition, u.From)
		}
	}

	return lo.Map(slices.Sorted(maps.Keys(losses)), func(partition int32, _ int) PartitionReport {
		return PartitionReport{Partition: partition, Loss: losses[partition], ResumeFrom: resume[partition]}
	})
}

// UnknownTail returns an open-ended range of lost offsets that begins at the partition's truncation offset. truncated
// is false if the partition has no truncation offset.
func (state *State) UnknownTail(id kafka.PartitionID, reason Reason) (u Unrecovered, truncated bool) {
	truncatedAt, truncated := state.TruncationOffsets.Get(id)
	epoch, _ := state.Epochs.Get(id)
	return Unrecovered{Partition: id.Partition, Epoch: int32(epoch), From: truncatedAt, Reason: reason}, truncated
}

func newRow(s *kafka.Snapshot, loss *TopicLoss, open *State, hasUnexported bool) TopicReport {
	row := TopicReport{TopicLoss: *loss, Decision: Needless, Loss: Loss{Certainty: Exactly}}
	row.Groups = slices.Sorted(slices.Values(loss.Groups))

	topic := s.TopicOfFile(loss.Topic, loss.TopicID)
	row.Deleted = topic == nil
	topic = cmp.Or(topic, &kafka.Topic{Name: loss.Topic})
	row.Kind = export.KindOf(topic)
	row.Tiered = topic.Tiered

	if loss.AfterLoss {
		row.Loss.Certainty = Unknown
	}
	row.Partitions = loss.partitions(open)
	for _, p := range row.Partitions {
		row.Loss = row.Loss.Plus(p.Loss)
	}

	for _, tail := range loss.Tails {
		isOlder := row.Oldest.IsZero() || tail.Oldest.Before(row.Oldest)
		if isOlder && !tail.Oldest.IsZero() {
			row.Oldest = tail.Oldest
		}
		if tail.Newest.After(row.Newest) {
			row.Newest = tail.Newest
		}
		row.Decision = cmp.Or(tail.Decision, row.Decision)
	}

	has := func(reason Reason) bool {
		return slices.ContainsFunc(loss.Unrecovered, func(u Unrecovered) bool { return u.Reason == reason })
	}
	switch {
	case loss.IsUndecided():
		row.Decision = Undecided
	case row.Decision != Needless || loss.Managed:
	case has(NotYetSalvaged) || hasUnexported:
		row.Decision = AwaitsSalvage
	case has(WrittenOff) || loss.Acknowledged:
		row.Decision = Accepted
	}
	return row
}

// actions derives what the owner must do. Partitions lose their tails independently, so an application that spans
// several of them can be torn even if every record is replayed.
func (row TopicReport) actions(streams []string) []Action {
	actions := []Action{}
	add := func(applies bool, kind ActionKind, subjects ...string) {
		if applies {
			actions = append(actions, Action{Kind: kind, Subjects: slices.Sorted(slices.Values(subjects))})
		}
	}

	applications := lo.Intersect(streams, lo.Union(row.Groups, row.Repeating))
	if owner := streamsOwner(row.Topic, streams); row.Kind == export.Streams && owner != "" {
		applications = lo.Union(applications, []string{owner})
	}
	readers := lo.Without(row.Groups, streams...)
	repeating := lo.Without(row.Repeating, streams...)
	torn := slices.ContainsFunc(row.Tails, func(t Tail) bool { return t.Transactional || t.Uncertain > 0 || t.Ambiguous })
	torn = torn || slices.ContainsFunc(row.Unrecovered, func(u Unrecovered) bool { return u.Interrupted })
	gone := slices.ContainsFunc(row.Unrecovered, func(u Unrecovered) bool { return u.Reason != NotYetSalvaged })
	derived := row.Kind == export.Streams
	lostCommits := lo.Without(row.LostCommits, streams...)
	reusesOffsets := slices.ContainsFunc(row.Partitions, func(p PartitionReport) bool { return p.ResumeFrom.Known })

	add(row.Decision == Undecided, Decide)
	add(derived || len(applications) > 0, ResetStreams, applications...)
	add(restarts[row.Kind] != "" && len(row.Partitions) > 0, restarts[row.Kind])
	add(len(lostCommits) > 0, CheckCommits, lostCommits...)
	add(len(readers) > 0, ReconcileReaders, readers...)
	add(torn && !derived || len(repeating) > 0, CheckTransactions, repeating...)
	add(len(row.Published) > 0, CheckPublished)
	add(reusesOffsets && !row.Managed, RewindReaders)
	add(gone && !row.Managed, Resend)
	add(row.Tiered, CheckTiered)
	return actions
}

// streamsOwner returns the application that an internal topic of Kafka Streams belongs to: the longest group ID that
// prefixes the topic's name. It returns "" if no group matches.
func streamsOwner(topic string, groups []string) (owner string) {
	for _, group := range groups {
		if strings.HasPrefix(topic, group+"-") && len(group) > len(owner) {
			owner = group
		}
	}
	return owner
}

// StreamsApplications returns those of the groups that have internal topics of Kafka Streams, sorted.
func StreamsApplications(s *kafka.Snapshot, groups []string) []string {
	applications := map[string]bool{}
	for i, t := range s.Topics {
		if export.KindOf(&s.Topics[i]) == export.Streams {
			applications[streamsOwner(t.Name, groups)] = true
		}
	}

	delete(applications, "")
	return slices.Sorted(maps.Keys(applications))
}

// ApplicationsAtRisk returns what owners must do if the topics lose records, before anything is known about the loss.
// The subjects are topics, except for the Streams applications that are among the groups.
func ApplicationsAtRisk(s *kafka.Snapshot, topics, groups []string) []Action {
	subjects := map[ActionKind][]string{}
	for _, name := range topics {
		t := s.Topic(name)
		if t == nil {
			continue
		}

		if export.KindOf(t) == export.Streams {
			subjects[ResetStreams] = append(subjects[ResetStreams], cmp.Or(streamsOwner(name, groups), name))
		}
		if kind, found := restarts[export.KindOf(t)]; found {
			subjects[kind] = append(subjects[kind], name)
		}
		if t.Tiered {
			subjects[CheckTiered] = append(subjects[CheckTiered], name)
		}
	}

	var actions []Action
	for _, kind := range slices.Sorted(maps.Keys(subjects)) {
		actions = append(actions, Action{Kind: kind, Subjects: slices.Sorted(slices.Values(lo.Uniq(subjects[kind])))})
	}
	return actions
}

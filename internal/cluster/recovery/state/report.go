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
)

// Report is the incident report. Its JSON encoding is the output of 'salvage report -o json'.
type Report struct {
	Cluster string `json:"cluster"`
	Phase   Phase  `json:"phase"`
	// Topics has a row for each application topic that has lost records or may have, sorted by name.
	Topics []TopicReport `json:"topics"`
}

// TopicReport is the loss of one topic, with its totals and what its owner must do.
type TopicReport struct {
	TopicLoss
	Kind    export.Kind `json:"kind"`
	Tiered  bool        `json:"tiered"`
	Deleted bool        `json:"deleted,omitempty"`
	// Exported counts the distinct lost records in the exports. Missing counts the ones that are neither in the topic nor
	// in a side topic.
	Exported int64 `json:"exported"`
	Missing  int64 `json:"missing"`
	// Oldest and Newest are the timestamps of the exported records.
	Oldest time.Time `json:"oldest,omitzero"`
	Newest time.Time `json:"newest,omitzero"`
	// Locations are the exports, as HOST:DIRECTORY.
	Locations []string `json:"locations,omitempty"`
	Decision  Decision `json:"decision"`
	Actions   []Action `json:"actions"`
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
	CheckConnectors   ActionKind = "check-connectors"
	ReconcileReaders  ActionKind = "reconcile-readers"  // groups
	CheckTransactions ActionKind = "check-transactions" // groups that process records twice
	CheckPublished    ActionKind = "check-published"
	RewindReaders     ActionKind = "rewind-readers"
	Resend            ActionKind = "resend"
	CheckTiered       ActionKind = "check-tiered"
)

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

	if open == nil {
		open = unrecorded(s, settled)
	}
	return incident.Report(s, open), nil
}

// unrecorded derives a state from saved files and diverged replicas, for a loss that no command has recorded yet. It
// returns nil if there is no such loss.
func unrecorded(s *kafka.Snapshot, settled Settled) *State {
	open := &State{Phase: Waiting}
	for broker, files := range unsettled(s, settled) {
		for _, f := range files {
			open.Brokers = append(open.Brokers, broker)
			open.TruncationOffsets.Lower(f.PartitionID, f.From)
			open.Epochs.Raise(f.PartitionID, int64(f.Epoch))
		}
	}

	for t, p := range s.Partitions() {
		for _, log := range p.Logs {
			if log.Diverged {
				open.Brokers = append(open.Brokers, log.Broker)
				open.TruncationOffsets.Lower(kafka.PartitionID{Topic: t.Name, Partition: p.ID}, log.Common.Value)
			}
		}
	}

	if len(open.Brokers) == 0 {
		return nil
	}
	open.Brokers = lo.Uniq(open.Brokers)
	return open
}

// Report describes the incident. open is the open recovery, or nil.
func (in *Incident) Report(s *kafka.Snapshot, open *State) *Report {
	report := &Report{Cluster: s.ClusterID, Phase: Finished, Topics: []TopicReport{}}
	losses := in
	switch {
	case open != nil:
		report.Phase = open.Phase
		losses = in.withUnsalvaged(s, open)
	case len(in.Undecided()) > 0:
		report.Phase = Deciding
	}

	locations := in.Exports.Locations()
	for _, loss := range losses.Sorted() {
		row := newRow(s, loss)
		row.Locations = lo.Compact(lo.UniqMap(loss.Segments(), func(id string, _ int) string { return locations[id] }))
		row.Actions = row.actions(in.Streams)
		report.Topics = append(report.Topics, row)
	}
	return report
}

// withUnsalvaged returns a copy that also has the partitions whose former replicas have not shown their records yet.
func (in *Incident) withUnsalvaged(s *kafka.Snapshot, open *State) *Incident {
	all := &Incident{Topics: lo.MapValues(in.Topics, func(l *TopicLoss, _ string) *TopicLoss { return new(*l) })}

	for t, p := range s.Partitions() {
		unknown, truncated := open.UnknownTail(kafka.PartitionID{Topic: t.Name, Partition: p.ID}, NotYetSalvaged)
		if truncated && lo.Some(p.Replicas, open.Brokers) && !export.IsInternal(t.Name) {
			loss := all.Add(t.Name, t.EncodedID(), open.Began)
			loss.Unrecovered = append(slices.Clip(loss.Unrecovered), loss.BeyondTails(unknown))
		}
	}
	return all
}

// BeyondTails moves the beginning of unrecovered offsets past the exported records.
func (l *TopicLoss) BeyondTails(u Unrecovered) Unrecovered {
	for _, tail := range l.Tails {
		if tail.Partition == u.Partition && tail.From <= u.From && tail.Epoch <= u.Epoch {
			u.From = max(u.From, tail.Until)
		}
	}
	return u
}

// UnknownTail returns an open-ended range of lost offsets that begins at the partition's truncation offset. truncated
// is false if the partition has no truncation offset.
func (state *State) UnknownTail(id kafka.PartitionID, reason Reason) (u Unrecovered, truncated bool) {
	truncatedAt, truncated := state.TruncationOffsets.Get(id)
	epoch, _ := state.Epochs.Get(id)
	return Unrecovered{Partition: id.Partition, Epoch: int32(epoch), From: truncatedAt, Reason: reason}, truncated
}

func newRow(s *kafka.Snapshot, loss *TopicLoss) TopicReport {
	row := TopicReport{TopicLoss: *loss, Decision: Needless}
	row.Groups = slices.Sorted(slices.Values(loss.Groups))

	topic := s.TopicOfFile(loss.Topic, loss.TopicID)
	row.Deleted = topic == nil
	topic = cmp.Or(topic, &kafka.Topic{Name: loss.Topic})
	row.Kind = export.KindOf(topic)
	row.Tiered = topic.Tiered

	for _, tail := range loss.Tails {
		row.Exported += tail.Records
		if tail.Decision != Copied {
			row.Missing += tail.Missing
		}

		row.Oldest = lo.Earliest(lo.Compact([]time.Time{row.Oldest, tail.Oldest})...)
		row.Newest = lo.Latest(row.Newest, tail.Newest)
		row.Decision = cmp.Or(tail.Decision, row.Decision)
	}

	isUnsalvaged := slices.ContainsFunc(loss.Unrecovered, func(u Unrecovered) bool { return u.Reason == NotYetSalvaged })
	if loss.IsUndecided() {
		row.Decision = Undecided
	} else if isUnsalvaged && row.Decision == Needless {
		row.Decision = AfterSalvage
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
	torn := slices.ContainsFunc(row.Tails, func(t Tail) bool { return t.Transactional || t.Uncertain > 0 })
	gone := slices.ContainsFunc(row.Unrecovered, func(u Unrecovered) bool { return u.Reason != NotYetSalvaged })
	derived := row.Kind == export.Streams

	add(row.Decision == Undecided, Decide)
	add(derived || len(applications) > 0, ResetStreams, applications...)
	add(row.Kind == export.Connect, CheckConnectors)
	add(len(readers) > 0, ReconcileReaders, readers...)
	add(torn && !derived || len(repeating) > 0, CheckTransactions, repeating...)
	add(len(row.Published) > 0, CheckPublished)
	add(len(row.Reused) > 0 || gone, RewindReaders) // records that are gone were never compared with a gap
	add(gone && !derived, Resend)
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
		if export.KindOf(t) == export.Connect {
			subjects[CheckConnectors] = append(subjects[CheckConnectors], name)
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

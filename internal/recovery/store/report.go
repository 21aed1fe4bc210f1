package store

import (
	"cmp"
	"slices"
	"time"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/txn"
	"observer-patch/internal/recovery/export"
	"observer-patch/internal/recovery/state"
	"observer-patch/internal/textutil"
)

const reportNote = "report"

// Findings is the part of a [Report] that is stored as a note in the cluster's dynamic configuration. It describes the
// latest recovery, and remains until the next one begins. It is informational, and no plan depends on it.
type Findings struct {
	// Began is zero if the cluster has had no recovery.
	Began time.Time `json:"began,omitzero"`
	// Exports lists the directories of exported records. Each salvage copies the earlier exports into its own directory,
	// so there is only one entry unless an earlier export could not be read.
	Exports []ExportSummary `json:"exports,omitempty"`
	// Partial is set if the note was damaged or deleted during the recovery.
	Partial bool `json:"partial,omitempty"`
	// WrittenOff is set if an operator has declared records or brokers permanently lost.
	WrittenOff bool `json:"writtenOff,omitempty"`
	// HoldExpired is set if clients were admitted before a failover had repaired their transactions and groups.
	HoldExpired bool `json:"holdExpired,omitempty"`
	// SkippedGroups lists the groups that the operator has exempted from a rewind.
	SkippedGroups []string `json:"skippedGroups,omitempty"`
	// Replayed maps groups to the number of old records that they receive in partitions in which they had no commit.
	Replayed map[string]int64 `json:"replayedRecords,omitempty"`
	// InDoubt lists the transactions that may have been aborted although their producers had committed them.
	InDoubt []txn.Transaction `json:"inDoubt,omitempty"`
	// Published lists the transactions that became visible although they should have been aborted.
	Published []txn.Published `json:"published,omitempty"`
	// LostCommits lists the consumer groups whose offset commits are among the exported records.
	LostCommits []string `json:"lostCommits,omitempty"`

	// Resume is copied from the [state.State] when the recovery closes.
	Resume state.Offsets `json:"resumeOffsets,omitempty"`
}

// ExportSummary describes all records in an export directory.
type ExportSummary struct {
	Host       string           `json:"host"`
	Dir        string           `json:"dir"`
	Partitions []export.Summary `json:"partitions,omitempty"`
}

// LoadFindings returns the stored findings. If the note is damaged, it returns empty findings and an error.
func LoadFindings(s *kafka.Snapshot) (*Findings, error) {
	findings := &Findings{}
	if _, err := s.Observers.ReadNote(reportNote, findings); err != nil {
		return &Findings{}, err
	}
	return findings, nil
}

// newFindings returns the findings with which the given recovery begins.
//
// If the state has an Owner, a run has already stored it, together with findings for this recovery. New findings are
// then needed only because the stored findings were lost, so the result is marked as Partial.
func newFindings(open *state.State) *Findings {
	return &Findings{Began: open.Began, Partial: open.Owner != ""}
}

// SetExport stores the given partition summaries for the last of the given export directories. It deletes the summary
// of any directory that is not in the given list.
func (f *Findings) SetExport(exports state.Exports, partitions []export.Summary) {
	latest, earlier := exports[len(exports)-1], exports[:len(exports)-1]
	f.Exports = slices.DeleteFunc(f.Exports, func(old ExportSummary) bool {
		isSame := func(e state.Export) bool { return e.Host == old.Host && e.Dir == old.Dir }
		return isSame(latest) || !slices.ContainsFunc(earlier, isSame)
	})
	f.Exports = append(f.Exports, ExportSummary{Host: latest.Host, Dir: latest.Dir, Partitions: partitions})
}

// with returns a copy of the findings, with Resume taken from the state.
func (f *Findings) with(open *state.State) *Findings {
	all := *f
	all.Resume = lo.PickBy(open.Resume, func(topic string, _ map[int32]int64) bool {
		return !textutil.IsInternal(topic) && !state.IsUnseen(topic)
	})
	return &all
}

// Report describes the latest recovery. Its JSON encoding is the output of 'salvage report -o json'.
type Report struct {
	Cluster string      `json:"cluster"`
	Phase   state.Phase `json:"phase"`
	Findings
	// Awaited lists the brokers that may hold lost records, and cannot be compared with the leaders yet.
	Awaited []int32 `json:"awaited,omitempty"`
	// Unexported lists the lost records that wait for a salvage.
	Unexported []state.Unexported `json:"unexported,omitempty"`
	// Uncounted lists the export directories whose records are missing from this report. The next salvage counts them.
	Uncounted []string `json:"uncounted,omitempty"`
	// Applications lists what application owners must do if their topics have lost records.
	Applications []Action `json:"applications,omitempty"`
}

// NewReport combines the notes in a snapshot with the state of its replicas. It fails if a note is damaged.
func NewReport(s *kafka.Snapshot) (*Report, error) {
	open, stateErr := state.Load(s)
	findings, findingsErr := LoadFindings(s)
	settled, settledErr := state.LoadSettled(s)
	if err := cmp.Or(stateErr, findingsErr, settledErr); err != nil {
		return nil, err
	}

	switch {
	case open != nil && !open.Began.Equal(findings.Began): // the findings are not from this recovery
		findings = newFindings(open)
	case open != nil:
	case len(state.Diverged(s))+len(state.Unsettled(s, settled)) > 0:
		open = &state.State{Phase: state.Waiting, Resume: findings.Resume}
	default:
		open = &state.State{Phase: state.Finished, Resume: findings.Resume}
	}
	open.UpdateResumeOffsets(s, settled)
	return findings.Report(s, open, settled), nil
}

// Report combines the findings with the recovery's state and the current state of the replicas.
func (f *Findings) Report(s *kafka.Snapshot, open *state.State, settled state.Settled) *Report {
	report := &Report{
		Cluster:    s.ClusterID,
		Phase:      open.Phase,
		Findings:   *f.with(open),
		Awaited:    open.Awaited(s),
		Unexported: state.FindUnexported(s, settled),
		Uncounted:  lo.Uniq(lo.Map(open.Exports, func(e state.Export, _ int) string { return e.Host + ":" + e.Dir })),
	}
	affected := lo.Union(f.ExportedTopics(), lo.Keys(open.Resume), lo.Keys(open.TruncationOffsets))
	report.Applications = ApplicationsAtRisk(s, affected, nil)
	return report
}

// ExportedTopics returns the topics that have records in an export.
func (f *Findings) ExportedTopics() []string {
	var topics []string
	for _, e := range f.Exports {
		for _, p := range e.Partitions {
			topics = append(topics, p.Topic)
		}
	}
	return lo.Uniq(topics)
}

// Validate is called by [kafka.Observers.ReadNote]. Any text is a legal group ID, so groups are not checked.
func (f *Findings) Validate() error {
	v := &state.Validator{}
	for _, e := range f.Exports {
		v.Exports(state.Exports{{Host: e.Host, Dir: e.Dir}})
		for _, p := range e.Partitions {
			v.Partition(p.PartitionID, p.From, p.Until, p.Until-p.From, p.Records, p.Aborted, p.Open)
		}
	}
	for _, t := range f.InDoubt {
		v.Partition(t.PartitionID, t.FirstOffset)
	}
	for _, t := range f.Published {
		v.Partition(t.PartitionID, t.FirstOffset, t.MarkerOffset)
	}
	for id, offset := range f.Resume.All() {
		v.Partition(id, offset)
	}
	return v.Err
}

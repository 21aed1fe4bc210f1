package state_test

import (
	"cmp"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/recovery/export"
	"observer-patch/internal/cluster/recovery/state"
)

func TestADecisionAfterAnotherExport(t *testing.T) {
	lateCommit := missing(100, 105)
	lateCommit.Verdicts = map[int64]export.Outcome{104: export.Committed}
	tests := []struct {
		name                     string
		before, carriedOut, want state.Decision
		counted                  export.Tail
	}{
		{name: "the same records on another broker", before: state.Kept, counted: missing(100, 105), want: state.Kept},
		{name: "fewer records", before: state.Kept, counted: missing(100, 103), want: state.Kept},
		{name: "more records need a new decision", before: state.Kept, counted: missing(100, 106)},
		{name: "a replay stands", before: state.Replayed, counted: present(100, 105), want: state.Replayed},
		{name: "replayed records are lost again", before: state.Replayed, counted: missing(100, 105)},
		{name: "a copy stands", before: state.Copied, counted: missing(100, 105), want: state.Copied},
		{name: "a commit turns up after the copy", before: state.Copied, counted: lateCommit},
		{
			name:       "kept records are replayed after all",
			before:     state.Kept,
			carriedOut: state.Replayed,
			counted:    present(100, 105),
			want:       state.Replayed,
		},
		{name: "a replay that has left records out", carriedOut: state.Replayed, counted: missing(100, 105)},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			loss := state.TopicLoss{Tails: exported(test.before)}

			loss.Update(0, []string{"second"}, []export.Tail{test.counted}, test.carriedOut)

			require.Len(t, loss.Tails, 1)
			assert.Equal(t, test.want, loss.Tails[0].Decision)

			loss.Keep(func(state.Tail) bool { return true })
			assert.Equal(t, cmp.Or(test.want, state.Kept), loss.Tails[0].Decision, "only undecided records are kept")
		})
	}
}

func TestAFindingIsAcknowledgedOnce(t *testing.T) {
	tests := []struct {
		name       string
		add        func(*state.TopicLoss)
		needsOwner bool
	}{
		{
			name:       "aborted records were published",
			add:        func(l *state.TopicLoss) { l.AddPublished(state.Range{Partition: 1}) },
			needsOwner: true,
		},
		{
			name:       "lost records have expired",
			add:        func(l *state.TopicLoss) { l.AddUnrecovered(state.Unrecovered{Reason: state.Expired}) },
			needsOwner: true,
		},
		{
			name: "the operator has written records off",
			add:  func(l *state.TopicLoss) { l.AddUnrecovered(state.Unrecovered{Reason: state.WrittenOff}) },
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			var loss state.TopicLoss
			test.add(&loss)
			assert.Equal(t, test.needsOwner, loss.IsUndecided())

			loss.Unacknowledged = false
			test.add(&loss)
			assert.False(t, loss.IsUndecided(), "a later run finds the same")
			assert.Equal(t, 1, len(loss.Published)+len(loss.Unrecovered))
		})
	}
}

func TestTrimKeepsWhatADecisionNeeds(t *testing.T) {
	tests := []struct {
		name     string
		decision state.Decision
		want     []string
	}{
		{name: "an open decision needs the coordinators' records", want: []string{"first", "coordinator"}},
		{name: "a decision can be revised", decision: state.Kept, want: []string{"first"}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			incident := incidentWith(state.TopicLoss{Tails: exported(test.decision)})
			incident.Exports = state.Exports{{Segments: []string{"first", "coordinator", "superseded"}}}
			incident.Coordinators = []string{"coordinator"}

			incident.Trim()

			assert.Equal(t, test.want, incident.Exports.Segments())
		})
	}
}

func TestALossIsAcceptedOnAdviceOnlyIfNothingCanBeFound(t *testing.T) {
	unproven := state.TopicLoss{Unrecovered: unrecovered(state.NoEvidence), Unacknowledged: true}
	tests := []struct {
		name string
		loss state.TopicLoss
		open *state.Outstanding
		want []advice.Kind
	}{
		{name: "all is decided", loss: state.TopicLoss{Tails: exported(state.Kept)}},
		{name: "records were found", loss: state.TopicLoss{Tails: exported("")}, want: []advice.Kind{advice.Report}},
		{name: "a salvage may find some", loss: unproven, open: &state.Outstanding{}, want: []advice.Kind{advice.Report}},
		{name: "nothing was found", loss: unproven, want: []advice.Kind{advice.AcceptLoss}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			assert.Equal(t, test.want, kindsOf(incidentWith(test.loss).Steps(test.open)))
		})
	}
}

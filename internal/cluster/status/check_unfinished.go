package status

import (
	"maps"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/elect"
	"observer-patch/internal/cluster/loss"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/textutil"
)

// This file contains the checks for commands that have not finished.

// checkElectionOpen reports the changes of elect, until they are restored.
func checkElectionOpen(f *Facts) *Finding {
	note := f.election
	if note == nil {
		return nil
	}

	finding := &Finding{Nodes: note.Unlisted, Summary: "the settings from before an election are not restored yet"}
	if unlisted := note.StillUnlisted(f.Snapshot); len(unlisted) > 0 {
		finding.Explain("The election has taken %s off the observer list.", textutil.Brokers(unlisted))
	}
	lowered := lo.FilterMap(note.MinISR, func(m operate.MinISR, _ int) (string, bool) {
		return m.Topic, m.IsInEffect(f.Snapshot.Topic(m.Topic))
	})
	if len(lowered) > 0 {
		finding.Explain("min.insync.replicas is lowered on %s.", textutil.Sanitize(textutil.JoinFirst(lowered)))
	}
	if len(note.Groups) > 0 {
		finding.Explain("These groups were not rewound, and may skip records until they are: %s. Stop their consumers.",
			textutil.Sanitize(textutil.JoinFirst(note.Groups)))
	}
	if len(note.Hanging) > 0 && !f.Snapshot.Visibility.Partial {
		finding.Explain("Hanging transactions block the read_committed consumers of %s.",
			textutil.Sanitize(textutil.JoinFirst(note.Hanging)))
	}
	if len(note.Unfenced) > 0 {
		finding.Explain("These producers are not fenced yet, and can commit incomplete transactions: %s.",
			textutil.Sanitize(textutil.JoinFirst(note.Unfenced)))
	}
	if !note.Checked {
		finding.Explain("The election is unfinished. Consumer groups have not been checked yet, and may skip records.")
	}

	restore := advice.Step{Kind: advice.RestoreSettings, Forecast: advice.Forecast{Effect: advice.UndoesElection}}
	isFinished := note.IsFinished(f.Snapshot)
	if !isFinished || f.Leaderless > 0 {
		finding.Explain("Keep the consumers and the transactional producers stopped until elect has succeeded.")
	}
	switch _, refusal := elect.PlanRestore(f.Snapshot, note); {
	case f.Leaderless > 0:
	case !isFinished && elect.CoordinatorsWork(f.Snapshot):
		finding.Advise(advice.Elect, advice.Targets{}, advice.Forecast{Effect: advice.ChecksApplications})
	case isFinished && refusal == nil:
		finding.Advice = append(finding.Advice, restore)
	default:
		finding.Explain("Once enough replicas are in sync, %s undoes these changes.", restore)
	}
	return finding
}

// checkAcceptanceOpen reports the decisions of accept-loss, which it removes once no transaction is left.
func checkAcceptanceOpen(f *Facts) *Finding {
	if !loss.IsUnfinished(f.Snapshot) || f.HasDiverged() {
		return nil
	}
	finding := &Finding{Summary: "accept-loss has not finished"}
	finding.Explain("Its replicas have resumed, but groups may not be rewound, and transactions may still hang. " +
		"Keep the applications stopped.")
	return finding.Advise(advice.AcceptTheLoss, advice.Targets{}, advice.Forecast{Effect: advice.RemovesDecisions})
}

func checkNoteUnreadable(f *Facts) *Finding {
	finding := &Finding{}
	for _, note := range slices.Sorted(maps.Keys(f.noteErrors)) {
		finding.Explain("Could not read %s: %v", note, f.noteErrors[note])
	}
	return ifExplained(finding)
}

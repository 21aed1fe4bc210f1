// Package diagnosis adds the checks and the advice of the full profile to the reports of status and watch.
package diagnosis

import (
	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/status"
	"observer-patch/internal/cluster/triage"
	"observer-patch/internal/recovery/rescue"
	"observer-patch/internal/recovery/roles"
	"observer-patch/internal/recovery/state"
)

// Report is a [status.Report] as it is decoded from JSON, with the type of its recovery.
type Report struct {
	status.Report
	Recovery *state.Outstanding `json:"recovery"`
}

// diagnosis contains the state that the full profile stores in a cluster. Each field may be nil.
type diagnosis struct {
	open       *state.Outstanding
	stored     *state.State
	switchover *roles.SwitchoverRequest
}

// Extend is the value for [status.Options.Extend].
func Extend(s *kafka.Snapshot) status.Extension {
	var d diagnosis
	var recoveryErr, switchoverErr error
	d.open, recoveryErr = state.Assess(s)
	d.stored, _ = state.Load(s) // Assess fails too
	d.switchover, switchoverErr = roles.LoadSwitchover(s)
	needsFailback, failbackErr := operate.NeedsFailback(s)

	open := lo.FromPtr(d.open)
	return status.Extension{
		Recovery: d.open,
		Checks:   d.checks(),
		Advisor:  d.advisor,
		NoteErrors: map[string]error{
			"the open recovery":                  recoveryErr,
			"the unfinished switchover":          switchoverErr,
			"the roles from before the failover": failbackErr,
		},
		Unfinished: status.Unfinished{
			IsOpen:         d.open != nil,
			HasBegun:       d.stored != nil,
			Err:            recoveryErr,
			IsBlocked:      d.open.IsBlocked(),
			IsOvertaken:    len(open.ReturnedEarly) > 0,
			IsElecting:     d.open.DueElection(s) != nil,
			IsSwitching:    d.switchover != nil,
			NeedsFailback:  needsFailback,
			LowersMinISR:   len(open.MinISR) > 0,
			StartCondition: d.open.StartCondition(),
			WrittenOff:     open.WrittenOff,
			Saved:          open.Saved,
			IsIncomplete:   d.open.IsIncomplete,
			History:        rescue.HistoryOf(s, d.stored),
			LeftBehind: func(r triage.DivergedReplica) bool {
				return d.stored.LeftBehind(r.PartitionID, r.Observer, r.Leader)
			},
		},
	}
}

// checks lists the additional checks. None of them blocks a restart.
func (d *diagnosis) checks() []status.Insertion {
	return []status.Insertion{
		{Stage: status.NodeStage, After: status.LeaderIsolated, Checks: []status.Check{
			{ID: status.BrokerWrittenOff, Severity: status.Note, Run: d.checkBrokerWrittenOff},
		}},
		{Stage: status.RecoveryStage, Checks: []status.Check{
			{ID: "clients-held", Severity: status.Degraded, Run: checkClientsHeld},
			{ID: "commits-rejected", Severity: status.Note, Run: checkCommitsRejected},
			{ID: "recovery-open", Severity: status.Degraded, Run: d.checkRecoveryOpen},
			{ID: status.ElectionDue, Severity: status.Note, Run: d.checkElectionDue},
		}},
		{Stage: status.RecoveryStage, After: status.AcceptanceOpen, Checks: []status.Check{
			{ID: "records-unsaved", Severity: status.Degraded, Run: d.checkRecordsUnsaved},
			{ID: status.SwitchoverOpen, Severity: status.Degraded, Run: d.checkSwitchoverOpen},
			{ID: "quorum-reduced", Severity: status.Degraded, Run: checkQuorumReduced},
		}},
		{Stage: status.PlacementStage, After: status.DrainOpen, Checks: []status.Check{
			{ID: "standby-site-leads", Severity: status.Note, Run: d.checkStandbySiteLeads},
		}},
	}
}

// advised adds steps that need the full profile to a finding, unless the brokers have changed to the minimal one.
func advised(f *status.Facts, finding *status.Finding, steps ...advice.Step) *status.Finding {
	if f.Features.Recovery {
		finding.Advice = append(finding.Advice, steps...)
	}
	return finding
}

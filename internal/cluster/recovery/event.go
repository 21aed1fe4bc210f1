package recovery

import (
	"time"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/recovery/export"
	"observer-patch/internal/cluster/recovery/group"
	"observer-patch/internal/cluster/recovery/state"
	"observer-patch/internal/cluster/recovery/txn"
	"observer-patch/internal/cluster/safety"
)

// Event is a progress report that a run sends to [Operator.Notify]. This file has all event types.
type Event any

// AwaitingSessions reports leaders that do not respond, and that the controller has not fenced yet.
type AwaitingSessions struct{ Brokers []int32 }

// NothingToElect reports that the selected partitions have leaders, in the racks if there are any.
type NothingToElect struct {
	// Narrowed is set unless all partitions are selected.
	Narrowed bool
	Racks    []string
}

// NothingToSalvage reports that no recovery is open, and that no replica has records which its leader lacks.
type NothingToSalvage struct{}

// Unreadable reports a log directory on this host that may have saved files.
type Unreadable struct{ Err error }

// ExportUnreadable reports the export of another run that is damaged, or that this user may not read.
type ExportUnreadable struct{ Err error }

// TooManyToNote reports that the brokers learn only Limit of the truncation offsets; see [kafka.Failovers].
type TooManyToNote struct{ Limit int }

// LogsCompared has the leaderless partitions, first those for which no replica can be elected.
type LogsCompared struct{ Elections []operate.Election }

// PlanRefused reports that the plan has failed the safety check. The run's error says why.
type PlanRefused struct{}

// AwaitingLeases reports how long the former leaders may still acknowledge writes.
type AwaitingLeases struct {
	Brokers   []int32
	Remaining time.Duration
}

// Fenced reports that the former leaders have stopped.
type Fenced struct {
	Brokers []int32
	// ByLease is false if that is the operator's word.
	ByLease bool
	// Remaining is the time that a dry run does not wait.
	Remaining time.Duration
}

// Proposal is a plan that has passed the safety check.
type Proposal struct {
	// Undo has the settings and assignments that are restored for an interrupted run.
	Undo safety.Plan
	// Elections counts partitions, and Offline are the brokers whose records they give up for now.
	Elections int
	Offline   []int32
	// Regains is set if a winner has records that the offline brokers have lost, so that their return is no remedy.
	Regains   bool
	Staleness operate.Staleness
	Gaps      GapPlan
	// Tiered are the topics whose remote segments the elections can make unreadable.
	Tiered []string
	// Losses are what the operator must accept.
	Losses []safety.Loss
	// ExportDir receives the exportable losses before any change. It is empty with [Options.SkipExport].
	ExportDir string
	// HasGroups and HasTransactions are set if clients have ever used these features in the cluster.
	HasGroups, HasTransactions bool
	// MayLowerMinISR is set if the election may briefly lower min.insync.replicas to end a hanging transaction.
	MayLowerMinISR bool
	// Site is set by [Failover], and Salvage by [Salvage].
	Site    *Site
	Salvage *SalvagePlan
}

// SalvagePlan is what [Salvage] has found.
type SalvagePlan struct {
	Outstanding *state.Outstanding
	// Topics have lost records within reach: on Diverged replicas, in Files, or in the export of an earlier run.
	Topics   []string
	Diverged []Divergence
	Files    []export.SavedFile
	// ReusesDir is set if the export directory already contains records of an earlier recovery.
	ReusesDir bool
	// InPlace counts the diverged replicas that only truncate their tails. Copies are deleted and copied again instead,
	// at CopyRate bytes per second.
	InPlace  int
	Copies   []FullCopy
	CopyRate int64
	// Unblocking has the topics whose min.insync.replicas is lowered during the copies.
	Unblocking []state.MinISR
	// Groups has the furthest that each group is rewound.
	Groups group.Result
	// ReadFromStart has the topics in whose emptied logs the groups with lost commits go to the start. Only the export
	// shows which groups these are.
	ReadFromStart []string
	// MinISR and MaxLag are restored where enough replicas are back.
	MinISR   []state.MinISR
	MaxLag   kafka.ConfigUpdates
	WriteOff bool
}

// Exported reports that endangered records are on disk, and have been read back.
type Exported struct {
	Dir string
	// Failed counts the partitions for which that is not so.
	Failed int
}

// AwaitingISRs counts the partitions whose ISRs are still changing.
type AwaitingISRs struct{ Partitions int }

// GroupsRepaired reports the new offsets of consumer groups.
type GroupsRepaired struct{ Result group.Result }

// GroupsUnreachable reports that a failover has left the groups to [Salvage].
type GroupsUnreachable struct{ Reason error }

// TransactionsEnded is what a run has done about transactions and their producers.
type TransactionsEnded struct {
	// Transactions are the hanging transactions that the run has ended.
	Transactions []txn.Open `json:"transactions,omitempty"`
	// Published are the transactions that should have been aborted, but that their producer's next commit made visible
	// first, for example while the run was interrupted.
	Published []txn.Published `json:"publishedTransactions,omitempty"`
	// Fenced are the transactional IDs whose producers must restart; see [txn.Outdated].
	Fenced []string `json:"fencedTransactionalIds,omitempty"`
	// Stuck are the transactional IDs that producers cannot use any more; see [txn.Open.Stuck].
	Stuck []string `json:"stuckTransactionalIds,omitempty"`
	// Denied has the transactional IDs that the run lacks the permission to fence.
	Denied []string `json:"-"`
	// Left is set if transactions may still hang, or producers are not fenced yet.
	Left bool `json:"-"`
}

// GapsChecked reports which of the new leaders have written an offset gap.
type GapsChecked struct{ Outcome GapOutcome }

// Done reports that the leaders are elected, and how many of the selected partitions accept writes.
type Done struct {
	Leaders              int
	Partitions, Writable int
	// Took counts from the confirmation.
	Took   time.Duration
	AtRisk []state.Action
}

// Reported has the report at the end of [Salvage], and what that run has left unfinished.
type Reported struct {
	Report   *state.Report
	Problems []Problem
}

// BalanceFailed reports that a failover may have left the leaders unevenly spread.
type BalanceFailed struct{ Reason error }

// Truncated reports that diverged replicas have truncated their tails, and follow their leaders again.
type Truncated struct{ Replicas int }

// RebuildDeferred reports that some diverged replicas cannot be truncated or deleted now.
type RebuildDeferred struct{ Reason error }

// Rebuilding reports that the replicas were deleted and added again.
type Rebuilding struct{ Replicas int }

// Copying is the progress of a rebuild.
type Copying struct{ Progress operate.Progress }

// SettingsRestored counts the topics that have their min.insync.replicas again, and reports observer.max.lag.ms.
type SettingsRestored struct {
	Topics int
	MaxLag bool
}

// LeftOpen reports that the recovery stays open.
type LeftOpen struct {
	Outstanding *state.Outstanding
}

// Closed reports that [Salvage] has finished the recovery. Saving brokers still have files, which are no longer needed.
type Closed struct {
	Saving []int32
	// LacksVoters is set if a recovered quorum has no redundancy yet.
	LacksVoters bool
}

// Advised has alternative procedures for what to do next.
type Advised struct{ Alternatives []advice.Procedure }

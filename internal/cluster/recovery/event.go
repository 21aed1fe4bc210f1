package recovery

import (
	"time"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/recovery/group"
	"observer-patch/internal/cluster/recovery/state"
	"observer-patch/internal/cluster/recovery/triage"
	"observer-patch/internal/cluster/recovery/txn"
	"observer-patch/internal/cluster/safety"
)

// Event is a progress report that a failover or a salvage sends to [Operator.Notify]. This file defines all event
// types. The package comment explains the terms.
type Event any

// AwaitingSessions reports leaders that do not respond, and that the controller has not fenced yet.
type AwaitingSessions struct{ Brokers []int32 }

// NothingToElect reports that the selected partitions already have leaders. Racks is set for a failover.
type NothingToElect struct {
	// Narrowed is set if the operator selected specific topics or partitions.
	Narrowed bool
	Racks    []string
}

// NothingToSalvage reports that no recovery is open, and that no replica has records which its leader lacks.
type NothingToSalvage struct{}

// Unreadable reports that a local log directory cannot be read. The directory may contain files to which its broker
// copied lost records before truncating them.
type Unreadable struct{ Err error }

// ExportUnreadable reports that an earlier run's export is damaged, or that this user may not read it.
type ExportUnreadable struct{ Err error }

// TooManyElections reports that there are more elections than the cluster can keep track of. Limit is the maximum
// number of elections whose offsets can be stored; see [kafka.Failovers].
type TooManyElections struct{ Limit int }

// LogsCompared lists the planned election of each leaderless partition. Partitions without an electable replica come
// first.
type LogsCompared struct{ Elections []triage.Election }

// PlanRefused reports that the plan has failed the safety check. The run's error says why.
type PlanRefused struct{}

// AwaitingLeases reports how long the former leaders may still acknowledge writes.
type AwaitingLeases struct {
	Brokers   []int32
	Remaining time.Duration
}

// Fenced reports that the former leaders can no longer acknowledge writes.
type Fenced struct {
	Brokers []int32
	// ByLease is true if expired leases prove the fencing, and false if the operator asserted it with --fenced.
	ByLease bool
	// Remaining is the time until the leases expire. It is nonzero only in a dry run, which does not wait.
	Remaining time.Duration
}

// Proposal is a plan that has passed the safety check.
type Proposal struct {
	// Undo holds the changes that roll back an interrupted run.
	Undo safety.Plan
	// Elections is the number of leaders to elect. Offline lists the offline brokers that may hold records which the new
	// leaders lack.
	Elections int
	Offline   []int32
	// Regains is set if a new leader contains records that the offline brokers have lost. Restarting those brokers is then
	// not an alternative to the election.
	Regains   bool
	Staleness triage.Staleness
	// Tiered are the topics whose remote segments the elections can make unreadable.
	Tiered []string
	// Losses lists the possible losses of records that the operator must accept.
	Losses []safety.Loss
	// ExportDir is the directory to which the records in Losses are exported before anything is changed. It is empty with
	// [Options.SkipExport].
	ExportDir string
	// HasGroups and HasTransactions are set if clients have ever used consumer groups or transactions, respectively.
	HasGroups, HasTransactions bool
	// MayLowerMinISR is set if the election may briefly lower min.insync.replicas for a repair.
	MayLowerMinISR bool
	// WithoutHold lists the brokers that cannot hold clients. Groups is known only in a dry run.
	WithoutHold []int32
	Groups      []group.Change
	// Site is set only for a failover, and Salvage only for a salvage.
	Site    *Site
	Salvage *SalvagePlan
}

// Exported reports that the records which the run could destroy have been written to Dir and verified.
type Exported struct {
	Dir string
	// Failed counts the partitions that could not be exported.
	Failed int
}

// AwaitingISRs counts the partitions whose ISRs are still changing.
type AwaitingISRs struct{ Partitions int }

// GroupsRepaired reports the new offsets of consumer groups.
type GroupsRepaired struct {
	Changes []group.Change
	// Members counts the members that were removed from their groups.
	Members int
	// Unavailable counts the coordinators' partitions that accept no writes. Their groups are not repaired.
	Unavailable int
	// Failed maps each group that could not be repaired to the reason.
	Failed map[string]string

	done     []string
	affected []group.Group
}

// IsComplete reports whether all groups were repaired.
func (g GroupsRepaired) IsComplete() bool { return g.Unavailable+len(g.Failed) == 0 }

// AwaitingMembers reports that removed members have not rejoined their groups yet.
type AwaitingMembers struct{}

// MembersAbsent lists the groups that still lack members when a failover stops waiting for them.
type MembersAbsent struct{ Groups []string }

// HoldExpired reports that clients were admitted before their transactions and groups were repaired.
type HoldExpired struct{}

// StillHeld reports that a failed run leaves its hold in place, so that the next run can finish the repairs.
type StillHeld struct{}

// GroupsUnreachable reports that a failover could not rewind the consumer groups. [Salvage] will try again.
type GroupsUnreachable struct{ Reason error }

// TransactionsEnded is what a run has done about transactions and their producers.
type TransactionsEnded struct {
	// Transactions are the hanging transactions that the run has ended.
	Transactions []txn.Open `json:"transactions,omitempty"`
	// Published are the transactions that should have been aborted, but that their producer's next commit made visible
	// first, for example while the run was interrupted.
	Published []txn.Published `json:"publishedTransactions,omitempty"`
	// Fenced are the transactional IDs whose producers must restart; see [txn.Search.FindProducers].
	Fenced []string `json:"fencedTransactionalIds,omitempty"`
	// Stuck are the transactional IDs that producers cannot use any more; see [txn.Open.Stuck].
	Stuck []string `json:"stuckTransactionalIds,omitempty"`
	// Denied lists the transactional IDs that the run lacks the permission to fence. Unfenced lists those that
	// a later run must fence, usually because a partition rejects writes.
	Denied   []string `json:"deniedTransactionalIds,omitempty"`
	Unfenced []string `json:"unfencedTransactionalIds,omitempty"`
	// Left is set if work is left for a later run: transactions may still hang, or producers are not fenced yet.
	Left bool `json:"-"`
}

// ResumeOffsets reports where consumers that store their own offsets must resume; see [Result.Resume].
type ResumeOffsets struct{ Offsets state.Offsets }

// Done reports that the leaders are elected, and how many of the selected partitions accept writes.
type Done struct {
	Leaders              int
	Partitions, Writable int
	// Took is the time from the confirmation of the plan until writes worked.
	Took   time.Duration
	AtRisk []state.Action
}

// Reported carries the report at the end of [Salvage], and the partitions that the run could not finish.
type Reported struct {
	Report   *state.Report
	Problems []Problem
}

// BalanceFailed reports that a failover may have left the leaders unevenly spread.
type BalanceFailed struct{ Reason error }

// Truncated reports that replicas have truncated their diverged records, and follow their leaders again.
type Truncated struct{ Replicas int }

// RebuildDeferred reports that some diverged replicas cannot be truncated or deleted now.
type RebuildDeferred struct{ Reason error }

// Rebuilding reports that replicas were deleted and added again, and are now copying their leaders' logs.
type Rebuilding struct{ Replicas int }

// Copying reports the progress of the replicas that are catching up with their leaders.
type Copying struct{ Progress operate.Progress }

// SettingsRestored reports that settings which a failover relaxed have been restored. Topics counts the topics whose
// min.insync.replicas was restored. MaxLag is set if observer.max.lag.ms was restored.
type SettingsRestored struct {
	Topics int
	MaxLag bool
}

// LeftOpen reports that the recovery is unfinished, and which work remains.
type LeftOpen struct {
	Outstanding *state.Outstanding
}

// Closed reports that [Salvage] has finished the recovery. Saving lists the brokers that still have files of records
// that they saved before truncating. The operator can now delete these files.
type Closed struct {
	Saving []int32
	// LacksVoters is set if the controller quorum was recovered, and still has too few voters to survive a failure.
	LacksVoters bool
}

// Advised lists alternative procedures for what to do next.
type Advised struct{ Alternatives []advice.Procedure }

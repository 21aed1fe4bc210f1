package failover

import (
	"time"

	"observer-patch/internal/cluster/group"
	"observer-patch/internal/cluster/safety"
	"observer-patch/internal/cluster/triage"
	"observer-patch/internal/recovery/state"
	"observer-patch/internal/recovery/store"
)

// This file defines the events that only a failover sends to [recovery.Operator.Notify].

// AwaitingSessions reports leaders that do not respond, and that the controller has not fenced yet.
type AwaitingSessions struct{ Brokers []int32 }

// NothingToElect reports that the selected partitions already have leaders. Racks is set for a failover.
type NothingToElect struct {
	// Narrowed is set if the operator selected specific topics or partitions.
	Narrowed bool
	Racks    []string
}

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
	// [recovery.Options.SkipExport].
	ExportDir string
	// HasGroups and HasTransactions are set if clients have ever used consumer groups or transactions, respectively.
	HasGroups, HasTransactions bool
	// MayLowerMinISR is set if the election may briefly lower min.insync.replicas for a repair.
	MayLowerMinISR bool
	// WithoutHold lists the brokers that cannot hold clients.
	WithoutHold []int32
	Groups      GroupsPreview
	// Site is nil for [Elect].
	Site *Site
}

// GroupsPreview predicts what a failover does to the consumer groups.
type GroupsPreview struct {
	// Offsets are those from which the affected groups resume, unless they commit again.
	Offsets []group.Change
	// MaySkip lists the groups that cannot be protected; see [group.Group.MaySkip].
	MaySkip []string
	// Err is why the coordinators' logs could not be read, or not in time.
	Err error
}

// GroupsAtRisk names the groups whose owners must check them; see [Elected.AbsentGroups],
// [Elected.BackgroundGroups] and [Elected.UnprotectedGroups].
type GroupsAtRisk struct{ Absent, Background, MaySkip []string }

// GroupsUnreachable reports that a failover could not rewind the consumer groups. A salvage will try again.
type GroupsUnreachable struct{ Reason error }

// ResumeOffsets reports where consumers that store their own offsets must resume; see [Elected.Resume].
type ResumeOffsets struct{ Offsets state.Offsets }

// Done reports that the leaders are elected, and how many of the selected partitions accept writes.
type Done struct {
	Leaders              int
	Partitions, Writable int
	// Took is the time from the confirmation of the plan until writes worked.
	Took   time.Duration
	AtRisk []store.Action
}

// BalanceFailed reports that a failover may have left the leaders unevenly spread.
type BalanceFailed struct{ Reason error }

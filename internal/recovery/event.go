package recovery

import (
	"errors"
	"fmt"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/group"
	"observer-patch/internal/cluster/safety"
	"observer-patch/internal/cluster/txn"
	"observer-patch/internal/recovery/state"
)

// Event is a progress report that a failover or a salvage sends to [Operator.Notify]. This file defines the events
// that both send.
type Event any

// Undo lists the changes that will roll back an interrupted run. It precedes the plan.
type Undo struct{ Changes safety.Plan }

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
	// Groups are all groups that were examined, and Done names those that need no further repair.
	Groups []group.Group
	Done   []string
}

// IsComplete reports whether all groups were repaired.
func (g GroupsRepaired) IsComplete() bool { return g.Unavailable+len(g.Failed) == 0 }

// HoldExpired reports that clients were admitted before their transactions and groups were repaired.
type HoldExpired struct{}

// StillHeld reports that a failed run leaves its hold in place, so that the next run can finish the repairs.
type StillHeld struct{}

// TransactionsEnded is what a run has done about transactions and their producers.
type TransactionsEnded struct {
	// Transactions are the hanging transactions that the run has ended.
	Transactions []txn.Open `json:"transactions,omitempty"`
	// MayBeTorn are the transactions that are aborted although their outcome is unknown; see [txn.Open.MayBeTorn].
	MayBeTorn []txn.Open `json:"possiblyTornTransactions,omitempty"`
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

// ErrPublished is wrapped by the error of a run that has found [TransactionsEnded.Published].
var ErrPublished = errors.New("consumers can read records that should have been aborted")

// PublishedError returns an error that wraps [ErrPublished], or nil if nothing was published.
func (e TransactionsEnded) PublishedError() error {
	if len(e.Published) == 0 {
		return nil
	}
	return fmt.Errorf("%w, such as at offset %d of %s; have the application's owner check them",
		ErrPublished, e.Published[0].FirstOffset, e.Published[0].PartitionID)
}

// LeftOpen reports that the recovery is unfinished, and which work remains.
type LeftOpen struct {
	Outstanding *state.Outstanding
}

// Advised lists alternative procedures for what to do next.
type Advised struct{ Alternatives []advice.Procedure }

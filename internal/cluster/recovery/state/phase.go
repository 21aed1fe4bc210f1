package state

import (
	"slices"

	"github.com/samber/lo"
)

// Phase is how far a recovery has come. A further failover takes it back to [Electing] from any phase.
type Phase string

// The phases, in their order. A [State] has one of the first three. In the others, only the [Incident] is stored.
const (
	// Electing lasts while a failover runs or is interrupted. [State.Running] resumes it.
	Electing Phase = "electing"
	// Waiting means that no command is at work. The recovery waits for brokers to return, or for the next salvage.
	Waiting Phase = "waiting"
	// Salvaging lasts while a salvage runs or is interrupted.
	Salvaging Phase = "salvaging"
	// Deciding means that the cluster is whole, and that some topics wait for their owners.
	Deciding Phase = "deciding"
	// Finished means that nothing is left to do.
	Finished Phase = "finished"
)

// Repair is work on transactions that a loss of records requires.
type Repair string

// The repairs.
const (
	// EndTransactions is pending while transactions may hang, or producers are ahead of their coordinators.
	EndTransactions Repair = "end-transactions"
	// ExportContested is pending if committed transactions have lost their markers. A coordinator that has survived can
	// abort them before the markers are written again, and then only an export has their records.
	ExportContested Repair = "export-contested"
)

// Require makes a repair pending.
func (state *State) Require(r Repair) {
	state.Transactions.Pending = lo.Union(state.Transactions.Pending, []Repair{r})
}

// Complete ends a repair.
func (state *State) Complete(r Repair) {
	state.Transactions.Pending = lo.Without(state.Transactions.Pending, r)
}

// Needs reports whether a repair is pending.
func (state *State) Needs(r Repair) bool { return slices.Contains(state.Transactions.Pending, r) }

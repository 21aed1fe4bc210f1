package state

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

package state

// Phase is how far a recovery has come. A further failover takes it back to [Electing] from any phase.
type Phase string

// The phases, in their order. A stored [State] has one of the first three.
const (
	// Electing lasts while a failover runs or is interrupted. [State.Running] resumes it.
	Electing Phase = "electing"
	// Waiting means that no command is at work. The recovery waits for brokers to return, or for the next salvage.
	Waiting Phase = "waiting"
	// Salvaging lasts while a salvage runs or is interrupted.
	Salvaging Phase = "salvaging"
	// Finished means that nothing is left to do.
	Finished Phase = "finished"
)

package state

// Phase is the stage of a recovery. Another failover resets any phase to [Electing].
type Phase string

// The phases, in their order. A stored [State] has one of the first three.
const (
	// Electing means that a failover is running or was interrupted. [State.Running] holds the arguments to resume it.
	Electing Phase = "electing"
	// Waiting means that no command is running. The recovery waits for brokers to return, or for the next salvage.
	Waiting Phase = "waiting"
	// Salvaging means that a salvage, which exports the lost records, is running or was interrupted.
	Salvaging Phase = "salvaging"
	// Finished means that nothing is left to do.
	Finished Phase = "finished"
)

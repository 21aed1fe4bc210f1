package status

import (
	"slices"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/triage"
)

// An Extension is what the commands of the full profile add to a report. The zero value adds nothing.
type Extension struct {
	Unfinished
	// Recovery becomes [Summary.Recovery].
	Recovery any
	// NoteErrors maps a description of each damaged note to its error.
	NoteErrors map[string]error
	Checks     []Insertion
	// Advisor replaces the advice of the minimal profile, on brokers with [kafka.Features.Recovery].
	Advisor func(*Facts) Advisor
}

// Unfinished describes the work that those commands have left, as far as it bears on other findings. It is stored in
// the cluster, and so outlasts a change of profile.
type Unfinished struct {
	// IsOpen is set while a recovery is open, or saved records need one. HasBegun is set once a command has worked on it.
	IsOpen, HasBegun bool
	// Err is set if the state of the recovery cannot be read.
	Err error
	// IsBlocked is set while its diverged replicas wait for other brokers.
	IsBlocked bool
	// IsOvertaken is set if brokers have returned during a failover, and must be stopped again.
	IsOvertaken bool
	// IsElecting and IsSwitching are set while a failover or a switchover has changed only some of the roles.
	IsElecting, IsSwitching bool
	// NeedsFailback is set while the brokers have the roles that a failover gave them.
	NeedsFailback bool
	// LowersMinISR is set until the recovery has restored min.insync.replicas.
	LowersMinISR bool
	// StartCondition must hold before an offline node starts.
	StartCondition advice.Condition
	// WrittenOff lists the offline brokers that the operator has declared lost.
	WrittenOff []int32
	// Saved maps each broker to its saved files that still need an export.
	Saved map[int32][]kafka.SavedRecords
	// IsIncomplete reports whether a replica is known to lack its leader's oldest records. It may be nil.
	IsIncomplete func(id kafka.PartitionID, broker int32) bool
	// LeftBehind reports whether a replica has diverged because of a failover. It may be nil.
	LeftBehind func(triage.DivergedReplica) bool
	History    triage.History
}

// An Insertion adds checks to a stage. They follow the check After, or come first if that is empty.
type Insertion struct {
	Stage  stage
	After  ID
	Checks []Check
}

// An Advisor has the advice that depends on the profile.
type Advisor struct {
	// Advice completes the findings with these IDs.
	Advice map[ID]func(*Finding)
	// Rebuild is a clause that says how to copy a replica again.
	Rebuild string
	// Restore lists the alternatives for lost records, which take precedence over other advice.
	Restore []advice.Procedure
	// Rescue preserves the logs of which only followers have a copy.
	Rescue advice.Procedure
	// Refusal returns the error with which one of the profile's own commands would be refused. It may be nil.
	Refusal func(advice.Step) error
}

// Extension returns what [Options.Extend] adds for the snapshot.
func (o Options) Extension(s *kafka.Snapshot) Extension {
	if o.Extend == nil {
		return Extension{}
	}
	return o.Extend(s)
}

// checksOf returns the checks of a stage, in their order.
func (e Extension) checksOf(s stage) []Check {
	all := slices.Clone(checks[s])
	for _, added := range e.Checks {
		if added.Stage == s {
			previous := slices.IndexFunc(all, func(c Check) bool { return c.ID == added.After })
			all = slices.Insert(all, previous+1, added.Checks...)
		}
	}
	return all
}

package elect

import (
	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/safety"
	"observer-patch/internal/cluster/salvage"
)

// Event is one of the types of this file. They are declared in the order in which they can occur.
type Event interface{ event() }

// Resuming reports that an earlier run was interrupted. Its changes are rolled back first, unless this is a dry run.
type Resuming struct{ RollbackFile string }

// NothingToElect reports that the selected partitions have leaders, and no diverged observer.
type NothingToElect struct {
	// Narrowed is set unless all partitions are selected.
	Narrowed bool
}

// NothingToDiscard reports that an observer of [Options.Discard] has no diverged replica.
type NothingToDiscard struct{ Broker int32 }

// LogsCompared has the leaderless partitions, first those for which no replica can be elected.
type LogsCompared struct{ Elections []operate.Election }

// ElectionsPlanned precedes the safety check of the elections.
type ElectionsPlanned struct {
	// Offline are the brokers whose records the elections give up.
	Offline []int32
}

// DivergenceFound has the diverged replicas, which this run leaves as they are.
type DivergenceFound struct{ Replicas []Divergence }

// RebuildPlanned precedes the safety check of deleting the replicas.
type RebuildPlanned struct{ Replicas []Divergence }

// PlanRefused reports that the plan has failed the safety check. The run's error says why.
type PlanRefused struct{}

// Proposal is a plan that has passed the safety check. It is the last event of a dry run.
type Proposal struct {
	// Elections and Rebuilds count partitions and replicas. One of them is 0.
	Elections, Rebuilds int
	// Losses are what the operator must accept.
	Losses []safety.Loss
	// ExportDir receives the exportable ones first. It is empty with [Options.SkipExport].
	ExportDir string
}

// Exported reports that endangered records are on disk.
type Exported struct{ Export salvage.Export }

// Elected reports that the leaders are elected, and that observer lists and assignments are as before.
type Elected struct{ Leaders int }

// WritesChecked follows [Elected].
type WritesChecked struct{ Availability health.Availability }

// Rebuilding reports that the replicas were deleted and added again.
type Rebuilding struct{ Replicas int }

// Advised has the run's [Result.Advice].
type Advised struct{ Alternatives []advice.Procedure }

// OffsetsUnrestorable explains why there is no [advice.RestoreOffsets] procedure.
type OffsetsUnrestorable struct {
	// Outage are the brokers that would have to stop.
	Outage []int32
	// LosesQuorum is set if the controller quorum may not survive that. Otherwise they include a diverged observer.
	LosesQuorum bool
}

// AwaitingRebuild reports that the run only waits to remove its throttle.
type AwaitingRebuild struct{}

// Copying is the progress of that wait.
type Copying struct{ Progress operate.Progress }

func (Resuming) event()            {}
func (NothingToElect) event()      {}
func (NothingToDiscard) event()    {}
func (LogsCompared) event()        {}
func (ElectionsPlanned) event()    {}
func (DivergenceFound) event()     {}
func (RebuildPlanned) event()      {}
func (PlanRefused) event()         {}
func (Proposal) event()            {}
func (Exported) event()            {}
func (Elected) event()             {}
func (WritesChecked) event()       {}
func (Rebuilding) event()          {}
func (Advised) event()             {}
func (OffsetsUnrestorable) event() {}
func (AwaitingRebuild) event()     {}
func (Copying) event()             {}

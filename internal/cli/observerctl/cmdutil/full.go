package cmdutil

import (
	"context"

	"github.com/spf13/pflag"

	"observer-patch/internal/cli"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/status"
)

// FullProfile is what the full profile of the patch adds to observerctl. The zero value adds nothing.
type FullProfile struct {
	// Commands returns its own commands.
	Commands func(*Env) cli.Group
	// Status is the value for [status.Options.Extend].
	Status func(*kafka.Snapshot) status.Extension
	// NewElection registers its flags of elect. The election runs with the given changer.
	NewElection func(*pflag.FlagSet, *Changer) Election
}

// ElectRequest contains the arguments of elect that apply to both profiles.
type ElectRequest struct {
	Selection, SkipGroups []string
	Fenced, Verbose       bool
}

// Election is what elect does on brokers with [kafka.Features.Recovery].
type Election interface {
	// CheckUnused refuses if the user has set one of its flags.
	CheckUnused() error
	// Run must be called within [Changer.Perform].
	Run(context.Context, *Env, *kafka.Client, *kafka.Snapshot, ElectRequest) error
	// Print prints the outcome of Run with -o json.
	Print(*Env, Outcome) error
}

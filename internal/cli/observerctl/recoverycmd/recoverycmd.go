// Package recoverycmd implements the commands of observerctl that need the full profile of the patch: switchover,
// failover, salvage and quorum. Most of their logic is in the packages below internal/recovery.
package recoverycmd

import (
	"cmp"

	"github.com/spf13/cobra"

	"observer-patch/internal/cli"
	"observer-patch/internal/cli/observerctl/cmdutil"
	"observer-patch/internal/recovery"
	"observer-patch/internal/recovery/diagnosis"
	"observer-patch/internal/recovery/export"
	"observer-patch/internal/recovery/failover"
	"observer-patch/internal/recovery/salvage"
)

// Profile returns what this package adds to observerctl.
func Profile() cmdutil.FullProfile {
	return cmdutil.FullProfile{Commands: commands, Status: diagnosis.Extend, NewElection: newElection}
}

func commands(env *cmdutil.Env) cli.Group {
	return cli.Group{
		Title:    "Recover a cluster (full profile only)",
		Commands: []*cobra.Command{NewSwitchover(env), NewFailover(env), NewSalvage(env), NewQuorum(env)},
	}
}

// Outcome is what switchover, failover and salvage print with -o json.
type Outcome struct {
	cmdutil.Outcome
	// Result is set by failover and salvage, Elected by the former, and Salvaged by the latter.
	recovery.Result
	failover.Elected
	salvage.Salvaged
	// Copy is set by 'salvage copy'.
	Copy *export.Copy `json:"copy,omitempty"`
	// With --all, CopiedTopics is set instead. SkippedTopics lists the topics that cannot be a destination.
	CopiedTopics  map[string]*export.Copy `json:"copiedTopics,omitempty"`
	SkippedTopics []string                `json:"skippedTopics,omitempty"`
	// Rehearsal is the result of a failover's dry run on a healthy cluster.
	Rehearsal *failover.Rehearsal `json:"rehearsal,omitempty"`
}

// changer is embedded by the commands that print an [Outcome].
type changer struct {
	cmdutil.Changer
	outcome Outcome
}

// report calls run, and prints the outcome with -o json; see [cmdutil.Changer.Perform].
func (c *changer) report(env *cmdutil.Env, run func(*cmdutil.Env) error) (err error) {
	c.outcome.Outcome, err = c.Perform(env, run)
	_, encodeErr := c.Format.EncodeJSON(env.Out, c.outcome)
	return cmp.Or(err, encodeErr)
}

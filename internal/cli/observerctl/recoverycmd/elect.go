package recoverycmd

import (
	"context"

	"github.com/spf13/pflag"

	"observer-patch/internal/cli/observerctl/cmdutil"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/recovery"
	"observer-patch/internal/recovery/failover"
)

// Election is what the elect command does if the brokers have the full profile.
type Election struct {
	recoveryOptions
	revert bool
	hasRun bool
}

// NewElection registers the flags that only the full profile has. The election runs with the given changer.
func NewElection(f *pflag.FlagSet, c *cmdutil.Changer) *Election {
	e := &Election{recoveryOptions: recoveryOptions{Changer: c}}
	own := pflag.NewFlagSet("", pflag.ContinueOnError)
	e.addRecoveryFlags(own)
	addRevertFlag(own, &e.revert)
	own.VisitAll(func(flag *pflag.Flag) {
		if flag.Name != "skip-group" {
			flag.Usage = "full profile: " + flag.Usage
		}
	})
	f.AddFlagSet(own)
	return e
}

// HasFlags reports whether the user has set any of those flags.
func (e *Election) HasFlags() bool {
	return e.revert || e.request.SkipExport || e.request.ExportDir != ""
}

// SkipGroups returns the values of --skip-group, which both profiles have.
func (e *Election) SkipGroups() []string { return e.request.SkipGroups }

// Run calls [failover.Elect]. It must be called within [cmdutil.Changer.Perform].
func (e *Election) Run(
	ctx context.Context, env *cmdutil.Env, client *kafka.Client, s *kafka.Snapshot,
	selection []string, fenced, verbose bool,
) error {
	e.hasRun, e.verbose = true, verbose
	run := func(c *kafka.Client, s *kafka.Snapshot, screen recovery.Operator) error {
		options := failover.Options{Options: e.request, Fenced: fenced, Revert: e.revert}
		result, err := failover.Elect(ctx, c, s, options, screen)
		e.outcome.Result, e.outcome.Elected = result.Result, result.Elected
		return err
	}
	return e.execute(ctx, env, client, s, selection, run)
}

// HasRun reports whether Run was called.
func (e *Election) HasRun() bool { return e.hasRun }

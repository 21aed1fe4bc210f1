package recoverycmd

import (
	"context"

	"github.com/spf13/pflag"

	"observer-patch/internal/cli/observerctl/cmdutil"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/errkind"
	"observer-patch/internal/recovery"
	"observer-patch/internal/recovery/failover"
)

// election implements [cmdutil.Election].
type election struct {
	recoveryOptions
	revert bool
}

func newElection(f *pflag.FlagSet, c *cmdutil.Changer) cmdutil.Election {
	e := &election{recoveryOptions: recoveryOptions{Changer: c}}
	own := pflag.NewFlagSet("", pflag.ContinueOnError)
	e.addExportFlags(own)
	addRevertFlag(own, &e.revert)
	own.VisitAll(func(flag *pflag.Flag) { flag.Usage = "full profile: " + flag.Usage })
	f.AddFlagSet(own)
	return e
}

func (e *election) CheckUnused() error {
	if e.revert || e.request.SkipExport || e.request.ExportDir != "" {
		return errkind.Refused.Errorf("--export-dir, --skip-export and --revert-failover need the full profile")
	}
	return nil
}

func (e *election) Run(
	ctx context.Context, env *cmdutil.Env, client *kafka.Client, s *kafka.Snapshot, r cmdutil.ElectRequest,
) error {
	e.verbose, e.request.SkipGroups = r.Verbose, r.SkipGroups
	run := func(c *kafka.Client, s *kafka.Snapshot, screen recovery.Operator) error {
		options := failover.Options{Options: e.request, Fenced: r.Fenced, Revert: e.revert}
		result, err := failover.Elect(ctx, c, s, options, screen)
		e.outcome.Result, e.outcome.Elected = result.Result, result.Elected
		return err
	}
	return e.execute(ctx, env, client, s, r.Selection, run)
}

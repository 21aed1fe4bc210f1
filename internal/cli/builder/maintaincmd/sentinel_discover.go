package maintaincmd

import (
	"context"
	"errors"
	"slices"

	"github.com/spf13/cobra"

	"observer-patch/internal/cli/builder/cmdutil"
	"observer-patch/internal/errkind"
	"observer-patch/internal/sentinel"
)

type discoverOptions struct {
	sentinelOptions
	refs []string
	add  bool
}

func newDiscoverCommand(env *cmdutil.Env) *cobra.Command {
	var d discoverOptions
	cmd := &cobra.Command{
		Use:   "discover",
		Short: "Check whether the patch applies to new Kafka versions and branches",
		Long: `Find Kafka versions on Maven that are not in versions.yaml, and try the patch on each. The report shows
whether the patch applies, which anchors no longer match, and the entry to add to versions.yaml. With
--ref, try an unreleased branch or tag.

A --ref is checked but not built, because there are no published jars to compile against. The exit codes
are those of 'sentinel', and 1 if a version cannot be tried.`,
		Example: `  observer-patch sentinel discover
  observer-patch sentinel discover --until proof
  observer-patch sentinel discover --ref trunk --ref 4.3`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return d.run(cmd.Context(), env) },
	}

	f := cmd.Flags()
	f.StringArrayVar(&d.refs, "ref", nil,
		"try this branch (trunk, 4.3) or tag, instead of looking for new Kafka versions (repeatable)")
	f.StringVar(&d.src.GitURL, "git-url", "", "upstream's repository: a URL or a path")
	f.BoolVar(&d.add, "add", false, "write the Kafka versions that were built and verified into versions.yaml, "+
		"versions.lock and outputs.lock in the --data directory")
	d.addFlags(cmd, sentinel.Generate)
	return cmd
}

func (d *discoverOptions) run(ctx context.Context, env *cmdutil.Env) error {
	steps, err := sentinel.StepsUntil(d.until)
	if err != nil {
		return err
	}

	canAdd := env.DataDir != "" && slices.Contains(steps, sentinel.Proof)
	if d.add && !canAdd {
		return errkind.Invalid.Errorf(
			"--add writes verified Kafka versions to the --data directory, so it needs --data . and --until proof")
	}
	if d.add && len(d.refs) > 0 {
		return errkind.Invalid.Errorf("--add has no effect with --ref, which is never built; remove one of them")
	}
	if err := d.createOut(); err != nil {
		return err
	}

	p, err := d.src.NewPipeline(env)
	if err != nil {
		return err
	}

	p.JDK = d.compiler.JDKRequirement
	r, err := sentinel.Discover(ctx, p, steps, d.refs)
	if err := errors.Join(err, d.report(env, r)); err != nil {
		return err
	}
	if len(r.Candidates) == 0 {
		env.Log.Info("no new Kafka versions were found")
	}

	if d.add {
		if err := sentinel.AddReleases(ctx, p, env.DataDir, r.Candidates); err != nil {
			return err
		}
	}
	return r.Err()
}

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
		Long: `Find Kafka versions on Maven that are not yet in versions.yaml, and try the patch on each. With --ref,
check an unreleased branch or tag instead, without building it.`,
		Example: `  observer-patch sentinel discover
  observer-patch sentinel discover --until proof
  observer-patch sentinel discover --ref trunk --ref 4.3`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return d.run(cmd.Context(), env) },
	}

	f := cmd.Flags()
	f.StringArrayVar(&d.refs, "ref", nil,
		"branch or tag to check; repeatable")
	f.StringVar(&d.src.GitURL, "git-url", "", "URL or path of Kafka's git repository")
	f.BoolVar(&d.add, "add", false, "add the verified Kafka versions to the files in the --data directory")
	d.addFlags(cmd, sentinel.Apply)
	return cmd
}

func (d *discoverOptions) run(ctx context.Context, env *cmdutil.Env) error {
	steps, err := sentinel.StepsUntil(d.until)
	if err != nil {
		return err
	}

	canAdd := env.DataDir != "" && slices.Contains(steps, sentinel.Verify)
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

package maintaincmd

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"observer-patch/internal/cli"
	"observer-patch/internal/cli/builder/cmdutil"
	"observer-patch/internal/errkind"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/internal/safefs/outdir"
	"observer-patch/internal/sentinel"
	"observer-patch/internal/textutil"
	"observer-patch/internal/upstream/versions"
)

// sentinelOptions are the flags that sentinel and discover share.
type sentinelOptions struct {
	src      cmdutil.SourceFlags
	compiler cmdutil.CompilerFlags
	until    sentinel.Step
	out      string
	format   cli.Format

	requireLocked bool // always false for discover
}

func (s *sentinelOptions) addFlags(cmd *cobra.Command, until sentinel.Step) {
	f := cmd.Flags()
	f.StringVar((*string)(&s.until), "until", string(until),
		"the last `step` to run; see 'observer-patch help sentinel'")
	f.StringVar(&s.out, "out", filepath.Join("dist", "sentinel"), "directory for report.md, report.json and junit.xml")
	s.format.AddFlag(cmd)
	s.compiler.AddFlags(f)
}

// NewSentinel returns the sentinel command, which CI runs on a schedule to check that the patch still applies, builds
// and passes verification on every supported Kafka version.
func NewSentinel(env *cmdutil.Env) *cobra.Command {
	var s sentinelOptions
	sel := cmdutil.TargetFlags{}
	var shard string
	var add bool
	var jobs int
	cmd := &cobra.Command{
		Use:   "sentinel",
		Short: "Check, build and verify every target, and report what fails",
		Long: `Test the patch on every supported Kafka version and build variant, and write a report. The command is
meant for a scheduled CI job. It runs these steps, and stops after the step given with --until:

  check      check that the patch applies
  generate   generate the diff
  build      compile the patched files into jars
  proof      verify the jars against Kafka's published jars
  outputs    compare the diff and jars with the digests in outputs.lock
  whole      compile entire modules, and compare every class (slow)`,
		Example: `  observer-patch sentinel --until generate            # takes seconds
  observer-patch sentinel --jobs 2 --until whole
  observer-patch sentinel --shard 2/6`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			steps, err := sentinel.StepsUntil(s.until)
			if err != nil {
				return err
			}
			if s.requireLocked && !slices.Contains(steps, sentinel.Outputs) {
				return errkind.Invalid.Errorf("--require-locked has no effect with --until %s; remove one of them", s.until)
			}
			if jobs < 0 {
				return errkind.Invalid.Errorf("--jobs %d: expected 1 or more", jobs)
			}

			if add {
				if err := s.addInputs(cmd.Context(), env, sel.Versions); err != nil {
					return err
				}
			}
			return s.runMatrix(cmd.Context(), env, sel, steps, shard, jobs)
		},
	}

	f := cmd.Flags()
	f.StringArrayVar(&sel.Versions, "version", []string{versions.All}, cmdutil.VersionsHelp)
	f.StringVar(&sel.Mode, "mode", versions.All, cmdutil.ModeHelp)
	f.StringVar(&sel.Scala, "scala", versions.All, "2.12, 2.13 or all")
	f.StringVar(&sel.Profile, "profile", versions.All, "minimal, full or all")
	f.StringVar(&shard, "shard", "", "run only shard i of n (\"2/6\"), for parallel CI jobs")
	f.IntVar(&jobs, "jobs", 0, "Kafka versions to check concurrently; default: the number of CPUs, halved when building")
	f.BoolVar(&s.requireLocked, "require-locked", false, "fail if outputs.lock lacks a target that a release must lock")
	f.BoolVar(&add, "add", false, "first write the missing digests into versions.lock in the --data directory")
	s.src.AddDownloadFlags(f)
	s.addFlags(cmd, sentinel.Outputs)
	cmd.AddCommand(newRecipeCommand(env), newDiscoverCommand(env), newAdvisoriesCommand(env), newTagsCommand(env))
	return cmd
}

// addInputs adds the missing digests of the selected Kafka versions to versions.lock.
func (s *sentinelOptions) addInputs(ctx context.Context, env *cmdutil.Env, versions []string) error {
	if env.DataDir == "" {
		return errkind.Invalid.Errorf("--add writes versions.lock into a directory; specify it with --data")
	}

	client, err := s.src.NewClient(env)
	if err != nil {
		return err
	}
	releases, err := client.Matrix.Select(versions...)
	if err != nil {
		return err
	}
	return client.UpdateLock(ctx, env.DataDir, releases)
}

// runMatrix checks the selected targets of versions.yaml.
func (s *sentinelOptions) runMatrix(
	ctx context.Context, env *cmdutil.Env, sel cmdutil.TargetFlags, steps []sentinel.Step, shard string, jobs int,
) error {
	p, selected, err := s.src.Open(env, &sel)
	if err != nil {
		return err
	}

	targets, err := sentinel.Shard(selected, shard)
	if err != nil {
		return err
	}
	if len(targets) == 0 {
		return errkind.Invalid.Errorf("--shard %s selects none of the %s; use fewer shards",
			shard, textutil.Count(len(selected), "target"))
	}
	if err := s.createOut(); err != nil {
		return err
	}

	p.JDK = s.compiler.JDKRequirement
	c := sentinel.NewChecker(p, steps)
	c.RequireLocked = s.requireLocked
	if c.Outputs, err = bundle.ReadOutputs(env.Data); err != nil {
		return err
	}
	if jobs == 0 {
		jobs = sentinel.DefaultJobs(steps)
	}

	r := sentinel.NewReport(env.Version, steps)
	r.Shard = shard
	progress := textutil.Progress{Out: env.Err}
	n := 0
	r.Targets, err = sentinel.Run(ctx, c, targets, jobs, func(t sentinel.Result) {
		n++
		if slices.Contains(steps, sentinel.Compile) { // runs that build nothing are too short to need progress
			progress.Show(fmt.Sprintf("%d of %d: %s %s", n, len(targets), t.Target, t.Status()))
		}
	})

	progress.Clear()
	if err != nil {
		return err
	}
	if err := s.report(env, r); err != nil {
		return err
	}
	return r.Err()
}

// createOut creates the report directory before the run, so that a bad --out is not discovered hours later.
func (s *sentinelOptions) createOut() error {
	if err := os.MkdirAll(s.out, 0o755); err != nil {
		return errkind.Invalid.Errorf("--out: %w; choose another directory", err)
	}
	return outdir.CheckWritable(filepath.Join(s.out, "report.json"))
}

// report writes the report's files and prints it.
func (s *sentinelOptions) report(env *cmdutil.Env, r *sentinel.Report) error {
	r.Evaluate()
	if err := r.WriteFiles(s.out); err != nil {
		return err
	}
	if done, err := s.format.EncodeJSON(env.Out, r); done {
		return err
	}
	_, err := io.WriteString(env.Out, textutil.Sanitize(r.Text()))
	return err
}

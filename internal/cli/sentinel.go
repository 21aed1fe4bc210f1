package cli

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"time"

	"github.com/google/renameio/v2"
	"github.com/spf13/cobra"

	"observer-patch/internal/errkind"
	"observer-patch/internal/pipeline"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/internal/sentinel"
	"observer-patch/internal/upstream/release"
)

// sentinelFlags are what the sentinel and its discovery have in common.
type sentinelFlags struct {
	src      sourceFlags
	compiler compilerFlags
	steps    []string
	out      string
	format   format
}

func (s *sentinelFlags) flags(cmd *cobra.Command, steps []string) {
	f := cmd.Flags()
	f.StringSliceVar(&s.steps, "steps", steps, "steps to run for each target, in addition to those that they need: check, generate, build, proof, outputs, whole")
	f.StringVar(&s.out, "out", filepath.Join("dist", "sentinel"), "directory for report.md, report.json and junit.xml")
	s.format.flag(cmd)
	s.compiler.flags(f)
}

func newSentinelCommand(env *Env) *cobra.Command {
	var s sentinelFlags
	sel := selection{}
	var shard string
	var whole bool
	var jobs int
	cmd := &cobra.Command{
		Use:   "sentinel",
		Short: "Check, build and prove every target, and report what fails",
		Long: `Check the patch on every release, mode and Scala version: get the sources, find the place of every hook, build,
prove, and compare the results with outputs.lock. Reports are written to --out: report.md (a summary), report.json
and junit.xml.

The exit code is 4 if a proof or digest is wrong, otherwise 3 if a hook does not match, otherwise 1 if something
else failed.`,
		Example: `  observer-patch sentinel --steps check,generate      # takes seconds
  observer-patch sentinel --jobs 2 --whole
  observer-patch sentinel --shard 2/6
  observer-patch sentinel discover --ref trunk        # the next release`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if whole {
				s.steps = append(s.steps, string(sentinel.Whole))
			}
			return s.watch(cmd.Context(), env, sel, shard, jobs)
		},
	}
	f := cmd.Flags()
	f.StringArrayVar(&sel.versions, "version", []string{release.All}, versionsHelp)
	f.StringVar(&sel.mode, "mode", release.All, "zk, kraft, both or all")
	f.StringVar(&sel.scala, "scala", release.All, "2.12, 2.13 or all")
	f.StringVar(&shard, "shard", "", "only part i of n (\"2/6\"), for the jobs of a CI engine")
	f.IntVar(&jobs, "jobs", 0, "releases at a time; default: the cores, half of them when something is built")
	f.BoolVar(&whole, "whole", false, "also compile whole modules and compare class by class (takes minutes for each target)")
	s.src.flags(f)
	s.flags(cmd, []string{"check", "generate", "build", "proof", "outputs"})
	cmd.AddCommand(newDiscoverCommand(env))
	return cmd
}

// watch is the sentinel's run over the matrix.
func (s *sentinelFlags) watch(ctx context.Context, env *Env, sel selection, shard string, jobs int) error {
	steps, err := s.check()
	if err != nil {
		return err
	}
	p, targets, err := s.src.open(env, &sel)
	if err != nil {
		return err
	}
	targets, err = sentinel.Shard(targets, shard)
	if err != nil {
		return err
	}
	c := s.checker(p, steps)
	if c.Outputs, err = bundle.ReadOutputs(env.Data); err != nil {
		return err
	}
	if jobs <= 0 {
		jobs = runtime.NumCPU()
		if slices.Contains(steps, sentinel.Build) {
			jobs = max(1, jobs/2)
		}
	}
	r := sentinel.Report{Tool: env.Version, Generation: release.Generation, Started: now(), Steps: steps, Shard: shard}
	shown, n := progress{w: env.Err}, 0
	r.Targets, err = sentinel.Run(ctx, c, targets, jobs, func(t sentinel.Result) {
		if n++; slices.Contains(steps, sentinel.Build) { // the others take seconds
			shown.show(fmt.Sprintf("%d of %d: %s %s", n, len(targets), t.Target, t.Status()))
		}
	})
	shown.end()
	if err != nil {
		return err
	}
	if err := s.report(env, &r); err != nil {
		return err
	}
	return r.Err()
}

// now is when the run started, for the report.
func now() string { return time.Now().UTC().Format(time.RFC3339) }

// check looks at the flags that need nothing else.
func (s *sentinelFlags) check() ([]sentinel.Step, error) {
	if s.src.dir != "" {
		return nil, errkind.Invalid.Errorf("--dir is the tree of one release, but the sentinel checks several")
	}
	return sentinel.ParseSteps(s.steps)
}

// checker takes targets through the steps.
func (s *sentinelFlags) checker(p *pipeline.Pipeline, steps []sentinel.Step) *sentinel.Checker {
	p.JDK = s.compiler.JDKRequirement
	return &sentinel.Checker{Pipeline: p, Steps: steps, Open: p.Sources}
}

// report writes the report's files and prints it.
func (s *sentinelFlags) report(env *Env, r *sentinel.Report) error {
	r.Evaluate()
	if err := os.MkdirAll(s.out, 0o755); err != nil {
		return err
	}
	forms := []struct {
		name string
		make func() ([]byte, error)
	}{{"report.json", r.JSON}, {"report.md", func() ([]byte, error) { return r.Markdown(), nil }}, {"junit.xml", r.JUnit}}
	for _, f := range forms {
		text, err := f.make()
		if err != nil {
			return fmt.Errorf("%s: %w", f.name, err)
		}
		if err := renameio.WriteFile(filepath.Join(s.out, f.name), text, 0o644); err != nil {
			return err
		}
	}
	if done, err := s.format.encode(env.Out, r); done {
		return err
	}
	_, err := io.WriteString(env.Out, printable(r.Text()))
	return err
}

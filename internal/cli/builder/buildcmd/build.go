// Package buildcmd implements the commands that build and verify patched jars. A target is a Kafka version with its
// build variant, such as 4.1.0-kraft-minimal. A bundle is the output directory with a target's jars and compliance
// documents.
package buildcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/samber/lo"

	"observer-patch/internal/cli"
	"observer-patch/internal/cli/builder/cmdutil"
	"observer-patch/internal/pipeline"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/internal/recipe"
	"observer-patch/internal/safefs/outdir"
	"observer-patch/internal/textutil"
	"observer-patch/internal/upstream/versions"
)

// buildOptions are the flags of apply.
type buildOptions struct {
	sel      cmdutil.TargetFlags
	src      cmdutil.SourceFlags
	compiler cmdutil.CompilerFlags
	format   cli.Format
	out      string
	sign     string
	supplier cmdutil.Supplier
	dryRun   bool

	noGradle      bool
	gradle        string
	installGradle string
	keepSource    bool
	noBuild       bool
	partial       bool
	lockTo        string
	jobs          int
}

func (o *buildOptions) run(ctx context.Context, env *cmdutil.Env) error {
	if o.sign != "" {
		if err := bundle.CheckKey(ctx, o.sign); err != nil {
			return err
		}
	}

	p, targets, err := o.src.Open(env, &o.sel)
	if err != nil {
		return err
	}
	p.JDK = o.compiler.JDKRequirement
	p.Supplier = string(o.supplier)
	p.Repair = o.partial
	p.Reuse = true
	p.Jobs = cmp.Or(o.jobs, pipeline.DefaultJobs())
	if o.lockTo == "" {
		if p.Outputs, err = bundle.ReadOutputs(env.Data); err != nil {
			return err
		}
	}
	printer := &buildPrinter{
		env:      env,
		w:        env.Out,
		progress: &textutil.Progress{Out: env.Err},
		flags:    o,
		several:  len(targets) > 1,
	}
	if o.format != "table" {
		printer.w = io.Discard
	}

	if printer.advisories, err = env.Advisories(); err != nil {
		return err
	}

	if p.Created, err = recipe.SourceDate(); err != nil {
		return err
	}

	for _, target := range targets {
		paths := o.outputPaths(p.Start(target).Name(), len(targets))
		if err := outdir.CheckWritable(paths.Bundle, paths.Tree, paths.GradleLog, o.lockTo); err != nil {
			return err
		}
	}
	if !o.noBuild {
		p.Prefetch(ctx, targets...)
	}
	return o.buildAll(ctx, p, targets, printer)
}

// buildAll builds each target, and prints the results. A failure does not stop the other targets.
func (o *buildOptions) buildAll(
	ctx context.Context, p *pipeline.Pipeline, targets []versions.Target, printer *buildPrinter,
) error {
	var results []buildResult
	err := p.ForEach(ctx, targets, func(b *pipeline.Build) error {
		own := printer.of(b)
		paths := o.outputPaths(b.Name(), len(targets))
		err := o.runStages(ctx, b, paths, own)
		own.awaitTurn()

		var result buildResult
		if err == nil {
			result, err = o.finish(ctx, b, paths, own)
		}
		if err != nil && printer.several && ctx.Err() == nil {
			result.Target, result.Error = b.Name(), err.Error()
			printer.note(fmt.Sprintf("%s has failed: %s\n", b.Name(), textutil.Sanitize(err.Error())))
		}
		if result.Target != "" {
			results = append(results, result)
		}
		return err
	})
	if len(results) == 0 {
		if ctx.Err() != nil {
			fmt.Fprintln(printer.env.Err, "No bundle was written.")
		}
		return err
	}

	printed, printErr := o.format.EncodeJSON(printer.env.Out, results)
	if printer.several && !printed {
		printErr = printResults(printer.w, results, o.dryRun)
	}
	if failed := lo.CountBy(results, func(r buildResult) bool { return r.Error != "" }); failed > 0 {
		err = &buildsError{failed: failed, total: len(targets), errs: err}
	}
	return errors.Join(err, printErr)
}

// finish writes the outputs of one target. The result is zero unless they were written.
func (o *buildOptions) finish(
	ctx context.Context, b *pipeline.Build, paths outputPaths, printer *buildPrinter,
) (buildResult, error) {
	if o.dryRun {
		paths = outputPaths{}
	}
	if _, err := os.Stat(paths.GradleLog); err != nil {
		paths.GradleLog = "" // there was no Gradle to run
	}
	if err := o.writeOutputs(ctx, b, paths); err != nil {
		return buildResult{}, err
	}

	result := newBuildResult(b, paths, o.src.ExtraPatches)
	result.Advisories = printer.advisories.Assess(b.Target.Release.Version, nil)
	return result, errors.Join(printer.printOutputs(b, paths), b.Conflicts())
}

// outputPaths holds the output paths of one target. A path is empty if the command does not write that output.
type outputPaths struct {
	Bundle    string `json:"out,omitempty"`
	Tree      string `json:"tree,omitempty"`
	GradleLog string `json:"gradleLog,omitempty"`
}

// treeSuffix is appended to the path of a bundle to get that of its source tree.
const treeSuffix = "-source"

func (o *buildOptions) outputPaths(name string, targets int) outputPaths {
	base := filepath.Join(cmp.Or(o.out, "dist"), name)
	switch {
	case o.noBuild && targets == 1 && o.out != "":
		return outputPaths{Tree: o.out}
	case o.noBuild:
		return outputPaths{Tree: base + treeSuffix}
	}

	paths := outputPaths{Bundle: base}
	if o.keepSource {
		paths.Tree = base + treeSuffix
	}
	if !o.noGradle {
		paths.GradleLog = base + "-gradle.log"
	}
	return paths
}

// runStages checks that the output directories are usable, then runs the pipeline and prints the result of each stage.
func (o *buildOptions) runStages(
	ctx context.Context, b *pipeline.Build, paths outputPaths, printer *buildPrinter,
) error {
	if paths.Tree != "" {
		if err := pipeline.CheckTreeDir(paths.Tree); err != nil {
			return err
		}
	}

	if paths.Bundle != "" {
		if err := bundle.CheckDir(paths.Bundle); err != nil {
			return err
		}
	}

	if !o.noGradle {
		b.UseGradle(o.crossCheck(paths, printer))
	}

	last := pipeline.Bundle
	if o.noBuild {
		last = pipeline.Apply
	} else if o.dryRun {
		last = pipeline.Resolve
	}

	for stage := pipeline.Source; stage <= last; stage++ {
		err := b.Run(ctx, stage)
		printer.progress.Clear()
		if err != nil && stage >= pipeline.Compile {
			keepFailedTree(ctx, b, paths.Bundle+treeSuffix, printer)
		}
		if err != nil {
			return err
		}
		printer.printStage(b, stage)
	}

	if last == pipeline.Resolve && !o.noGradle {
		if err := b.CheckGradle(ctx, b.JDK); err != nil {
			printer.warnf("gradle", "%v", err)
		}
	}
	return nil
}

// keepFailedTree writes the sources that have not compiled or verified, for the user to examine.
func keepFailedTree(ctx context.Context, b *pipeline.Build, dir string, printer *buildPrinter) {
	if err := b.WriteTree(ctx, dir); err == nil {
		printer.note("The patched sources of the failed build are in " + dir)
	} else if ctx.Err() == nil {
		printer.note("The patched sources were not kept: " + err.Error())
	}
}

// writeOutputs writes the source tree and the bundle. The bundle comes last, so it exists only if the build succeeded.
func (o *buildOptions) writeOutputs(ctx context.Context, b *pipeline.Build, paths outputPaths) error {
	if paths.Tree != "" {
		if err := b.WriteTree(ctx, paths.Tree); err != nil {
			return err
		}
	}

	if paths.Bundle == "" {
		return nil
	}
	if err := b.WriteBundle(ctx, paths.Bundle, o.sign); err != nil {
		return err
	}
	if o.lockTo == "" {
		return nil
	}
	return b.LockOutputs(o.lockTo)
}

// Build runs 'apply --no-gradle' for a Kafka version without printing the stages, and writes the bundle under dir.
func Build(ctx context.Context, env *cmdutil.Env, selection cmdutil.TargetFlags, dir string) error {
	o := buildOptions{sel: selection, out: dir, noGradle: true}
	return o.run(ctx, env)
}

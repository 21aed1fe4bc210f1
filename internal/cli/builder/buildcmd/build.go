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

	"observer-patch/internal/cli"
	"observer-patch/internal/cli/builder/cmdutil"
	"observer-patch/internal/pipeline"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/internal/recipe"
	"observer-patch/internal/textutil"
)

// buildOptions are the flags of apply.
type buildOptions struct {
	sel      cmdutil.TargetFlags
	src      cmdutil.SourceFlags
	compiler cmdutil.CompilerFlags
	format   cli.Format
	out      string
	sign     string
	dryRun   bool

	noGradle      bool
	gradle        string
	installGradle string
	noBuild       bool
	partial       bool
	lockTo        string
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
	p.Repair = o.partial
	p.CacheUnpatched = true
	if o.lockTo == "" {
		if p.Outputs, err = bundle.ReadOutputs(env.Data); err != nil {
			return err
		}
	}
	printer := &buildPrinter{
		env:      env,
		w:        env.Out,
		progress: textutil.Progress{Out: env.Err},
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

	var results []buildResult
	err = p.ForEach(ctx, targets, func(b *pipeline.Build) error {
		paths := o.outputPaths(b.Name(), len(targets))
		if err := o.runStages(ctx, b, paths, printer); err != nil {
			return err
		}
		if o.dryRun {
			paths = outputPaths{}
		}
		if _, err := os.Stat(paths.GradleLog); err != nil {
			paths.GradleLog = "" // there was no Gradle to run
		}
		if err := o.writeOutputs(ctx, b, paths); err != nil {
			return err
		}

		result := newBuildResult(b, paths, o.src.ExtraPatches)
		result.Advisories = printer.advisories.Assess(b.Target.Release.Version, nil)
		results = append(results, result)
		return errors.Join(printer.printOutputs(b, paths), b.Conflicts())
	})
	if len(results) == 0 {
		if ctx.Err() != nil {
			fmt.Fprintln(env.Err, "No bundle was written.")
		}
		return err
	}
	_, printErr := o.format.EncodeJSON(env.Out, results)
	return errors.Join(err, printErr)
}

// outputPaths holds the output paths of one target. A path is empty if the command does not write that output.
type outputPaths struct {
	Bundle    string `json:"out,omitempty"`
	Tree      string `json:"tree,omitempty"`
	GradleLog string `json:"gradleLog,omitempty"`
}

func (o *buildOptions) outputPaths(name string, targets int) outputPaths {
	base := filepath.Join(cmp.Or(o.out, "dist"), name)
	switch {
	case o.noGradle:
		return outputPaths{Bundle: base}
	case !o.noBuild:
		return outputPaths{Bundle: base, Tree: base + "-source", GradleLog: base + "-gradle.log"}
	case targets == 1 && o.out != "":
		return outputPaths{Tree: o.out}
	}
	return outputPaths{Tree: base + "-source"}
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

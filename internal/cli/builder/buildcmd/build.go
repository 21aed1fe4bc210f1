// Package buildcmd implements the commands that build and verify patched jars.
package buildcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"

	"observer-patch/internal/cli"
	"observer-patch/internal/cli/builder/cmdutil"
	"observer-patch/internal/pipeline"
	"observer-patch/internal/pipeline/bundle"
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
	screen := &buildScreen{w: env.Out, progress: textutil.Progress{Out: env.Err}, flags: o, several: len(targets) > 1}
	if o.format != "table" {
		screen.w = io.Discard
	}

	if screen.advisories, err = env.Advisories(); err != nil {
		return err
	}

	var results []buildResult
	err = p.ForEach(ctx, targets, func(b *pipeline.Build) error {
		paths := o.outputPaths(b.Name(), len(targets))
		if err := o.runStages(ctx, b, paths, screen); err != nil {
			return err
		}
		if o.dryRun {
			paths = outputPaths{}
		}
		if err := o.publish(ctx, b, paths); err != nil {
			return err
		}

		result := newBuildResult(b, paths, o.src.ExtraPatches)
		result.Advisories = screen.advisories.Assess(b.Target.Release.Version, nil)
		results = append(results, result)
		return errors.Join(screen.printOutputs(b, paths), b.Conflicts())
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

// outputPaths names the outputs of one target. Those that the command does not write are empty.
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

// runStages runs the pipeline and prints each stage when it is done. Unusable outputs are refused first.
func (o *buildOptions) runStages(ctx context.Context, b *pipeline.Build, paths outputPaths, screen *buildScreen) error {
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
		b.UseGradle(o.gradleOptions(paths, screen))
	}

	last := pipeline.Bundle
	if o.noBuild {
		last = pipeline.Apply
	} else if o.dryRun {
		last = pipeline.Resolve
	}

	for stage := pipeline.Source; stage <= last; stage++ {
		err := b.Run(ctx, stage)
		screen.progress.Clear()
		if err != nil {
			return err
		}
		screen.printStage(b, stage)
	}
	return nil
}

// publish writes the bundle last, so that its presence means success.
func (o *buildOptions) publish(ctx context.Context, b *pipeline.Build, paths outputPaths) error {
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

// Build runs 'apply --no-gradle' without printing its stages, and writes the bundle of a release under dir.
func Build(ctx context.Context, env *cmdutil.Env, version, dir string) error {
	o := buildOptions{sel: cmdutil.TargetFlags{Versions: []string{version}}, out: dir, noGradle: true}
	return o.run(ctx, env)
}

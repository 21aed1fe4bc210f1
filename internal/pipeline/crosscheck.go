package pipeline

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"sync"

	"observer-patch/internal/errkind"
	"observer-patch/internal/jvm/toolchain"
	"observer-patch/internal/pipeline/compile"
	"observer-patch/internal/pipeline/gradle"
	"observer-patch/internal/upstream/cache"
	"observer-patch/internal/upstream/source"
)

// CrossCheck configures the Gradle build whose classes are compared with the jars. The jars do not depend on that
// build, so it blocks them only if it is required, or if it shows that something is wrong with them:
//
//  1. Sources that come with Kafka's own build are built with it.
//  2. If that build does not finish, for any reason, the generated build runs on Maven's sources. It must succeed.
//  3. If the generated build lacks a Gradle or its sources, the jars are written without the comparison.
type CrossCheck struct {
	gradle.Options
	// Required disables steps 2 and 3. It is set if the user has asked for a particular build.
	Required bool
	// Warn is called with one line before step 2 or 3. It may be nil if Required is set.
	Warn func(line string)
	// Progress, if not nil, is called with a line for each task of Gradle, and at least every 20 seconds.
	Progress func(status string)
}

// UseGradle adds Gradle to the Compile stage. Without it, a build runs no build script.
func (b *Build) UseGradle(check CrossCheck) { b.crossCheck = &check }

func (b *Build) requiresGradle() bool { return b.crossCheck != nil && b.crossCheck.Required }

// findJDK selects the JDK. If Gradle is required, it also checks that there is one, so that the build fails early.
func (b *Build) findJDK(ctx context.Context, want toolchain.JDKRequirement) (toolchain.JDK, error) {
	if b.crossCheck == nil {
		return toolchain.FindJDK(want)
	}

	compiler, err := b.gradleCompiler()
	if err != nil {
		return toolchain.JDK{}, err
	}
	jdk, err := compiler.FindJDK(want)
	if err != nil || !b.requiresGradle() {
		return jdk, err
	}
	return jdk, withGradleRemedies(b.CheckGradle(ctx, jdk), b.Source)
}

// CheckGradle returns an error if there is no Gradle that can build the sources with the given JDK. The Source stage
// must have run, and [Build.UseGradle] must have been called.
func (b *Build) CheckGradle(ctx context.Context, jdk toolchain.JDK) error {
	compiler, err := b.gradleCompiler()
	if err != nil {
		return err
	}
	return compiler.CheckInstallation(ctx, jdk)
}

func (b *Build) gradleCompiler() (*gradle.Compiler, error) {
	cacheDir, err := cache.Dir()
	return &gradle.Compiler{
		Options:       b.crossCheck.Options,
		Tree:          b.Source,
		CacheDir:      cacheDir,
		Offline:       b.config.Upstream.Offline,
		UseDownloaded: !b.crossCheck.Required,
	}, err
}

// ownBuild is held while Kafka's own build runs. That build uses all cores, and takes Gradle's downloads for itself.
var ownBuild sync.Mutex

// runGradle follows the steps that [CrossCheck] describes. The result is nil if Gradle did not run.
func (b *Build) runGradle(ctx context.Context, in compile.Inputs, progress *progress) (*compile.Result, error) {
	check := b.crossCheck
	if check == nil {
		return nil, nil
	}
	if err := os.Remove(check.LogFile); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	compiler, err := b.gradleCompiler()
	if err != nil {
		return nil, err
	}
	compiler.OnTask = progress.show

	if compiler.Tree.HasBuild {
		ownBuild.Lock()
	}
	result, err := compiler.Compile(ctx, in)
	if compiler.Tree.HasBuild {
		ownBuild.Unlock()
	}
	if err == nil || ctx.Err() != nil || check.Required {
		return result, withGradleRemedies(err, compiler.Tree)
	}

	if compiler.Tree.HasBuild {
		check.Warn(fmt.Sprintf("Kafka's own Gradle build did not finish (%s); using the generated build", causeOf(err)))
		progress.show("")

		// Only the unpatched files come from Maven. The patched files are in in.Tree, which compile.Direct also compiles.
		compiler.Tree, err = b.config.Upstream.FetchFromMaven(ctx, b.Target.Release, b.scope())
		if err != nil && ctx.Err() == nil && errkind.Of(err) != errkind.Integrity {
			return skipGradle(check, err)
		}
		if err != nil {
			return nil, err
		}
		result, err = compiler.Compile(ctx, in)
	}

	if errors.Is(err, gradle.ErrUnavailable) {
		return skipGradle(check, err)
	}
	return result, withGradleRemedies(err, compiler.Tree)
}

func skipGradle(check *CrossCheck, cause error) (*compile.Result, error) {
	check.Warn(fmt.Sprintf("the generated build cannot run (%s); continuing without Gradle", causeOf(cause)))
	return nil, nil
}

// causeOf describes an error in one line.
func causeOf(err error) string {
	if failed, ok := errors.AsType[*gradle.BuildError](err); ok {
		return failed.Cause + "; see " + failed.LogFile
	}
	line, _, _ := strings.Cut(err.Error(), "\n")
	return line
}

// withGradleRemedies attaches the options that avoid a Gradle build of tree, unless err is nil or an interruption.
func withGradleRemedies(err error, tree *source.Tree) error {
	switch {
	case err == nil || errors.Is(err, context.Canceled):
		return err
	case tree.HasBuild:
		return errkind.WithRemedies(err, source.UseMaven, gradle.WithoutGradle)
	}
	return errkind.WithRemedies(err, gradle.WithoutGradle)
}

package recipe

import (
	"context"
	"fmt"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"

	"observer-patch/internal/errkind"
	"observer-patch/internal/pipeline"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/internal/pipeline/gradle"
	"observer-patch/internal/textutil"
	"observer-patch/internal/upstream"
)

func bundleDigest(files map[string][]byte) string { return digestOf(bundle.Sums(files)) }

// provideJars obtains the patched jars. If this machine has already built them, it reuses them from the output
// directory or the cache. Otherwise it compiles them.
func (r *releaseRun) provideJars(ctx context.Context) error {
	build := r.startBuild()
	defer build.Close()

	cached, err := build.Request().Path()
	if err != nil {
		return err
	}

	if files := r.reusableJars(build, r.Recipe.BundleDir()); files != nil {
		return r.stageJars(ctx, files, Unchanged)
	}
	if files := r.reusableJars(build, cached); files != nil {
		return r.stageJars(ctx, files, Written)
	}

	if err := r.compile(ctx, build); err != nil {
		return err
	}
	if err := bundle.Write(ctx, cached, build.Files, ""); err != nil {
		r.Pipeline.Log.Warn("cannot cache the jars", "error", err)
	}
	if build.Reused {
		return r.stageJars(ctx, build.Files, Written)
	}
	return r.stageJars(ctx, build.Files, Compiled)
}

// reusableJars returns the files of the bundle in dir if they make the given build unnecessary, and otherwise nil. This
// machine must have built them from the same inputs. They must also match the lock, unless the lock is being updated
// and the user has not selected a JDK.
func (r *releaseRun) reusableJars(build *pipeline.Build, dir string) map[string][]byte {
	files, err := bundle.ReadVerified(dir)
	if err != nil || !build.WasBuiltLocally(files) {
		return nil
	}

	isLocked := bundleDigest(files) == r.locked.Jars.Digest
	acceptsAnyJDK := r.Update && r.Pipeline.JDK.Home == ""
	if !isLocked && !acceptsAnyJDK {
		return nil
	}
	return files
}

// stageJars writes the bundle to the private directory of this run, where nobody can change it before it is signed.
func (r *releaseRun) stageJars(ctx context.Context, files map[string][]byte, action Action) (err error) {
	// Remove the bundle's signature. ECDSA signatures differ on every run, so an image that contained one could not be
	// reproduced.
	delete(files, bundle.SignatureFile)

	dir := filepath.Join(r.temp, "bundle")
	if err := bundle.Write(ctx, dir, files, ""); err != nil {
		return err
	}
	if r.jars, err = bundle.Open(dir); err != nil {
		return err
	}

	// Cached jars may have been built before [Recipe.Upstream] was set or changed, so check their downloads again.
	definition := r.jars.Statement.Predicate.BuildDefinition
	if err := r.checkDownloads(ctx, definition.Internal.Commit, r.jars.Statement.Downloads()); err != nil {
		return err
	}

	r.next.Jars = pinJars(r.jars)
	r.result.Jars = Output{Action: action, Location: r.Recipe.BundleDir(), Digest: r.next.Jars.Digest}
	return nil
}

func pinJars(jars *bundle.Bundle) Product {
	definition := jars.Statement.Predicate.BuildDefinition
	pins := Product{
		Digest:    bundleDigest(jars.Files),
		JDK:       jdkName(definition.Internal.JDK.Version, definition.Internal.JDK.Vendor),
		Commit:    definition.Internal.Commit,
		Artifacts: map[string]string{},
	}
	for _, artifact := range jars.Statement.Downloads() {
		pins.Artifacts[artifact.URI] = "sha256:" + artifact.Digest["sha256"]
	}
	return pins
}

func jdkName(version, vendor string) string { return strings.TrimSpace(version + " " + vendor) }

func (r *releaseRun) compile(ctx context.Context, build *pipeline.Build) error {
	if err := r.checkInputs(ctx); err != nil {
		return err
	}
	r.Pipeline.Prefetch(ctx, r.Recipe.target)
	if err := build.Run(ctx, pipeline.Resolve); err != nil {
		return err
	}

	// Compiling runs downloaded code, so check the downloads first.
	if err := r.checkDownloads(ctx, build.Commit, build.Downloads()); err != nil {
		return err
	}

	jdk := jdkName(build.JDK.Version, build.JDK.Vendor)
	if !r.Update && jdk != r.locked.Jars.JDK {
		return r.locked.file.at("jars.jdk", errkind.Invalid.Errorf("%w; select that JDK with --jdk or, %s",
			describeChange(r.locked.Jars.JDK, jdk), updateHint))
	}

	fmt.Fprintf(r.Progress, "Compiling and verifying the jars of Kafka %s with JDK %s\n", r.Recipe.Kafka, jdk)
	if r.Recipe.Gradle {
		fmt.Fprintf(r.Progress, "Gradle takes a few minutes, and logs to %s\n", r.gradleLog())
	}
	if err := build.Run(ctx, pipeline.Bundle); err != nil {
		return err
	}
	r.warnAboutVerification(build)
	return nil
}

var majorVersion = regexp.MustCompile(`^\d+`)

// startBuild returns a build that prefers the JDK recorded in the lock file.
func (r *releaseRun) startBuild() *pipeline.Build {
	r.Pipeline.JDK.Preferred, _ = strconv.Atoi(majorVersion.FindString(r.locked.Jars.JDK)) // 0 means no preference

	r.Pipeline.Supplier = r.Recipe.Supplier
	r.Pipeline.NeedsLibraries = len(r.Recipe.Replace) > 0
	// The commit is pinned, and the lock must hold for every mirror.
	r.Pipeline.Repository = upstream.DefaultGitURL

	build := r.Pipeline.Start(r.Recipe.target)
	if r.Recipe.Gradle {
		build.UseGradle(pipeline.CrossCheck{
			Options:  gradle.Options{SigningKey: r.KeyFile, LogFile: r.gradleLog()},
			Required: true,
			Progress: func(status string) { fmt.Fprintln(r.Progress, "Compiling", textutil.Sanitize(status)) },
		})
	}
	return build
}

func (r *releaseRun) gradleLog() string { return r.Recipe.BundleDir() + "-gradle.log" }

// warnAboutVerification warns about files that the build skipped, and about classes that it could not fully verify.
func (r *releaseRun) warnAboutVerification(build *pipeline.Build) {
	log := r.Pipeline.Log
	if len(build.Plan.Skipped) > 0 {
		log.Warn("skipped files of the backports that are not part of the jars", "paths", build.Plan.Skipped)
	}
	if len(build.Verdict.Unreproduced()) > 0 {
		log.Warn("verification level: " + build.Verdict.DescribeLevel())
	}
	if build.InliningUnchecked {
		log.Warn("inlined copies of backported methods were checked only in the Scala files that mention them; " +
			"'gradle: true' in the recipe checks all files")
	}
}

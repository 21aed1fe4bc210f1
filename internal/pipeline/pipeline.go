// Package pipeline turns a Kafka version into verified, patched jars:
//
//	source → check anchors → apply hunks → compile → verify → bundle
//
// An anchor is a pattern that locates a place in Kafka's sources, and a hunk is the code inserted there. A target is a
// Kafka version with its build variant, such as 4.1.0-kraft-minimal. A bundle is the output directory with the jars and
// their compliance documents.
//
// Start reading at [Build.Run]. The commands check, generate, apply, release, verify and sentinel differ only in how
// they configure a [Pipeline], how far they run it, and what they do with the result.
package pipeline

import (
	"context"
	"log/slog"
	"os"
	"time"

	"observer-patch/internal/jvm/toolchain"
	"observer-patch/internal/patch"
	"observer-patch/internal/patch/anchor"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/internal/pipeline/compile"
	"observer-patch/internal/upstream"
	"observer-patch/internal/upstream/source"
	"observer-patch/internal/upstream/versions"
)

// Stage is a step of the pipeline.
type Stage int

// The stages, in order. Each comment lists the fields of [Build] that the stage sets.
const (
	Source  Stage = iota // Source
	Check                // Plan, even if an anchor does not match
	Apply                // Tree, Diff
	Resolve              // Classpath, Scalac, JDK, Repository
	Compile              // Jars, Gradle
	Verify               // Verdict, GradleClasses, MatchesLock
	Bundle               // Natives, Files
)

// Run runs the stages that have not run yet, up to and including last. It writes only to the cache, temporary
// directories and Gradle's log; [Build.WriteBundle] and [Build.WriteTree] write the results.
func (b *Build) Run(ctx context.Context, last Stage) error {
	stages := [...]func(context.Context) error{
		Source:  b.fetchSources,  // clone the tag, or unpack Maven's sources jars
		Check:   b.checkAnchors,  // each anchor must match exactly once
		Apply:   b.applyHunks,    // insert the Scala and Java hunks
		Resolve: b.resolveInputs, // the JDK, and the libraries that versions.lock pins
		Compile: b.compile,       // run javac, scalac and Gradle; repack the published jars
		Verify:  b.verify,        // compare with the published jars and with Gradle's output
		Bundle:  b.bundle,        // arm64 check, NOTICE, SBOM, provenance, checksums
	}

	for ; b.next <= last; b.next++ {
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := stages[b.next](ctx); err != nil {
			return err
		}
	}
	return nil
}

// Pipeline is the configuration that the builds of all targets share.
type Pipeline struct {
	Upstream *upstream.Client
	Catalog  *anchor.Catalog
	// Tool is the version of observer-patch, for the diff header and the provenance.
	Tool string
	// Created is the time of the SBOM. It may be zero; see [bundle.Contents.Created].
	Created time.Time
	// Supplier is the organization that the SBOM gives as the supplier of the patched jars. It may be empty.
	Supplier string
	// NeedsLibraries is [bundle.External.NeedsLibraries].
	NeedsLibraries bool
	// Repository is the URL that the provenance gives for a git tag. The default is the one from which it is cloned.
	Repository string
	// ExtraPatches are applied before the observer patch; CustomPatch is applied instead of it. At most one is set.
	ExtraPatches patch.Series
	CustomPatch  *patch.ExtraPatch
	// Repair is for maintainers who are fixing the patch. It fetches the sources of all broker modules, and writes a hunk
	// whose anchor does not match as a conflict in the tree. A build with conflicts fails at Resolve, so it never produces
	// jars.
	Repair bool
	// JDK is the user's choice of JDK. The Kafka version's requirements are added to it.
	JDK toolchain.JDKRequirement
	// Outputs holds the expected digests of the jars. The zero value disables the comparison.
	Outputs bundle.Outputs
	// Reuse takes classes from the cache, if this machine has compiled them from the same inputs.
	Reuse bool
	// Jobs is the number of targets that [Pipeline.ForEach] builds at the same time. The default is 1.
	Jobs int
	Log  *slog.Logger
}

// Build holds the state of building one target. It is not safe for concurrent use.
type Build struct {
	bundle.Contents
	// Source may be set before the first call of Run, to share a tree between the targets of a Kafka version.
	Source *source.Tree
	// Plan is nil for a custom patch, which has no anchors.
	Plan *patch.Plan
	// GradleClasses counts the classes from Gradle that were compared with those in the jars.
	GradleClasses int
	// InliningUnchecked is set if Scala classes may keep an inlined copy of a Java method that an extra patch
	// changes; see [compile.Result]. It is false if Gradle ran, because Gradle compiles all of core.
	InliningUnchecked bool
	// MatchesLock reports whether the jars were compared with [Pipeline.Outputs] and matched. It is false if Outputs has
	// no entry for this build. A mismatch fails the build.
	MatchesLock bool
	// Reused is set if no compiler has run; see [Pipeline.Reuse].
	Reused bool
	// Files maps the name of each file in the bundle to its content.
	Files map[string][]byte

	config     *Pipeline
	next       Stage
	crossCheck *CrossCheck // nil for a build without Gradle
	direct     *compile.Result
	whole      *compile.Result // Gradle's output, or nil if Gradle did not run
	jarDir     string
	// done is closed once this build and all before it have ended, and turn is the done of the one before.
	turn, done chan struct{}
}

// Start returns a build on which no stage has run. The caller closes it.
func (p *Pipeline) Start(target versions.Target) *Build {
	b := &Build{config: p}
	b.Target = target
	b.Tool, b.Contents.Created = p.Tool, bundle.FormatTime(p.Created)
	b.Supplier, b.Contents.NeedsLibraries = p.Supplier, p.NeedsLibraries
	b.Log = p.Log
	b.Gradle.Build = compile.NoBuild
	b.ExtraPatches = p.ExtraPatches
	b.CustomPatch = p.CustomPatch != nil
	b.ExtraNames = p.ExtraPatches.Names()
	return b
}

// Close removes the build's temporary files.
func (b *Build) Close() error { return os.RemoveAll(b.jarDir) }

// Name returns the base name of the build's outputs, such as "4.1.0-kraft-minimal" or
// "4.1.0-kraft-minimal-with-patches". The name stays the same when another extra patch is added. Otherwise a script
// with the old name would keep shipping the bundle that lacks the newest patch.
func (b *Build) Name() string {
	switch {
	case b.CustomPatch:
		return b.Target.WithoutProfile() + "-patch"
	case len(b.ExtraPatches) > 0:
		return b.Target.String() + "-with-patches"
	}
	return b.Target.String()
}

package pipeline

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"observer-patch/internal/errkind"
	"observer-patch/internal/jvm/toolchain"
	"observer-patch/internal/patch"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/internal/pipeline/compile"
	"observer-patch/internal/pipeline/proof"
	"observer-patch/internal/upstream"
	"observer-patch/internal/upstream/source"
	"observer-patch/internal/upstream/versions"
)

// This file implements the stages of a build. [Build.Run] lists them in order.

// fetchSources implements the Source stage. It fetches Kafka's sources, unless the caller has already set b.Source.
func (b *Build) fetchSources(ctx context.Context) (err error) {
	r := b.Target.Release
	if b.Source == nil {
		if b.Source, err = b.config.Sources(ctx, r); err != nil {
			return err
		}
		if r.Status == versions.Untested {
			b.Log.Warn("the patch is untested on this Kafka version",
				"version", r.String(), "using the patch for", r.Baseline.String())
		}
	}

	b.Upstream = b.Source.FS
	b.Sources = b.Source.Jars
	b.Commit = b.Source.Commit
	return nil
}

// checkAnchors implements the Check stage. An anchor is a pattern that locates one change of the observer patch in
// Kafka's sources, and each anchor must match exactly once.
func (b *Build) checkAnchors(context.Context) (err error) {
	if err := cmp.Or(b.requireModuleSources(), b.requireLF()); err != nil {
		return err
	}

	var plan *patch.Plan
	p := b.config
	switch {
	case p.CustomPatch != nil:
		return nil
	case len(p.ExtraPatches) > 0:
		plan, err = patch.NewPlanWith(b.Source.FS, p.Catalog, b.Target, p.ExtraPatches...)
	default:
		plan, err = patch.NewPlan(b.Source.FS, p.Catalog, b.Target)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", b.Target, err)
	}

	b.Plan = plan
	if p.Repair && errkind.Of(plan.Err()) == errkind.Drift {
		return nil
	}
	return plan.Err()
}

// Conflicts returns an error if any anchor does not match. With [Pipeline.Repair], the Check stage does not return that
// error itself.
func (b *Build) Conflicts() error {
	if b.Plan == nil {
		return nil
	}
	return b.Plan.Err()
}

// applyHunks implements the Apply stage. It produces the patched source files and their diff.
func (b *Build) applyHunks(context.Context) (err error) {
	if custom := b.config.CustomPatch; custom != nil {
		b.Diff = custom.Text
		if b.Tree, err = patch.ApplyDiff(b.Source.FS, custom.Text); err != nil {
			return fmt.Errorf("%s: %w", custom.Name, err)
		}
		// A diff from the generate command adds marker resources that say "built elsewhere". Drop them, because the
		// bundle writes its own marker.
		b.Tree.Files = slices.DeleteFunc(b.Tree.Files, func(f patch.File) bool { return bundle.IsTreeResource(f.Path) })
	} else {
		if b.Tree, err = b.Plan.WithConflicts(b.Source.FS, b.config.Catalog); err != nil {
			return err
		}
		b.CatalogDigest = b.config.Catalog.DigestFor(b.Target)
		if b.Diff, err = b.Tree.DiffFile(b.Target, b.Tool); err != nil {
			return err
		}
	}

	if b.scope() > upstream.DefaultModules {
		if b.Order, err = compile.ModuleOrder(b.Source.FS); err != nil {
			return err
		}
	}

	b.PatchDigest, err = b.Tree.Digest()
	return err
}

// resolveInputs implements the Resolve stage. It selects a JDK, and fetches the Scala compiler and the jars to compile
// against.
func (b *Build) resolveInputs(ctx context.Context) error {
	if err := b.Conflicts(); err != nil {
		return err
	}
	if err := b.requireModuleJars(); err != nil {
		return err
	}
	if err := b.checkUnlockedTree(ctx); err != nil {
		return err
	}
	b.Repository = cmp.Or(b.config.Repository, source.PublicURL(b.config.Upstream.Repository()))
	pins, err := b.config.Upstream.Pins(ctx, b.Target.Release)
	if err != nil {
		return err
	}
	b.Scala = pins.Scalac[b.Target.Scala]
	want := b.config.JDK
	want.Oldest = pins.Javac
	want.Scalac = b.Scala
	if len(b.ExtraPatches) > 0 {
		want.Preferred = cmp.Or(want.Preferred, b.Target.Release.UpstreamJDK())
	}
	if b.JDK, err = b.findJDK(ctx, want); err != nil {
		return fmt.Errorf("%s: %w", b.Target, err)
	}
	if !b.JDK.Supported {
		b.Log.Warn("compiling with a JDK that is not supported for this Kafka version", "jdk", b.JDK.Version)
	}
	if err := b.resolveLibraries(ctx); err != nil {
		return err
	}
	if err := b.CheckModules(); err != nil {
		return fmt.Errorf("%s: %w", b.Name(), err)
	}

	resolver, err := b.config.Upstream.Maven()
	if err != nil {
		return err
	}
	return b.ResolveLicenses(ctx, resolver)
}

func (b *Build) resolveLibraries(ctx context.Context) (err error) {
	client := b.config.Upstream
	t := b.Target
	if b.Classpath, err = client.Artifacts(ctx, t.Release, "classpath/"+t.Scala); err != nil {
		return err
	}

	pins, err := client.Pins(ctx, t.Release)
	if err != nil {
		return err
	}

	if b.scope() == upstream.AllModules && pins.Uses[versions.ExtraClasspath] != nil {
		if b.ExtraClasspath, err = client.Artifacts(ctx, t.Release, versions.ExtraClasspath); err != nil {
			return err
		}
	}

	b.Scalac, err = client.Artifacts(ctx, t.Release, "scalac/"+t.Scala)
	return err
}

// checkUnlockedTree compares the files to be patched with the sources that versions.lock pins, if the tree is a local
// directory or an unpinned tag. The Verify stage cannot replace this check, because a malicious source file could
// compile to the published classes and still change its meaning once a hunk is inserted.
func (b *Build) checkUnlockedTree(ctx context.Context) error {
	client := b.config.Upstream
	r := b.Target.Release
	isUnlockedTag := b.Source.Commit != "" && client.LockedCommit(r) == ""
	isLocked := client.Dir == "" && !isUnlockedTag
	if isLocked || r.Status == versions.Untested {
		return nil
	}

	locked, err := client.FetchLocked(ctx, r, b.scope())
	if err != nil {
		return err
	}
	for _, f := range b.Tree.Files {
		if want, _ := fs.ReadFile(locked.FS, f.Path); !bytes.Equal(want, f.Before) {
			err := errkind.Integrity.Errorf("%s differs from the locked sources of Kafka %s; restore it",
				filepath.Join(client.Dir, f.Path), r)
			return errkind.WithRemedies(err,
				errkind.Remedy{Purpose: "build your own changes", Flag: "--with-patch FILE", Setting: "patches"})
		}
	}
	b.Upstream = locked.FS
	b.Sources = locked.Jars
	b.Commit = locked.Commit
	b.Order, err = compile.ModuleOrder(locked.FS)
	return err
}

// compile implements the Compile stage. It runs javac and scalac on the patched files, and puts the classes into copies
// of the published jars. If Gradle is enabled, it also runs Gradle, whose classes are used only for comparison.
func (b *Build) compile(ctx context.Context) error {
	err := b.reuse()
	if err == nil && !b.Reused {
		err = b.runCompilers(ctx)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", b.Name(), err)
	}

	if b.whole != nil {
		b.Gradle = b.whole.Gradle
	}
	b.InliningUnchecked = b.direct.InliningUnchecked && !b.Gradle.Ran()
	b.Unconfined = b.direct.Unconfined
	if len(b.Unconfined) > 0 {
		b.Log.Warn("this system cannot fully sandbox the compilers", "retained", strings.Join(b.Unconfined, ", "))
	}

	if b.jarDir, err = os.MkdirTemp("", "observer-patch-jars-"); err != nil {
		return err
	}
	return b.RepackJars(b.direct.Modules, b.jarDir)
}

func (b *Build) runCompilers(ctx context.Context) error {
	b.ReuseUnpatched = b.config.Reuse
	progress := b.startProgress()
	defer progress.stop()
	if len(b.ExtraPatches) > 0 { // Gradle must also build the affected files that compile.Direct finds
		return b.compileSequentially(ctx, progress)
	}
	return b.compileConcurrently(ctx, progress)
}

// compileConcurrently runs both compilers at the same time. If Gradle fails, [compile.Direct] continues, and its error
// takes precedence, because it reports which hunk caused a compile error.
func (b *Build) compileConcurrently(ctx context.Context, progress *progress) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	var gradleErr, directErr error
	var gradle sync.WaitGroup
	gradle.Go(func() { b.whole, gradleErr = b.runGradle(ctx, b.Inputs, progress) })
	b.direct, directErr = compile.Direct{}.Compile(ctx, b.Inputs)
	if directErr != nil {
		cancel()
	}
	gradle.Wait()
	return cmp.Or(directErr, gradleErr)
}

// compileSequentially runs [compile.Direct] first, and also gives Gradle the unpatched files that it found to be
// affected by the patches.
func (b *Build) compileSequentially(ctx context.Context, progress *progress) (err error) {
	if b.direct, err = (compile.Direct{}).Compile(ctx, b.Inputs); err != nil {
		return err
	}
	in := b.Inputs
	in.Tree = treeOf(b.direct)
	b.whole, err = b.runGradle(ctx, in, progress)
	return err
}

// treeOf returns the source files of a result: the patched files and the other files that they affect.
func treeOf(result *compile.Result) (tree patch.Tree) {
	for _, m := range result.Modules {
		tree.Files = append(tree.Files, m.Files...)
	}
	slices.SortFunc(tree.Files, func(a, b patch.File) int { return strings.Compare(a.Path, b.Path) })
	return tree
}

// verify implements the Verify stage. It verifies the patched classes, and compares the jars with outputs.lock.
func (b *Build) verify(ctx context.Context) (err error) {
	if err := b.verifyClasses(ctx); err != nil {
		return fmt.Errorf("%s: %w", b.Name(), err)
	}
	if !b.CustomPatch {
		b.MatchesLock, err = b.config.Outputs.Check(b.Target.String(), b.Locked())
	}
	if err == nil {
		b.keepForReuse()
	}
	return err
}

// verifyClasses checks that the patched classes link, that they differ from the published classes only by the patch,
// and that they match Gradle's output if Gradle ran.
func (b *Build) verifyClasses(ctx context.Context) (err error) {
	modules := b.direct.Modules
	jars := b.JarPaths()
	if err := proof.CheckLinkage(ctx, modules, slices.Concat(b.Classpath, b.ExtraClasspath)); err != nil {
		return err
	}
	if b.Verdict, err = proof.Prove(modules, jars, bundle.PropertiesEntry); err != nil {
		return err
	}
	b.Verdict.Gradle = b.Gradle
	if err := b.checkLevel(); err != nil {
		return err
	}

	if b.whole != nil {
		b.GradleClasses, err = proof.CompareGradle(modules, b.whole.Modules, jars)
	}
	return err
}

// checkLevel handles classes whose unpatched sources did not compile to the published bytecode; see
// [proof.SameCompiler]. For such classes, only the digests in versions.lock show that the sources are genuine, so
// checkLevel fails if the Kafka version is not in versions.lock. It also records which JDK might reproduce the classes.
func (b *Build) checkLevel() error {
	classes := b.Verdict.Unreproduced()
	r := b.Target.Release
	if len(classes) == 0 {
		return nil
	}

	usable, err := toolchain.JDKRequirement{Scalac: b.Scala}.Majors()
	if err != nil {
		return err
	}

	jdk := r.UpstreamJDK()
	switch {
	case jdk == b.JDK.Major:
		b.Verdict.FullLevel = "no JDK is known to give the full level"
	case slices.Contains(usable, jdk):
		b.Verdict.FullLevel = fmt.Sprintf("for the full level, try upstream's JDK %d (--jdk DIR)", jdk)
	default:
		b.Verdict.FullLevel = fmt.Sprintf("the full level needs upstream's JDK %d, which this tool does not support", jdk)
	}

	if r.Status == versions.Untested {
		return errkind.Integrity.Errorf("verification failed: without the patch, the sources of %s do not reproduce the "+
			"published classes, and versions.lock does not pin them; %s", strings.Join(classes, ", "), b.Verdict.FullLevel)
	}
	return nil
}

// bundle implements the Bundle stage. It checks the native libraries for arm64, and renders the output files in memory.
func (b *Build) bundle(context.Context) (err error) {
	if b.Natives, err = bundle.CheckARM64(b.Classpath); err != nil {
		return err
	}
	if b.Files, err = b.Render(); err != nil {
		return err
	}
	return b.outputRecord(b.Files).Store()
}

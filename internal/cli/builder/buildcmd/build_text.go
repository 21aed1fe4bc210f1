package buildcmd

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"observer-patch/internal/cli/builder/cmdutil"
	"observer-patch/internal/patch"
	"observer-patch/internal/patch/anchor"
	"observer-patch/internal/pipeline"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/internal/pipeline/compile"
	"observer-patch/internal/textutil"
	"observer-patch/internal/upstream/advisory"
	"observer-patch/internal/upstream/maven"
	"observer-patch/internal/upstream/versions"
)

var modeNames = map[versions.Mode]string{
	versions.KRaft: "KRaft",
	versions.ZK:    "ZooKeeper",
	versions.Both:  "KRaft and ZooKeeper",
}

// inputs counts the files that a bundle is built from.
type inputs struct {
	Files int   `json:"files"`
	Bytes int64 `json:"bytes"`
}

func countInputs(lists ...[]maven.Artifact) (n inputs) {
	for _, artifact := range slices.Concat(lists...) {
		n.Files++
		if info, err := os.Stat(artifact.Path); err == nil {
			n.Bytes += info.Size()
		}
	}
	return n
}

// verificationSummary describes a successful verification of jars that were built with the given extra patches.
func verificationSummary(extra patch.Series) string {
	if len(extra) > 0 {
		return "only the patch and " + textutil.JoinAnd(extra.Names()) + " differ from the published jars"
	}
	return "only the patch differs from the published jars"
}

// buildResult is the JSON output of apply for one target.
type buildResult struct {
	Target string `json:"target"`
	// Error is set if this is one of several targets, and it has failed.
	Error string `json:"error,omitempty"`
	outputPaths
	// Source describes where the sources came from. Commit is set if they came from git.
	Source string       `json:"source"`
	Commit string       `json:"commit,omitempty"`
	Jars   []bundle.Jar `json:"jars"`
	// Proof is the verification level. The verification recompiles the unpatched classes and compares them with the
	// published classes, and the level says how closely the worst class matched. It is "same-compiler" if the patched
	// classes could be compared only with that recompilation, and "skipped" if nothing was compiled.
	Proof string `json:"proof"`
	// Locked reports whether the jars were compared with the expected digests in outputs.lock.
	Locked bool              `json:"locked"`
	JDK    string            `json:"jdk"`
	Gradle compile.GradleRun `json:"gradle"`
	// Reused is true if the classes, and Gradle's verdict on them, are from an earlier build on this machine.
	Reused bool `json:"reused,omitempty"`
	// ARM64 lists the dependencies whose native libraries passed the arm64 check.
	ARM64  []string `json:"arm64,omitempty"`
	Inputs inputs   `json:"inputs"`
	// Untested is true if versions.yaml does not list the Kafka version.
	Untested bool `json:"untested,omitempty"`
	// Lost lists the hunks that the preceding supported version gets, but this untested version does not.
	Lost anchor.LostHunks `json:"lostHunks,omitempty"`
	// Advisories lists the CVEs of the unpatched Kafka version, including any that the extra patches fix.
	Advisories advisory.Assessment `json:"advisories"`
	// With lists the --with-patch files. Skipped lists the paths in those patches that cannot affect the jars.
	With    []string `json:"with,omitempty"`
	Skipped []string `json:"skipped,omitempty"`
	patch.Summary
}

func newBuildResult(b *pipeline.Build, paths outputPaths, extraPatches []string) buildResult {
	r := buildResult{
		Target:      b.Name(),
		outputPaths: paths,
		Source:      b.Source.Origin,
		Commit:      b.Source.Commit,
		Jars:        b.Jars,
		Proof:       "skipped",
		Locked:      b.MatchesLock,
		JDK:         b.JDK.Version,
		Gradle:      b.Gradle,
		Reused:      b.Reused,
		ARM64:       b.Natives.Artifacts(),
		Inputs:      countInputs(b.Sources, b.Classpath, b.ExtraClasspath, b.Scalac),
		Untested:    b.Target.Release.Status == versions.Untested,
		With:        extraPatches,
		Summary:     b.Tree.Summary(),
	}

	if b.Plan != nil {
		r.Skipped = b.Plan.Skipped
		r.Lost = b.Plan.Lost
	}
	if b.Verdict != nil {
		r.Proof = b.Verdict.LevelName()
	}
	return r
}

// buildPrinter prints the text output of apply.
type buildPrinter struct {
	env        *cmdutil.Env
	w          io.Writer
	progress   *textutil.Progress
	flags      *buildOptions
	advisories *advisory.List
	several    bool // whether the command builds more than one target
	// target is set if several builds may report their progress at the same time.
	target string
}

// of returns the printer of one build. It holds its text back while earlier builds are running.
func (s *buildPrinter) of(b *pipeline.Build) *buildPrinter {
	own := *s
	own.w = &orderedWriter{build: b, out: s.w}
	if s.several {
		own.target = b.Name() + " "
	}
	return &own
}

// awaitTurn waits for the earlier builds, and prints what was held back.
func (s *buildPrinter) awaitTurn() {
	if ordered, ok := s.w.(*orderedWriter); ok {
		ordered.build.AwaitTurn()
		s.progress.Clear()
		_, _ = ordered.Write(nil) // a later write reports the same error
	}
}

type orderedWriter struct {
	build *pipeline.Build
	out   io.Writer
	held  bytes.Buffer
}

// Write implements io.Writer.
func (w *orderedWriter) Write(text []byte) (n int, err error) {
	w.held.Write(text)
	if w.build.IsTurn() {
		_, err = w.held.WriteTo(w.out)
	}
	return len(text), err
}

func (s *buildPrinter) passf(step, format string, args ...any) {
	fmt.Fprintf(s.w, "  ✓ %-9s %s\n", step, fmt.Sprintf(format, args...))
}

func (s *buildPrinter) warnf(step, format string, args ...any) {
	fmt.Fprintf(s.w, "  ! %-9s %s\n", step, fmt.Sprintf(format, args...))
}

func (s *buildPrinter) showProgress(status string) {
	s.progress.Show("  … compiling " + s.target + status)
}

// note prints a line to standard error while a stage is running.
func (s *buildPrinter) note(text string) { s.progress.Println(text) }

func (s *buildPrinter) printStage(b *pipeline.Build, stage pipeline.Stage) {
	switch stage {
	case pipeline.Source:
		fmt.Fprintf(s.w, "Kafka %s (%s, Scala %s)\n", b.Target.Release, modeNames[b.Target.Mode], b.Target.Scala)
		switch {
		case b.Source.Commit != "":
			s.passf("source", "tag %s, commit %.16s", b.Target.Release.Tag, b.Source.Commit)
		case len(b.Source.Jars) > 0:
			s.passf("source", "%d sources jars from Maven", len(b.Source.Jars))
		default:
			s.passf("source", "directory %s", s.flags.src.Dir)
		}
		s.warnf("CVEs", "%s", s.advisories.Assess(b.Target.Release.Version, nil))
	case pipeline.Check:
		if b.CustomPatch {
			s.warnf("custom", "%s replaces the observer patch, so the brokers may not support observers",
				s.flags.src.CustomPatch)
		} else if failed := len(b.Plan.Mismatches); failed > 0 {
			s.warnf("anchors", "%d of %d do not match, and are marked as conflicts", failed, failed+len(b.Plan.Matches))
		} else {
			s.passf("anchors", "%d of %[1]d match exactly once", len(b.Plan.Matches))
		}
		if b.Plan != nil && len(b.Plan.Lost) > 0 {
			s.warnf("hunks", "%s", b.Plan.Lost)
		}
	case pipeline.Apply:
		summary := addedLines(b.Tree.Summary())
		if !b.CustomPatch {
			summary += fmt.Sprintf(" (%s profile)", b.Target.Profile)
		}
		s.passf("patch", "%s", summary)
		if b.Plan != nil {
			for _, path := range b.Plan.Skipped {
				s.warnf("skipped", "%s: not part of the jars", path)
			}
		}
	case pipeline.Compile:
		s.printCompiled(b)
	case pipeline.Verify:
		s.printVerified(b)
	case pipeline.Bundle:
		s.passf("arm64", "linux/aarch64 libraries in %s", strings.Join(b.Natives.Artifacts(), ", "))
	}
}

func (s *buildPrinter) printCompiled(b *pipeline.Build) {
	modules := strings.Join(slices.Sorted(maps.Keys(b.JarPaths())), ", ")
	if b.Reused {
		s.passf("reused", "the classes that this machine has compiled from the same inputs")
	}
	if !b.Gradle.Ran() {
		s.passf("compiled", "%s (javac %s, scalac %s)", modules, b.JDK.Version, b.Scala)
		if !s.flags.noGradle {
			s.warnf("gradle", "did not run, so no second build has checked these jars")
		}
		return
	}
	s.passf("gradle", "%s (Gradle %s, %s build, JDK %d)", modules, b.Gradle.Version, b.Gradle.Build, b.JDK.Major)
	if privileges := b.Gradle.Unconfined; len(privileges) > 0 {
		s.warnf("sandbox", "this system cannot fully sandbox Gradle (not blocked: %s); see 'observer-patch help security'",
			strings.Join(privileges, ", "))
	}
}

func (s *buildPrinter) printVerified(b *pipeline.Build) {
	extraPatch := textutil.JoinAnd(s.flags.src.ExtraPatches)
	if b.Gradle.Ran() {
		s.passf("verified", "%s; Gradle agrees on %d classes", verificationSummary(b.ExtraPatches), b.GradleClasses)
	} else {
		s.passf("verified", "%s", verificationSummary(b.ExtraPatches))
	}

	if len(b.Verdict.Unreproduced()) > 0 {
		s.warnf("level", "%s", b.Verdict.DescribeLevel())
	} else if extraPatch != "" {
		s.passf("level", "%s", b.Verdict.DescribeLevel())
	}

	if b.InliningUnchecked {
		s.warnf("inlining", "%s changes a Java method, and Scala classes may still contain an inlined copy of the "+
			"old code; check with 'verify --whole'", extraPatch)
	}

	// outputs.lock contains digests only for builds without a user's patch.
	lockable := !b.CustomPatch && extraPatch == ""
	if b.Target.Release.Status == versions.Untested {
		s.warnf("untested", "the patch has not been tested on this Kafka version; start with a test cluster")
	} else if lockable && !b.MatchesLock && s.flags.lockTo == "" {
		s.warnf("unlocked", "%s has no digests for this target and patch on JDK %d; the jars were still verified",
			bundle.OutputsFile, b.JDK.Major)
	}
}

// printOutputs lists what was written and, for a single target, the next step.
func (s *buildPrinter) printOutputs(b *pipeline.Build, paths outputPaths) error {
	var out strings.Builder
	out.WriteString("\n")
	if s.flags.dryRun {
		out.WriteString("Nothing was compiled or written (--dry-run).\n")
	}

	if paths.Bundle != "" {
		fmt.Fprintln(&out, paths.Bundle)
		for _, jar := range b.Jars {
			fmt.Fprintf(&out, "  %s", jar.Name)
		}
		fmt.Fprintf(&out, "  %s  %s\n", bundle.NoticeFile, bundle.SBOMFile)
	}

	for _, path := range []string{paths.Tree, paths.GradleLog} {
		if path != "" {
			fmt.Fprintln(&out, path)
		}
	}

	if s.several {
		out.WriteString("\n")
	} else if !s.flags.dryRun {
		fmt.Fprintf(&out, "\nNext: %s\n", s.nextSteps(b, paths))
	}

	_, err := io.WriteString(s.w, out.String())
	return err
}

func (s *buildPrinter) nextSteps(b *pipeline.Build, paths outputPaths) string {
	if s.flags.partial {
		return fmt.Sprintf("edit the tree, then run:\n"+
			"  observer-patch --data %s anchors import %s --mode %s --from %s%s",
			textutil.ShellQuote(cmp.Or(s.env.DataDir, ".")), b.Target.Release, b.Target.Mode,
			textutil.ShellQuote(filepath.Join(paths.Tree, "source")), s.flags.src.OriginFlags())
	}

	if paths.Bundle == "" {
		return fmt.Sprintf("cd %s && %s", textutil.ShellQuote(filepath.Join(paths.Tree, "source")), b.GradleCommand())
	}

	dir := textutil.ShellQuote(paths.Bundle)
	steps := fmt.Sprintf("%[2]s smoke %[1]s\n"+
		"then: observer-patch install %[1]s --kafka-home /opt/kafka\n"+
		"  or: %[2]s image %[1]s %[3]s --push REGISTRY/kafka:%[4]s-observer",
		dir, s.env.Invocation(), baseFlags(b.Target), b.Target.Release)
	if b.CustomPatch { // the smoke test needs observers
		_, steps, _ = strings.Cut(steps, "then: ")
	} else if b.Target.Profile == versions.Minimal {
		steps += "\nthen: observer-patch help adopt"
	}
	if b.InliningUnchecked {
		var files []string
		for _, file := range s.flags.src.ExtraPatches {
			files = append(files, textutil.ShellQuote(file))
		}
		return fmt.Sprintf("%s verify %s --with-patch %s --whole   # checks inlining; takes minutes\nthen: %s",
			s.env.Invocation(), dir, strings.Join(files, " --with-patch "), steps)
	}
	return steps
}

// baseFlags returns the flags of the image command that provide Kafka for a target.
func baseFlags(t versions.Target) string {
	if image := t.UpstreamImage(); image != "" {
		return "--base " + image
	}
	// Every supported Kafka version runs on Java 17.
	const java = "docker.io/library/amazoncorretto:17-al2023-headless"
	return fmt.Sprintf("--base %s --tarball %s --sha512 %[2]s.sha512", java,
		fmt.Sprintf("kafka_%s-%s.tgz", t.Scala, t.Release))
}

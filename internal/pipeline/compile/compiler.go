package compile

import (
	"context"
	"slices"

	"observer-patch/internal/upstream/maven"
	"observer-patch/internal/upstream/release"
)

// Compiler turns patched sources into class files. [Direct] compiles only the patched files; package gradle
// compiles whole modules. For the same inputs, both produce the same bytes.
type Compiler interface {
	Compile(ctx context.Context, in Inputs) (*Result, error)
}

// Result is the output of a [Compiler].
type Result struct {
	// Modules are those that the patch affects, in dependency order. Gradle sets only Name and Patched.Classes.
	Modules []Module
	// Unconfined names the privileges that this system could not remove from the direct compile.
	Unconfined []string
	// InliningUnchecked is set if an extra patch changes a Java method that scalac could inline, and only the Scala
	// files that name the method and its class were checked for copies.
	InliningUnchecked bool
	// Gradle is nil for the direct compile.
	Gradle *GradleRun
}

// GradleRun describes a run of Gradle, as the provenance records it.
type GradleRun struct {
	// Version is what 'gradle --version' reported, such as "8.10.2".
	Version string `json:"version"`
	// Build is TreeBuild or GeneratedBuild.
	Build string `json:"build"`
	// Unconfined names the privileges that this system could not remove from Gradle.
	Unconfined []string `json:"unconfined,omitempty"`
}

// The two Gradle builds.
const (
	TreeBuild      = "source-tree" // the build scripts that came with the sources
	GeneratedBuild = "generated"   // ours, for sources without build scripts
)

// Options returns the compiler options of a module.
func (in Inputs) Options(module string) Options {
	return optionsFor(module, in.Target.Release, in.Target.Scala, in.Scalac, in.Scala)
}

// ClasspathOf returns the jars that a module is compiled against, in lookup order.
func (in Inputs) ClasspathOf(module string) []maven.Artifact {
	if release.ModuleAt(module).Broker {
		return in.Classpath
	}
	return slices.Concat(in.Classpath, in.ExtraClasspath)
}

// Jar returns a module's upstream jar, or the zero Artifact if the release has none.
func (in Inputs) Jar(module string) maven.Artifact {
	return JarOf(in.ClasspathOf(module), module, in.Target.Scala)
}

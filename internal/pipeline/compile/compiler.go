package compile

import "context"

// Compiler turns patched sources into class files. [Direct] compiles only the patched files; package gradle
// compiles whole modules. For the same inputs, both produce the same bytes.
type Compiler interface {
	Compile(ctx context.Context, in Inputs) (*Result, error)
}

// Result is the output of a [Compiler].
type Result struct {
	// Modules are those that the patch touches, in dependency order. Gradle sets only Name and Patched.Classes.
	Modules []Module
	// Unconfined names the privileges that this system could not remove from the direct compile.
	Unconfined []string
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

// Shaded reports whether a module's jar contains relocated libraries. Not all sources of such a module compile
// against the release's class path.
func Shaded(module string) bool { return module == "clients" }

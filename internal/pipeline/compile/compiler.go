package compile

import (
	"slices"

	"observer-patch/internal/upstream/maven"
	"observer-patch/internal/upstream/versions"
)

// Result is the output of a compiler. [Direct] compiles only the patched files; package gradle compiles whole modules.
// For the same inputs, both produce the same bytes.
type Result struct {
	// Modules lists the modules that the patch affects, in dependency order. The Gradle compiler sets only their Name and
	// Patched.Classes.
	Modules []Module
	// Unconfined lists the privileges that the sandbox of [Direct] could not drop on this system.
	Unconfined []string
	// InliningUnchecked is set if a user's patch changes a Java method that scalac could inline, and an outdated inlined
	// copy may have been missed. The search for such copies covers only the Scala files that mention both the method and
	// its class.
	InliningUnchecked bool
	// Gradle is the zero value if the compiler was [Direct].
	Gradle GradleRun
}

// GradleRun describes a run of Gradle, as the provenance records it.
type GradleRun struct {
	// Version is what 'gradle --version' reported, such as "8.10.2".
	Version string `json:"version,omitempty"`
	// Build is TreeBuild, GeneratedBuild or NoBuild.
	Build string `json:"build"`
	// Unconfined lists the privileges that Gradle's sandbox could not drop on this system.
	Unconfined []string `json:"unconfined,omitempty"`
}

// These are the values of [GradleRun.Build].
const (
	TreeBuild      = "source-tree" // the build scripts that came with the sources
	GeneratedBuild = "generated"   // written by this tool for sources without build scripts
	NoBuild        = "none"        // Gradle did not run, so no second compiler has checked the jars
)

// Ran reports whether Gradle has built the sources.
func (r GradleRun) Ran() bool { return r.Build == TreeBuild || r.Build == GeneratedBuild }

// Options returns the compiler options of a module.
func (in Inputs) Options(module string) Options {
	return optionsFor(module, in.Target.Release, in.Target.Scala, in.Scalac, in.Scala)
}

// ClasspathOf returns the jars that a module is compiled against, in lookup order.
func (in Inputs) ClasspathOf(module string) []maven.Artifact {
	if versions.ModuleAt(module).Broker {
		return in.Classpath
	}
	return slices.Concat(in.Classpath, in.ExtraClasspath)
}

// Jar returns a module's upstream jar, or the zero Artifact if this Kafka version has no such jar.
func (in Inputs) Jar(module string) maven.Artifact {
	return JarOf(in.ClasspathOf(module), module, in.Target.Scala)
}

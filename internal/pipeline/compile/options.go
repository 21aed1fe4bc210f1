package compile

import (
	"fmt"
	"slices"
	"strings"

	"observer-patch/internal/upstream/maven"
	"observer-patch/internal/upstream/versions"
)

// These are the compiler options of upstream's build. The lint options do not affect bytecode. They are included
// because upstream treats warnings as errors, so the patch must not cause a warning.
var (
	scalaCommon = []string{
		"-deprecation:false", "-unchecked", "-encoding", "utf8", "-Xlog-reflective-calls", "-feature",
		"-language:postfixOps", "-language:implicitConversions", "-language:existentials",
		"-Xlint:constant", "-Xlint:delayedinit-select", "-Xlint:doc-detached", "-Xlint:missing-interpolator",
		"-Xlint:nullary-unit", "-Xlint:option-implicit", "-Xlint:package-object-classes",
		"-Xlint:poly-implicit-overload", "-Xlint:private-shadow", "-Xlint:stars-align",
		"-Xlint:type-parameter-shadow", "-Xlint:unused",
		"-opt:l:inline", "-opt-inline-from:org.apache.kafka.**",
	}
	scala212 = []string{"-Xlint:by-name-right-associative", "-Xlint:nullary-override", "-Xlint:unsound-match"}
	scala213 = []string{"-Xlint:strict-unsealed-patmat"}
)

// optionsFor returns the compiler options for a module of Kafka version r. scalac and version are the class path and
// full version of the Scala compiler, which only modules with Scala code use.
func optionsFor(module string, r versions.Release, scala string, scalac []maven.Artifact, version string) Options {
	java := r.ClassRelease
	isLibrary := module == "clients" || module == "streams"
	if isLibrary && java > 11 {
		java = 11 // these modules support older Java versions than the broker does
	}

	options := Options{
		// Disable the lints that upstream disables, and those added after javac 8.
		JavaFlags: []string{
			"-g", "-proc:none", "-encoding", "UTF-8", "-implicit:none", "-Xlint:all", "-Xlint:-serial", "-Xlint:-try",
			"-Xlint:-options", "-Xlint:-classfile", "-Xlint:-path", "-Xlint:-processing", "-Xmaxwarns", "10000",
			"-Xmaxerrs", "1000",
			"--release", fmt.Sprint(java),
		},
	}

	if !versions.ModuleAt(module).Scala {
		return options
	}

	options.Scalac = scalac
	options.Scala = version
	lints := scala213
	if strings.HasPrefix(scala, "2.12") {
		lints = scala212
	}

	own := []string{"-opt-inline-from:kafka.**", "-release", fmt.Sprint(r.ClassRelease)}
	options.ScalaFlags = slices.Concat(scalaCommon, own, lints)
	return options
}

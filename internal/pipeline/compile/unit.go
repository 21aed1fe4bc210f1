// Package compile runs javac and scalac on patched files, and determines which classes of the upstream jars they
// replace.
package compile

import "observer-patch/internal/upstream/maven"

// Source is a file to compile. Path is slash-separated and relative to the root of the Kafka repository.
type Source struct {
	Path string
	Text []byte
}

// Unit holds all inputs of one compilation, except for the JDK.
type Unit struct {
	// Module is the Gradle module, such as "core".
	Module string
	// Files are compiled together. Scala files require Options.Scalac.
	Files []Source
	// Precompiled holds the classes of previously compiled modules, by jar entry name. They shadow Classpath.
	Precompiled map[string][]byte
	// Classpath lists the jars in lookup order.
	Classpath []maven.Artifact
	Options   Options
	// Signatures are Java sources that scalac parses but that are not compiled; see signatureSources.
	Signatures []Source
	// ModuleJar is the module's published jar. Its classes that correspond to Signatures are hidden from scalac.
	ModuleJar maven.Artifact
}

// Options are the compiler settings that affect bytecode and diagnostics.
type Options struct {
	// Scalac is the class path of the Scala compiler; empty for a Java unit.
	Scalac []maven.Artifact
	// Scala is the full compiler version, e.g. 2.13.16.
	Scala string
	// ScalaFlags and JavaFlags are further options, passed before the files.
	ScalaFlags []string
	JavaFlags  []string
}

// Severities of diagnostics.
const (
	SeverityError   = "error"
	SeverityWarning = "warning"
)

// Diagnostic is a compiler error or warning.
type Diagnostic struct {
	Severity string // SeverityError or SeverityWarning
	Path     string // as in Source
	Line     int    // 1-based
	Message  string // the first line
	// Detail holds the remaining lines, including the source excerpt and caret.
	Detail string
}

// Toolchain records the compiler versions.
type Toolchain struct {
	Javac  string `json:"javac"`            // e.g. "javac 17.0.15"
	Scalac string `json:"scalac,omitempty"` // e.g. "2.13.16", empty for a Java unit
}

// Output is the result of compiling a [Unit].
type Output struct {
	// Classes maps a jar entry (kafka/cluster/Partition.class) to its bytes.
	Classes     map[string][]byte
	Diagnostics []Diagnostic
	Toolchain   Toolchain
}

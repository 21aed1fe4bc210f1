// Package compile compiles patched files and finds out which classes of the release's jars they replace.
package compile

import "observer-patch/internal/upstream/maven"

// Source is one file to compile, with upstream's path.
type Source struct {
	Path string
	Text []byte
}

// Unit is one compilation: everything that decides its result but the JDK.
type Unit struct {
	// Module is upstream's Gradle module: metadata, core, ...
	Module string
	// Files are compiled together; .java and .scala may be mixed where scalac is given.
	Files []Source
	// Ahead are classes, by entry, that come before the class path: those of modules that
	// were compiled before this one.
	Ahead map[string][]byte
	// Classpath are jars, in order.
	Classpath []maven.Artifact
	Options   Options
	// Signatures are Java sources of the module that scalac is given for their signatures, as in
	// upstream's own joint compilation: see signatureSources.
	Signatures []Source
	// Own is the release's jar of the module; the classes of Signatures are hidden in it.
	Own maven.Artifact
}

// Options are the compiler settings that decide class bytes and diagnostics.
type Options struct {
	// Scalac is the class path of the Scala compiler; empty for a Java unit.
	Scalac []maven.Artifact
	// Scala is the full compiler version, e.g. 2.13.16.
	Scala string
	// ScalaFlags and JavaFlags are further options, passed before the files.
	ScalaFlags, JavaFlags []string
}

// Severities of diagnostics.
const (
	SeverityError   = "error"
	SeverityWarning = "warning"
)

// Diagnostic is one message of a compiler.
type Diagnostic struct {
	Severity string // Error or Warning
	Path     string // upstream's path
	Line     int    // from 1
	Message  string // the first line
	// Detail are the lines under it: the rest of the message, the source line, the caret.
	Detail string
}

// Toolchain names the compilers.
type Toolchain struct {
	Javac  string `json:"javac"`            // e.g. "javac 17.0.15"
	Scalac string `json:"scalac,omitempty"` // e.g. "2.13.16", empty for a Java unit
}

// Output is what a compilation gave.
type Output struct {
	// Classes maps a jar entry (kafka/cluster/Partition.class) to its bytes.
	Classes     map[string][]byte
	Diagnostics []Diagnostic
	Toolchain   Toolchain
}

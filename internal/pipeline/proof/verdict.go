// Package proof verifies that patched jars differ from Kafka's published jars only by the patch. It checks that the
// unpatched files compile to the published classes, and attributes every changed method to a hook, which is one named
// change of the patch. It does not show that the patch is correct.
package proof

import (
	"observer-patch/internal/jvm/classfile"
	"observer-patch/internal/pipeline/compile"
)

// Verdict is the result of a successful verification, and the content of proof.json.
type Verdict struct {
	// Level is the weakest match between a class compiled without the patch and the published class.
	Level     classfile.Level     `json:"level"`
	Modules   []Module            `json:"modules"`
	Toolchain []compile.Toolchain `json:"toolchain"`
	// Gradle is the build whose classes [CompareGradle] has accepted, or says that none ran. The caller of [Prove]
	// sets it.
	Gradle compile.GradleRun `json:"gradle"`
	// FullLevel is a message that says which JDK would reproduce the published classes. The caller of [Prove] sets it if a
	// class was verified only at the [SameCompiler] level.
	FullLevel string `json:"fullLevel,omitempty"`
}

// Module is the verification result for one jar.
type Module struct {
	Module string `json:"module"`
	Jar    string `json:"jar"`
	// Unpatched compares the touched files, compiled without the patch, with the published classes.
	Unpatched []Class `json:"unpatched"`
	Entries   Entries `json:"entries"`
	// SameCompiler lists the entries that do not reproduce the published classes; see [SameCompiler].
	SameCompiler []string `json:"sameCompiler,omitempty"`
	// Methods lists the methods that differ between the unpatched and the patched build.
	Methods []Method `json:"methods"`
}

// Class is the result of comparing one class, compiled without the patch, with the published class.
type Class struct {
	Entry string          `json:"entry"`
	Level classfile.Level `json:"level"`
	// Idioms counts, by kind, the places where two compiler versions emit different but equivalent bytecode.
	Idioms map[string]int `json:"compilerDifferences,omitempty"`
	// Debug means that debug attributes (line numbers, local variables) differ as well.
	Debug bool `json:"debug,omitempty"`
}

// Entries compares the entries of the patched jar with those of the published jar.
type Entries struct {
	// Identical counts the unchanged entries. Digest is the SHA-256 of their digests and names, sorted by name.
	Identical int      `json:"identical"`
	Digest    string   `json:"sha256"`
	Replaced  []Change `json:"replaced"`
	Added     []Change `json:"added"`
	Removed   []Change `json:"removed"`
}

// Change is a changed jar entry, with the hooks that caused the change.
type Change struct {
	Entry string `json:"entry"`
	// Owners lists the hooks that changed the entry. It is empty for observer-patch.properties, and for a class that was
	// only recompiled to equivalent bytecode.
	Owners []string `json:"owners,omitempty"`
	// ReleaseDigest is the [jar.EntryDigest] that a replaced or removed entry has in the published jar. The install
	// command uses this digest to recognize the published jar.
	ReleaseDigest string `json:"releaseDigest,omitempty"`
}

// Method is a changed method.
type Method struct {
	Entry  string `json:"entry"`
	Name   string `json:"name"`
	Desc   string `json:"descriptor"`
	Change string `json:"change"` // changed, added or removed
	// Owners lists the hooks in the method's source.
	Owners []string `json:"owners"`
}

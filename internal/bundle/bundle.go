// Package bundle makes the folder that a release engineer ships and a security team signs
// off: changed jars, diff, notices, licences, SBOM, provenance, proof and sums. A
// bundle appears whole or not at all, and the same inputs give the same bytes.
package bundle

import "observer-patch/internal/proof"

// Names of the files in a bundle, beside the jars.
const (
	DiffFile       = "observer-patch.diff"
	NoticeFile     = "NOTICE"
	LicenseFile    = "LICENSE"
	ChangesFile    = "CHANGES.md"
	SBOMFile       = "sbom.cdx.json"
	ProvenanceFile = "provenance.intoto.json"
	ProofFile      = "proof.json"
	ProofPage      = "PROOF.md"
	NativesFile    = "natives.json"
	SumsFile       = "SHA256SUMS"
	SignatureFile  = "SHA256SUMS.sig"
	// PropertiesEntry is in each changed jar and says what it is.
	PropertiesEntry = "META-INF/observer-patch.properties"
)

// Bundle is a finished folder.
type Bundle struct {
	Jars []Jar
	// Verdict is nil when the proof was skipped.
	Verdict *proof.Verdict
	// Locked is its entry in outputs.lock.
	Locked LockedOutput
	// MatchesLock is false if outputs.lock has no result for these inputs, so that nothing was compared.
	MatchesLock bool
}

// Jar is a changed jar.
type Jar struct {
	// Name is the release's own file name, e.g. kafka_2.13-4.1.0.jar.
	Name   string `json:"name"`
	Module string `json:"module"`
	SHA256 string `json:"sha256"`
	// Release is the SHA-256 of the release's jar that it was made from.
	Release  string   `json:"release"`
	Replaced []string `json:"replaced"`
	Added    []string `json:"added"`
	Removed  []string `json:"removed"`
}

// Contents has the content of a bundle's documents, before they are written.
type Contents struct {
	Spec
	Jars []Jar
	JDK  JDK
	// Unconfined names the rights that the compilers kept, see build.Output.
	Unconfined []string
	HookDigest string
	// Notice and License are upstream's own texts, from the release's core jar.
	Notice, License []byte
}

// JDK is the Java that compiled.
type JDK struct {
	Version string `json:"version"`
	Vendor  string `json:"vendor,omitempty"`
}

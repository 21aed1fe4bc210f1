// Package bundle reads and writes bundles. A bundle is the output directory of a build, and contains the patched jars,
// the diff, license notices, SBOM, provenance, verification report and checksums. Bundles are reproducible byte for
// byte.
//
// The package also generates these documents for a distribution, which is an image or tarball with a bundle's jars.
package bundle

import (
	"observer-patch/internal/patch"
	"observer-patch/internal/pipeline/compile"
	"observer-patch/internal/pipeline/proof"
	"observer-patch/internal/upstream/maven"
)

// File names in a bundle, other than those of the jars.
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
	// PropertiesEntry is the jar entry that identifies the patch.
	PropertiesEntry = "META-INF/observer-patch.properties"
)

// Jar describes a patched jar. Digests are lowercase hex; Replaced, Added and Removed are sorted entry names.
type Jar struct {
	// Name is the upstream file name, such as "kafka_2.13-4.1.0.jar".
	Name   string `json:"name"`
	Module string `json:"module"`
	SHA256 string `json:"sha256"`
	// Release is the SHA-256 of the unpatched upstream jar.
	Release  string   `json:"release"`
	Replaced []string `json:"replaced"`
	Added    []string `json:"added"`
	Removed  []string `json:"removed"`
	// Path is the temporary file that holds the jar during the build.
	Path string `json:"-"`
}

// JDK identifies the JDK that compiled a bundle.
type JDK struct {
	Version string `json:"version"`
	Vendor  string `json:"vendor,omitempty"`
}

// Contents is everything that a bundle records. The pipeline fills it in, stage by stage.
type Contents struct {
	compile.Inputs
	// Tool is the version of observer-patch.
	Tool string
	// Created is the time of the SBOM in RFC 3339, or empty for [versions.GenerationDate].
	Created string
	// Supplier is the organization that the SBOM gives as the supplier of the patched jars. It may be empty.
	Supplier string
	// NeedsLibraries is [External.NeedsLibraries].
	NeedsLibraries bool
	// Sources lists the sources jars if the code came from Maven. Commit is set instead if it came from git. Repository
	// is then the URL from which the tag was cloned, without credentials.
	Sources    []maven.Artifact
	Commit     string
	Repository string

	// CustomPatch is set if Tree is a custom patch instead of the observer patch.
	CustomPatch bool
	// ExtraPatches are the user's patches that Tree includes.
	ExtraPatches patch.Series
	// Diff is the content of DiffFile, and PatchDigest the result of [patch.Tree.Digest].
	Diff        []byte
	PatchDigest string
	// CatalogDigest identifies the target's hooks and classes; see [LockedOutput].
	CatalogDigest string

	Jars []Jar
	// Notice and License are upstream's NOTICE and LICENSE files, read from the published core jar.
	Notice  []byte
	License []byte
	// Unconfined lists the privileges that the sandbox of javac and scalac could not drop on this system.
	Unconfined []string
	// Gradle describes the build that has checked the jars, or says that there was none.
	Gradle  compile.GradleRun
	Verdict *proof.Verdict
	// Natives lists the native libraries inside jars, for the arm64 check.
	Natives Natives

	declaredLicenses map[maven.Coordinates][]string // set by ResolveLicenses
}

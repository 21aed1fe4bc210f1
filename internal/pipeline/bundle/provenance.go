package bundle

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/samber/lo"

	"observer-patch/internal/errkind"
	"observer-patch/internal/pipeline/compile"
	"observer-patch/internal/upstream/versions"
)

// These are the type URIs for in-toto Statement v1 and SLSA Provenance v1. The URIs that this project defines are URNs,
// because the project has no domain name.
const (
	statementType = "https://in-toto.io/Statement/v1"
	predicateType = "https://slsa.dev/provenance/v1"
	overlayType   = "urn:observer-patch:build:overlay:1"
	builderPrefix = "urn:observer-patch:tool:"
)

// A git tag is a dependency with the URI git+URL@refs/tags/TAG, as in the examples of SLSA. gitCommit is the algorithm
// of its digest.
const (
	gitPrefix    = "git+"
	tagSeparator = "@refs/tags/"
	gitCommit    = "gitCommit"
)

// Statement is the provenance of a bundle: an in-toto v1 statement with a SLSA v1 predicate.
//
// This package defines its own types, and uses the in-toto Go module only to validate statements in tests. That
// module's types need protojson, whose output is deliberately unstable, and they accept unknown parameters.
type Statement struct {
	Type          string     `json:"_type"`
	Subject       []Resource `json:"subject"`
	PredicateType string     `json:"predicateType"`
	Predicate     Predicate  `json:"predicate"`
}

// Resource is a file or package with its digest (in-toto ResourceDescriptor).
type Resource struct {
	Name   string            `json:"name,omitempty"`
	URI    string            `json:"uri,omitempty"`
	Digest map[string]string `json:"digest"`
}

// Predicate is the SLSA Provenance v1 predicate.
type Predicate struct {
	BuildDefinition BuildDefinition `json:"buildDefinition"`
	RunDetails      RunDetails      `json:"runDetails"`
}

// BuildDefinition describes the parameters and dependencies of a build.
type BuildDefinition struct {
	BuildType            string     `json:"buildType"`
	External             External   `json:"externalParameters"`
	Internal             Internal   `json:"internalParameters"`
	ResolvedDependencies []Resource `json:"resolvedDependencies"`
}

// External holds the parameters that the user chose (SLSA externalParameters).
type External struct {
	Release string `json:"release"`
	Mode    string `json:"mode"`
	Scala   string `json:"scala"`
	// Profile is minimal or full. It is empty for a custom patch.
	Profile string `json:"profile,omitempty"`
	// Platform is set for images only, e.g. linux/arm64.
	Platform string `json:"platform,omitempty"`
	// Patch is the SHA-256 of the custom patch (--only-patch), or empty.
	Patch string `json:"patch,omitempty"`
	// With lists the extra patches (--with-patch), in order.
	With []Resource `json:"with,omitempty"`
	// Replacements is set for images and tarballs only (--replace-library).
	Replacements []Replacement `json:"replacedLibraries,omitempty"`
	// NeedsLibraries is set if the bundle comes from a recipe that also replaces libraries.
	NeedsLibraries bool `json:"needsLibraries,omitempty"`
	// Supplier is the supplier in the bundle's SBOM (--supplier), or empty.
	Supplier string `json:"supplier,omitempty"`
	// Proof records that the build passed verification. It is always "proven".
	Proof string `json:"proof"`
}

// Internal holds the parameters set by the tool and the build host (SLSA internalParameters).
type Internal struct {
	Generation   int    `json:"generation"`
	HooksSHA256  string `json:"hooksSha256"`
	SourceSHA256 string `json:"sourceSha256"`
	JDK          JDK    `json:"jdk"`
	Scalac       string `json:"scalac,omitempty"`
	// Commit is the git commit of the sources; empty if they did not come from git.
	Commit string `json:"commit,omitempty"`
	// Gradle describes the Gradle build that produced the same classes, or says that none ran.
	Gradle compile.GradleRun `json:"gradle"`
	// Unconfined lists the privileges that the build host could not drop for the compilers.
	Unconfined []string `json:"unconfined,omitempty"`
	// Created is the time that SOURCE_DATE_EPOCH has set, in RFC 3339.
	Created string `json:"created,omitempty"`
}

// RunDetails identifies the builder. The invocation ID and timestamps are omitted for reproducibility.
type RunDetails struct {
	Builder Builder `json:"builder"`
}

// Builder identifies the tool, as "urn:observer-patch:tool:<version>".
type Builder struct {
	ID string `json:"id"`
}

func (c Contents) provenance() ([]byte, error) {
	statement := Statement{Type: statementType, PredicateType: predicateType}
	for _, j := range c.Jars {
		statement.Subject = append(statement.Subject, Resource{Name: j.Name, Digest: sha256Set(j.SHA256)})
	}

	statement.Subject = append(statement.Subject, Resource{Name: DiffFile, Digest: sha256Set(digest(c.Diff))})
	definition := &statement.Predicate.BuildDefinition
	definition.BuildType = overlayType
	definition.External = External{
		Release:  c.Target.Release.String(),
		Mode:     string(c.Target.Mode),
		Scala:    c.Target.Scala,
		Supplier: c.Supplier,
		Proof:    "proven",

		NeedsLibraries: c.NeedsLibraries,
	}
	if !c.CustomPatch {
		definition.External.Profile = string(c.Target.Profile)
	}

	definition.Internal = Internal{
		Generation:   versions.Generation,
		HooksSHA256:  c.PatchDigest,
		SourceSHA256: c.Tree.SourceDigest(),
		Commit:       c.Commit,
		JDK:          JDK{Version: c.JDK.Version, Vendor: c.JDK.Vendor},
		Scalac:       c.Scala,
		Gradle:       c.Gradle,
		Unconfined:   c.Unconfined,
		Created:      c.Created,
	}

	if c.CustomPatch {
		definition.External.Patch = digest(c.Diff)
	}

	for _, extra := range c.ExtraPatches {
		resource := Resource{Name: extra.Name, Digest: sha256Set(extra.SHA256())}
		definition.External.With = append(definition.External.With, resource)
	}

	definition.ResolvedDependencies = c.Downloads()
	if c.Commit != "" {
		tag := Resource{URI: gitPrefix + c.Repository + tagSeparator + c.Target.Release.Tag}
		tag.Digest = map[string]string{gitCommit: c.Commit}
		definition.ResolvedDependencies = slices.Insert(definition.ResolvedDependencies, 0, tag)
	}
	statement.Predicate.RunDetails.Builder.ID = builderPrefix + c.Tool
	return marshalJSON(statement)
}

// Downloads returns the build's inputs from Maven: the sources, the class path in order, and the Scala compiler.
func (c Contents) Downloads() []Resource {
	var downloads []Resource
	for _, a := range slices.Concat(c.Sources, c.Classpath, c.ExtraClasspath, c.Scalac) {
		r := Resource{URI: purl(a.Coordinates), Digest: sha256Set(a.SHA256)}
		if !slices.ContainsFunc(downloads, func(known Resource) bool { return known.URI == r.URI }) {
			downloads = append(downloads, r)
		}
	}
	return downloads
}

// sha256Set returns an in-toto DigestSet with one digest, in hexadecimal.
func sha256Set(sum string) map[string]string { return map[string]string{"sha256": sum} }

// readProvenance parses a provenance statement. Unknown fields and type URIs are [errkind.Integrity] errors.
func readProvenance(data []byte) (Statement, error) {
	var statement Statement
	dec := json.NewDecoder(bytes.NewReader(data))
	dec.DisallowUnknownFields()
	if err := dec.Decode(&statement); err != nil {
		return Statement{}, errkind.Integrity.Errorf("%s: %w", ProvenanceFile, err)
	}

	definition := statement.Predicate.BuildDefinition
	expect := func(field, found, want string) error {
		if found != want {
			return errkind.Integrity.Errorf("%s: expected %s %q, found %q", ProvenanceFile, field, want, found)
		}
		return nil
	}

	err := cmp.Or(
		expect("_type", statement.Type, statementType),
		expect("predicateType", statement.PredicateType, predicateType),
		expect("buildType", definition.BuildType, overlayType),
	)
	if err != nil {
		return Statement{}, err
	}

	// These values are copied into other documents, so restrict them to characters that need no escaping.
	words := map[string]string{
		"the version of the builder": statement.Tool(),
		"the version of the jdk":     definition.Internal.JDK.Version,
		"the commit":                 definition.Internal.Commit,
		"the version of Gradle":      definition.Internal.Gradle.Version,
		"the Gradle build":           definition.Internal.Gradle.Build,
	}

	for i, extra := range definition.External.With {
		words[fmt.Sprint("the name of extra patch ", i+1)] = extra.Name
		words[fmt.Sprint("the digest of extra patch ", i+1)] = extra.Digest["sha256"]
	}

	for what, word := range words {
		if !plainWord.MatchString(word) {
			return Statement{}, errkind.Integrity.Errorf("%s: %s is %q; expected a single word", ProvenanceFile, what, word)
		}
	}
	if err := CheckSupplier(definition.External.Supplier); err != nil {
		return Statement{}, errkind.Integrity.Errorf("%s: supplier: %w", ProvenanceFile, err)
	}
	return statement, nil
}

var plainWord = regexp.MustCompile(`^[\w.+-]{0,255}$`)

// Tool returns the version of the tool that made the bundle.
func (s Statement) Tool() string {
	return strings.TrimPrefix(s.Predicate.RunDetails.Builder.ID, builderPrefix)
}

func (r Resource) isGitTag() bool { return r.Digest[gitCommit] != "" }

// gitTag returns the dependency from which the sources came, if they came from git.
func (s Statement) gitTag() (Resource, bool) {
	return lo.Find(s.Predicate.BuildDefinition.ResolvedDependencies, Resource.isGitTag)
}

// Downloads returns the value of [Contents.Downloads] for the bundle's build.
func (s Statement) Downloads() []Resource {
	return slices.DeleteFunc(slices.Clone(s.Predicate.BuildDefinition.ResolvedDependencies), Resource.isGitTag)
}

// HasSourcesJars reports whether the bundle was built from Maven's sources jars.
func (s Statement) HasSourcesJars() bool {
	return slices.ContainsFunc(s.Predicate.BuildDefinition.ResolvedDependencies, func(r Resource) bool {
		return strings.Contains(r.URI, "classifier=sources")
	})
}

func marshalJSON(v any) ([]byte, error) {
	var out bytes.Buffer
	e := json.NewEncoder(&out)
	e.SetEscapeHTML(false)
	e.SetIndent("", "  ")
	err := e.Encode(v)
	return out.Bytes(), err
}

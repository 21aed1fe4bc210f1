package bundle

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	cdx "github.com/CycloneDX/cyclonedx-go"
	"github.com/google/uuid"
	"github.com/package-url/packageurl-go"
	"github.com/samber/lo"

	"observer-patch/internal/upstream/maven"
)

// Distribution describes an image or tarball that contains a bundle's jars.
type Distribution struct {
	Type cdx.ComponentType
	Name string
	// Base is the digest of the unpatched image or tarball, such as "sha256:<hex>".
	Base string
	// Scope tells readers what the SBOM covers and omits.
	Scope string
	// Jars lists the jars in the patched image or tarball.
	Jars         []Library
	Replacements []Replacement
	// Files maps the paths of other added files to hex SHA-256 digests. Env holds the added environment variables.
	Files, Env map[string]string
	// Created replaces the time of the bundle's SBOM, unless it is zero.
	Created time.Time
	// Supplier replaces the supplier in the bundle's SBOM, unless it is empty.
	Supplier string
}

// FormatTime returns a time in RFC 3339, or "" if it is zero.
func FormatTime(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.UTC().Format(time.RFC3339)
}

// Replacement records that the library Old was replaced with New. If Old is zero, New was added.
type Replacement struct {
	Old Resource `json:"old,omitzero"`
	New Resource `json:"new"`
	// Legal is what the new jar contributes to the distribution's LICENSE and NOTICE.
	Legal Legal `json:"-"`
}

// IsAddition reports whether New was added instead of replacing a library.
func (r Replacement) IsAddition() bool { return r.Old.Name == "" }

// Resource describes l by its path, digest and, if it is identified, package URL.
func (l Library) Resource() Resource {
	r := Resource{Name: l.Path, Digest: sha256Set(l.SHA256)}
	if l.Evidence != "" {
		r.URI = purl(l.Coordinates)
	}
	return r
}

// PatchedURL returns the package URL of a patched jar for a distribution's SBOM. The URL keeps upstream's coordinates,
// so that scanners find upstream's advisories. It includes a checksum, so that a VEX statement can apply to the patched
// jar only.
func (l Library) PatchedURL() string {
	return purl(l.Coordinates, packageurl.Qualifier{Key: "checksum", Value: "sha256:" + l.SHA256})
}

// undeclaredScope describes a limitation of every distribution's SBOM: without a pom.properties, the version of a
// shaded library cannot be determined.
const undeclaredScope = "Libraries that are shaded into a third-party jar without a pom.properties are not listed."

// DistributionSBOM returns a reproducible CycloneDX document with a component for each of d's jars and for each
// artifact shaded into them. The document includes d.Scope and marks its composition as incomplete. unlicensed lists
// the bom-ref of each component with no known license.
func (b *Bundle) DistributionSBOM(d Distribution) (document []byte, unlicensed []string, err error) {
	bom := cdx.NewBOM()
	if err := cdx.NewBOMDecoder(bytes.NewReader(b.Files[SBOMFile]), cdx.BOMFileFormatJSON).Decode(bom); err != nil {
		return nil, nil, fmt.Errorf("%s of %s: %w", SBOMFile, b.Dir, err)
	}

	const ref = "distribution"
	identity := fmt.Appendln(nil, bom.SerialNumber, d.Base, d.Jars)
	if len(d.Files)+len(d.Env) > 0 {
		identity = fmt.Appendln(identity, d.Files, d.Env)
	}
	bom.SerialNumber = uuid.NewHash(sha256.New(), uuid.Nil, identity, 8).URN()
	bom.Metadata = cmp.Or(bom.Metadata, &cdx.Metadata{})
	bom.Metadata.Timestamp = cmp.Or(FormatTime(d.Created), bom.Metadata.Timestamp)
	bom.Metadata.Component = &cdx.Component{
		BOMRef:      ref,
		Type:        d.Type,
		Name:        d.Name,
		Version:     b.Statement.Predicate.BuildDefinition.External.Release,
		Description: d.Scope + " " + undeclaredScope,
		Properties:  &[]cdx.Property{{Name: "observer-patch:base", Value: d.Base}},
	}

	for _, name := range slices.Sorted(maps.Keys(d.Env)) {
		properties := bom.Metadata.Component.Properties
		*properties = append(*properties, cdx.Property{Name: "observer-patch:env:" + name, Value: d.Env[name]})
	}

	bom.Compositions = &[]cdx.Composition{
		{Aggregate: cdx.CompositionAggregateIncomplete, Assemblies: &[]cdx.BOMReference{ref}},
	}

	built := lo.FromPtr(bom.Components)
	var parts []cdx.Component
	for _, l := range d.Jars {
		part := l.component(built)
		for _, r := range d.Replacements {
			if r.New.Name == l.Path && !r.IsAddition() {
				// Record the old jar as a property. If it were a pedigree ancestor with a package URL, scanners would
				// report the advisories of a jar that is gone.
				replaced := path.Base(r.Old.Name) + "@sha256:" + r.Old.Digest["sha256"]
				*part.Properties = append(*part.Properties, cdx.Property{Name: "observer-patch:replaces", Value: replaced})
			}
		}

		parts = append(parts, part)
		for _, coordinates := range l.Embedded {
			embedded := embeddedComponent(coordinates, l.Path)
			embedded.Licenses = cmp.Or(quotedLicenses(l.EmbeddedLicenses[coordinates]), embedded.Licenses)
			parts = append(parts, embedded)
		}
	}

	bom.Components = &parts
	unlicensed = lo.FilterMap(parts, func(c cdx.Component, _ int) (string, bool) {
		return c.BOMRef, c.Licenses == nil && !IsPartOfJDK(c.BOMRef)
	})
	for _, name := range slices.Sorted(maps.Keys(d.Files)) {
		hashes := &[]cdx.Hash{{Algorithm: cdx.HashAlgoSHA256, Value: d.Files[name]}}
		parts = append(parts, cdx.Component{BOMRef: name, Type: cdx.ComponentTypeFile, Name: name, Hashes: hashes})
	}
	document, err = encodeSBOM(bom, cmp.Or(d.Supplier, b.Statement.Predicate.BuildDefinition.External.Supplier))
	return document, unlicensed, err
}

// IsPartOfJDK reports whether name is the JDK's jrt-fs.jar, which scanners treat as part of the JDK.
func IsPartOfJDK(name string) bool { return strings.HasSuffix(name, "/lib/jrt-fs.jar") }

// component returns the SBOM component for l. It reuses the matching entry of built, the components of the bundle's
// SBOM, because those entries record the pedigree of the patched jars.
func (l Library) component(built []cdx.Component) cdx.Component {
	hash := cdx.Hash{Algorithm: cdx.HashAlgoSHA256, Value: l.SHA256}
	part, found := lo.Find(built, func(c cdx.Component) bool { return slices.Contains(lo.FromPtr(c.Hashes), hash) })
	switch {
	case found && part.Pedigree != nil:
		part.PackageURL = l.PatchedURL()
	case found:
	case l.Evidence != "":
		part = licensedComponent(l.Coordinates, l.SHA256)
	default:
		part = cdx.Component{Type: cdx.ComponentTypeFile, Name: path.Base(l.Path), Hashes: &[]cdx.Hash{hash}}
	}

	part.BOMRef = l.Path
	// The table of reviewed licenses covers entire Maven groups, but was checked only against the jars that Kafka ships.
	// For any other jar, prefer the license that the jar declares. For example, the table lists org.slf4j as MIT, but a
	// plugin may bring jcl-over-slf4j, which uses a different license.
	if part.Licenses == nil || l.Evidence != "digest" {
		part.Licenses = cmp.Or(quotedLicenses(l.Licenses), part.Licenses)
	}
	part.Licenses = cmp.Or(quotedLicenses(licenseNames(l.ResolvedLicenses)), part.Licenses)

	part.Evidence = &cdx.Evidence{Occurrences: &[]cdx.EvidenceOccurrence{{Location: l.Path}}}
	part.Properties = &[]cdx.Property{{Name: "observer-patch:identified-by", Value: cmp.Or(l.Evidence, "nothing")}}
	return part
}

// licensedComponent returns the SBOM component for an artifact. It includes the license if the artifact is in the table
// of reviewed licenses in licenses.go.
func licensedComponent(c Coordinates, sha256 string) cdx.Component {
	part := component(maven.Artifact{Coordinates: c, SHA256: sha256})
	if expression := reviewedLicense(c); expression != "" {
		part.Licenses = &cdx.Licenses{{Expression: expression}}
	}
	return part
}

// replacementNotice returns the NOTICE paragraph that lists replaced and added libraries, or nil if there are none.
func replacementNotice(replacements []Replacement) []byte {
	if len(replacements) == 0 {
		return nil
	}
	text := []byte("\nThese libraries differ from the upstream distribution. Their own licenses and notices apply:\n\n")
	for _, r := range replacements {
		action := "added"
		if !r.IsAddition() {
			action = "replaced " + path.Base(r.Old.Name) + " by"
		}
		text = fmt.Appendf(text, "%s %s (%s, SHA-256 %s)\n", action, path.Base(r.New.Name),
			cmp.Or(r.New.URI, "no Maven coordinates"), r.New.Digest["sha256"])
	}
	for _, r := range lo.UniqBy(replacements, Replacement.newName) {
		if r.Legal.Notice != "" {
			text = fmt.Appendf(text, "\nThe NOTICE of %s:\n\n%s\n", r.newName(), r.Legal.Notice)
		}
	}
	return text
}

// DistributionStatement derives the provenance of an image or tarball from the bundle's. Its dependencies are the base,
// the bundle's files, its git tag and the replacing libraries. tool is the version of observer-patch. The caller sets
// the subject.
func (b *Bundle) DistributionStatement(buildType, tool string, base Resource, replacements []Replacement) Statement {
	statement := b.Statement
	definition := &statement.Predicate.BuildDefinition
	definition.BuildType = buildType
	definition.External.Replacements = replacements
	definition.ResolvedDependencies = append([]Resource{base}, statement.Subject...)
	if tag, isFromGit := b.Statement.gitTag(); isFromGit {
		definition.ResolvedDependencies = append(definition.ResolvedDependencies, tag)
	}
	for _, r := range lo.UniqBy(replacements, func(r Replacement) string { return r.New.Name }) {
		definition.ResolvedDependencies = append(definition.ResolvedDependencies, r.New)
	}

	statement.Subject = nil
	statement.Predicate.RunDetails.Builder.ID = builderPrefix + tool
	return statement
}

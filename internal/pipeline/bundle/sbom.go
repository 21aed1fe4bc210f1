package bundle

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"fmt"

	cdx "github.com/CycloneDX/cyclonedx-go"
	"github.com/google/uuid"
	"github.com/package-url/packageurl-go"

	"observer-patch/internal/upstream/maven"
)

// purl returns the package URL of a Maven artifact, with any extra qualifiers.
func purl(a maven.Coordinates, extra ...packageurl.Qualifier) string {
	qualifiers := packageurl.Qualifiers(extra).Map()
	if a.Classifier != "" {
		qualifiers["classifier"] = a.Classifier
	}
	if extension := cmp.Or(a.Extension, "jar"); extension != "jar" || a.Classifier != "" {
		qualifiers["type"] = extension
	}

	return packageurl.PackageURL{
		Type:       packageurl.TypeMaven,
		Namespace:  a.Group,
		Name:       a.Artifact,
		Version:    a.Version,
		Qualifiers: packageurl.QualifiersFromMap(qualifiers),
	}.String()
}

// component describes an unmodified artifact.
func component(a maven.Artifact) cdx.Component {
	return cdx.Component{
		BOMRef:     purl(a.Coordinates),
		Type:       cdx.ComponentTypeLibrary,
		Group:      a.Coordinates.Group,
		Name:       a.Coordinates.Artifact,
		Version:    a.Coordinates.Version,
		PackageURL: purl(a.Coordinates),
		Hashes:     &[]cdx.Hash{{Algorithm: cdx.HashAlgoSHA256, Value: a.SHA256}},
	}
}

// serialNumber derives a reproducible UUID from the jars (version 8, RFC 9562 appendix B.2).
func serialNumber(jars []Jar) string {
	var name []byte
	for _, j := range jars {
		name = fmt.Appendln(name, j.Name, j.SHA256)
	}
	return uuid.NewHash(sha256.New(), uuid.Nil, name, 8).URN()
}

// sbom renders a deterministic CycloneDX 1.6 JSON document that lists the patched jars and their runtime
// dependencies, with package URL, SHA-256 and license.
func (c Contents) sbom() ([]byte, error) {
	changed := map[string]Jar{}
	for _, j := range c.Jars {
		changed[j.Name] = j
	}

	var parts []cdx.Component
	for _, a := range c.components() {
		license, err := c.licensesOf(a.Coordinates)
		if err != nil {
			return nil, err
		}
		part := component(a)
		part.Licenses = license
		if j, ok := changed[a.Coordinates.File()]; ok {
			// Keep upstream's package URL. Scanners skip components without a URL, and upstream's advisories still apply.
			part.BOMRef += "#modified"
			part.Description = "modified by observer-patch"
			part.Hashes = &[]cdx.Hash{{Algorithm: cdx.HashAlgoSHA256, Value: j.SHA256}}
			part.Pedigree = &cdx.Pedigree{
				Ancestors: &[]cdx.Component{component(a)},
				Patches:   &[]cdx.Patch{{Type: cdx.PatchTypeUnofficial, Diff: &cdx.Diff{URL: DiffFile}}},
			}
		}
		parts = append(parts, part)

		for _, shaded := range shadedIn(a.Coordinates) {
			parts = append(parts, embeddedComponent(shaded, a.Coordinates.File()))
		}
	}

	bom := cdx.NewBOM()
	bom.SerialNumber = serialNumber(c.Jars)
	bom.Metadata = &cdx.Metadata{
		Component: &cdx.Component{
			BOMRef:      "bundle",
			Type:        cdx.ComponentTypeApplication,
			Name:        "observer-patch-bundle",
			Version:     c.Target.String(),
			Description: "upstream Kafka " + c.Target.Release.String() + " with observer replicas",
		},
		Tools: &cdx.ToolsChoice{
			Components: &[]cdx.Component{{Type: cdx.ComponentTypeApplication, Name: "observer-patch", Version: c.Tool}},
		},
	}

	bom.Components = &parts
	return encodeSBOM(bom)
}

func encodeSBOM(bom *cdx.BOM) ([]byte, error) {
	var out bytes.Buffer
	encoder := cdx.NewBOMEncoder(&out, cdx.BOMFileFormatJSON).SetPretty(true)
	if err := encoder.EncodeVersion(bom, cdx.SpecVersion1_6); err != nil {
		return nil, fmt.Errorf("SBOM: %w", err)
	}
	return out.Bytes(), nil
}

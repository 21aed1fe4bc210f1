package image

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	cdx "github.com/CycloneDX/cyclonedx-go"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/partial"
	"github.com/google/go-containerregistry/pkg/v1/static"
	"github.com/google/go-containerregistry/pkg/v1/types"

	"observer-patch/internal/pipeline/bundle"
)

// These are the artifact and media types of the attachments, which are OCI referrers that carry an image's documents.
const (
	SBOMType       = "application/vnd.cyclonedx+json"
	ProvenanceType = "application/vnd.in-toto+json"
	DocumentsType  = "application/vnd.observer-patch.documents.v1"
	plainType      = "text/plain" // the OCI schemas allow no parameters, such as a charset
)

// titleAnnotation is the title of an attachment, or the file name of one of its layers.
const titleAnnotation = "org.opencontainers.image.title"

const sbomScope = "Covers every .jar file of the image, and the artifacts that they declare as embedded. It omits " +
	"the base image's operating system and JDK, jars inside other archives, and observerctl: scan the " +
	"image itself for those."

// imageProvenance is the file name of the image's own provenance. The bundle's provenance is attached as well.
const imageProvenance = "image." + bundle.ProvenanceFile

// bundlePrefix is prepended to the names of a signed bundle's checksum and signature files, to distinguish them from
// the image's own checksums.
const bundlePrefix = "bundle."

// imageBuildType is the SLSA buildType of an image.
const imageBuildType = "urn:observer-patch:build:image:1"

// attach adds referrers to the last image of r. The SBOM and the provenance each get a referrer of the type that
// scanners look for. A third referrer contains all documents, so that users can download them together and check them
// against SHA256SUMS.
func (s Spec) attach(r *Result) error {
	report := &r.Images[len(r.Images)-1]
	d, err := partial.Descriptor(r.images[len(r.images)-1])
	if err != nil {
		return fmt.Errorf("descriptor: %w", err)
	}
	// A subject descriptor carries only media type, size and digest.
	subject := v1.Descriptor{MediaType: d.MediaType, Size: d.Size, Digest: d.Digest}

	referrers := []referrer{
		{artifactType: SBOMType, names: []string{bundle.SBOMFile}},
		{artifactType: ProvenanceType, names: []string{imageProvenance, bundle.ProvenanceFile}},
	}
	referrers = append(referrers, referrer{artifactType: DocumentsType, names: slices.Sorted(maps.Keys(report.documents))})

	for _, referrer := range referrers {
		attachment, err := referrer.artifact(report.documents)
		if err != nil {
			return fmt.Errorf("bundle %s: %w", s.Bundle.Dir, err)
		}
		report.attachments = append(report.attachments, mutate.Subject(attachment, subject).(v1.Image))
	}
	digest, err := report.attachments[len(report.attachments)-1].Digest()
	report.Documents = digest.String()
	return err
}

// describe completes report.documents for the image with the given digest, and adds a SHA256SUMS file for them.
func (s Spec) describe(report *PlatformImage, digest v1.Hash) (err error) {
	files := report.documents
	if files[imageProvenance], err = s.provenance(digest, *report); err != nil {
		return err
	}
	if files[bundle.NativesFile], err = bundle.DistributionNatives(report.inventory); err != nil {
		return err
	}

	files[bundle.SBOMFile], report.Unlicensed, err = s.Bundle.DistributionSBOM(bundle.Distribution{
		Type:         cdx.ComponentTypeContainer,
		Name:         "observer-patch-image",
		Base:         report.Base,
		Scope:        sbomScope,
		Jars:         report.inventory,
		Replacements: report.Replacements,
		Files:        report.Files,
		Env:          report.Env,
		Created:      s.Created,
		Supplier:     s.Supplier,
	})
	if err != nil {
		return err
	}

	if signature, signed := s.Bundle.Files[bundle.SignatureFile]; signed {
		files[bundlePrefix+bundle.SumsFile] = s.Bundle.Files[bundle.SumsFile]
		files[bundlePrefix+bundle.SignatureFile] = signature
	}

	files[bundle.SumsFile] = bundle.Sums(files)
	return nil
}

// isInherited reports whether a file of a bundle also describes an image.
func isInherited(name string, _ []byte) bool {
	return name == bundle.ProofPage || name == bundle.ProofFile || name == bundle.ProvenanceFile
}

// mediaTypes maps file names to media types. All other files use plainType.
var mediaTypes = map[string]types.MediaType{
	bundle.SBOMFile:       SBOMType,
	bundle.ProvenanceFile: ProvenanceType,
	imageProvenance:       ProvenanceType,
}

// referrer describes an artifact that is attached to an image.
type referrer struct {
	artifactType types.MediaType
	names        []string
}

// artifact builds the OCI artifact, with one layer for each of r.names that is present in files. The caller sets the
// subject.
func (r referrer) artifact(files map[string][]byte) (v1.Image, error) {
	var layers []mutate.Addendum
	for _, name := range r.names {
		if text, ok := files[name]; ok {
			layers = append(layers, mutate.Addendum{
				Layer:       static.NewLayer(text, cmp.Or(mediaTypes[name], plainType)),
				Annotations: map[string]string{titleAnnotation: name},
			})
		}
	}
	if len(layers) == 0 {
		return nil, fmt.Errorf("it contains none of the files %v", r.names)
	}

	// The platform unknown/unknown keeps container engines from running the artifact.
	config := &v1.ConfigFile{OS: "unknown", Architecture: "unknown", RootFS: v1.RootFS{Type: "layers"}}
	artifact, err := mutate.ConfigFile(empty.Image, config)
	if err != nil {
		return nil, err
	}
	// The config media type doubles as the artifact type (OCI image spec, "Guidelines for Artifact Usage").
	artifact, err = mutate.Append(asOCI(artifact, r.artifactType), layers...)
	if err != nil {
		return nil, err
	}
	return mutate.Annotations(artifact, map[string]string{titleAnnotation: Title}).(v1.Image), nil
}

// provenance derives the image's SLSA statement from the bundle's, adding the base image as a dependency.
func (s Spec) provenance(subject v1.Hash, report PlatformImage) ([]byte, error) {
	base, err := v1.NewHash(report.Base)
	if err != nil {
		return nil, err
	}

	name := "base image for " + report.Platform
	if s.Base.Name != "" {
		name += ": " + s.Base.Name
	}

	baseImage := bundle.Resource{Name: name, Digest: map[string]string{base.Algorithm: base.Hex}}
	statement := s.Bundle.DistributionStatement(imageBuildType, s.Tool, baseImage, report.Replacements)
	definition := &statement.Predicate.BuildDefinition
	definition.External.Platform = report.Platform
	if s.Kafka != nil {
		definition.ResolvedDependencies = append(definition.ResolvedDependencies,
			bundle.Resource{Name: "base tarball", Digest: map[string]string{"sha512": s.Kafka.sha512}})
	}

	if report.Binary != "" {
		definition.ResolvedDependencies = append(definition.ResolvedDependencies, bundle.Resource{
			Name:   "observerctl",
			Digest: map[string]string{"sha256": report.BinarySHA256},
		})
	}

	for _, f := range s.Files {
		definition.ResolvedDependencies = append(definition.ResolvedDependencies,
			bundle.Resource{Name: f.Path, Digest: map[string]string{"sha256": f.SHA256}})
	}

	statement.Subject = []bundle.Resource{{Name: Title, Digest: map[string]string{subject.Algorithm: subject.Hex}}}
	return json.MarshalIndent(statement, "", "  ")
}

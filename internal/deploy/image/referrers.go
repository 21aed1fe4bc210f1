package image

import (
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

// Artifact and media types of the attachments.
const (
	SBOMType       = "application/vnd.cyclonedx+json"
	ProvenanceType = "application/vnd.in-toto+json"
	DocumentsType  = "application/vnd.observer-patch.documents.v1"
	plainType      = "text/plain; charset=utf-8"
)

const sbomScope = "Covers every .jar file of the image, and the artifacts that they declare as embedded. It omits " +
	"the base image's operating system and JDK, jars inside other archives, and the observer-patch binary: scan the " +
	"image itself for those."

// imageNatives takes the place of the bundle's list. Under that name, it would contradict SHA256SUMS.
const imageNatives = "image." + bundle.NativesFile

// bundleNotice names the bundle's NOTICE, which SHA256SUMS covers, if that of the image differs.
const bundleNotice = "bundle." + bundle.NoticeFile

// imageBuildType is the SLSA buildType of an image.
const imageBuildType = "urn:observer-patch:build:image:1"

// attach adds referrers to the most recent image: the SBOM, the provenance of the image and its jars, and the
// bundle's other documents.
func (s Spec) attach(r *Result) error {
	report := r.Images[len(r.Images)-1]
	d, err := partial.Descriptor(r.images[len(r.images)-1])
	if err != nil {
		return fmt.Errorf("descriptor: %w", err)
	}
	// A subject descriptor carries only media type, size and digest.
	subject := v1.Descriptor{MediaType: d.MediaType, Size: d.Size, Digest: d.Digest}
	statement, err := s.provenance(subject.Digest, report)
	if err != nil {
		return err
	}
	sbom, err := s.Bundle.DistributionSBOM(bundle.Distribution{
		Type:         cdx.ComponentTypeContainer,
		Name:         "observer-patch-image",
		Base:         report.Base,
		Scope:        sbomScope,
		Jars:         report.inventory,
		Replacements: report.Replacements,
	})
	if err != nil {
		return err
	}
	const imageProvenance = "image." + bundle.ProvenanceFile
	files := maps.Clone(s.Bundle.Files)
	files[bundle.SBOMFile] = sbom
	files[imageProvenance] = statement
	if files[imageNatives], err = bundle.DistributionNatives(report.inventory); err != nil {
		return err
	}
	if addition := bundle.ReplacementNotice(report.Replacements); addition != nil {
		files[bundleNotice] = files[bundle.NoticeFile]
		files[bundle.NoticeFile] = slices.Concat(files[bundleNotice], addition)
	}
	for _, referrer := range []referrer{
		{artifactType: SBOMType, names: []string{bundle.SBOMFile}},
		{artifactType: ProvenanceType, names: []string{imageProvenance, bundle.ProvenanceFile}},
		{artifactType: DocumentsType, names: documents},
	} {
		attachment, err := referrer.build(subject, files)
		if err != nil {
			return fmt.Errorf("bundle %s: %w", s.Bundle.Dir, err)
		}
		r.attachments = append(r.attachments, attachment)
	}
	return nil
}

// documents are the files that the referrer of type DocumentsType holds.
var documents = []string{
	bundle.NoticeFile, bundle.LicenseFile, bundle.ChangesFile, bundle.DiffFile, bundle.ProofPage, bundle.ProofFile,
	imageNatives, bundle.SumsFile, bundle.SignatureFile, bundleNotice,
}

// referrer describes an artifact that is attached to an image.
type referrer struct {
	artifactType types.MediaType
	names        []string
}

// build returns the artifact, with one layer for each of the names that files has.
func (r referrer) build(subject v1.Descriptor, files map[string][]byte) (v1.Image, error) {
	mediaType := r.artifactType
	if r.artifactType == DocumentsType {
		mediaType = plainType
	}
	var layers []mutate.Addendum
	for _, name := range r.names {
		if text, ok := files[name]; ok {
			layers = append(layers, mutate.Addendum{
				Layer:       static.NewLayer(text, mediaType),
				Annotations: map[string]string{"org.opencontainers.image.title": name},
			})
		}
	}
	if len(layers) == 0 {
		return nil, fmt.Errorf("it has none of %v", r.names)
	}

	// Validators compare the platform in the config with that in the index; see newIndex.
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
	artifact = mutate.Annotations(artifact, map[string]string{"org.opencontainers.image.title": Title}).(v1.Image)
	return mutate.Subject(artifact, subject).(v1.Image), nil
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
	if report.Binary != "" {
		definition.ResolvedDependencies = append(definition.ResolvedDependencies, bundle.Resource{
			Name:   "observer-patch program",
			Digest: map[string]string{"sha256": report.BinarySHA256},
		})
	}
	statement.Subject = []bundle.Resource{{Name: Title, Digest: map[string]string{subject.Algorithm: subject.Hex}}}
	return json.MarshalIndent(statement, "", "  ")
}

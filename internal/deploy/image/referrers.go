package image

import (
	"encoding/json"
	"fmt"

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

const sbomScope = "Covers the patched jars and the dependencies that they were built against. It omits the base " +
	"image's operating system, JDK and other jars, and the observer-patch binary: scan the image itself for those."

// imageBuildType is the SLSA buildType of an image.
const imageBuildType = "urn:observer-patch:build:image:1"

// attach adds referrers to the most recent image: the SBOM, the provenance of the image and its jars, and the
// bundle's other documents.
func (s Spec) attach(r *Result) error {
	d, err := partial.Descriptor(r.images[len(r.images)-1])
	if err != nil {
		return fmt.Errorf("descriptor: %w", err)
	}
	// A subject descriptor carries only media type, size and digest.
	subject := v1.Descriptor{MediaType: d.MediaType, Size: d.Size, Digest: d.Digest}
	statement, err := s.provenance(subject.Digest, r.Images[len(r.Images)-1])
	if err != nil {
		return err
	}
	sbom, err := s.Bundle.DistributionSBOM(bundle.Distribution{
		Type:  cdx.ComponentTypeContainer,
		Name:  "observer-patch-image",
		Base:  r.Images[len(r.Images)-1].Base,
		Scope: sbomScope,
	})
	if err != nil {
		return err
	}
	if err := s.addReferrer(r, subject, SBOMType, map[string][]byte{
		bundle.SBOMFile: sbom,
	}, bundle.SBOMFile); err != nil {
		return err
	}
	if err := s.addReferrer(r, subject, ProvenanceType, map[string][]byte{"image." + bundle.ProvenanceFile: statement},
		"image."+bundle.ProvenanceFile, bundle.ProvenanceFile); err != nil {
		return err
	}
	return s.addReferrer(r, subject, DocumentsType, nil, bundle.NoticeFile, bundle.LicenseFile, bundle.ChangesFile,
		bundle.DiffFile, bundle.ProofPage, bundle.ProofFile, bundle.NativesFile, bundle.SumsFile, bundle.SignatureFile)
}

// addReferrer attaches an artifact with the named files, taken from generated or else from the bundle. Missing files
// are omitted.
func (s Spec) addReferrer(
	r *Result, subject v1.Descriptor, artifactType types.MediaType, generated map[string][]byte, names ...string,
) error {
	mediaType := artifactType
	if artifactType == DocumentsType {
		mediaType = plainType
	}
	var files []mutate.Addendum
	for _, name := range names {
		text, ok := generated[name]
		if !ok {
			text, ok = s.Bundle.Files[name]
		}
		if ok {
			files = append(files, mutate.Addendum{
				Layer:       static.NewLayer(text, mediaType),
				Annotations: map[string]string{"org.opencontainers.image.title": name},
			})
		}
	}
	if len(files) == 0 {
		return fmt.Errorf("bundle %s has none of %v", s.Bundle.Dir, names)
	}
	// Validators compare the platform in the config with that in the index; see newIndex.
	a, err := mutate.ConfigFile(empty.Image, &v1.ConfigFile{
		OS:           "unknown",
		Architecture: "unknown",
		RootFS:       v1.RootFS{Type: "layers"},
	})
	if err != nil {
		return err
	}
	// The config media type doubles as the artifact type (OCI image spec, "Guidelines for Artifact Usage").
	a, err = mutate.Append(mutate.ConfigMediaType(mutate.MediaType(a, types.OCIManifestSchema1), artifactType), files...)
	if err != nil {
		return err
	}
	a = mutate.Annotations(a, map[string]string{"org.opencontainers.image.title": Title}).(v1.Image)
	r.attachments = append(r.attachments, mutate.Subject(a, subject).(v1.Image))
	return nil
}

// provenance derives the image's SLSA statement from the bundle's, adding the base image as a dependency.
func (s Spec) provenance(subject v1.Hash, m PlatformImage) ([]byte, error) {
	p := s.Bundle.Statement
	d := &p.Predicate.BuildDefinition
	base, err := v1.NewHash(m.Base)
	if err != nil {
		return nil, err
	}
	name := "base image for " + m.Platform
	if s.Base.Name != "" {
		name += ": " + s.Base.Name
	}
	d.BuildType = imageBuildType
	d.External.Platform = m.Platform
	d.ResolvedDependencies = append([]bundle.Resource{
		{Name: name, Digest: map[string]string{base.Algorithm: base.Hex}},
	}, p.Subject...)
	if m.Binary != "" {
		d.ResolvedDependencies = append(d.ResolvedDependencies, bundle.Resource{
			Name:   "observer-patch program",
			Digest: map[string]string{"sha256": m.BinarySHA256},
		})
	}
	p.Subject = []bundle.Resource{{Name: Title, Digest: map[string]string{subject.Algorithm: subject.Hex}}}
	p.Predicate.RunDetails.Builder.ID = "urn:observer-patch:tool:" + s.Tool
	return json.MarshalIndent(p, "", "  ")
}

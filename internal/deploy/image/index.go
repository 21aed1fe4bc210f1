package image

import (
	"fmt"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/partial"
	"github.com/google/go-containerregistry/pkg/v1/types"
)

// indexedImage overrides an image's index descriptor, in which go-containerregistry would set artifactType.
type indexedImage struct {
	v1.Image
	entry v1.Descriptor
}

// Descriptor implements the optional interface used by partial.Descriptor.
func (l indexedImage) Descriptor() (*v1.Descriptor, error) { return &l.entry, nil }

// documentsAnnotation records [PlatformImage.Documents] in the index, so that signing the index also covers the
// documents.
const documentsAnnotation = "observer-patch.documents"

// newIndex returns the multi-platform index of images. It omits their attachments, such as the SBOM, because a registry
// that does not support one attachment would reject the entire index.
func newIndex(images []v1.Image, reports []PlatformImage, labels map[string]string) (v1.ImageIndex, error) {
	index := mutate.IndexMediaType(empty.Index, types.OCIImageIndex)
	for i, img := range images {
		d, err := partial.Descriptor(img)
		if err != nil {
			return nil, fmt.Errorf("descriptor: %w", err)
		}

		config, err := img.ConfigFile()
		if err != nil {
			return nil, fmt.Errorf("configuration: %w", err)
		}

		entry := v1.Descriptor{
			MediaType:   d.MediaType,
			Size:        d.Size,
			Digest:      d.Digest,
			Platform:    config.Platform(),
			Annotations: map[string]string{documentsAnnotation: reports[i].Documents},
		}
		index = mutate.AppendManifests(index, mutate.IndexAddendum{Add: indexedImage{Image: img, entry: entry}})
	}
	return mutate.Annotations(index, labels).(v1.ImageIndex), nil
}

// baseLayer presents a base layer under its OCI media type. The diff ID comes from the base's config, which avoids
// decompression.
type baseLayer struct {
	v1.Layer
	content v1.Hash
}

// DiffID returns the digest of the unpacked layer.
func (l baseLayer) DiffID() (v1.Hash, error) { return l.content, nil }

// MediaType returns the OCI equivalent of the layer's media type.
func (l baseLayer) MediaType() (types.MediaType, error) {
	t, err := l.Layer.MediaType()
	switch t {
	case types.DockerLayer:
		t = types.OCILayer
	case types.DockerUncompressedLayer:
		t = types.OCIUncompressedLayer
	case types.DockerForeignLayer:
		t = types.OCIRestrictedLayer
	}
	return t, err
}

// Package image builds OCI images of patched brokers without a container engine. It takes a bundle, which is a
// directory with the patched jars and their compliance documents, and appends the jars to a base image as a new layer.
// The documents, such as the SBOM, become attachments: OCI artifacts (referrers) that point to the image.
//
// It follows the OCI Image Format and Distribution specifications, version 1.1.
package image

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/types"

	"observer-patch/internal/errkind"
)

// Limits that keep a crafted base image from exhausting disk, memory or time.
const (
	// maxBaseBytes limits the total file size, in bytes.
	maxBaseBytes = 64 << 30
	// maxHeaderBytes limits the total size of tar headers, in bytes: 512 per file, plus names and attributes.
	maxHeaderBytes = 256 << 20
	// maxConfigBytes limits the image config, in bytes.
	maxConfigBytes = 16 << 20
)

// Base is a single- or multi-platform base image.
type Base struct {
	// Name is the registry reference. It is empty for local images, whose paths are not portable.
	Name   string
	Images []v1.Image
	// Digest is the digest that Name resolved to in [Open].
	Digest string
	// Disguised lists the entries of an index or of manifest.json that are not ordinary images of the index, but that a
	// container engine may still run. They are not in Images, so they are never checked.
	Disguised []string
}

// Open opens a base image. ref is an OCI layout directory, a registry reference, or an archive from 'podman save' or
// 'docker save', which may be compressed. Local images are copied into temp, which must outlive the result. A blob that
// does not match its digest is an [errkind.Integrity] error.
func Open(ctx context.Context, ref string, r Registry, temp string) (*Base, error) {
	info, err := os.Stat(ref)
	switch {
	case err == nil:
		b, err := openLocal(ctx, ref, info.IsDir(), filepath.Join(temp, "base"))
		if err != nil {
			return nil, fmt.Errorf("base image %s: %w", ref, err)
		}
		return b, nil
	case IsPath(ref):
		return nil, errkind.Invalid.Errorf("base image: %w", err)
	}

	parsed, err := r.parse(ref)
	if err != nil {
		return nil, err
	}

	found, err := remote.Get(parsed, r.options(ctx, parsed)...)
	if err != nil {
		return nil, fmt.Errorf("base image %[1]s: %[2]w; if the image exists only on this machine, "+
			"run 'podman save -o base.tar %[1]s' and use that file", ref, withAdvice(err))
	}

	b := &Base{Name: parsed.String(), Digest: found.Digest.String()}
	if err := b.addRemote(found); err != nil {
		return nil, fmt.Errorf("base image %s: %w", ref, err)
	}
	return b, nil
}

// addRemote adds the image that found describes. If found is an index, it adds all images of the index.
func (b *Base) addRemote(found *remote.Descriptor) error {
	if found.MediaType.IsIndex() {
		index, err := found.ImageIndex()
		if err != nil {
			return err
		}
		return b.collect(index, map[v1.Hash]bool{})
	}

	img, err := found.Image()
	if err != nil {
		return err
	}
	return b.add(img)
}

func (b *Base) add(img v1.Image) error {
	if err := checkUnambiguous(img); err != nil {
		return err
	}
	b.Images = append(b.Images, img)
	return nil
}

// checkUnambiguous refuses a manifest that is valid in more than one format. The registry's Content-Type would then
// decide how it is parsed, so the same digest could yield different images (CVE-2021-41190).
func checkUnambiguous(manifest remote.Taggable) error {
	text, err := manifest.RawManifest()
	if err != nil {
		return err
	}

	var lists struct{ Manifests, Layers, FSLayers []json.RawMessage }
	if err := json.Unmarshal(text, &lists); err != nil {
		return err
	}
	isIndexAndImage := len(lists.Manifests) > 0 && len(lists.Layers) > 0
	if isIndexAndImage || len(lists.FSLayers) > 0 {
		return refusef("the manifest sha256:%x mixes the fields of several formats, so container engines may run "+
			"different images; find out who made it", sha256.Sum256(text))
	}
	return nil
}

func refusef(format string, args ...any) error {
	return errkind.Refused.Errorf(format, args...)
}

// collect recursively adds the images of an index, skipping artifacts. It visits each index only once. Otherwise, a
// malicious chain of 40 indexes that each list the next index twice would cause 2^40 visits.
func (b *Base) collect(index v1.ImageIndex, seen map[v1.Hash]bool) error {
	if err := checkUnambiguous(index); err != nil {
		return err
	}
	m, err := index.IndexManifest()
	if err != nil {
		return err
	}

	for _, d := range m.Manifests {
		switch {
		case isAttachment(index, d):
		case isArtifact(d), !d.MediaType.IsIndex() && !d.MediaType.IsImage():
			b.Disguised = append(b.Disguised, d.Digest.String())
		case d.MediaType.IsIndex() && seen[d.Digest]: // already collected
		case d.MediaType.IsIndex():
			seen[d.Digest] = true
			inner, err := index.ImageIndex(d.Digest)
			if err != nil {
				return err
			}
			if err := b.collect(inner, seen); err != nil {
				return err
			}
		case d.MediaType.IsImage():
			img, err := index.Image(d.Digest)
			if err == nil {
				err = b.add(img)
			}
			if errors.Is(err, fs.ErrNotExist) && d.Data == nil {
				continue // 'docker save' lists all platforms but includes only those pulled
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// isAttachment reports whether the index entry d is an attachment, which a container engine never runs. The artifact
// type alone does not show this, because engines ignore it. They select an entry by name or by platform, and an entry
// without a platform matches every platform.
func isAttachment(index v1.ImageIndex, d v1.Descriptor) bool {
	tag := cmp.Or(d.Annotations["org.opencontainers.image.ref.name"], d.Annotations["io.containerd.image.name"])
	if d.Platform != nil && tag == "" {
		return d.Platform.OS == "unknown"
	}

	if !isArtifact(d) || !d.MediaType.IsImage() {
		return false
	}

	img, err := index.Image(d.Digest)
	if err != nil {
		return false
	}
	m, err := img.Manifest()
	if err != nil {
		return false
	}
	hasFileSystem := slices.ContainsFunc(m.Layers, func(layer v1.Descriptor) bool { return layer.MediaType.IsLayer() })
	return !hasFileSystem && !m.Config.MediaType.IsConfig()
}

// isArtifact reports whether d describes an artifact. Some tools set the artifactType of ordinary images to the
// config media type.
func isArtifact(d v1.Descriptor) bool {
	return d.ArtifactType != "" && !types.MediaType(d.ArtifactType).IsConfig()
}

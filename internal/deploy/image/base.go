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
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"

	"observer-patch/internal/errkind"
	"observer-patch/internal/safefs"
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

// openLocal copies the image into the directory private, so that it cannot change after its digests are verified.
func openLocal(ctx context.Context, ref string, isDir bool, private string) (_ *Base, err error) {
	if isDir {
		if _, err := os.Stat(filepath.Join(ref, "index.json")); err != nil {
			return nil, fmt.Errorf("the directory is not an OCI layout: %w", err)
		}
		if err := copyFiles(ref, private); err != nil {
			return nil, err
		}
	} else {
		plain := private + ".tar"
		defer os.Remove(plain)
		if ref, err = uncompressed(ctx, ref, plain); err != nil {
			return nil, err
		}
		if err := extractArchive(ctx, ref, private); err != nil {
			return nil, err
		}
	}

	if err := checkBlobs(private); err != nil {
		return nil, err
	}

	index, err := layout.ImageIndexFromPath(private)
	if errors.Is(err, fs.ErrNotExist) { // legacy format, before Docker 25
		img, err := tarball.ImageFromPath(ref, nil)
		if err != nil {
			return nil, fmt.Errorf("expected an archive from 'podman save' or 'docker save': %w", err)
		}
		if img, err = compress(ctx, img, private); err != nil {
			return nil, err
		}
		return &Base{Images: []v1.Image{img}}, nil
	}
	if err != nil {
		return nil, err
	}

	b := &Base{}
	if err := b.collect(index, map[v1.Hash]bool{}); err != nil {
		return nil, err
	}
	return b, b.compareDockerManifest(private)
}

// compareDockerManifest adds to b.Disguised the images that are listed in manifest.json but not in index.json. Docker
// may read either file.
func (b *Base) compareDockerManifest(dir string) error {
	text, err := safefs.ReadFollowing(filepath.Join(dir, "manifest.json"), maxConfigBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	var listed []dockerImage
	if err := json.Unmarshal(text, &listed); err != nil {
		return fmt.Errorf("manifest.json: %w", err)
	}

	isBlob := func(file string, d v1.Descriptor) bool { return file == blobPath(d.Digest) }
	for _, img := range b.Images {
		m, err := img.Manifest()
		if err != nil {
			return err
		}
		listed = slices.DeleteFunc(listed, func(d dockerImage) bool {
			return isBlob(d.Config, m.Config) && slices.EqualFunc(d.Layers, m.Layers, isBlob)
		})
	}

	for _, d := range listed {
		b.Disguised = append(b.Disguised, fmt.Sprintf("%q in manifest.json", d.Config))
	}
	return nil
}

func blobPath(digest v1.Hash) string { return path.Join("blobs", digest.Algorithm, digest.Hex) }

// copyFiles copies a directory tree, dereferencing symlinks. Links that escape the tree are an error.
func copyFiles(from, to string) error {
	root, err := os.OpenRoot(from)
	if err != nil {
		return err
	}
	defer root.Close()

	remaining := int64(maxBaseBytes)
	return fs.WalkDir(root.FS(), ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() {
			return os.MkdirAll(filepath.Join(to, name), 0o755)
		}

		in, err := safefs.Open(root, name)
		if err != nil {
			return err
		}
		defer in.Close()

		out, err := os.Create(filepath.Join(to, name))
		if err != nil {
			return err
		}

		n, err := io.Copy(out, io.LimitReader(in, remaining+1))
		remaining -= n
		if err == nil && remaining < 0 {
			err = refusef("it is larger than %d GB", int64(maxBaseBytes)>>30)
		}
		return errors.Join(err, out.Close())
	})
}

// checkBlobs verifies the digest of every blob in an OCI layout.
func checkBlobs(dir string) error {
	blobs, err := fs.Glob(os.DirFS(dir), "blobs/*/*")
	if err != nil {
		return err
	}

	for _, blob := range blobs {
		sum, err := v1.Hasher(path.Base(path.Dir(blob)))
		if err != nil {
			return fmt.Errorf("%s: %w", blob, err)
		}
		f, err := os.Open(filepath.Join(dir, blob))
		if err != nil {
			return err
		}

		_, err = io.Copy(sum, f)
		if err := errors.Join(err, f.Close()); err != nil {
			return err
		}
		if found := fmt.Sprintf("%x", sum.Sum(nil)); found != path.Base(blob) {
			return errkind.Integrity.Errorf("%s is damaged: it has the digest %s", blob, found)
		}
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

package image

import (
	"archive/tar"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/partial"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"github.com/google/renameio/v2"
)

// Write atomically writes an archive for 'podman load' or 'docker load', tagged name. The archive is an OCI layout,
// plus manifest.json for Docker's classic image store. That store holds one platform per tag, so in a multi-platform
// archive the tags in manifest.json get an architecture suffix.
//
// Container engines drop attachments such as the SBOM, so these files are written to [DocumentsDir] instead. The
// archive and the documents are moved into place only after both are complete. Write first calls [CheckOutput].
func (r *Result) Write(ctx context.Context, file, name string) (err error) {
	if err := CheckOutput(file); err != nil {
		return err
	}

	out, err := renameio.NewPendingFile(file, renameio.WithPermissions(0o644))
	if err != nil {
		return fmt.Errorf("output: %w", err)
	}
	defer func() { err = errors.Join(err, out.Cleanup()) }()

	a := archiveWriter{tar: tar.NewWriter(out), done: map[string]bool{}}
	if err := a.writeResult(r, name); err != nil {
		return fmt.Errorf("output %s: %w", file, err)
	}

	// Sync the archive before the documents are replaced. A sync can fail, for example on a full disk, and a failure after
	// the replacement would leave new documents next to the old archive.
	if err := errors.Join(a.tar.Close(), out.Sync()); err != nil {
		return fmt.Errorf("output %s: %w", file, err)
	}
	if err := r.writeDocuments(ctx, file+documentsSuffix); err != nil {
		return err
	}
	return out.CloseAtomicallyReplace()
}

// archiveWriter writes an OCI layout to a tar file.
type archiveWriter struct {
	tar  *tar.Writer
	done map[string]bool
}

// dockerImage is an element of manifest.json.
type dockerImage struct {
	Config   string
	RepoTags []string
	Layers   []string
}

func (a archiveWriter) writeResult(r *Result, name string) error {
	top, err := partial.Descriptor(r.Index)
	if err != nil {
		return err
	}

	top.Annotations = map[string]string{"org.opencontainers.image.ref.name": name, "io.containerd.image.name": name}
	index := v1.IndexManifest{SchemaVersion: 2, MediaType: types.OCIImageIndex, Manifests: []v1.Descriptor{*top}}
	if err := a.writeJSON("index.json", index); err != nil {
		return err
	}
	if err := a.writeJSON("oci-layout", map[string]string{"imageLayoutVersion": "1.0.0"}); err != nil {
		return err
	}

	var docker []dockerImage
	for n, img := range r.images {
		d, err := a.writeImage(img)
		if err != nil {
			return err
		}
		d.RepoTags = []string{name}
		if len(r.images) > 1 {
			_, arch, _ := strings.Cut(r.Images[n].Platform, "/")
			d.RepoTags[0] += "-" + strings.ReplaceAll(arch, "/", "-")
		}
		docker = append(docker, d)
	}

	raw, err := r.Index.RawManifest()
	if err != nil {
		return err
	}
	if _, err := a.writeBlob(top.Digest, top.Size, bytes.NewReader(raw)); err != nil {
		return err
	}
	return a.writeJSON("manifest.json", docker)
}

// writeImage writes the manifest, configuration and layers of an image, and returns their names.
func (a archiveWriter) writeImage(img v1.Image) (d dockerImage, err error) {
	manifest, err := img.Manifest()
	if err != nil {
		return d, err
	}

	config, err := img.RawConfigFile()
	if err != nil {
		return d, err
	}
	if d.Config, err = a.writeBlob(manifest.Config.Digest, manifest.Config.Size, bytes.NewReader(config)); err != nil {
		return d, err
	}

	for _, l := range manifest.Layers {
		layer, err := img.LayerByDigest(l.Digest)
		if err != nil {
			return d, err
		}

		content, err := layer.Compressed()
		if err != nil {
			return d, err
		}

		file, err := a.writeBlob(l.Digest, l.Size, content)
		if err := errors.Join(err, content.Close()); err != nil {
			return d, err
		}
		d.Layers = append(d.Layers, file)
	}

	raw, err := img.RawManifest()
	if err != nil {
		return d, err
	}

	digest, err := img.Digest()
	if err != nil {
		return d, err
	}

	_, err = a.writeBlob(digest, int64(len(raw)), bytes.NewReader(raw))
	return d, err
}

func (a archiveWriter) writeBlob(digest v1.Hash, size int64, content io.Reader) (string, error) {
	name := blobPath(digest)
	if a.done[name] {
		return name, nil
	}
	a.done[name] = true
	return name, a.file(name, size, content)
}

func (a archiveWriter) writeJSON(name string, value any) error {
	text, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return a.file(name, int64(len(text)), bytes.NewReader(text))
}

func (a archiveWriter) file(name string, size int64, content io.Reader) error {
	if err := a.tar.WriteHeader(&tar.Header{Typeflag: tar.TypeReg, Name: name, Mode: 0o644, Size: size}); err != nil {
		return err
	}
	if _, err := io.Copy(a.tar, content); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return nil
}

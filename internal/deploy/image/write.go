package image

import (
	"archive/tar"
	"bytes"
	"context"
	"crypto/ecdsa"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/partial"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"github.com/google/renameio/v2"
)

// Write writes an archive that 'podman load' and 'docker load' take. It is an OCI layout, with the manifest.json that Docker
// without the containerd image store needs. The file appears whole or not at all.
//
// Such a Docker keeps one platform for each name. If there are several, their names end with the architecture.
func (r *Result) Write(file, name string) (err error) {
	out, err := renameio.NewPendingFile(file, renameio.WithPermissions(0o644))
	if err != nil {
		return fmt.Errorf("output: %w", err)
	}
	defer func() { err = errors.Join(err, out.Cleanup()) }()
	a := archive{tar: tar.NewWriter(out), done: map[string]bool{}}
	if err := a.result(r, name); err != nil {
		return fmt.Errorf("output %s: %w", file, err)
	}
	if err := a.tar.Close(); err != nil {
		return fmt.Errorf("output %s: %w", file, err)
	}
	return out.CloseAtomicallyReplace()
}

// archive is an OCI layout in a tar file.
type archive struct {
	tar  *tar.Writer
	done map[string]bool
}

// dockerImage is an element of manifest.json.
type dockerImage struct {
	Config   string
	RepoTags []string
	Layers   []string
}

func (a archive) result(r *Result, name string) error {
	top, err := partial.Descriptor(r.Index)
	if err != nil {
		return err
	}
	top.Annotations = map[string]string{"org.opencontainers.image.ref.name": name, "io.containerd.image.name": name}
	if err := a.json("index.json", v1.IndexManifest{SchemaVersion: 2, MediaType: types.OCIImageIndex, Manifests: []v1.Descriptor{*top}}); err != nil {
		return err
	}
	if err := a.json("oci-layout", map[string]string{"imageLayoutVersion": "1.0.0"}); err != nil {
		return err
	}
	var docker []dockerImage
	for n, i := range r.images {
		d, err := a.image(i)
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
	for _, i := range r.attached {
		if _, err := a.image(i); err != nil {
			return err
		}
	}
	raw, err := r.Index.RawManifest()
	if err != nil {
		return err
	}
	if _, err := a.blob(top.Digest, top.Size, bytes.NewReader(raw)); err != nil {
		return err
	}
	return a.json("manifest.json", docker)
}

// image writes the manifest, configuration and layers of an image, and returns their names.
func (a archive) image(i v1.Image) (d dockerImage, err error) {
	m, err := i.Manifest()
	if err != nil {
		return d, err
	}
	config, err := i.RawConfigFile()
	if err != nil {
		return d, err
	}
	if d.Config, err = a.blob(m.Config.Digest, m.Config.Size, bytes.NewReader(config)); err != nil {
		return d, err
	}
	for _, l := range m.Layers {
		layer, err := i.LayerByDigest(l.Digest)
		if err != nil {
			return d, err
		}
		content, err := layer.Compressed()
		if err != nil {
			return d, err
		}
		file, err := a.blob(l.Digest, l.Size, content)
		if err := errors.Join(err, content.Close()); err != nil {
			return d, err
		}
		d.Layers = append(d.Layers, file)
	}
	raw, err := i.RawManifest()
	if err != nil {
		return d, err
	}
	digest, err := i.Digest()
	if err != nil {
		return d, err
	}
	_, err = a.blob(digest, int64(len(raw)), bytes.NewReader(raw))
	return d, err
}

func (a archive) blob(digest v1.Hash, size int64, content io.Reader) (string, error) {
	name := "blobs/" + digest.Algorithm + "/" + digest.Hex
	if a.done[name] {
		return name, nil
	}
	a.done[name] = true
	return name, a.file(name, size, content)
}

func (a archive) json(name string, value any) error {
	text, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return a.file(name, int64(len(text)), bytes.NewReader(text))
}

func (a archive) file(name string, size int64, content io.Reader) error {
	if err := a.tar.WriteHeader(&tar.Header{Typeflag: tar.TypeReg, Name: name, Mode: 0o644, Size: size}); err != nil {
		return err
	}
	if _, err := io.Copy(a.tar, content); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return nil
}

// Push sends the images and what is attached to a registry, and returns the reference by digest. In a registry without the
// referrers API, the attachments are found by the fallback tags of the distribution specification. With a key, the index
// and the image of every platform are signed: a policy may ask for either.
func (r *Result) Push(ctx context.Context, ref string, registry Registry, key *ecdsa.PrivateKey) (string, error) {
	to, err := registry.parse(ref)
	if err != nil {
		return "", err
	}
	// One after the other: a fallback tag that two attachments change at once would lose one of them.
	for _, i := range slices.Concat(r.images, r.attached) {
		digest, err := i.Digest()
		if err != nil {
			return "", err
		}
		if err := remote.Write(to.Context().Digest(digest.String()), i, registry.options(ctx)...); err != nil {
			return "", fmt.Errorf("push %s: %w", ref, withLogin(err))
		}
	}
	if err := remote.WriteIndex(to, r.Index, registry.options(ctx)...); err != nil {
		return "", fmt.Errorf("push %s: %w", ref, withLogin(err))
	}
	if key != nil {
		signed := []interface{ Digest() (v1.Hash, error) }{r.Index}
		for _, i := range r.images {
			signed = append(signed, i)
		}
		for _, i := range signed {
			digest, err := i.Digest()
			if err == nil {
				err = sign(ctx, key, to, digest, registry.options(ctx))
			}
			if err != nil {
				return "", fmt.Errorf("sign %s: %w", ref, err)
			}
		}
	}
	return to.Context().Digest(r.Digest).String(), nil
}

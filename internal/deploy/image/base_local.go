package image

import (
	"context"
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
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"observer-patch/internal/errkind"
	"observer-patch/internal/safefs"
)

// This file opens a base image in an archive or a directory.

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

// Package image makes images of patched brokers. It adds a layer with the changed jars of a bundle to a base image, and
// attaches the bundle's documents. It needs no container engine.
//
// Sources: OCI Image Format Specification 1.1 (image layout, manifest, index, annotations, referrers
// by 'subject'), OCI Distribution Specification 1.1.
package image

import (
	"archive/tar"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/remote/transport"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"

	"observer-patch/internal/errkind"
	"observer-patch/internal/safefs"
)

// Limits that keep a crafted base image from exhausting disk, memory or time.
const (
	// maxBase is how many bytes the files of an image may have.
	maxBase = 64 << 30
	// maxHeaders is how many bytes the names and attributes of its files may have, with 512 for each file.
	maxHeaders = 256 << 20
	// maxConfig is how many bytes its configuration may have.
	maxConfig = 16 << 20
)

// Base is a base image, for one platform or several.
type Base struct {
	// Name is the registry reference; empty for directories and files, whose names say nothing elsewhere.
	Name   string
	Images []v1.Image
}

// Registry is how to connect to registries. The credentials are those of docker and podman.
type Registry struct {
	// Insecure allows plain HTTP. Loopback addresses do not need it.
	Insecure bool
	// Timeout is how long a registry may take to answer a request. The default is two minutes.
	Timeout time.Duration
}

// Check reports whether an image can have this name in a registry.
func (r Registry) Check(ref string) error {
	_, err := r.parse(ref)
	return err
}

// parse parses a reference, which has to name its registry.
func (r Registry) parse(ref string) (name.Reference, error) {
	var options []name.Option
	if r.Insecure {
		options = append(options, name.Insecure)
	}
	parsed, err := name.ParseReference(ref, options...)
	if err != nil {
		return nil, errkind.Invalid.Errorf("image %q: %w", ref, err)
	}
	// ParseReference reads kafka:4.1.0 as index.docker.io/library/kafka:4.1.0.
	if host, _, ok := strings.Cut(ref, "/"); !ok || !strings.ContainsAny(host, ".:") && host != "localhost" {
		return nil, errkind.Invalid.Errorf("image %q: name the registry, for example docker.io/%s", ref, strings.TrimPrefix(parsed.Context().RepositoryStr(), "index.docker.io/")+":"+parsed.Identifier())
	}
	return parsed, nil
}

func (r Registry) options(ctx context.Context) []remote.Option {
	transport := remote.DefaultTransport.(*http.Transport).Clone()
	transport.ResponseHeaderTimeout = cmp.Or(r.Timeout, 2*time.Minute)
	return []remote.Option{remote.WithContext(ctx), remote.WithAuthFromKeychain(authn.DefaultKeychain), remote.WithTransport(transport)}
}

// withLogin adds what to do to the error of a registry that does not know the user.
func withLogin(err error) error {
	if e := (&transport.Error{}); errors.As(err, &e) && e.StatusCode == http.StatusUnauthorized {
		return fmt.Errorf("%w; log in with 'docker login', or name the file of 'podman login' in REGISTRY_AUTH_FILE", err)
	}
	return err
}

// Open opens a base image: an OCI layout (a directory), an archive (of 'podman save' or 'docker save') or a reference to a
// registry. An image of a directory or an archive needs the directory temp as long as it is used.
func Open(ctx context.Context, ref string, r Registry, temp string) (*Base, error) {
	info, err := os.Stat(ref)
	switch {
	case err == nil:
		b, err := openLocal(ctx, ref, info.IsDir(), filepath.Join(temp, "base"))
		if err != nil {
			return nil, fmt.Errorf("base image %s: %w", ref, err)
		}
		return b, nil
	case filepath.IsAbs(ref) || strings.HasPrefix(ref, "."):
		return nil, errkind.Invalid.Errorf("base image: %w", err)
	}
	parsed, err := r.parse(ref)
	if err != nil {
		return nil, err
	}
	found, err := remote.Get(parsed, r.options(ctx)...)
	if err != nil {
		return nil, fmt.Errorf("base image %[1]s: %[2]w; if only this machine has the image, run 'podman save -o base.tar %[1]s' and use --base base.tar", ref, withLogin(err))
	}
	b := &Base{Name: ref}
	if found.MediaType.IsIndex() {
		index, err := found.ImageIndex()
		if err != nil {
			return nil, fmt.Errorf("base image %s: %w", ref, err)
		}
		if err := b.collect(index, map[v1.Hash]bool{}); err != nil {
			return nil, fmt.Errorf("base image %s: %w", ref, err)
		}
	} else {
		one, err := found.Image()
		if err != nil {
			return nil, fmt.Errorf("base image %s: %w", ref, err)
		}
		b.Images = []v1.Image{one}
	}
	return b, nil
}

// download copies an image of a registry to a directory, because each layer is read several times.
func download(i v1.Image, dir string) (v1.Image, error) {
	digest, err := i.Digest()
	if err != nil {
		return nil, err
	}
	to, err := layout.Write(dir, empty.Index)
	if err != nil {
		return nil, err
	}
	if err := to.AppendImage(i); err != nil {
		return nil, fmt.Errorf("download the base image: %w", err)
	}
	return to.Image(digest)
}

// openLocal opens a copy in directory private, which nobody else can change after its digests were checked.
func openLocal(ctx context.Context, ref string, isDir bool, private string) (*Base, error) {
	if isDir {
		if _, err := os.Stat(filepath.Join(ref, "index.json")); err != nil {
			return nil, fmt.Errorf("the directory is not an OCI layout: %w", err)
		}
		if err := copyFiles(ref, private); err != nil {
			return nil, err
		}
	} else if err := unpack(ref, private); err != nil {
		return nil, err
	}
	if err := checkBlobs(private); err != nil {
		return nil, err
	}
	index, err := layout.ImageIndexFromPath(private)
	if errors.Is(err, fs.ErrNotExist) { // an archive of Docker before version 25
		one, err := tarball.ImageFromPath(ref, nil)
		if err != nil {
			return nil, fmt.Errorf("expected an archive of 'podman save' or 'docker save': %w", err)
		}
		if one, err = compress(ctx, one, private); err != nil {
			return nil, err
		}
		return &Base{Images: []v1.Image{one}}, nil
	}
	if err != nil {
		return nil, err
	}
	b := &Base{}
	return b, b.collect(index, map[v1.Hash]bool{})
}

// copyFiles copies a directory. A link becomes a copy of the file that it leads to, which has to be in the directory, too.
func copyFiles(from, to string) error {
	root, err := os.OpenRoot(from)
	if err != nil {
		return err
	}
	defer root.Close()
	left := int64(maxBase)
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
		n, err := io.Copy(out, io.LimitReader(in, left+1))
		if left -= n; err == nil && left < 0 {
			err = refused("it has more than %d GB", int64(maxBase)>>30)
		}
		return errors.Join(err, out.Close())
	})
}

// checkBlobs compares each blob of an OCI layout with the digest in its name.
func checkBlobs(dir string) error {
	blobs := filepath.Join(dir, "blobs", "sha256")
	entries, err := os.ReadDir(blobs)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, e := range entries {
		f, err := os.Open(filepath.Join(blobs, e.Name()))
		if err != nil {
			return err
		}
		hash, _, err := v1.SHA256(f)
		if err := errors.Join(err, f.Close()); err != nil {
			return err
		}
		if hash.Hex != e.Name() {
			return errkind.Integrity.Errorf("blob %s is damaged: it has SHA-256 %s", e.Name(), hash.Hex)
		}
	}
	return err
}

// unpack unpacks the regular files of an archive. Names that leave the directory are an error.
func unpack(file, dir string) error {
	in, err := os.Open(file)
	if err != nil {
		return err
	}
	defer in.Close()
	info, err := in.Stat()
	if err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	left := info.Size()
	for r := tar.NewReader(in); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("expected an archive of 'podman save' or 'docker save': %w", err)
		}
		if h.Typeflag != tar.TypeReg {
			continue
		}
		// Only sparse files are larger than the archive that has them.
		if left -= h.Size; left < 0 {
			return refused("the archive unpacks to more than its own size")
		}
		if err := root.MkdirAll(filepath.Dir(filepath.Clean(h.Name)), 0o755); err != nil {
			return err
		}
		out, err := root.Create(filepath.Clean(h.Name))
		if err != nil {
			return err
		}
		_, err = io.Copy(out, r)
		if err := errors.Join(err, out.Close()); err != nil {
			return err
		}
	}
}

func refused(format string, args ...any) error {
	return errkind.Refused.Errorf(format, args...)
}

// collect adds the images of an index and of the indexes in it, but not attachments such as an SBOM. An index that is
// there several times is read once: 40 indexes could otherwise stand for 2^40.
func (b *Base) collect(index v1.ImageIndex, seen map[v1.Hash]bool) error {
	m, err := index.IndexManifest()
	if err != nil {
		return err
	}
	for _, d := range m.Manifests {
		switch {
		case isArtifact(d) || d.Platform != nil && d.Platform.OS == "unknown":
		case d.MediaType.IsIndex() && seen[d.Digest]:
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
			one, err := index.Image(d.Digest)
			if err == nil {
				_, err = one.RawManifest()
			}
			if errors.Is(err, fs.ErrNotExist) {
				continue // 'docker save' names all platforms, but saves only those that the machine has
			}
			if err != nil {
				return err
			}
			b.Images = append(b.Images, one)
		}
	}
	return nil
}

// isArtifact reports whether a descriptor is of an artifact. Some tools describe an image as one with its configuration's type.
func isArtifact(d v1.Descriptor) bool {
	return d.ArtifactType != "" && !types.MediaType(d.ArtifactType).IsConfig()
}

// Platform returns an image's platform as people write it, e.g. linux/arm64 or linux/arm/v7.
func Platform(i v1.Image) (string, error) {
	m, err := i.Manifest()
	if err != nil {
		return "", fmt.Errorf("manifest of the base image: %w", err)
	}
	if m.Config.Size < 0 || m.Config.Size > maxConfig {
		return "", refused("the configuration of the base image has %d bytes; at most %d are accepted", m.Config.Size, maxConfig)
	}
	c, err := i.ConfigFile()
	if err != nil {
		return "", fmt.Errorf("configuration of the base image: %w", err)
	}
	p := c.OS + "/" + c.Architecture
	if c.Architecture == "arm" && c.Variant != "" {
		p += "/" + c.Variant
	}
	return p, nil
}

// SelectPlatforms returns the base's image for each platform, in that order; without platforms, all images. If a platform is missing, or
// there twice, the exit code is 5.
func (b *Base) SelectPlatforms(platforms []string) ([]v1.Image, error) {
	has := map[string][]v1.Image{}
	var names []string
	for _, i := range b.Images {
		p, err := Platform(i)
		if err != nil {
			return nil, err
		}
		has[p] = append(has[p], i)
		names = append(names, p)
	}
	if len(names) == 0 {
		return nil, refused("the base has no image")
	}
	if len(platforms) == 0 {
		platforms = names
	}
	var out []v1.Image
	for _, p := range platforms {
		switch len(has[p]) {
		case 0:
			return nil, refused("the base has no image for %s, only for %s", p, strings.Join(names, ", "))
		case 1:
			out = append(out, has[p][0])
		default:
			return nil, refused("the base has %d images for %s; expected one", len(has[p]), p)
		}
	}
	return out, nil
}

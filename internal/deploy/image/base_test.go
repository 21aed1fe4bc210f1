package image_test

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/static"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/deploy/image"
	"observer-patch/internal/errkind"
	"observer-patch/test/framework/hosttest"
	"observer-patch/test/framework/tier"
)

// stockFiles(t, dir) returns the files of a base image with unpatched Kafka jars in dir, and baseOf(t, dir) builds that
// image for amd64 and arm64; see image_test.go.

// hookedImage is an image that calls a function when its layers are read.
type hookedImage struct {
	v1.Image
	before func()
}

func (i hookedImage) Layers() ([]v1.Layer, error) {
	i.before()
	return i.Image.Layers()
}

// Simulates a local attacker who swaps a jar between check and use.
func TestBuildIgnoresSwappedJar(t *testing.T) {
	changed := newBundle(t)
	base := hookedImage{newBaseImage(t, bothPlatforms[0], stockFiles(t, "opt/kafka/libs")), func() {
		require.NoError(t, os.WriteFile(filepath.Join(changed.Dir, hosttest.Core), []byte("evil"), 0o644))
	}}
	r, err := image.Build(t.Context(), image.Spec{
		Bundle: changed,
		Base:   &image.Base{Images: []v1.Image{base}},
		Temp:   t.TempDir(),
	})
	require.NoError(t, err)
	packed := flatten(t, images(t, r.Index)[0])["opt/kafka/libs/"+hosttest.Core]
	require.Equal(t, fmt.Sprintf("%x", sha256.Sum256(changed.Files[hosttest.Core])), packed.PAXRecords["sha256"])
}

// Simulates tampering with a base layer on disk.
func TestOpenRefusesDigestMismatch(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "layout")
	p, err := layout.Write(dir, empty.Index)
	require.NoError(t, err)
	i := newBaseImage(t, bothPlatforms[0], stockFiles(t, "opt/kafka/libs"))
	require.NoError(t, p.AppendImage(i))
	_, err = image.Open(t.Context(), dir, image.Registry{}, t.TempDir())
	require.NoError(t, err)

	layers, err := i.Layers()
	require.NoError(t, err)
	digest, err := layers[0].Digest()
	require.NoError(t, err)
	other, err := newBaseImage(t, bothPlatforms[0], []file{{name: "evil", content: []byte("evil")}}).Layers()
	require.NoError(t, err)
	content, err := other[0].Compressed()
	require.NoError(t, err)
	text, err := io.ReadAll(content)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "blobs", "sha256", digest.Hex), text, 0o644))
	packed := filepath.Join(t.TempDir(), "layout.tar")
	out, err := exec.Command("tar", "-cf", packed, "-C", dir, ".").CombinedOutput()
	require.NoError(t, err, "%s", out)
	for _, from := range []string{dir, packed} {
		_, err = image.Open(t.Context(), from, image.Registry{}, t.TempDir())
		require.ErrorContains(t, err, digest.Hex+" is damaged")
		require.Equal(t, errkind.Integrity, errkind.Of(err))
	}
}

// bomb is a layer that streams a huge file.
type bomb struct {
	v1.Layer
	name   string
	size   int64
	diffID v1.Hash
}

func (b bomb) Uncompressed() (io.ReadCloser, error) {
	var head bytes.Buffer
	if err := tar.NewWriter(&head).WriteHeader(&tar.Header{
		Typeflag: tar.TypeReg,
		Name:     b.name,
		Size:     b.size,
	}); err != nil {
		return nil, err
	}
	return io.NopCloser(io.MultiReader(&head, io.LimitReader(zeros{}, b.size+1024))), nil
}

type zeros struct{}

func (zeros) Read(p []byte) (int, error) {
	clear(p)
	return len(p), nil
}

func (b bomb) DiffID() (v1.Hash, error) { return b.diffID, nil }

// A decompression bomb must not fill the disk.
func TestBuildRefusesDecompressionBomb(t *testing.T) {
	tier.Shard(t, "images") // writes 2 GB
	layer := bomb{Layer: static.NewLayer(nil, types.OCILayer), name: "opt/kafka/libs/zeros.jar", size: 2<<30 + 512}
	content, err := layer.Uncompressed()
	require.NoError(t, err)
	layer.diffID, _, err = v1.SHA256(content)
	require.NoError(t, err)
	base, err := mutate.AppendLayers(newBaseImage(t, bothPlatforms[0], stockFiles(t, "opt/kafka/libs")), layer)
	require.NoError(t, err)

	_, err = image.Build(t.Context(), image.Spec{
		Bundle: newBundle(t),
		Base:   &image.Base{Images: []v1.Image{base}},
		Temp:   t.TempDir(),
	})
	require.ErrorContains(t, err, "2 GB")
	require.Equal(t, errkind.Refused, errkind.Of(err))
}

func TestOpenRefusesSparseArchive(t *testing.T) {
	tier.Slow(t)
	dir := t.TempDir()
	huge := filepath.Join(dir, "huge")
	require.NoError(t, os.WriteFile(huge, nil, 0o644))
	require.NoError(t, os.Truncate(huge, 6<<30))
	packed := filepath.Join(dir, "sparse.tar")
	out, err := exec.Command("tar", "--format=posix", "-Scf", packed, "-C", dir, "huge").CombinedOutput()
	require.NoError(t, err, "%s", out)
	_, err = image.Open(t.Context(), packed, image.Registry{}, t.TempDir())
	require.ErrorContains(t, err, "unpacks to more than")
	require.Equal(t, errkind.Refused, errkind.Of(err))
}

func TestLocalImageIsNotLookedUpInARegistry(t *testing.T) {
	for _, ref := range []string{"oci:base", "docker-archive:base.tar", "oci-layout://base", "build/base.tar:latest"} {
		require.Equal(t, errkind.Invalid, errkind.Of(image.Registry{}.Check(ref)), ref)
	}
	require.NoError(t, image.Registry{}.Check("oci:5000/kafka:1"), "a registry may be named oci")
}

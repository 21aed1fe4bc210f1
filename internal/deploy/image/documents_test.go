package image_test

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/deploy/image"
	"observer-patch/internal/pipeline/bundle"
)

// Write puts the SBOM and provenance in a directory next to the image archive. The documents must always match that
// archive, even after an interrupted attempt to overwrite it.
func TestDocumentsDescribeTheArchiveNextToThem(t *testing.T) {
	out := filepath.Join(t.TempDir(), "kafka.tar")
	requireDocumentsOf := func(r *image.Result) {
		t.Helper()
		platforms, err := os.ReadDir(out + ".documents")
		require.NoError(t, err)
		require.Len(t, platforms, len(r.Images))
		for _, img := range r.Images {
			files, err := bundle.ReadVerified(image.DocumentsDir(out, img.Platform))
			require.NoError(t, err)
			assert.Contains(t, string(files[bundle.SBOMFile]), img.Base)
			assert.Contains(t, string(files["image."+bundle.ProvenanceFile]), img.Digest[len("sha256:"):])
		}
	}
	spec := image.Spec{Bundle: newBundle(t), Base: baseOf(t, "libs"), Temp: t.TempDir()}
	first, err := image.Build(t.Context(), spec)
	require.NoError(t, err)
	require.NoError(t, first.Write(t.Context(), out, "localhost/kafka:1"))
	requireDocumentsOf(first)
	archive, err := os.Stat(out)
	require.NoError(t, err)

	spec.Platforms = bothPlatforms[1:]
	spec.Temp = t.TempDir()
	second, err := image.Build(t.Context(), spec)
	require.NoError(t, err)
	interrupted, cancel := context.WithCancel(t.Context())
	cancel()
	require.ErrorIs(t, second.Write(interrupted, out, "localhost/kafka:1"), context.Canceled)
	requireDocumentsOf(first)
	after, err := os.Stat(out)
	require.NoError(t, err)
	assert.True(t, os.SameFile(archive, after), "an interrupted run keeps the archive")

	require.NoError(t, second.Write(t.Context(), out, "localhost/kafka:1"))
	requireDocumentsOf(second)
}

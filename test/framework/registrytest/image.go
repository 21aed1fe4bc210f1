package registrytest

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/google/go-containerregistry/pkg/crane"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/stretchr/testify/require"
)

// StockFiles returns the contents of jars, by their paths in a Kafka image.
func StockFiles(t testing.TB, jars []string) map[string][]byte {
	t.Helper()
	files := map[string][]byte{}
	for _, jar := range jars {
		content, err := os.ReadFile(jar)
		require.NoError(t, err)
		files["opt/kafka/libs/"+filepath.Base(jar)] = content
	}
	return files
}

// Image returns an image for linux/arm64 that has one layer.
func Image(t testing.TB, files map[string][]byte) v1.Image {
	t.Helper()
	config := &v1.ConfigFile{OS: "linux", Architecture: "arm64", RootFS: v1.RootFS{Type: "layers"}}
	image, err := mutate.ConfigFile(empty.Image, config)
	require.NoError(t, err)
	return WithLayer(t, image, files)
}

// WithLayer returns base with an additional layer that contains files.
func WithLayer(t testing.TB, base v1.Image, files map[string][]byte) v1.Image {
	t.Helper()
	layer, err := crane.Layer(files)
	require.NoError(t, err)
	image, err := mutate.AppendLayers(base, layer)
	require.NoError(t, err)
	return image
}

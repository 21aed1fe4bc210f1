package jar_test

import (
	"bytes"
	"os"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/jvm/jar"
	"observer-patch/test/framework/maventest"
	"observer-patch/test/framework/tier"
)

// closure returns the paths of the jars on a Kafka version's class path, keyed by file name.
func closure(t testing.TB, version string) map[string]string {
	t.Helper()
	paths := make(map[string]string)
	for _, a := range maventest.Resolve(t.Context(), t, version, "classpath/2.13", nil) {
		paths[a.Coordinates.File()] = a.Path
	}
	return paths
}

func TestRewritePreservesReleaseJars(t *testing.T) {
	for file, path := range closure(t, tier.Choose("", "4.1.0", "3.7.1")) {
		var out bytes.Buffer
		_, err := jar.Rewrite(&out, path, jar.Changes{})
		require.NoError(t, err, file)
		before, err := os.ReadFile(path)
		require.NoError(t, err)
		assert.True(t, bytes.Equal(before, out.Bytes()), file)
	}
}

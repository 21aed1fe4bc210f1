package jar_test

import (
	"bytes"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/jvm/jar"
	"observer-patch/test/framework/maventest"
)

// closure returns the paths of a release's class path by file name.
func closure(t testing.TB, version string) map[string]string {
	t.Helper()
	paths := make(map[string]string)
	for _, a := range maventest.Resolve(t.Context(), t, version, "classpath/2.13", nil) {
		paths[a.Coordinates.File()] = a.Path
	}
	return paths
}

func TestRewritePreservesReleaseJars(t *testing.T) {
	var core time.Duration
	for file, path := range closure(t, "3.7.1") {
		var out bytes.Buffer
		start := time.Now()
		_, err := jar.Rewrite(&out, path, jar.Changes{})
		require.NoError(t, err, file)
		if strings.HasPrefix(file, "kafka_2.13-3.7.1.jar") {
			core = time.Since(start)
		}
		before, err := os.ReadFile(path)
		require.NoError(t, err)
		assert.True(t, bytes.Equal(before, out.Bytes()), file)
	}
	t.Logf("core jar rewritten in %s", core)
}

package localkafka

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// overlay replaces jars on an unpatched class path with the jars of the same name in a directory.
func TestOverlay(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.Mkdir("dist", 0o755))
	require.NoError(t, os.WriteFile(filepath.Join("dist", "kafka_2.13-4.1.0.jar"), []byte("jar"), 0o644))
	stock := []string{"/m/a.jar", "/m/kafka_2.13-4.1.0.jar", "/m/b.jar"}

	patched, err := overlay(stock, "dist")
	require.NoError(t, err)
	require.True(t, filepath.IsAbs(patched[1]), "every node has a working directory of its own: %s", patched[1])
	require.Equal(t, []string{stock[0], patched[1], stock[2]}, patched)

	_, err = overlay(stock[:1], "dist")
	require.ErrorContains(t, err, "replaces 0 of the published jars",
		"a patched jar must have a counterpart on the class path")
	_, err = overlay(append(stock, "/n/kafka_2.13-4.1.0.jar"), "dist")
	require.ErrorContains(t, err, "replaces 2 of the published jars", "a duplicate jar on the class path is an error")
	_, err = overlay(stock, t.TempDir())
	require.ErrorContains(t, err, "no jar in")
}

// Package golden compares generated text with files in the repository. It defines the -update flag, which rewrites the
// files instead. 'make update' passes that flag to every package whose tests import golden.
package golden

import (
	"flag"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var update = flag.Bool("update", false, "rewrite golden and generated files instead of comparing them")

// Updating reports whether -update is set.
func Updating() bool { return *update }

// Assert requires that the file at path contains got. With -update it writes the file instead.
func Assert(t testing.TB, path, got string) {
	t.Helper()
	if Updating() {
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
		require.NoError(t, os.WriteFile(path, []byte(got), 0o644))
		return
	}
	want, err := os.ReadFile(path)
	require.NoError(t, err, "to create it, run 'make update'")
	assert.Equal(t, string(want), got, "%s is out of date; if the change is intended, run 'make update'", path)
}

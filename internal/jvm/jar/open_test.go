package jar_test

import (
	"archive/zip"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/jvm/jar"
)

func TestCloseLeavesTheCallersFileOpen(t *testing.T) {
	file, err := os.Create(filepath.Join(t.TempDir(), "a.jar"))
	require.NoError(t, err)
	w := zip.NewWriter(file)
	require.NoError(t, errors.Join(w.AddFS(fstest.MapFS{"a": {}}), w.Close()))
	info, err := file.Stat()
	require.NoError(t, err)

	opened, err := jar.New(file.Name(), file, info.Size())
	require.NoError(t, err)

	assert.NoError(t, opened.Close())
	assert.NoError(t, file.Close())
}

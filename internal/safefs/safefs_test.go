package safefs_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/safefs"
)

func TestReadsOnlyRegularFilesBelowRoot(t *testing.T) {
	outside := filepath.Join(t.TempDir(), "secret")
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(outside, []byte("secret"), 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "file"), []byte("text"), 0o600))
	require.NoError(t, os.Mkdir(filepath.Join(dir, "directory"), 0o700))
	require.NoError(t, os.Symlink(outside, filepath.Join(dir, "link")))
	require.NoError(t, syscall.Mkfifo(filepath.Join(dir, "pipe"), 0o600))
	root, err := os.OpenRoot(dir)
	require.NoError(t, err)
	defer root.Close()

	text, err := safefs.Read(root, "file", 4)
	require.NoError(t, err)
	assert.Equal(t, "text", string(text))
	for name, want := range map[string]string{
		"directory": "found a directory",
		"link":      "path escapes from parent",
		"pipe":      "found a named pipe",
		"none":      "no such file",
	} {
		_, err := safefs.Read(root, name, 100)
		assert.ErrorContains(t, err, want, name)
	}
	entries, err := safefs.ReadDir(root, ".")
	require.NoError(t, err)
	assert.Equal(t, []string{"directory", "file", "link", "pipe"}, []string{
		entries[0].Name(), entries[1].Name(), entries[2].Name(), entries[3].Name(),
	})
	for _, name := range []string{"file", "link", "pipe", "none"} {
		_, err := safefs.ReadDir(root, name)
		assert.Error(t, err, name)
	}
	_, err = safefs.Read(root, "file", 3)
	assert.ErrorContains(t, err, "larger than 3 bytes")
}

func TestFSListsDirectoriesAndOpensNoPipe(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, syscall.Mkfifo(filepath.Join(dir, "pipe"), 0o600))
	root, err := os.OpenRoot(dir)
	require.NoError(t, err)
	defer root.Close()
	files := safefs.FS(root)

	entries, err := fs.ReadDir(files, ".")
	require.NoError(t, err)
	assert.Len(t, entries, 1)

	_, err = files.Open("pipe")
	assert.ErrorContains(t, err, "named pipe")
	_, err = files.Open("./pipe")
	assert.ErrorIs(t, err, fs.ErrInvalid)
}

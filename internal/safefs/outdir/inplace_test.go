package outdir

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"observer-patch/internal/errkind"
	"observer-patch/test/framework/mounttest"
	"observer-patch/test/framework/tier"
)

// The helpers are in outdir_test.go. always and never tell Write whether it may replace existing output, and
// write(text) creates the file "f" with that text.

func TestMain(m *testing.M) { os.Exit(mounttest.Main(m)) }

// requireOnly requires that dir contains only the file "f", with the given text.
func requireOnly(t *testing.T, dir, text string) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Len(t, entries, 1)
	got, err := os.ReadFile(filepath.Join(dir, "f"))
	require.NoError(t, err)
	require.Equal(t, text, string(got))
}

func requireWriteInPlace(t *testing.T, dir, text string) {
	t.Helper()
	path, err := filepath.Abs(dir)
	require.NoError(t, err)
	before, err := os.Lstat(path)
	require.NoError(t, err)
	require.NoError(t, Write(t.Context(), dir, always, write(text)))
	after, err := os.Lstat(path)
	require.NoError(t, err)
	require.True(t, os.SameFile(before, after))
	require.Equal(t, before.Mode(), after.Mode())
	requireOnly(t, dir, text)
}

func failHalfway(tmp string) error { return errors.Join(write("partial")(tmp), unix.ENOSPC) }

func TestEmptyDirectoryIsFilledInPlace(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.Chmod(dir, 0o700))
	require.NoError(t, os.Mkdir(filepath.Join(dir, tempPrefix+"interrupted"), 0o700))
	require.ErrorIs(t, Write(t.Context(), dir, never, failHalfway), unix.ENOSPC)
	entries, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Empty(t, entries)
	requireWriteInPlace(t, dir, "new")
}

func TestContentsAreReplacedInPlace(t *testing.T) {
	t.Run("working directory", func(t *testing.T) {
		t.Chdir(t.TempDir())
		requireReplacedInPlace(t, ".")
	})
	t.Run("symbolic link", func(t *testing.T) {
		link := filepath.Join(t.TempDir(), "link")
		require.NoError(t, os.Symlink(t.TempDir(), link))
		requireReplacedInPlace(t, link)
	})
}

func TestContentsOfAMountAreReplacedInPlace(t *testing.T) {
	tier.CI(t)
	tier.Root(t)
	t.Run("mount point", func(t *testing.T) { requireReplacedInPlace(t, mounttest.Tmpfs(t, "1m")) })
	t.Run("bind mount", func(t *testing.T) {
		dir := t.TempDir()
		require.NoError(t, unix.Mount(t.TempDir(), dir, "", unix.MS_BIND, ""))
		t.Cleanup(func() { require.NoError(t, unix.Unmount(dir, unix.MNT_DETACH)) })
		requireReplacedInPlace(t, dir)
	})
}

func requireReplacedInPlace(t *testing.T, dir string) {
	t.Helper()
	requireWriteInPlace(t, dir, "old")
	require.ErrorIs(t, Write(t.Context(), dir, never, write("new")), errOccupied)
	require.ErrorIs(t, Write(t.Context(), dir, always, failHalfway), unix.ENOSPC)
	requireOnly(t, dir, "old")
	require.NoError(t, os.WriteFile(filepath.Join(dir, "stale"), nil, 0o600))
	requireWriteInPlace(t, dir, "new")
}

func TestWorkingDirectoryBelowOutputSurvives(t *testing.T) {
	dir := t.TempDir()
	inSub := func(text string) func(string) error {
		return func(tmp string) error { return errors.Join(os.Mkdir(tmp+"/sub", 0o755), write(text)(tmp+"/sub")) }
	}
	require.NoError(t, Write(t.Context(), dir, never, inSub("old")))
	t.Chdir(filepath.Join(dir, "sub"))
	require.NoError(t, Write(t.Context(), "..", always, inSub("new")))
	requireOnly(t, ".", "new")

	// A file cannot replace the working directory, so the last rename fails and the earlier ones are undone.
	require.Error(t, Write(t.Context(), "..", always, func(tmp string) error {
		return errors.Join(write("partial")(tmp), os.WriteFile(tmp+"/sub", nil, 0o600))
	}))
	requireOnly(t, ".", "new")
	require.NoFileExists(t, filepath.Join(dir, "f"))
}

func TestLinksAndSpecialFilesAreNotReplaced(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, errors.Join(os.Symlink("missing", "link"), unix.Mkfifo("pipe", 0o600)))
	require.ErrorContains(t, Write(t.Context(), "link", always, write("new")), "symbolic link does not exist")
	require.Equal(t, errkind.Refused, errkind.Of(WriteFile("link", nil)))
	require.Equal(t, errkind.Refused, errkind.Of(WriteFile("pipe", nil)))
}

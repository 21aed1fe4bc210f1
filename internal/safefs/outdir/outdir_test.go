package outdir

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/gofrs/flock"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var errOccupied = errors.New("occupied")

// never is a callback for Write that forbids replacing existing output.
func never() error { return errOccupied }

// always is a callback for Write that allows replacing existing output.
func always() error { return nil }

func write(text string) func(string) error {
	return func(tmp string) error { return os.WriteFile(filepath.Join(tmp, "f"), []byte(text), 0o600) }
}

func TestWriteIsAtomic(t *testing.T) {
	ctx := context.Background()
	base := t.TempDir()
	dir := filepath.Join(base, "dist", "x")
	require.NoError(t, Write(ctx, dir, never, write("one")))
	require.NoError(t, Write(ctx, dir, always, write("two")))
	failure := errors.New("disk full")
	err := Write(ctx, dir, always, func(tmp string) error { return errors.Join(write("three")(tmp), failure) })
	assert.ErrorIs(t, err, failure)
	canceled, cancel := context.WithCancel(ctx)
	err = Write(canceled, dir, always, func(tmp string) error {
		cancel()
		return write("four")(tmp)
	})
	assert.ErrorIs(t, err, context.Canceled)
	err = Write(ctx, dir, never, func(string) error {
		t.Error("filled")
		return nil
	})
	assert.ErrorIs(t, err, errOccupied)
	text, err := os.ReadFile(filepath.Join(dir, "f"))
	require.NoError(t, err)
	assert.Equal(t, "two", string(text))
	info, err := os.Stat(dir)
	require.NoError(t, err)
	assert.Equal(t, os.FileMode(0o755), info.Mode().Perm(), "the mode must not depend on the umask")
	left, err := os.ReadDir(filepath.Dir(dir))
	require.NoError(t, err)
	assert.Len(t, left, 1, "no temporary directory may remain")
}

func TestWriteRemovesOnlyStaleTempDirs(t *testing.T) {
	dist := t.TempDir()
	left := filepath.Join(dist, ".observer-patch-build-123")
	require.NoError(t, os.Mkdir(left, 0o755))
	require.NoError(t, Write(t.Context(), filepath.Join(dist, "x"), never, func(running string) error {
		require.NoError(t, os.Mkdir(left+"4", 0o755))
		require.NoError(t, Write(t.Context(), filepath.Join(dist, "y"), never, write("one")))
		assert.DirExists(t, running)
		return write("two")(running)
	}))
	assert.NoDirExists(t, left)
	assert.NoDirExists(t, left+"4")
}

func TestWriteRefusesSecondConcurrentRun(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "out")
	err := Write(t.Context(), dir, never, func(tmp string) error {
		require.NoError(t, Write(t.Context(), dir, never, write("first")),
			"the inner Write finishes while the outer Write is still running")
		return write("second")(tmp)
	})
	assert.ErrorIs(t, err, errOccupied)
	text, err := os.ReadFile(filepath.Join(dir, "f"))
	require.NoError(t, err)
	assert.Equal(t, "first", string(text))
}

func TestWaitForLockCanBeInterrupted(t *testing.T) {
	parent := t.TempDir()
	other := flock.New(parent, flock.SetFlag(os.O_RDONLY))
	require.NoError(t, other.Lock())
	defer other.Close()

	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
	defer cancel()
	require.ErrorIs(t, Write(ctx, filepath.Join(parent, "out"), never, write("one")), context.DeadlineExceeded)
}

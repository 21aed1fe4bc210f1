// Package outdir writes output directories and files without leaving partial results.
package outdir

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/gofrs/flock"
)

// tempPrefix starts the name of every temporary directory of this package.
const tempPrefix = ".observer-patch-build-"

// Write runs fill on an empty temporary directory and moves the result to dir. If dir is not empty and mayReplace
// returns an error, Write returns that error. On error, dir is left unchanged. fill must not call Write on tmp or on
// one of its entries: tmp is locked.
//
// An existing dir is filled in place if it is empty, a mount point or a symbolic link, or if it is or contains the
// working directory. It then keeps its inode, owner and permissions, and its parent need not be writable. This takes
// one rename per entry, so a crash during these renames can leave an incomplete result, though never a mix of old and
// new files. Any other dir is replaced atomically.
func Write(ctx context.Context, dir string, mayReplace func() error, fill func(tmp string) error) (err error) {
	dir, err = filepath.Abs(dir)
	if err != nil {
		return err
	}
	if err := Check(dir, mayReplace); err != nil {
		return err
	}

	inPlace, err := needsInPlace(dir)
	if err != nil {
		return fmt.Errorf("output %s: %w", dir, err)
	}

	parent := filepath.Dir(dir) // where the temporary directory is created
	publish := exchange
	if inPlace {
		parent = dir
		publish = replaceContents
	}

	if err := os.MkdirAll(parent, 0o755); err != nil {
		return fmt.Errorf("output %s: %w", dir, err)
	}

	var tmp string
	var alive *flock.Flock // keeps other runs from removing tmp as abandoned
	err = withLock(ctx, parent, func() error {
		tmp, alive, err = newTemp(parent)
		return err
	})
	if err != nil {
		return fmt.Errorf("output %s: %w", dir, err)
	}
	defer func() { err = errors.Join(err, os.RemoveAll(tmp), alive.Unlock()) }()

	if err := fill(tmp); err != nil {
		return err
	}
	if err := ctx.Err(); err != nil {
		return err
	}

	return withLock(ctx, parent, func() error {
		if err := Check(dir, mayReplace); err != nil { // another run may have filled it
			return err
		}

		if err := errors.Join(os.Chmod(tmp, 0o755), Sync(tmp)); err != nil {
			return fmt.Errorf("output %s: %w", dir, err)
		}
		if err := publish(tmp, dir); err != nil {
			return fmt.Errorf("output %s: %w", dir, err)
		}
		return Sync(parent)
	})
}

// Check returns nil if dir is missing or empty, and otherwise the result of mayReplace. An unreadable dir is an
// error.
func Check(dir string, mayReplace func() error) error {
	entries, err := contents(dir)
	isEmpty := err == nil && len(entries) == 0
	if errors.Is(err, fs.ErrNotExist) || isEmpty {
		return nil
	}
	if err != nil {
		return fmt.Errorf("output: %w", err)
	}
	return mayReplace()
}

// contents returns the entries of dir, except for temporary directories.
func contents(dir string) ([]fs.DirEntry, error) {
	entries, err := os.ReadDir(dir)
	return slices.DeleteFunc(entries, IsTemp), err
}

// IsTemp reports whether e is a temporary directory of [Write]. A mayReplace function must ignore those.
func IsTemp(e fs.DirEntry) bool { return e.IsDir() && strings.HasPrefix(e.Name(), tempPrefix) }

// withLock calls f while holding an exclusive file lock on dir.
func withLock(ctx context.Context, dir string, f func() error) error {
	lock := flock.New(dir, flock.SetFlag(os.O_RDONLY))
	if _, err := lock.TryLockContext(ctx, 10*time.Millisecond); err != nil {
		return err
	}
	return errors.Join(f(), lock.Unlock())
}

// newTemp creates and locks a temporary directory in parent. It first removes any temporary directories that are not
// locked, which were left behind by runs that were killed.
func newTemp(parent string) (string, *flock.Flock, error) {
	entries, err := os.ReadDir(parent)
	if err != nil {
		return "", nil, err
	}

	for _, e := range entries {
		if !IsTemp(e) {
			continue
		}
		path := filepath.Join(parent, e.Name())
		lock := flock.New(path, flock.SetFlag(os.O_RDONLY))
		if free, _ := lock.TryLock(); free {
			// Best effort: the directory may belong to another user.
			_ = errors.Join(os.RemoveAll(path), lock.Unlock())
		}
	}

	tmp, err := os.MkdirTemp(parent, tempPrefix+"*")
	if err != nil {
		return "", nil, err
	}

	alive := flock.New(tmp, flock.SetFlag(os.O_RDONLY))
	return tmp, alive, alive.Lock()
}

// Sync flushes a file or directory to stable storage.
func Sync(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

// renameAside swaps tmp and dir without RENAME_EXCHANGE. dir is briefly absent, and is restored if tmp cannot be
// moved.
func renameAside(tmp, dir string) error {
	old := tmp + ".old"
	if err := os.Rename(dir, old); err != nil {
		return err
	}
	if err := os.Rename(tmp, dir); err != nil {
		return errors.Join(err, os.Rename(old, dir))
	}
	return os.Rename(old, tmp)
}

// Package cache keeps files by their SHA-256, checks them at each use, and lets several
// processes work in one directory.
//
// A file comes in by a rename and is never removed: a damaged one is replaced by another rename.
// So readers need no lock.
package cache

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"syscall"
	"time"

	"github.com/gofrs/flock"
	"github.com/google/renameio/v2"
)

// Variable is the environment variable that names the cache directory.
const Variable = "OBSERVER_PATCH_CACHE"

// Key is what a file is recognised by.
type Key struct {
	// SHA256 is 64 lower-case hexadecimal digits.
	SHA256 string
	// Size is in bytes; a file of another size is not hashed at all.
	Size int64
	// Name is the file's name in the cache, for people and for programs that go by it (.jar).
	Name string
}

// MismatchError means that content is not what its key promises.
type MismatchError struct {
	Path, Want, Found   string
	WantSize, FoundSize int64
}

// Error names the file, both digests and both sizes.
func (m *MismatchError) Error() string {
	if m.FoundSize < m.WantSize {
		return fmt.Sprintf("%s is truncated: expected %d bytes (SHA-256 %s), found %d", m.Path, m.WantSize, m.Want, m.FoundSize)
	}
	return fmt.Sprintf("%s: expected SHA-256 %s (%d bytes), found %s (%d bytes)", m.Path, m.Want, m.WantSize, m.Found, m.FoundSize)
}

// Cache is an open cache directory; see Open.
type Cache struct{ root string }

// Dir returns the cache directory of the user: $OBSERVER_PATCH_CACHE, or else observer-patch in
// the system's directory for caches.
func Dir() (string, error) {
	if dir := os.Getenv(Variable); dir != "" {
		return filepath.Abs(dir)
	}
	base, err := os.UserCacheDir()
	if err != nil {
		return "", fmt.Errorf("no cache directory: %w; set %s", err, Variable)
	}
	return filepath.Join(base, "observer-patch"), nil
}

// Open makes the directory if need be.
func Open(root string) (*Cache, error) {
	for _, d := range []string{"sha256", "tmp", "staging", "lock"} {
		if err := os.MkdirAll(filepath.Join(root, d), 0o755); err != nil {
			return nil, fmt.Errorf("cache directory: %w; set %s to a directory that can be written", err, Variable)
		}
	}
	return &Cache{root}, nil
}

// Root returns the directory.
func (c *Cache) Root() string { return c.root }

var keyForm = regexp.MustCompile(`^[0-9a-f]{64}$`)

func (c *Cache) path(k Key) (string, error) {
	if !keyForm.MatchString(k.SHA256) || k.Name == "" || k.Name != filepath.Base(k.Name) {
		return "", fmt.Errorf("cache key %q, name %q: expected 64 lower-case hexadecimal digits and a plain file name", k.SHA256, k.Name)
	}
	return filepath.Join(c.root, "sha256", k.SHA256[:2], k.SHA256, k.Name), nil
}

// Get returns the path of the file after hashing it. A missing file is an error
// that is fs.ErrNotExist, a damaged one a *Mismatch; Put replaces either.
func (c *Cache) Get(k Key) (string, error) {
	path, err := c.path(k)
	if err != nil {
		return "", err
	}
	return path, copyTo(io.Discard, path, k)
}

// open opens a file that may be the key's. One of another size is a *Mismatch: it may have no end. A named pipe would
// wait for a writer without O_NONBLOCK.
func open(path string, k Key) (*os.File, error) {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	info, err := f.Stat()
	switch {
	case err != nil:
	case !info.Mode().IsRegular():
		err = fmt.Errorf("%s: expected a regular file, found %s", path, info.Mode().Type())
	case info.Size() != k.Size:
		err = &MismatchError{Path: path, Want: k.SHA256, WantSize: k.Size, FoundSize: info.Size(), Found: "another (not computed)"}
	default:
		return f, nil
	}
	_ = f.Close()
	return nil, err
}

// copyTo copies the file at path to out, and returns a *Mismatch if it is not the key's. Use out only without an error.
func copyTo(out io.Writer, path string, k Key) error {
	f, err := open(path, k)
	if err != nil {
		return err
	}
	defer f.Close()
	h := sha256.New()
	size, err := io.Copy(io.MultiWriter(out, h), f)
	if err != nil {
		return fmt.Errorf("copy %s: %w", path, err)
	}
	if found := hex.EncodeToString(h.Sum(nil)); found != k.SHA256 || size != k.Size {
		return &MismatchError{Path: path, Want: k.SHA256, WantSize: k.Size, Found: found, FoundSize: size}
	}
	return nil
}

// Put copies the file at src in, provided that it is the key's, and returns its path in the
// cache. Otherwise it returns a *Mismatch and changes nothing.
func (c *Cache) Put(k Key, src string) (string, error) {
	path, err := c.path(k)
	if err != nil {
		return "", err
	}
	out, err := renameio.NewPendingFile(path, renameio.WithTempDir(filepath.Join(c.root, "tmp")), renameio.WithStaticPermissions(0o644))
	if err != nil {
		return "", err
	}
	defer out.Cleanup() // does nothing after the rename
	if err := copyTo(out, src, k); err != nil {
		return "", err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return "", err
	}
	return path, out.CloseAtomicallyReplace()
}

// Stage runs f with an empty directory that no other process uses, one at a time in the whole
// cache, and removes the directory afterwards. What a killed process left there is removed too.
func (c *Cache) Stage(ctx context.Context, f func(dir string) error) (err error) {
	lock := flock.New(filepath.Join(c.root, "lock", "staging"))
	if _, err := lock.TryLockContext(ctx, 50*time.Millisecond); err != nil {
		return fmt.Errorf("wait for another observer-patch that is fetching into %s: %w", c.root, err)
	}
	defer func() { err = errors.Join(err, lock.Unlock()) }()
	dir := filepath.Join(c.root, "staging", "work")
	if err := os.RemoveAll(dir); err != nil {
		return err
	}
	if err := os.Mkdir(dir, 0o755); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	return f(dir)
}

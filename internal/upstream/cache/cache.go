// Package cache is a content-addressed file store that several processes can share. Files are verified by SHA-256
// on every use. They are added and repaired by atomic renames and never removed, so readers need no lock.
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

// Variable is the environment variable that sets the cache directory.
const Variable = "OBSERVER_PATCH_CACHE"

// Key identifies a file by its content.
type Key struct {
	// SHA256 is 64 lower-case hexadecimal digits.
	SHA256 string
	// Size is in bytes. It is checked before hashing.
	Size int64
	// Name is the base name of the cached file. Some tools depend on its extension.
	Name string
}

// MismatchError reports that a file does not match its [Key]. Want and Found are SHA-256 digests; sizes are in
// bytes.
type MismatchError struct {
	Path      string
	Want      string
	Found     string
	WantSize  int64
	FoundSize int64
}

// Error implements error.
func (m *MismatchError) Error() string {
	if m.FoundSize < m.WantSize {
		return fmt.Sprintf("%s is truncated: expected %d bytes (SHA-256 %s), found %d",
			m.Path, m.WantSize, m.Want, m.FoundSize)
	}
	return fmt.Sprintf("%s: expected SHA-256 %s (%d bytes), found %s (%d bytes)",
		m.Path, m.Want, m.WantSize, m.Found, m.FoundSize)
}

// Cache is an open cache directory. It is safe for concurrent use.
type Cache struct{ root string }

// Dir returns $OBSERVER_PATCH_CACHE as an absolute path or, if it is unset, observer-patch in [os.UserCacheDir].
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

// Open opens the cache in root, creating it if necessary.
func Open(root string) (*Cache, error) {
	for _, d := range []string{"sha256", "tmp", "staging", "lock"} {
		if err := os.MkdirAll(filepath.Join(root, d), 0o755); err != nil {
			return nil, fmt.Errorf("cache directory: %w; set %s to a writable directory", err, Variable)
		}
	}
	return &Cache{root: root}, nil
}

// Root returns the cache directory.
func (c *Cache) Root() string { return c.root }

var digestPattern = regexp.MustCompile(`^[0-9a-f]{64}$`)

func (c *Cache) path(k Key) (string, error) {
	if !digestPattern.MatchString(k.SHA256) || k.Name == "" || k.Name != filepath.Base(k.Name) {
		return "", fmt.Errorf("cache key %q, name %q: expected 64 lower-case hexadecimal digits and a plain file name",
			k.SHA256, k.Name)
	}
	return filepath.Join(c.root, "sha256", k.SHA256[:2], k.SHA256, k.Name), nil
}

// Get verifies a cached file and returns its path. The error is [os.ErrNotExist] for a missing file and a
// [*MismatchError] for a corrupt one. [Cache.Put] repairs both.
func (c *Cache) Get(k Key) (string, error) {
	path, err := c.path(k)
	if err != nil {
		return "", err
	}
	return path, copyTo(io.Discard, path, k)
}

// open opens path if it is a regular file of the key's size. O_NONBLOCK keeps a named pipe from blocking.
func open(path string, k Key) (*os.File, error) {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	if err := checkSize(f, k); err != nil {
		_ = f.Close()
		return nil, err
	}
	return f, nil
}

func checkSize(f *os.File, k Key) error {
	info, err := f.Stat()
	if err != nil {
		return err
	}
	if !info.Mode().IsRegular() {
		return fmt.Errorf("%s: expected a regular file, found %s", f.Name(), info.Mode().Type())
	}

	if info.Size() != k.Size {
		return &MismatchError{
			Path:      f.Name(),
			Want:      k.SHA256,
			WantSize:  k.Size,
			FoundSize: info.Size(),
			Found:     "another (not computed)",
		}
	}
	return nil
}

// copyTo copies a file to out while verifying it against k. On error, the output must be discarded.
func copyTo(out io.Writer, path string, k Key) error {
	f, err := open(path, k)
	if err != nil {
		return err
	}
	defer f.Close()
	return copyStream(out, f, path, k)
}

func copyStream(out io.Writer, in io.Reader, path string, k Key) error {
	h := sha256.New()
	size, err := io.Copy(io.MultiWriter(out, h), in)
	if err != nil {
		return fmt.Errorf("copy %s: %w", path, err)
	}
	if found := hex.EncodeToString(h.Sum(nil)); found != k.SHA256 || size != k.Size {
		return &MismatchError{Path: path, Want: k.SHA256, WantSize: k.Size, Found: found, FoundSize: size}
	}
	return nil
}

// Put copies the file src into the cache and returns its new path. If src does not match k, it returns a
// [*MismatchError] and leaves the cache unchanged.
func (c *Cache) Put(k Key, src string) (string, error) {
	return c.put(k, func(out io.Writer) error { return copyTo(out, src, k) })
}

// PutStream is like [Cache.Put] for a stream.
func (c *Cache) PutStream(k Key, in io.Reader) (string, error) {
	return c.put(k, func(out io.Writer) error { return copyStream(out, in, k.Name, k) })
}

func (c *Cache) put(k Key, write func(io.Writer) error) (string, error) {
	path, err := c.path(k)
	if err != nil {
		return "", err
	}

	out, err := renameio.NewPendingFile(path, renameio.WithTempDir(filepath.Join(c.root, "tmp")),
		renameio.WithStaticPermissions(0o644))
	if err != nil {
		return "", err
	}
	defer func() { _ = out.Cleanup() }() // does nothing after the rename

	if err := write(out); err != nil {
		return "", err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return "", err
	}
	return path, out.CloseAtomicallyReplace()
}

// Stage calls f with an empty staging directory and removes the directory afterwards. It holds a cache-wide file lock
// during the call, and waits for that lock until ctx is done.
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

package cache_test

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/upstream/cache"
)

func open(t *testing.T) *cache.Cache {
	t.Helper()
	c, err := cache.Open(filepath.Join(t.TempDir(), "cache"))
	require.NoError(t, err)
	return c
}

func keyOf(content string) cache.Key {
	sum := sha256.Sum256([]byte(content))
	return cache.Key{SHA256: hex.EncodeToString(sum[:]), Size: int64(len(content)), Name: "a.jar"}
}

func file(t *testing.T, content string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "src")
	require.NoError(t, os.WriteFile(path, []byte(content), 0o644))
	return path
}

func empty(t *testing.T, dir string) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Empty(t, entries)
}

func TestPutGet(t *testing.T) {
	c := open(t)
	k := keyOf("content")
	_, err := c.Get(k)
	require.ErrorIs(t, err, fs.ErrNotExist)
	put, err := c.Put(k, file(t, "content"))
	require.NoError(t, err)
	got, err := c.Get(k)
	require.NoError(t, err)
	require.Equal(t, put, got)
	require.Equal(t, "a.jar", filepath.Base(got))
	text, err := os.ReadFile(got)
	require.NoError(t, err)
	require.Equal(t, "content", string(text))
	empty(t, filepath.Join(c.Root(), "tmp"))
}

func TestPutRejectsMismatch(t *testing.T) {
	c := open(t)
	k := keyOf("content")
	for _, content := range []string{"Content", "conten", "content and more", ""} {
		_, err := c.Put(k, file(t, content))
		var m *cache.MismatchError
		require.ErrorAs(t, err, &m, content)
		require.Equal(t, k.SHA256, m.Want)
		require.Equal(t, int64(len(content)), m.FoundSize)
		// Put computes the digest only if the size matches.
		if m.FoundSize == k.Size {
			require.Equal(t, keyOf(content).SHA256, m.Found)
		}
		_, err = c.Get(k)
		require.ErrorIs(t, err, fs.ErrNotExist)
	}
	_, err := c.Put(k, file(t, "conten"))
	require.ErrorContains(t, err, "is truncated: expected 7 bytes")
	empty(t, filepath.Join(c.Root(), "tmp"))
}

func TestPutRepairsCorruptFile(t *testing.T) {
	for name, damage := range map[string]func(path string) error{
		"flipped bit": func(p string) error { return os.WriteFile(p, []byte("Content"), 0o644) },
		"truncated":   func(p string) error { return os.Truncate(p, 3) },
		"empty":       func(p string) error { return os.Truncate(p, 0) },
		"longer":      func(p string) error { return os.WriteFile(p, []byte("content!"), 0o644) },
	} {
		t.Run(name, func(t *testing.T) {
			c := open(t)
			k := keyOf("content")
			path, err := c.Put(k, file(t, "content"))
			require.NoError(t, err)
			require.NoError(t, damage(path))
			_, err = c.Get(k)
			var m *cache.MismatchError
			require.ErrorAs(t, err, &m)
			_, err = c.Put(k, file(t, "content"))
			require.NoError(t, err)
			_, err = c.Get(k)
			require.NoError(t, err)
		})
	}
}

func TestKeyRejectsPathTraversal(t *testing.T) {
	c := open(t)
	good := keyOf("content")
	for _, k := range []cache.Key{
		{SHA256: "../" + good.SHA256[3:], Size: 7, Name: "a"},
		{SHA256: good.SHA256, Size: 7, Name: "../a"},
		{SHA256: good.SHA256, Size: 7, Name: ""},
		{SHA256: good.SHA256[1:], Size: 7, Name: "a"},
	} {
		_, err := c.Put(k, file(t, "content"))
		require.ErrorContains(t, err, "expected 64 lower-case")
	}
}

func TestConcurrentPuts(t *testing.T) {
	c := open(t)
	k := keyOf("content")
	src := file(t, "content")
	var wg sync.WaitGroup
	errs := make([]error, 16)
	for i := range errs {
		wg.Go(func() {
			_, errs[i] = c.Put(k, src)
			if errs[i] == nil {
				_, errs[i] = c.Get(k)
			}
		})
	}
	wg.Wait()
	for _, err := range errs {
		require.NoError(t, err)
	}
	empty(t, filepath.Join(c.Root(), "tmp"))
}

func TestStageIsExclusive(t *testing.T) {
	root := filepath.Join(t.TempDir(), "cache")
	var inside, most int
	var mu sync.Mutex
	var wg sync.WaitGroup
	errs := make([]error, 8)
	for i := range errs {
		wg.Go(func() {
			c, err := cache.Open(root)
			if err != nil {
				errs[i] = err
				return
			}
			errs[i] = c.Stage(context.Background(), func(dir string) error {
				mu.Lock()
				inside++
				most = max(most, inside)
				mu.Unlock()
				entries, err := os.ReadDir(dir)
				if err == nil && len(entries) > 0 {
					err = fmt.Errorf("found %v in the staging directory", entries)
				}
				if err == nil {
					err = os.WriteFile(filepath.Join(dir, "x"), nil, 0o644)
				}
				mu.Lock()
				inside--
				mu.Unlock()
				return err
			})
		})
	}
	wg.Wait()
	for _, err := range errs {
		require.NoError(t, err)
	}
	require.Equal(t, 1, most)
	empty(t, filepath.Join(root, "staging"))
}

func TestStageCleanupAndCancellation(t *testing.T) {
	c := open(t)
	left := filepath.Join(c.Root(), "staging", "work", "files")
	require.NoError(t, os.MkdirAll(left, 0o755))
	failure := fmt.Errorf("failure")
	err := c.Stage(context.Background(), func(dir string) error {
		empty(t, dir)
		ctx, cancel := context.WithCancel(context.Background())
		cancel()
		err := c.Stage(ctx, func(string) error { return nil })
		require.ErrorIs(t, err, context.Canceled)
		require.ErrorContains(t, err, "wait for another observer-patch")
		return failure
	})
	require.ErrorIs(t, err, failure)
	empty(t, filepath.Join(c.Root(), "staging"))
}

func TestDirFromEnvironment(t *testing.T) {
	t.Setenv(cache.Variable, "/x/y")
	dir, err := cache.Dir()
	require.NoError(t, err)
	require.Equal(t, "/x/y", dir)
	t.Setenv("XDG_CACHE_HOME", "/z")
	t.Setenv(cache.Variable, "")
	dir, err = cache.Dir()
	require.NoError(t, err)
	require.Equal(t, "observer-patch", filepath.Base(dir))
}

// A Maven repository may contain a special or oversized file where an artifact is expected.
func TestUnboundedFileIsNotRead(t *testing.T) {
	c := open(t)
	dir := t.TempDir()
	require.NoError(t, syscall.Mkfifo(filepath.Join(dir, "pipe"), 0o600))
	require.NoError(t, os.Symlink("/dev/zero", filepath.Join(dir, "zero")))
	for _, name := range []string{"pipe", "zero"} {
		k := cache.Key{SHA256: strings.Repeat("0", 64), Size: 1, Name: "a.jar"}
		done := make(chan error, 1)
		go func() {
			_, err := c.Put(k, filepath.Join(dir, name))
			done <- err
		}()
		select {
		case err := <-done:
			require.ErrorContains(t, err, "expected a regular file", name)
		case <-time.After(5 * time.Minute):
			t.Fatalf("%s: it hangs", name)
		}
	}
}

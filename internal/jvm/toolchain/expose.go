package toolchain

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// MkdirTemp creates a temporary directory that a sandboxed command (see [Command.Writable]) can enter, and returns its
// absolute path. The caller removes it.
func MkdirTemp(prefix string) (string, error) {
	parent, err := filepath.Abs(os.TempDir())
	if err != nil {
		return "", err
	}
	if err := CheckJavaPath(parent); err != nil {
		return "", fmt.Errorf("%w; set TMPDIR to another directory", err)
	}
	dir, err := os.MkdirTemp(parent, prefix)
	if err != nil {
		return "", fmt.Errorf("create a temporary directory: %w; set TMPDIR to a writable directory", err)
	}
	if os.Geteuid() != 0 {
		return dir, nil
	}
	return dir, os.Chmod(dir, 0o755)
}

// CheckJavaPath returns an error if the files in dir cannot be passed to a JVM, in a class path or a quoted option.
func CheckJavaPath(dir string) error {
	if i := strings.IndexAny(dir, `:"`); i >= 0 {
		return fmt.Errorf("the JVM cannot use the directory %s, because its path contains %q", dir, dir[i])
	}
	return nil
}

// Expose returns a path at which a sandboxed command can read the directory dir. Normally that is dir itself. Under
// root, however, the command runs as another user. If that user cannot access dir, Expose mirrors it below workspace,
// using hard links or copies.
func Expose(dir, workspace string) (string, error) {
	if os.Geteuid() != 0 || worldAccessible(dir) {
		return dir, nil
	}
	exposed, err := os.MkdirTemp(workspace, filepath.Base(dir)+"-")
	if err != nil {
		return "", err
	}
	return exposed, mirror(dir, exposed, LinkOrCopy)
}

// CopyTree copies a file or directory, following symbolic links. The copy is world-readable.
func CopyTree(from, to string) error { return mirror(from, to, copyFile) }

func mirror(from, to string, transfer func(from, to string) error) error {
	info, err := os.Stat(from)
	if err != nil {
		return err
	}
	if !info.IsDir() {
		return transfer(from, to)
	}

	entries, err := os.ReadDir(from)
	if err := errors.Join(err, os.MkdirAll(to, 0o755), os.Chmod(to, 0o755)); err != nil {
		return err
	}

	for _, e := range entries {
		err := mirror(filepath.Join(from, e.Name()), filepath.Join(to, e.Name()), transfer)
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // a dangling link
			return err
		}
	}
	return nil
}

// LinkOrCopy makes a file world-readable at another path, using a hard link if possible. Never use it below
// [Command.Writable], because the command could then modify the original through the link.
func LinkOrCopy(from, to string) error {
	info, err := os.Lstat(from)
	if err != nil {
		return err
	}
	if _, err := os.Lstat(to); err == nil {
		return nil
	}
	if info.Mode().IsRegular() && info.Mode()&0o004 != 0 && os.Link(from, to) == nil {
		return nil
	}
	return copyFile(from, to)
}

func copyFile(from, to string) error {
	info, err := os.Stat(from)
	if err != nil {
		return err
	}

	content, err := os.ReadFile(from)
	if err != nil {
		return err
	}

	mode := fs.FileMode(0o644)
	if info.Mode()&0o100 != 0 {
		mode = 0o755
	}
	if err := os.WriteFile(to, content, mode); err != nil {
		return err
	}
	return os.Chmod(to, mode)
}

// worldAccessible reports whether every user can execute a file or enter a directory.
func worldAccessible(path string) bool {
	path, err := filepath.EvalSymlinks(path)
	if err != nil {
		return false
	}

	for {
		info, err := os.Stat(path)
		if err != nil || info.Mode()&0o001 == 0 {
			return false
		}
		parent := filepath.Dir(path)
		if parent == path {
			return true
		}
		path = parent
	}
}

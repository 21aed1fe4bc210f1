// Package safefs reads files in untrusted directories that may change concurrently. Named pipes do not block it,
// and symbolic links cannot escape the root.
package safefs

import (
	"crypto/sha256"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"
	"syscall"
)

// Open opens a regular file below root for reading. Anything else is an error.
func Open(root *os.Root, name string) (*os.File, error) {
	return requireRegular(root.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0))
}

// OpenFollowing is like [Open] for a path whose symbolic links may lead anywhere.
func OpenFollowing(path string) (*os.File, error) {
	return requireRegular(os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0))
}

func requireRegular(f *os.File, err error) (*os.File, error) {
	if err != nil {
		return nil, err
	}

	info, err := f.Stat()
	if err == nil && !info.Mode().IsRegular() {
		err = &fs.PathError{
			Op:   "open",
			Path: f.Name(),
			Err:  fmt.Errorf("expected a regular file, found %s", kind(info.Mode())),
		}
	}
	if err != nil {
		_ = f.Close()
		return nil, err
	}
	return f, nil
}

// Read returns the content of a regular file below root. A file of more than limit bytes is an error.
func Read(root *os.Root, name string, limit int64) ([]byte, error) {
	f, err := Open(root, name)
	if err != nil {
		return nil, err
	}
	return readAndClose(f, limit)
}

// ReadFollowing is like [Read] for a path whose symbolic links may lead anywhere.
func ReadFollowing(path string, limit int64) ([]byte, error) {
	f, err := OpenFollowing(path)
	if err != nil {
		return nil, err
	}
	return readAndClose(f, limit)
}

// ReadStream is like [ReadFollowing] for a path that the user has chosen, and that can also be a pipe.
func ReadStream(path string, limit int64) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	return readAndClose(f, limit)
}

// Digest returns the hexadecimal SHA-256 and the size in bytes of a file that [OpenFollowing] accepts.
func Digest(path string) (digest string, size int64, err error) {
	f, err := OpenFollowing(path)
	if err != nil {
		return "", 0, err
	}
	defer f.Close()

	sum := sha256.New()
	size, err = io.Copy(sum, f)
	return fmt.Sprintf("%x", sum.Sum(nil)), size, err
}

func readAndClose(f *os.File, limit int64) ([]byte, error) {
	defer f.Close()
	content, err := io.ReadAll(io.LimitReader(f, limit+1))
	if err == nil && int64(len(content)) > limit {
		err = &fs.PathError{Op: "read", Path: f.Name(), Err: fmt.Errorf("larger than %d bytes", limit)}
	}
	return content, err
}

// FS returns a file system for root that opens only directories and regular files.
func FS(root *os.Root) fs.FS { return tree{ReadLinkFS: root.FS().(fs.ReadLinkFS), root: root} }

type tree struct {
	fs.ReadLinkFS
	root *os.Root
}

// Open implements fs.FS.
func (t tree) Open(name string) (fs.File, error) {
	if !fs.ValidPath(name) {
		return nil, &fs.PathError{Op: "open", Path: name, Err: fs.ErrInvalid}
	}
	if info, err := t.root.Stat(name); err == nil && info.IsDir() {
		return OpenDir(t.root, name)
	}
	return Open(t.root, name)
}

// ReadProcFile reads a cmdline or environ file in /proc, and returns nil if it cannot be opened. It stops at 6 MiB,
// the limit of execve, because any process can make these files appear arbitrarily large.
func ReadProcFile(file string) []byte {
	f, err := os.Open(file)
	if err != nil {
		return nil
	}
	defer f.Close()
	text, _ := io.ReadAll(io.LimitReader(f, 6<<20)) // the process may have exited
	return text
}

// ReadDir returns the entries of a directory below root, sorted by name.
func ReadDir(root *os.Root, name string) ([]fs.DirEntry, error) {
	d, err := OpenDir(root, name)
	if err != nil {
		return nil, err
	}
	defer d.Close()
	entries, err := d.ReadDir(-1)
	slices.SortFunc(entries, func(a, b fs.DirEntry) int { return strings.Compare(a.Name(), b.Name()) })
	return entries, err
}

// OpenDir opens a directory below root. Anything else is an error.
func OpenDir(root *os.Root, name string) (*os.File, error) {
	return root.OpenFile(name, os.O_RDONLY|syscall.O_DIRECTORY, 0)
}

func kind(m fs.FileMode) string {
	switch {
	case m.IsDir():
		return "a directory"
	case m&fs.ModeNamedPipe != 0:
		return "a named pipe"
	case m&fs.ModeSocket != 0:
		return "a socket"
	}
	return "a device"
}

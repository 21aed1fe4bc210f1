package tartree

import (
	"archive/tar"
	"context"
	"errors"
	"io"
	"os"
	"path"
	"strings"

	"github.com/klauspost/compress/s2"

	"observer-patch/internal/errkind"
)

// WhiteoutPrefix is the file name prefix of a whiteout, which is an entry that deletes a file from the lower layers.
const WhiteoutPrefix = ".wh."

// opaqueWhiteout is the name of an entry that deletes the lower layers' entire content of its directory.
const opaqueWhiteout = ".wh..wh..opq"

// maxExtractedBytes limits [Stack.Extract]. Kafka's jars total about 150 MB.
const maxExtractedBytes = 2 << 30

// Stack is the file system that results from applying the layers of an image in order (OCI image spec, "Applying
// Changesets"). Some runtimes unpack all layers into one directory, and others mount them with overlayfs. Stack refuses
// a layer for which the two methods would give different results.
type Stack struct {
	// Tree holds the current files. A hard link is stored as the header of its target, because the link keeps that content
	// even if a later layer replaces the target.
	Tree Tree

	reader Reader
	// children maps each directory to the paths in it. It includes directories that have no tar entry of their own.
	children map[string]map[string]bool

	// spool stores the content of every file, compressed with S2. Decompressing the gzip layers a second time would
	// dominate the run time, and uncompressed files could fill the disk.
	spool      *os.File
	compressor *s2.Writer
	sections   map[*tar.Header]*io.SectionReader

	dir            string
	extracted      map[*tar.Header]string
	extractedBytes int64
}

// NewStack returns an empty file system that keeps its files in dir. The caller closes it, and removes dir.
func NewStack(dir string, reader Reader) (*Stack, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	spool, err := os.CreateTemp(dir, "spool")
	if err != nil {
		return nil, err
	}

	return &Stack{
		Tree:       Tree{},
		reader:     reader,
		children:   map[string]map[string]bool{".": {}},
		spool:      spool,
		compressor: s2.NewWriter(nil, s2.WriterConcurrency(1)),
		sections:   map[*tar.Header]*io.SectionReader{},
		dir:        dir,
		extracted:  map[*tar.Header]string{},
	}, nil
}

// Close discards the content of the files that were not extracted.
func (s *Stack) Close() error { return errors.Join(s.spool.Close(), os.Remove(s.spool.Name())) }

// Open returns the content of a regular file of the tree.
func (s *Stack) Open(name string) io.Reader {
	return s2.NewReader(io.NewSectionReader(s.sections[s.Tree[name]].Outer()))
}

// Extract returns the path of a local copy of a regular file of the tree.
func (s *Stack) Extract(name string) (string, error) {
	h := s.Tree[name]
	if file, exists := s.extracted[h]; exists {
		return file, nil
	}

	s.extractedBytes += h.Size
	if s.extractedBytes > maxExtractedBytes {
		return "", errkind.Refused.Errorf("with %q, the files to check exceed %d GB", name, maxExtractedBytes>>30)
	}

	out, err := os.CreateTemp(s.dir, "")
	if err != nil {
		return "", err
	}
	s.extracted[h] = out.Name()
	_, err = io.Copy(out, s.Open(name))
	return out.Name(), errors.Join(err, out.Close())
}

// Apply adds an uncompressed layer. It returns the same errors as [Reader.Walk].
func (s *Stack) Apply(ctx context.Context, stream io.Reader) error {
	l := layer{Stack: s, changes: map[string]change{}}
	return s.reader.Walk(ctx, stream, l.apply)
}

// layer is a layer that is being applied.
type layer struct {
	*Stack
	changes map[string]change
}

// change is what a layer has done to a path so far.
type change int

const (
	untouched change = iota
	implied          // the path is the parent of an entry, but has no entry itself
	written
	deleted
)

func (l layer) apply(name string, h *tar.Header, content io.Reader) error {
	if name == "." {
		return nil
	}

	for _, parent := range Parents(name) {
		switch {
		case l.Tree[parent] != nil && l.Tree[parent].Typeflag != tar.TypeDir:
			return ambiguousf(name, "is below %q, which is a link or a file in a lower layer", parent)
		case l.changes[parent] == deleted, isWhiteout(parent):
			return ambiguousf(name, "is below %q, which its layer deletes", parent)
		case l.changes[parent] == untouched:
			l.changes[parent] = implied
		}
	}

	if isWhiteout(name) {
		return l.whiteout(name, h)
	}
	return l.write(name, h, content)
}

func isWhiteout(name string) bool { return strings.HasPrefix(path.Base(name), WhiteoutPrefix) }

func (l layer) whiteout(name string, h *tar.Header) error {
	dir := path.Dir(name)
	file := strings.TrimPrefix(path.Base(name), WhiteoutPrefix)
	target := path.Join(dir, file)
	switch {
	case h.Typeflag == tar.TypeDir, l.children[dir] == nil:
		return ambiguousf(name, "is a whiteout, but not a file in an existing directory")
	case path.Base(name) == opaqueWhiteout && dir != ".": // overlayfs ignores an opaque root
		return l.removeLower(dir)
	case strings.Trim(file, ".") == "", isWhiteout(file):
		return ambiguousf(name, "is a whiteout without a valid file name")
	case l.changes[target] != untouched:
		return ambiguousf(target, "is written and deleted in one layer")
	}

	l.changes[target] = deleted
	l.remove(target)
	return nil
}

// removeLower removes the files below dir that come from lower layers.
func (l layer) removeLower(dir string) error {
	for child := range l.children[dir] {
		switch l.changes[child] {
		case implied: // ambiguous: containerd would delete this directory and its files, but overlayfs would keep them
			return ambiguousf(child, "has no entry, and its files precede an opaque whiteout")
		case written:
			if err := l.removeLower(child); err != nil {
				return err
			}
		default:
			l.remove(child)
		}
	}
	return nil
}

func (l layer) write(name string, h *tar.Header, content io.Reader) error {
	if l.changes[name] == deleted {
		return ambiguousf(name, "is written and deleted in one layer")
	}
	l.changes[name] = written

	// An unprivileged unpacker skips device files, so the file from the lower layer might remain.
	replacesFile := l.children[path.Dir(name)][name] && !isDevice(l.Tree[name])
	if isDevice(h) && replacesFile {
		return ambiguousf(name, "is a device that replaces a file")
	}
	if h.Typeflag != tar.TypeDir {
		l.remove(name)
	}

	switch h.Typeflag {
	case tar.TypeLink:
		target := l.Tree[clean(h.Linkname)]
		if target == nil || target.Typeflag == tar.TypeDir || isDevice(target) {
			return ambiguousf(name, "is a hard link to %q, which is not an earlier file", h.Linkname)
		}
		h = target
	case tar.TypeReg:
		if err := l.store(h, content); err != nil {
			return err
		}
	}

	l.add(name, h)
	return nil
}

func isDevice(h *tar.Header) bool {
	return h != nil && (h.Typeflag == tar.TypeChar || h.Typeflag == tar.TypeBlock)
}

func (s *Stack) store(h *tar.Header, content io.Reader) error {
	start, err := s.spool.Seek(0, io.SeekCurrent)
	if err != nil {
		return err
	}

	s.compressor.Reset(s.spool)
	// Hide the compressor's ReadFrom method from io.Copy, because it would treat a truncated file as complete.
	_, err = io.Copy(struct{ io.Writer }{s.compressor}, content)
	if err := errors.Join(err, s.compressor.Close()); err != nil {
		return err
	}

	end, err := s.spool.Seek(0, io.SeekCurrent)
	s.sections[h] = io.NewSectionReader(s.spool, start, end-start)
	return err
}

func (s *Stack) add(name string, h *tar.Header) {
	s.Tree[name] = h
	for _, entry := range append(Parents(name), name) {
		s.children[path.Dir(entry)][entry] = true
		isDir := entry != name || h.Typeflag == tar.TypeDir
		if isDir && s.children[entry] == nil {
			s.children[entry] = map[string]bool{}
		}
	}
}

func (s *Stack) remove(name string) {
	for child := range s.children[name] {
		s.remove(child)
	}
	delete(s.Tree, name)
	delete(s.children, name)
	delete(s.children[path.Dir(name)], name)
}

package jar

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"path"
	"strings"

	"github.com/google/renameio/v2"
)

// Changes describes how a rewritten jar differs from its source.
type Changes struct {
	// Put maps an entry to its new content. An existing entry keeps its place; others are added at the end.
	Put map[string][]byte
	// Remove lists the entries to omit. Each must exist.
	Remove []string
}

// Report describes what a rewrite did. Names are sorted.
type Report struct {
	Replaced []string // existing entries in Changes.Put, even if their content is unchanged
	Added    []string // new entries, including new parent directories
	Removed  []string
}

// RewriteFile is like [Rewrite], but writes the file dst atomically. dst may equal src.
func RewriteFile(dst, src string, changes Changes) (Report, error) {
	out, err := renameio.NewPendingFile(dst, renameio.WithPermissions(0o644), renameio.IgnoreUmask())
	if err != nil {
		return Report{}, fmt.Errorf("create %s: %w", dst, err)
	}
	defer func() { _ = out.Cleanup() }()

	report, err := Rewrite(out, src, changes)
	if err != nil {
		return Report{}, err
	}
	if err := out.CloseAtomicallyReplace(); err != nil {
		return Report{}, fmt.Errorf("write %s: %w", dst, err)
	}
	return report, nil
}

// Rewrite writes the jar src with changes to dst:
//
//   - An entry that is not in changes is copied byte for byte. Only the offset in its central header changes.
//   - A replaced entry keeps its place, name, time and attributes; its extra field, which
//     describes the old content, is dropped.
//   - Added entries and their missing parent directories are appended in name order, with a fixed timestamp.
//   - The same source and changes give the same bytes, because go.mod pins the compression library.
//
// Signed jars are refused, because the signature would no longer be valid. Entries are not unpacked.
func Rewrite(dst io.Writer, src string, changes Changes) (Report, error) {
	j, err := Open(src)
	if err != nil {
		return Report{}, err
	}
	defer j.Close()

	if err := j.check(changes); err != nil {
		return Report{}, fmt.Errorf("rewrite %s: %w", src, err)
	}

	w := &writer{out: bufio.NewWriterSize(dst, 1<<20), in: j.in}
	report, err := w.write(j, changes)
	if err != nil {
		return Report{}, fmt.Errorf("rewrite %s: %w", src, err)
	}
	return report, nil
}

// check validates changes against the jar.
func (j *Jar) check(changes Changes) error {
	for name := range j.index {
		if upper := strings.ToUpper(name); path.Dir(upper) == "META-INF" && strings.HasSuffix(upper, ".SF") {
			return fmt.Errorf("the jar is signed (%s): changed entries would not verify", name)
		}
	}

	for _, name := range changes.Remove {
		if !j.Has(name) {
			return fmt.Errorf("cannot remove %q: %w", name, os.ErrNotExist)
		}
		if _, ok := changes.Put[name]; ok {
			return fmt.Errorf("entry %q is both put and removed", name)
		}
	}

	for name, content := range changes.Put {
		if err := checkName(name); err != nil {
			return err
		}
		if strings.HasSuffix(name, "/") {
			return fmt.Errorf("entry %q is a directory; directories are added automatically", name)
		}
		if len(name) > 0xffff || len(content) > maxEntry {
			return fmt.Errorf("entry %q has a name or a content (%d bytes) that is too long", name, len(content))
		}
	}
	return nil
}

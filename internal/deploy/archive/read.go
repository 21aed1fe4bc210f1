package archive

import (
	"archive/tar"
	"bufio"
	"context"
	"crypto/sha256"
	"crypto/sha512"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/klauspost/compress/gzip"

	"observer-patch/internal/deploy/host"
	"observer-patch/internal/deploy/tartree"
	"observer-patch/internal/errkind"
)

// These limits protect against malicious archives. A Kafka distribution is about 150 MB and has 250 entries.
const (
	maxBytes       = 4 << 30
	maxHeaderBytes = 32 << 20
)

// distribution is a tarball whose files are spooled to disk. Spool files have generated names, so nothing is ever
// written through a path or link of the archive.
type distribution struct {
	temp   string
	sha512 string
	// home is the Kafka home in the archive, or "." if there is no top-level directory.
	home string
	tree tartree.Tree
	// order lists the keys of tree as they appear in the archive.
	order []string
	files map[string]spoolFile
}

// spoolFile is the content of a regular file.
type spoolFile struct {
	path   string
	sha256 string
}

// contextReader fails once its context is done.
type contextReader struct {
	ctx context.Context
	in  io.Reader
}

func (r contextReader) Read(p []byte) (int, error) {
	if err := r.ctx.Err(); err != nil {
		return 0, err
	}
	return r.in.Read(p)
}

// readBase reads and validates the unpatched tarball spec.Base. It reads the file only once, so that the file cannot
// change between the digest check and the extraction.
func readBase(ctx context.Context, spec Spec, temp string) (*distribution, error) {
	file, err := os.Open(spec.Base)
	if err != nil {
		return nil, errkind.Invalid.Errorf("expected a local .tgz file: %w", err)
	}
	defer file.Close()

	d := &distribution{temp: temp, tree: tartree.Tree{}, files: map[string]spoolFile{}}
	sum := sha512.New()
	hashed := io.TeeReader(contextReader{ctx: ctx, in: file}, sum)
	err = d.readEntries(ctx, bufio.NewReaderSize(hashed, 1<<16))

	// The gzip and tar readers have no common error type, so their errors are recognized by ruling out the other
	// causes.
	_, fromFileSystem := errors.AsType[*fs.PathError](err)
	fromGzipOrTar := errkind.Of(err) == errkind.Other && ctx.Err() == nil && !fromFileSystem
	if fromGzipOrTar {
		err = errkind.Integrity.Errorf("it is truncated, corrupt or not a .tgz file (%w); download it again", err)
	}
	if err != nil {
		return nil, err
	}

	d.sha512 = fmt.Sprintf("%x", sum.Sum(nil))
	if spec.SHA512 != "" && spec.SHA512 != d.sha512 {
		return nil, errkind.Integrity.Errorf("expected SHA-512 %s, found %s; download the archive and its checksum again",
			spec.SHA512, d.sha512)
	}
	if err := d.findHome(); err != nil {
		return nil, err
	}
	return d, d.checkLinks()
}

func (d *distribution) readEntries(ctx context.Context, compressed io.Reader) error {
	z, err := gzip.NewReader(compressed)
	if err != nil {
		return err
	}

	reader := tartree.Reader{MaxContent: maxBytes, MaxHeaders: maxHeaderBytes, RequireEnd: true}
	return reader.Walk(ctx, z, d.readEntry)
}

func (d *distribution) readEntry(name string, h *tar.Header, content io.Reader) error {
	if path.IsAbs(h.Name) {
		return refusef("the path %q points outside the archive", h.Name)
	}

	switch h.Typeflag {
	case tar.TypeReg:
		return d.putFile(name, h, content)
	case tar.TypeLink:
		if _, ok := d.files[path.Clean(h.Linkname)]; !ok {
			return refusef("the hard link %q points outside the archive: %q is not an earlier file", name, h.Linkname)
		}
	case tar.TypeDir, tar.TypeSymlink:
	default:
		return refusef("%q is not a regular file, directory or link (tar type %q)", name, h.Typeflag)
	}

	d.put(name, h)
	return nil
}

// put adds an entry to the end of the archive. If the name already exists, put replaces that entry in place.
func (d *distribution) put(name string, h *tar.Header) {
	if d.tree[name] == nil {
		d.order = append(d.order, name)
	}
	d.tree[name] = h
}

// putFile is like put for a regular file. It sets h.Size.
func (d *distribution) putFile(name string, h *tar.Header, content io.Reader) error {
	out, err := os.CreateTemp(d.temp, "")
	if err != nil {
		return err
	}
	sum := sha256.New()
	h.Size, err = io.Copy(io.MultiWriter(out, sum), content)
	d.put(name, h)
	d.files[name] = spoolFile{path: out.Name(), sha256: fmt.Sprintf("%x", sum.Sum(nil))}
	return errors.Join(err, out.Close())
}

// libsPattern captures the Kafka home of an entry in libs.
var libsPattern = regexp.MustCompile(`^([^/]+/)??libs(/|$)`)

func (d *distribution) findHome() error {
	homes := map[string]bool{}
	for name := range d.tree {
		if m := libsPattern.FindStringSubmatch(name); m != nil {
			d.home = path.Clean(m[1])
			homes[d.home] = true
		}
	}

	for _, name := range d.order {
		if vendor := host.ExplainVendor(name); len(homes) == 0 && vendor != "" {
			return errkind.Refused.Errorf("it has no libs directory%s", vendor)
		}
	}

	if len(homes) != 1 {
		return refusef("expected one top-level directory with libs, found %d", len(homes))
	}
	return nil
}

// checkLinks verifies that links stay inside the Kafka home, so that 'tar --strip-components 1' is safe as well.
func (d *distribution) checkLinks() error {
	for _, name := range d.order {
		relative, inside := strings.CutPrefix(name, d.home+"/")
		// macOS adds an AppleDouble file next to the top-level directory.
		if !inside && d.home != "." && !slices.Contains([]string{".", d.home, "._" + d.home}, name) {
			return refusef("%q is outside the Kafka home %q", name, d.home)
		}

		h := d.tree[name]
		if h.Typeflag != tar.TypeSymlink {
			continue
		}

		// Remove the leading ".." elements that stay inside the home. A ".." later in the target is never allowed, because it
		// may follow another link, and the path alone does not show where it then leads.
		target := strings.TrimPrefix(h.Linkname+"/", "./")
		for range strings.Count(relative, "/") {
			target = strings.TrimPrefix(target, "../")
		}

		if path.IsAbs(target) || tartree.HasDotDot(target) {
			return refusef("the link %q to %q points outside the archive", name, h.Linkname)
		}
	}
	return nil
}

// refusef returns the error for an archive with an unacceptable structure.
func refusef(format string, args ...any) error {
	return errkind.Refused.Errorf("%s; use upstream's binary distribution, kafka_SCALA-VERSION.tgz",
		fmt.Sprintf(format, args...))
}

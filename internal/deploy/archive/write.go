package archive

import (
	"archive/tar"
	"bufio"
	"context"
	"crypto/sha512"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"time"

	"github.com/google/renameio/v2"
	"github.com/klauspost/compress/gzip"
)

// write writes the tarball and its checksum file, and returns the hex SHA-512. Neither file is renamed into place
// until both are complete.
func (d *distribution) write(ctx context.Context, file string) (digest string, err error) {
	options := []renameio.Option{renameio.WithPermissions(0o644), renameio.WithTempDir(filepath.Dir(file))}
	out, err := renameio.NewPendingFile(file, options...)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, out.Cleanup()) }()
	checksum, err := renameio.NewPendingFile(file+ChecksumSuffix, options...)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, checksum.Cleanup()) }()

	sum := sha512.New()
	buffer := bufio.NewWriterSize(io.MultiWriter(out, sum), 1<<20)
	z := gzip.NewWriter(buffer)
	w := tar.NewWriter(z)
	for _, name := range d.order {
		if err := d.writeEntry(ctx, w, name); err != nil {
			return "", fmt.Errorf("entry %q: %w", name, err)
		}
	}
	if err := errors.Join(w.Close(), z.Close(), buffer.Flush()); err != nil {
		return "", err
	}
	digest = fmt.Sprintf("%x", sum.Sum(nil))
	if _, err := fmt.Fprintf(checksum, "%s  %s\n", digest, filepath.Base(file)); err != nil {
		return "", err
	}
	if err := out.CloseAtomicallyReplace(); err != nil {
		return "", err
	}
	return digest, checksum.CloseAtomicallyReplace()
}

// writeEntry writes one entry to w. It copies only the header fields that were validated or are harmless. In
// particular, it drops PAX records, which could rename the entry.
func (d *distribution) writeEntry(ctx context.Context, w *tar.Writer, name string) error {
	from := d.tree[name]
	h := &tar.Header{
		Typeflag: from.Typeflag,
		Name:     name,
		Mode:     from.Mode,
		ModTime:  from.ModTime.Truncate(time.Second),
		Uid:      from.Uid,
		Gid:      from.Gid,
		Uname:    from.Uname,
		Gname:    from.Gname,
	}

	switch h.Typeflag {
	case tar.TypeDir:
		h.Name += "/"
	case tar.TypeLink:
		h.Linkname = path.Clean(from.Linkname)
	case tar.TypeSymlink:
		h.Linkname = from.Linkname
	default:
		h.Size = from.Size
	}

	if err := w.WriteHeader(h); err != nil || h.Size == 0 {
		return err
	}

	in, err := os.Open(d.files[name].path)
	if err != nil {
		return err
	}
	defer in.Close()

	_, err = io.Copy(w, contextReader{ctx: ctx, in: in})
	return err
}

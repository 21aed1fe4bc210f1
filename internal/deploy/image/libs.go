package image

import (
	"archive/tar"
	"context"
	"errors"
	"io"
	"os"
	"path"
	"path/filepath"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"
)

// maxUnpacked is how many bytes are unpacked from a base image at most. Kafka's own jars have 0.15 GB.
const maxUnpacked = 2 << 30

// unpack copies the jars of some directories to this machine, where they can be checked like those of a Kafka home. homes has the
// directory on this machine for each directory of the image. Links become copies. It also returns the class data archives of the image
// that mention one of the changed jars.
func (f files) unpack(ctx context.Context, i v1.Image, homes map[string]string, changed []string) (archives []string, err error) {
	copies := map[string][]string{}
	for name := range f {
		if home, ok := homes[path.Dir(name)]; ok {
			from := f.resolve(name)
			copies[from] = append(copies[from], filepath.Join(home, "libs", path.Base(name)))
		}
	}
	for _, home := range homes {
		if err := os.MkdirAll(filepath.Join(home, "libs"), 0o755); err != nil {
			return nil, err
		}
	}
	left := int64(maxUnpacked)
	err = each(ctx, i, func(h *tar.Header, content io.Reader) error {
		if h.Typeflag != tar.TypeReg {
			return nil
		}
		if path.Ext(h.Name) == ".jsa" {
			stale, err := mentions(content, changed)
			if stale {
				archives = append(archives, h.Name)
			}
			return err
		}
		if len(copies[h.Name]) == 0 {
			return nil
		}
		if left -= h.Size * int64(len(copies[h.Name])); left < 0 {
			return refused("the directory with Kafka's jars has more than %d GB of files", maxUnpacked>>30)
		}
		return write(content, copies[h.Name])
	})
	return archives, err
}

// write writes the same content to several files.
func write(content io.Reader, names []string) (err error) {
	var all []io.Writer
	for _, name := range names {
		out, err := os.Create(name)
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, out.Close()) }()
		all = append(all, out)
	}
	_, err = io.Copy(io.MultiWriter(all...), content)
	return err
}

// mentions reports whether one of the words is in a text.
func mentions(text io.Reader, words []string) (bool, error) {
	const overlap = 255 // the longest file name
	buffer := make([]byte, 1<<20)
	kept := 0
	for {
		n, err := io.ReadFull(text, buffer[kept:])
		seen := string(buffer[:kept+n])
		for _, w := range words {
			if strings.Contains(seen, w) {
				return true, nil
			}
		}
		if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			return false, nil
		}
		if err != nil {
			return false, err
		}
		kept = copy(buffer, buffer[len(buffer)-overlap:])
	}
}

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

	"observer-patch/internal/deploy/tartree"
)

// maxExtractedBytes limits the bytes extracted from a base image. Kafka's jars total about 150 MB.
const maxExtractedBytes = 2 << 30

// extractLibs extracts jar directories, dereferencing links, so that package host can check them. homes maps each
// directory in the image to a local Kafka home. It returns the CDS archives that reference a changed jar.
func extractLibs(
	ctx context.Context, tree tartree.Tree, img v1.Image, homes map[string]string, changed []string,
) (archives []string, err error) {
	copies := map[string][]string{}
	for libs, home := range homes {
		files, err := tree.Files(libs)
		if err != nil {
			return nil, err
		}
		for name, source := range files {
			copies[source] = append(copies[source], filepath.Join(home, "libs", name))
		}
		if err := os.MkdirAll(filepath.Join(home, "libs"), 0o755); err != nil {
			return nil, err
		}
	}
	remaining := int64(maxExtractedBytes)
	err = walkFiles(ctx, img, func(h *tar.Header, content io.Reader) error {
		if h.Typeflag != tar.TypeReg {
			return nil
		}
		if path.Ext(h.Name) == ".jsa" {
			stale, err := containsAny(content, changed)
			if stale {
				archives = append(archives, h.Name)
			}
			return err
		}
		if len(copies[h.Name]) == 0 {
			return nil
		}
		remaining -= h.Size * int64(len(copies[h.Name]))
		if remaining < 0 {
			return refusef("the directory with Kafka's jars has more than %d GB of files", maxExtractedBytes>>30)
		}
		return writeCopies(content, copies[h.Name])
	})
	return archives, err
}

// writeCopies writes the same content to several files.
func writeCopies(content io.Reader, names []string) (err error) {
	var all []io.Writer
	for _, name := range names {
		if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
			return err
		}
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

// containsAny reports whether the stream contains any of words.
func containsAny(text io.Reader, words []string) (bool, error) {
	const overlap = 255 // NAME_MAX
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

package image

import (
	"archive/tar"
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"slices"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"github.com/klauspost/compress/gzip"
)

// entry is a file or directory of a layer, or the removal of a file below it.
type entry struct {
	header  *tar.Header
	content []byte
}

// whiteout before a file's name removes that file of the layers below.
const whiteout = ".wh."

// entries are those of a layer on top of a base image, by path.
type entries struct {
	base files
	all  map[string]entry
}

// add adds an entry, and one for each directory above it. A directory that a layer does not mention would belong to root
// in podman and Docker, whoever owns it in the base.
func (e entries) add(name string, header tar.Header, content []byte) {
	for _, dir := range parents(name) {
		directory := tar.Header{Typeflag: tar.TypeDir, Mode: 0o755, ModTime: header.ModTime}
		if below := e.base[dir]; below != nil {
			directory = *below
		}
		directory.Name = dir + "/"
		e.all[dir] = entry{header: &directory}
	}
	header.Name = name
	e.all[name] = entry{header: &header, content: content}
}

// remove removes a file of the base.
func (e entries) remove(name string) {
	e.add(path.Join(path.Dir(name), whiteout+path.Base(name)), tar.Header{Typeflag: tar.TypeReg, ModTime: e.base[name].ModTime}, nil)
}

// write packs the entries into a file. The same entries give the same bytes on every machine.
func (e entries) write(file string) (v1.Layer, error) {
	out, err := os.Create(file)
	if err != nil {
		return nil, err
	}
	defer out.Close()
	// Jars are compressed already: the fastest level loses nothing.
	z, err := gzip.NewWriterLevel(out, gzip.BestSpeed)
	if err != nil {
		return nil, err
	}
	t := tar.NewWriter(z)
	for _, name := range slices.Sorted(maps.Keys(e.all)) {
		if err := e.all[name].write(t); err != nil {
			return nil, fmt.Errorf("layer entry %s: %w", name, err)
		}
	}
	if err := errors.Join(t.Close(), z.Close(), out.Close()); err != nil {
		return nil, fmt.Errorf("layer: %w", err)
	}
	return tarball.LayerFromFile(file, tarball.WithMediaType(types.OCILayer))
}

func (e entry) write(t *tar.Writer) error {
	h := *e.header
	h.Format, h.Size = tar.FormatPAX, int64(len(e.content))
	if err := t.WriteHeader(&h); err != nil {
		return err
	}
	_, err := t.Write(e.content)
	return err
}

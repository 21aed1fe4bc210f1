package image

import (
	"archive/tar"
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"slices"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"github.com/klauspost/compress/gzip"

	"observer-patch/internal/deploy/tartree"
)

// fixedModTime is the modification time of added files. It keeps the digests reproducible.
var fixedModTime = time.Date(1980, 2, 1, 0, 0, 0, 0, time.UTC)

// entry is a file, directory or whiteout in a layer.
type entry struct {
	header  *tar.Header
	content []byte
}

// layerBuilder accumulates the entries of a new layer by path.
type layerBuilder struct {
	base tartree.Tree
	all  map[string]entry
}

// add adds an entry and its parent directories. Podman and Docker would reset the owner of an omitted parent to
// root.
func (b layerBuilder) add(name string, header tar.Header, content []byte) {
	for _, dir := range tartree.Parents(name) {
		directory := tar.Header{Typeflag: tar.TypeDir, Mode: 0o755, ModTime: header.ModTime}
		if below := b.base[dir]; below != nil {
			directory = *below
		}
		directory.Name = dir + "/"
		b.all[dir] = entry{header: &directory}
	}
	header.Name = name
	b.all[name] = entry{header: &header, content: content}
}

// remove adds a whiteout for name.
func (b layerBuilder) remove(name string) {
	whiteout := path.Join(path.Dir(name), tartree.WhiteoutPrefix+path.Base(name))
	b.add(whiteout, tar.Header{Typeflag: tar.TypeReg, ModTime: b.base[name].ModTime}, nil)
}

// write writes the layer to file, reproducibly.
func (b layerBuilder) write(file string) (v1.Layer, error) {
	out, err := os.Create(file)
	if err != nil {
		return nil, err
	}
	defer out.Close()

	// Use the fastest compression level, because jars are already compressed.
	z, err := gzip.NewWriterLevel(out, gzip.BestSpeed)
	if err != nil {
		return nil, err
	}

	t := tar.NewWriter(z)
	for _, name := range slices.Sorted(maps.Keys(b.all)) {
		if err := b.all[name].write(t); err != nil {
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
	h.Format = tar.FormatPAX
	h.Size = int64(len(e.content))
	if err := t.WriteHeader(&h); err != nil {
		return err
	}
	_, err := t.Write(e.content)
	return err
}

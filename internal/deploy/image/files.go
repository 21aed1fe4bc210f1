package image

import (
	"archive/tar"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/klauspost/compress/s2"
)

// files are the files of an image as a container sees them, by path without a leading slash.
type files map[string]*tar.Header

// each calls visit for every file of an image as a container sees them. Layers whose names leave the root are an error.
func each(ctx context.Context, i v1.Image, visit func(*tar.Header, io.Reader) error) (err error) {
	stream := mutate.Extract(i)
	defer func() { err = errors.Join(err, stream.Close()) }()
	for r := tar.NewReader(stream); ; {
		if err := ctx.Err(); err != nil {
			return err
		}
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err == nil {
			h.Name = strings.TrimPrefix(path.Clean("/"+h.Name), "/")
			err = visit(h, r)
		}
		if err != nil {
			return fmt.Errorf("files of the base image: %w", err)
		}
	}
}

func listFiles(ctx context.Context, i v1.Image) (files, error) {
	all := files{}
	return all, each(ctx, i, func(h *tar.Header, _ io.Reader) error {
		all[h.Name] = h
		return nil
	})
}

// repacked is an image whose layers are in a directory, with a compression that is many times as fast as gzip. They are read
// twice, and gzip takes longer than everything else. Without compression, a small layer could fill the disk.
type repacked struct {
	v1.Image
	layers []v1.Layer
}

func (r repacked) Layers() ([]v1.Layer, error) { return r.layers, nil }

type repackedLayer struct {
	v1.Layer
	file string
}

func (l repackedLayer) Uncompressed() (io.ReadCloser, error) {
	in, err := os.Open(l.file)
	if err != nil {
		return nil, err
	}
	return readCloser{s2.NewReader(in), in}, nil
}

// readCloser reads from one and closes the other.
type readCloser struct {
	io.Reader
	io.Closer
}

// repack writes the layers of an image into a directory. It refuses an image whose files are too large or too many.
// A few kilobytes can unpack to names of gigabytes, and to a file with a hole that takes years to read.
func repack(ctx context.Context, i v1.Image, dir string) (v1.Image, error) {
	layers, err := i.Layers()
	if err != nil {
		return nil, err
	}
	repacked := repacked{Image: i}
	content, headers := int64(maxBase), maxHeaders
	check := func(text io.Reader) error {
		for r := tar.NewReader(text); ; {
			h, err := r.Next()
			if errors.Is(err, io.EOF) {
				return nil
			}
			if err := errors.Join(err, ctx.Err()); err != nil {
				return err
			}
			headers -= 512 + len(h.Name) + len(h.Linkname)
			for key, value := range h.PAXRecords {
				headers -= len(key) + len(value)
			}
			if content -= h.Size; content < 0 || headers < 0 {
				return refused("they have more than %d GB, or names and attributes of more than %d MB", int64(maxBase)>>30, maxHeaders>>20)
			}
		}
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	for n, l := range layers {
		file := filepath.Join(dir, fmt.Sprint(n))
		out, err := os.Create(file)
		if err != nil {
			return nil, err
		}
		fast := s2.NewWriter(out)
		text, err := l.Uncompressed()
		if err == nil {
			err = errors.Join(check(io.TeeReader(text, fast)), text.Close())
		}
		if err := errors.Join(err, fast.Close(), out.Close()); err != nil {
			return nil, fmt.Errorf("files of the base image: %w", err)
		}
		repacked.layers = append(repacked.layers, repackedLayer{l, file})
	}
	return repacked, nil
}

// resolve follows the links in a path of the image.
func (f files) resolve(name string) string {
	name = strings.TrimPrefix(path.Clean("/"+name), "/")
	for range 40 { // as many as Linux follows
		above := append(parents(name), name)
		i := slices.IndexFunc(above, func(p string) bool { return f.target(p) != "" })
		if i < 0 {
			break
		}
		name = strings.TrimPrefix(path.Join(f.target(above[i]), strings.TrimPrefix(name, above[i])), "/")
	}
	return name
}

// target returns where a link leads, from the root of the image, and "" for what is not a link.
func (f files) target(name string) string {
	h := f[name]
	switch {
	case h == nil:
		return ""
	case h.Typeflag == tar.TypeLink:
		return path.Join("/", h.Linkname)
	case h.Typeflag == tar.TypeSymlink && path.IsAbs(h.Linkname):
		return h.Linkname
	case h.Typeflag == tar.TypeSymlink:
		return path.Join("/", path.Dir(name), h.Linkname)
	}
	return ""
}

// parents returns the directories above a path, the highest first.
func parents(name string) []string {
	var out []string
	for i, c := range name {
		if c == '/' {
			out = append(out, name[:i])
		}
	}
	return out
}

// serverScript starts a broker. Only a Kafka home has it; other programs bring Kafka's jars, too (Cruise Control).
const serverScript = "bin/kafka-server-start.sh"

// brokerLibs returns the directory whose jars brokers run: the one that has the jars of the bundle. If several have them, it is
// the one in a Kafka home. The others are returned, too.
func (f files) brokerLibs(jars []string) (libs string, others []string, err error) {
	directories := map[string]bool{}
	for _, jar := range jars {
		for name := range f {
			if path.Base(name) == jar {
				directories[path.Dir(name)] = true
			}
		}
	}
	found := slices.Sorted(maps.Keys(directories))
	if len(found) == 0 {
		return "", nil, f.noJars(jars)
	}
	homes := found
	if len(found) > 1 {
		homes = slices.DeleteFunc(slices.Clone(found), func(dir string) bool { return f[path.Join(path.Dir(dir), serverScript)] == nil })
	}
	if len(homes) != 1 {
		return "", nil, refused("the base image has %s in several directories: /%s. Name the one that brokers run with --libs", jars[0], strings.Join(found, ", /"))
	}
	libs = homes[0]
	return libs, slices.DeleteFunc(found, func(dir string) bool { return dir == libs }), nil
}

// noJars returns an error that names the Kafka the base image has instead.
func (f files) noJars(jars []string) error {
	var other []string
	for name := range f {
		if ok, _ := path.Match("kafka_2.*-*.jar", path.Base(name)); ok {
			other = append(other, "/"+name)
		}
	}
	slices.Sort(other)
	if len(other) == 0 {
		return refused("the base image has no Kafka: found no %s", jars[0])
	}
	return refused("the base image has another Kafka than the bundle, which replaces %s: found %s", strings.Join(jars, " and "), strings.Join(other, ", "))
}

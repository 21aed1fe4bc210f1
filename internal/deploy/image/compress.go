package image

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"github.com/klauspost/compress/gzip"
)

// gzipLayer is a layer backed by a gzip file.
type gzipLayer struct {
	v1.Layer
	file   string
	digest v1.Hash
	size   int64
}

func (c gzipLayer) Digest() (v1.Hash, error)             { return c.digest, nil }
func (c gzipLayer) Size() (int64, error)                 { return c.size, nil }
func (c gzipLayer) MediaType() (types.MediaType, error)  { return types.DockerLayer, nil }
func (c gzipLayer) Compressed() (io.ReadCloser, error)   { return os.Open(c.file) }
func (c gzipLayer) Uncompressed() (io.ReadCloser, error) { return gunzip(c.file) }

// compress gzips each layer of img into a file in dir, and returns an image backed by these files. Otherwise,
// go-containerregistry would compress a layer again every time that it needs the digest.
func compress(ctx context.Context, img v1.Image, dir string) (v1.Image, error) {
	layers, err := img.Layers()
	if err != nil {
		return nil, err
	}

	config, err := img.ConfigFile()
	if err != nil {
		return nil, err
	}

	for n, l := range layers {
		c := gzipLayer{Layer: l, file: filepath.Join(dir, fmt.Sprintf("layer-%d.gz", n))}
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		if err := c.write(); err != nil {
			return nil, err
		}
		layers[n] = c
	}

	if img, err = mutate.AppendLayers(empty.Image, layers...); err != nil {
		return nil, err
	}
	return mutate.ConfigFile(img, config)
}

func (c *gzipLayer) write() error {
	tar, err := c.Layer.Uncompressed()
	if err != nil {
		return err
	}
	defer tar.Close()

	out, err := os.Create(c.file)
	if err != nil {
		return err
	}
	defer out.Close()

	sum := sha256.New()
	z, err := gzip.NewWriterLevel(io.MultiWriter(out, sum), gzip.BestSpeed)
	if err != nil {
		return err
	}
	if _, err := io.Copy(z, tar); err != nil {
		return err
	}
	if err := z.Close(); err != nil {
		return err
	}

	if c.size, err = out.Seek(0, io.SeekCurrent); err != nil {
		return err
	}

	c.digest = v1.Hash{Algorithm: "sha256", Hex: hex.EncodeToString(sum.Sum(nil))}
	return out.Close()
}

// gunzip opens a compressed file.
func gunzip(file string) (io.ReadCloser, error) {
	in, err := os.Open(file)
	if err != nil {
		return nil, err
	}
	z, err := gzip.NewReader(in)
	if err != nil {
		return nil, errors.Join(err, in.Close())
	}
	return readCloser{Reader: z, Closer: in}, nil
}

// readCloser pairs a decompressor with its underlying file.
type readCloser struct {
	io.Reader
	io.Closer
}

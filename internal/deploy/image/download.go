package image

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"sync"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/partial"
	"golang.org/x/net/http2"
	"golang.org/x/sync/errgroup"

	"observer-patch/internal/upstream/cache"
)

// Download copies the layers of a remote image into dir, because each is read several times.
func Download(ctx context.Context, img v1.Image, dir string) (v1.Image, error) {
	store, err := openLayers(dir)
	if err != nil {
		return nil, err
	}
	if img, err = withCache(ctx, img, store); err != nil {
		return nil, err
	}
	return img, fetchLayers(img)
}

// openLayers opens a cache that only this user can read, as an image may be private.
func openLayers(dir string) (*cache.Cache, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("cache directory: %w; set %s to a writable directory", err, cache.Variable)
	}
	return cache.Open(dir)
}

func layerKey(digest v1.Hash, size int64) cache.Key {
	return cache.Key{SHA256: digest.Hex, Size: size, Name: "layer"}
}

// withCache returns a remote image whose layers are read from store. Each is checked, or downloaded, when it is first
// read. So a layer that a push does not have to upload costs nothing.
func withCache(ctx context.Context, img v1.Image, store *cache.Cache) (v1.Image, error) {
	manifest, err := img.Manifest()
	if err != nil {
		return nil, err
	}
	cached := cachedImage{Image: img, layers: map[v1.Hash]cachedLayer{}}
	for _, d := range manifest.Layers {
		layer, err := img.LayerByDigest(d.Digest)
		if err != nil {
			return nil, err
		}
		file := sync.OnceValues(func() (string, error) { return fetchLayer(ctx, layer, layerKey(d.Digest, d.Size), store) })
		cached.layers[d.Digest] = cachedLayer{CompressedLayer: layer, file: file}
	}
	return partial.CompressedToImage(cached)
}

type cachedImage struct {
	v1.Image
	layers map[v1.Hash]cachedLayer
}

// LayerByDigest implements [partial.CompressedImageCore].
func (i cachedImage) LayerByDigest(digest v1.Hash) (partial.CompressedLayer, error) {
	if layer, found := i.layers[digest]; found {
		return layer, nil
	}
	return i.Image.LayerByDigest(digest)
}

type cachedLayer struct {
	partial.CompressedLayer
	file func() (string, error)
}

// Compressed implements [partial.CompressedLayer].
func (l cachedLayer) Compressed() (io.ReadCloser, error) {
	file, err := l.file()
	if err != nil {
		return nil, err
	}
	return os.Open(file)
}

// fetchLayers opens the layers of an image at the same time, so that those from a registry are downloaded in parallel.
func fetchLayers(img v1.Image) error {
	layers, err := img.Layers()
	if err != nil {
		return err
	}
	var downloads errgroup.Group
	downloads.SetLimit(4)
	for _, layer := range layers {
		downloads.Go(func() error {
			content, err := layer.Compressed()
			if err != nil {
				return err
			}
			return content.Close()
		})
	}
	return downloads.Wait()
}

// fetchLayer returns the file of a layer in store. If a download breaks, it starts again.
func fetchLayer(ctx context.Context, layer v1.Layer, key cache.Key, store *cache.Cache) (string, error) {
	if file, err := store.Get(key); err == nil {
		return file, nil
	}
	for pauses := backoff; ; {
		file, err := storeLayer(layer, key, store)
		if err == nil {
			return file, nil
		}
		if !isBroken(err) || pauses.Steps <= 1 {
			return "", fmt.Errorf("download the base image: %w", withAdvice(err))
		}
		select {
		case <-ctx.Done():
			return "", ctx.Err()
		case <-time.After(pauses.Step()):
		}
	}
}

func storeLayer(layer v1.Layer, key cache.Key, store *cache.Cache) (string, error) {
	content, err := layer.Compressed()
	if err != nil {
		return "", err
	}
	defer content.Close()
	return store.PutStream(key, content)
}

// isBroken reports whether a connection has ended in the middle of a response.
func isBroken(err error) bool {
	failed, ok := errors.AsType[*net.OpError](err)
	return errors.Is(err, io.ErrUnexpectedEOF) || errors.As(err, &http2.StreamError{}) || ok && failed.Op == "read"
}

package image_test

import (
	"archive/tar"
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/deploy/image"
	"observer-patch/internal/stall"
	"observer-patch/test/framework/tier"
)

// withDeadline fails the test if f hangs.
func withDeadline(t *testing.T, f func() error) error {
	t.Helper()
	done := make(chan error, 1)
	go func() { done <- f() }()
	select {
	case err := <-done:
		return err
	case <-time.After(5 * time.Minute):
		t.Fatal("it hangs")
		return nil
	}
}

// Build must refuse a base layer that is small when compressed, but whose tar headers expand to a huge size.
func TestBaseResourceLimits(t *testing.T) {
	tier.Shard(t, "images")
	changed := newBundle(t)
	good := baseOf(t, "opt/kafka/libs").Images[0]
	const hole = "4611686018427387904"
	for what, headers := range map[string][]tar.Header{
		"4 EB sparse file": {
			{
				Name: "hole",
				PAXRecords: map[string]string{
					"XXX.sparse.size":      hole,
					"XXX.sparse.numblocks": "1",
					"XXX.sparse.map":       hole + ",0",
				},
			},
		},
		"names and attributes of 280 MB": repeatHeader(280, tar.Header{
			Name:       ".wh.%d" + strings.Repeat("x", 5e5),
			PAXRecords: map[string]string{"a.b": strings.Repeat("x", 5e5)},
		}),
	} {
		t.Run(what, func(t *testing.T) {
			var text bytes.Buffer
			w := tar.NewWriter(&text)
			for _, h := range headers {
				h.Format = tar.FormatPAX
				require.NoError(t, w.WriteHeader(&h))
			}
			require.NoError(t, w.Close())
			// archive/tar cannot write sparse files, so the headers use a placeholder prefix that is replaced here.
			crafted := bytes.ReplaceAll(text.Bytes(), []byte("XXX.sparse"), []byte("GNU.sparse"))
			l, err := tarball.LayerFromOpener(func() (io.ReadCloser, error) {
				return io.NopCloser(bytes.NewReader(crafted)), nil
			})
			require.NoError(t, err)
			base, err := mutate.AppendLayers(good, l)
			require.NoError(t, err)
			err = withDeadline(t, func() error {
				_, err := makeImage(t, &image.Base{Images: []v1.Image{base}}, changed)
				return err
			})
			require.Regexp(t, "more than (68719476736 bytes|256 MiB)", err)
		})
	}
}

func repeatHeader(n int, h tar.Header) []tar.Header {
	out := make([]tar.Header, n)
	for i := range out {
		out[i] = h
		out[i].Name = strings.Replace(h.Name, "%d", fmt.Sprint(i), 1)
	}
	return out
}

// writeLayout writes an OCI layout from a root index and nested index blobs.
func writeLayout(t *testing.T, index string, blobs ...string) string {
	t.Helper()
	dir := t.TempDir()
	require.NoError(t, os.MkdirAll(filepath.Join(dir, "blobs", "sha256"), 0o755))
	for _, b := range blobs {
		hash, _, err := v1.SHA256(strings.NewReader(b))
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(filepath.Join(dir, "blobs", "sha256", hash.Hex), []byte(b), 0o644))
	}
	require.NoError(t, os.WriteFile(filepath.Join(dir, "index.json"), []byte(index), 0o644))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "oci-layout"), []byte(`{"imageLayoutVersion":"1.0.0"}`), 0o644))
	return dir
}

// Each of 40 nested indexes lists the next index twice. Without deduplication, Open would visit 2^40 indexes.
func TestOpenDeduplicatesNestedIndexes(t *testing.T) {
	index := `{"schemaVersion":2,"manifests":[]}`
	blobs := []string(nil)
	for range 40 {
		blobs = append(blobs, index)
		hash, size, err := v1.SHA256(strings.NewReader(index))
		require.NoError(t, err)
		inner := fmt.Sprintf(`{"mediaType":%q,"size":%d,"digest":%q}`, types.OCIImageIndex, size, hash)
		index = fmt.Sprintf(`{"schemaVersion":2,"manifests":[%s,%[1]s]}`, inner)
	}
	dir := writeLayout(t, index, blobs...)
	require.NoError(t, withDeadline(t, func() error {
		_, err := image.Open(t.Context(), dir, image.Registry{}, t.TempDir())
		return err
	}))
}

// A symlink target can change after verification, or be infinite like /dev/zero.
func TestOpenRefusesEscapingSymlink(t *testing.T) {
	dir := writeLayout(t, `{"schemaVersion":2,"manifests":[]}`)
	require.NoError(t, os.Symlink("/dev/zero", filepath.Join(dir, "blobs", "sha256", strings.Repeat("0", 64))))
	err := withDeadline(t, func() error {
		_, err := image.Open(t.Context(), dir, image.Registry{}, t.TempDir())
		return err
	})
	require.ErrorContains(t, err, "path escapes from parent")
}

func TestConfigSizeLimit(t *testing.T) {
	hash := "sha256:" + strings.Repeat("0", 64)
	sent := 0
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case strings.Contains(r.URL.Path, "/manifests/"):
			w.Header().Set("Content-Type", string(types.OCIManifestSchema1))
			fmt.Fprintf(w,
				`{"schemaVersion":2,"mediaType":%q,"config":{"mediaType":%q,"size":1099511627776,"digest":%q},"layers":[]}`,
				types.OCIManifestSchema1, types.OCIConfigJSON, hash)
		case strings.Contains(r.URL.Path, "/blobs/"):
			for block := make([]byte, 1<<20); sent < 64<<20; sent += len(block) { // an attacker would never stop
				if _, err := w.Write(block); err != nil {
					return
				}
			}
		}
	}))
	defer server.Close()
	base, err := image.Open(t.Context(), strings.TrimPrefix(server.URL, "http://")+"/kafka:1",
		image.Registry{}, t.TempDir())
	require.NoError(t, err)
	_, err = makeImage(t, base, newBundle(t))
	require.ErrorContains(t, err, "the configuration of the base image has 1099511627776 bytes")
	require.Zero(t, sent)
}

func TestRegistryTimeout(t *testing.T) {
	silent := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }))
	defer silent.Close()
	err := withDeadline(t, func() error {
		_, err := image.Open(t.Context(), strings.TrimPrefix(silent.URL, "http://")+"/kafka:1",
			image.Registry{Timeout: 50 * time.Millisecond}, t.TempDir())
		return err
	})
	require.ErrorIs(t, err, stall.ErrStalled)
}

func TestRegistryStallsDuringATransfer(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/v2/":
		case r.Method == http.MethodHead:
			w.WriteHeader(http.StatusNotFound)
		case r.Method == http.MethodPost:
			w.Header().Set("Location", "/upload")
			w.WriteHeader(http.StatusAccepted)
		case r.Method == http.MethodGet:
			w.(http.Flusher).Flush()
			<-t.Context().Done()
		default:
			<-t.Context().Done()
		}
	}))
	t.Cleanup(server.Close)
	ref := server.Listener.Addr().String() + "/kafka:1"
	impatient := image.Registry{Timeout: 200 * time.Millisecond}
	r, err := makeImage(t, baseOf(t, "libs"), newBundle(t))
	require.NoError(t, err)

	require.ErrorIs(t, withDeadline(t, func() error {
		_, err := image.Open(t.Context(), ref, impatient, t.TempDir())
		return err
	}), stall.ErrStalled)
	require.ErrorIs(t, withDeadline(t, func() error {
		_, err := r.Push(t.Context(), ref, impatient, nil)
		return err
	}), stall.ErrStalled)
}

package registrytest

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"testing"

	"github.com/google/go-containerregistry/pkg/registry"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"github.com/opencontainers/image-spec/schema"
	"github.com/stretchr/testify/require"
)

// Start serves [New] until the test ends, and returns its host and port.
func Start(t testing.TB, options ...registry.Option) string {
	t.Helper()
	s := httptest.NewServer(New(options...))
	t.Cleanup(s.Close)
	return s.Listener.Addr().String()
}

// New returns an in-memory registry that rejects a manifest unless it and its configuration match the OCI schemas.
func New(options ...registry.Option) http.Handler {
	inner := registry.New(append(options, registry.Logger(log.New(io.Discard, "", 0)))...)
	return checkManifests(inner, func(r *http.Request, manifest []byte) error {
		return validate(types.MediaType(r.Header.Get("Content-Type")), manifest, func(d v1.Descriptor) ([]byte, error) {
			if !d.MediaType.IsConfig() {
				return nil, nil // the manifests of an index were validated when they were uploaded
			}
			blob := httptest.NewRecorder()
			inner.ServeHTTP(blob, httptest.NewRequest(http.MethodGet,
				path.Join(r.URL.Path, "../../blobs", d.Digest.String()), nil))
			return blob.Body.Bytes(), nil
		})
	})
}

// checkManifests rejects the upload of each manifest for which check returns an error.
func checkManifests(next http.Handler, check func(r *http.Request, manifest []byte) error) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPut && path.Base(path.Dir(r.URL.Path)) == "manifests" {
			manifest, err := io.ReadAll(r.Body)
			if err == nil {
				err = check(r, manifest)
			}
			if err != nil {
				w.WriteHeader(http.StatusBadRequest)
				fmt.Fprintf(w, `{"errors": [{"code": "MANIFEST_INVALID", "detail": %q}]}`, err)
				return
			}
			r.Body = io.NopCloser(bytes.NewReader(manifest))
		}
		next.ServeHTTP(w, r)
	})
}

// RequireValidLayout requires that the OCI layout in dir, and every index, manifest and configuration in it, match the
// OCI schemas.
func RequireValidLayout(t testing.TB, dir string) {
	t.Helper()
	header, err := os.ReadFile(filepath.Join(dir, "oci-layout"))
	require.NoError(t, err)
	require.NoError(t, schema.ValidatorMediaTypeLayoutHeader.Validate(bytes.NewReader(header)))

	index, err := os.ReadFile(filepath.Join(dir, "index.json"))
	require.NoError(t, err)
	read := func(d v1.Descriptor) ([]byte, error) { return layout.Path(dir).Bytes(d.Digest) }
	require.NoError(t, validate(types.OCIImageIndex, index, read))
}

// validate checks a document, and those that it refers to unless read returns nil for them.
func validate(mediaType types.MediaType, document []byte, read func(v1.Descriptor) ([]byte, error)) error {
	if mediaType == types.DockerManifestSchema2 || mediaType == types.DockerManifestList {
		return nil // base images may use Docker's formats
	}
	if err := schema.Validator(mediaType).Validate(bytes.NewReader(document)); err != nil || mediaType.IsConfig() {
		return err
	}

	var parsed struct {
		Manifests []v1.Descriptor
		Config    v1.Descriptor
	}
	if err := json.Unmarshal(document, &parsed); err != nil {
		return err
	}
	children := parsed.Manifests
	if parsed.Config.MediaType == types.OCIConfigJSON {
		children = append(children, parsed.Config)
	}
	for _, d := range children {
		child, err := read(d)
		if child != nil {
			err = validate(d.MediaType, child, read)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", d.Digest, err)
		}
	}
	return nil
}

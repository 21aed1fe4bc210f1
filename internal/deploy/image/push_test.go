package image_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/validate"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/deploy/image"
	"observer-patch/test/framework/tier"
)

// withImmutableTags returns the address of a proxy for a registry that rejects the second write of a tag.
func withImmutableTags(t *testing.T, registry string) string {
	t.Helper()
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: registry})
	var written sync.Map
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if p := r.URL.Path; r.Method == http.MethodPut && strings.Contains(p, "/manifests/") && !strings.Contains(p, ":") {
			if _, exists := written.LoadOrStore(p, true); exists {
				http.Error(w, "the tag is immutable", http.StatusBadRequest)
				return
			}
		}
		proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(s.Close)
	return s.Listener.Addr().String()
}

func TestPushWithImmutableTags(t *testing.T) {
	tier.Full(t)
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	r, err := makeImage(t, baseOf(t, "libs"), newBundle(t))
	require.NoError(t, err)
	for _, referrers := range []bool{false, true} {
		ref, err := name.NewTag(withImmutableTags(t, startRegistry(t, referrers)) + "/kafka:1")
		require.NoError(t, err)
		for range 2 { // a CI job may be rerun
			_, err = r.Push(t.Context(), ref.String(), image.Registry{}, key)
			require.NoError(t, err)
		}
		index, err := remote.Index(ref)
		require.NoError(t, err)
		require.NoError(t, validate.Index(index))
	}
}

func TestSBOMStatesScope(t *testing.T) {
	r, err := makeImage(t, baseOf(t, "libs"), newBundle(t))
	require.NoError(t, err)
	out := filepath.Join(t.TempDir(), "image.tar")
	require.NoError(t, r.Write(out, "localhost/kafka:1"))
	content, err := os.ReadFile(out)
	require.NoError(t, err)
	for _, text := range []string{`"aggregate": "incomplete"`, "omits the base image's operating system"} {
		require.Equal(t, len(both), strings.Count(string(content), text), text)
	}
}

// Package registrytest imitates the behavior of hosted image registries.
package registrytest

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
)

// WithImmutableTags starts a proxy in front of a registry, and returns its address. The proxy rejects any attempt to
// overwrite a tag.
func WithImmutableTags(t *testing.T, registry string) string {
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

// WithMediaTypes starts a proxy in front of a registry, and returns its address. Like GitLab's registry, the proxy
// rejects manifests with unknown media types. It accepts the OCI and Docker image types, and types that begin with one
// of the prefixes.
func WithMediaTypes(t *testing.T, registry string, prefixes ...string) string {
	t.Helper()
	known := append([]string{"application/vnd.oci.image.", "application/vnd.docker."}, prefixes...)
	mediaType := regexp.MustCompile(`"(?:media|artifact)Type":\s*"([^"]*)"`)
	return WithCheck(t, registry, func(_ *http.Request, manifest []byte) error {
		for _, match := range mediaType.FindAllStringSubmatch(string(manifest), -1) {
			if !slices.ContainsFunc(known, func(prefix string) bool { return strings.HasPrefix(match[1], prefix) }) {
				return fmt.Errorf("unknown media type: %s", match[1])
			}
		}
		return nil
	})
}

// WithCheck starts a proxy in front of a registry, and returns its address. The proxy rejects the upload of each
// manifest for which check returns an error.
func WithCheck(t *testing.T, registry string, check func(r *http.Request, manifest []byte) error) string {
	t.Helper()
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: registry})
	s := httptest.NewServer(checkManifests(proxy, check))
	t.Cleanup(s.Close)
	return s.Listener.Addr().String()
}

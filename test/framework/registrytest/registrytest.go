// Package registrytest imitates the behavior of hosted image registries.
package registrytest

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync"
	"testing"
)

// WithImmutableTags returns the address of a proxy for a registry that rejects the second write of a tag.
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

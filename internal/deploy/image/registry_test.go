package image

import (
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/crane"
	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/random"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/validate"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/errkind"
	"observer-patch/test/framework/registrytest"
)

func randomImage(t *testing.T, architecture, version string) v1.Image {
	img, err := random.Image(100_000, 2)
	require.NoError(t, err)
	config, err := img.ConfigFile()
	require.NoError(t, err)
	config.OS, config.Architecture = "linux", architecture
	config.Config.Labels = map[string]string{VersionLabel: version}
	img, err = mutate.ConfigFile(img, config)
	require.NoError(t, err)
	return img
}

func TestCheckOverwrite(t *testing.T) {
	repository := registrytest.Start(t) + "/kafka"
	index := mutate.AppendManifests(empty.Index,
		mutate.IndexAddendum{Add: randomImage(t, "amd64", "4.1.0")},
		mutate.IndexAddendum{Add: randomImage(t, "arm64", "4.1.0")})
	for _, tag := range []string{"4.1.0-observer", "latest"} {
		ref, err := name.NewTag(repository + ":" + tag)
		require.NoError(t, err)
		require.NoError(t, remote.WriteIndex(ref, index))
	}
	require.NoError(t, crane.Push(randomImage(t, "amd64", "4.1.0"), repository+":single"))

	for _, test := range []struct {
		name, tag, version, platforms string
		kind                          errkind.Kind
	}{
		{name: "a new tag", tag: "4.1.1-observer", version: "4.1.1", platforms: "arm64"},
		{name: "a rebuild", tag: "4.1.0-observer", version: "4.1.0", platforms: "linux/arm64/v8,x86_64"},
		{name: "unknown platforms", tag: "4.1.0-observer", version: "4.1.0", platforms: "all"},
		{name: "a moving tag", tag: "latest", version: "4.1.1", platforms: "arm64,amd64,s390x"},
		{name: "another version", tag: "4.1.0-observer", version: "4.1.1", platforms: "all", kind: errkind.Refused},
		{name: "fewer platforms", tag: "latest", version: "4.1.0", platforms: "arm64", kind: errkind.Refused},
		{name: "an image without an index", tag: "single", version: "4.1.0", platforms: "arm64", kind: errkind.Refused},
	} {
		t.Run(test.name, func(t *testing.T) {
			built, err := ParsePlatforms(test.platforms)
			require.NoError(t, err)
			next := Content{Version: test.version, Platforms: built}
			err = Registry{}.CheckOverwrite(t.Context(), repository+":"+test.tag, next)
			require.Equal(t, test.kind, errkind.Of(err), err)
			require.Equal(t, test.kind == errkind.None, err == nil, err)
		})
	}
}

func TestARegistryWithAPrivateCA(t *testing.T) {
	server := httptest.NewTLSServer(registrytest.New())
	defer server.Close()
	host := server.Listener.Addr().String()
	ref := host + "/kafka:1"
	require.NoError(t, crane.Push(randomImage(t, "arm64", "4.1.0"), ref, crane.WithTransport(server.Client().Transport)))
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})

	for file, trusted := range map[string]bool{
		".config/containers/certs.d/" + host + "/ca.crt": true,
		".docker/certs.d/" + host + "/company.crt":       true,
		".docker/certs.d/another.example/ca.crt":         false,
	} {
		t.Run(path.Base(path.Dir(file))+"/"+path.Base(file), func(t *testing.T) {
			home := t.TempDir()
			t.Setenv("HOME", home)
			require.NoError(t, os.MkdirAll(filepath.Join(home, path.Dir(file)), 0o755))
			require.NoError(t, os.WriteFile(filepath.Join(home, file), ca, 0o644))

			_, err := Registry{}.Resolve(t.Context(), ref)
			if trusted {
				require.NoError(t, err)
				require.NoError(t, Registry{}.CheckPush(ref))
			} else {
				require.ErrorContains(t, err, systemCertsDir)
			}
		})
	}
}

func TestADownloadIsRepeated(t *testing.T) {
	defer func(original remote.Backoff) { backoff = original }(backoff)
	backoff.Duration = time.Millisecond
	faults := map[string]http.HandlerFunc{
		"a rate limit": func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusTooManyRequests) },
		"a broken connection": func(w http.ResponseWriter, _ *http.Request) {
			_, _ = w.Write(make([]byte, 10_000))
			panic(http.ErrAbortHandler)
		},
	}

	for name, fault := range faults {
		t.Run(name, func(t *testing.T) {
			img := randomImage(t, "arm64", "4.1.0")
			manifest, err := img.Manifest()
			require.NoError(t, err)
			var failures atomic.Int32
			registry := registrytest.New()
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				isLayer := r.Method == http.MethodGet && path.Base(r.URL.Path) == manifest.Layers[1].Digest.String()
				if isLayer && failures.Add(-1) >= 0 {
					fault(w, r)
					return
				}
				registry.ServeHTTP(w, r)
			}))
			defer server.Close()
			ref := server.Listener.Addr().String() + "/base:1"
			require.NoError(t, crane.Push(img, ref))
			download := func(count int32) (v1.Image, error) {
				failures.Store(count)
				base, err := Open(t.Context(), ref, Registry{}, t.TempDir())
				require.NoError(t, err)
				return Download(t.Context(), base.Images[0], t.TempDir())
			}

			downloaded, err := download(4)
			require.NoError(t, err)
			require.NoError(t, validate.Image(downloaded))

			_, err = download(5)
			require.Error(t, err)
		})
	}
}

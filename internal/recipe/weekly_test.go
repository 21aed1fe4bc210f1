package recipe

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-containerregistry/pkg/crane"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	observerpatch "observer-patch"
	"observer-patch/internal/deploy/image"
	"observer-patch/internal/errkind"
	"observer-patch/internal/patch/anchor"
	"observer-patch/internal/upstream/cache"
	"observer-patch/test/framework/registrytest"
	"observer-patch/test/framework/tier"
)

func newWeeklyWorkspace(t *testing.T) *workspace {
	return newWorkspace(t, newSmallRelease(t), lo.Must(anchor.ReadCatalog(observerpatch.Data())))
}

func TestTheVersionStandsOnce(t *testing.T) {
	tier.CI(t)
	w := newWeeklyWorkspace(t)
	w.write("4.1.0.diff", "")
	text := `image:
  base: apache/kafka:${kafka}
  push: [r.example/k:${kafka}, r.example/k]
  env: {A: "${B}"}
patches: [{file: ${kafka}.diff}]
kafka: 4.1.0
`
	r, err := parse(DefaultFile, []byte(text), w.packager.Upstream.Matrix)
	require.NoError(t, err)
	assert.Equal(t, "apache/kafka:4.1.0", r.Image.Base)
	assert.Equal(t, Tags{"r.example/k:4.1.0", "r.example/k"}, r.Image.Push)
	assert.Equal(t, map[string]string{"A": "${B}"}, r.Image.Env)
	assert.Equal(t, []string{"4.1.0.diff"}, r.PatchFiles())

	_, err = parse(DefaultFile, []byte("kafka: 4.1.0\nimage:\n  base: a:1\n  out: ${KAFKA}.tar\n"),
		w.packager.Upstream.Matrix)
	var mistake *Error
	require.ErrorAs(t, err, &mistake)
	assert.Equal(t, "image.out", mistake.Key)
}

func TestEveryTagGetsTheImage(t *testing.T) {
	tier.CI(t)
	w := newWeeklyWorkspace(t)
	_, err := w.release()
	require.NoError(t, err)
	latest := strings.TrimSuffix(w.push, "1") + "latest"
	w.replace(DefaultFile, `"`+w.push+`"`, `["`+w.push+`", "`+latest+`"]`)
	w.options.DigestFile = "digest"

	result, err := w.release()

	require.NoError(t, err, "a new tag does not make the lock stale")
	digest := lo.Must(crane.Digest(latest))
	assert.Equal(t, []Output{{Unchanged, w.push, digest}, {Pushed, latest, digest}}, result.Tags)
	assert.Equal(t, digest+"\n", w.read("digest"))
}

func TestNoTagIsPushedIfOneIsRefused(t *testing.T) {
	tier.CI(t)
	w := newWeeklyWorkspace(t)
	w.pushOtherVersion()
	first := strings.TrimSuffix(w.push, "1") + "first"
	w.replace(DefaultFile, `"`+w.push+`"`, `["`+first+`", "`+w.push+`"]`)

	_, err := w.release()

	assert.Equal(t, errkind.Refused, errkind.Of(err), "%v", err)
	_, err = crane.Digest(first)
	assert.Error(t, err)
}

func TestAddedFilesAreLockedAndVerified(t *testing.T) {
	tier.CI(t)
	w := newWeeklyWorkspace(t)
	w.write("jmx.yaml", "rules: []\n")
	w.replace(DefaultFile, "out: image.tar", "out: image.tar, files: {/etc/jmx.yaml: jmx.yaml}, env: {A: b}")
	_, err := w.release()
	require.NoError(t, err)

	built := lo.Must(image.Open(t.Context(), w.push, image.Registry{}, t.TempDir())).Images[0]
	found := lo.Must(image.Extract(t.Context(), built, t.TempDir()))
	require.NoError(t, found.AdditionsErr)
	assert.Equal(t, "sha256:"+found.Additions.Files["/etc/jmx.yaml"], digestOf([]byte("rules: []\n")))

	config := lo.Must(built.ConfigFile()).Config
	config.Env = append(config.Env, "A=c")
	for name, altered := range map[string]v1.Image{
		"file":     registrytest.WithLayer(t, built, map[string][]byte{"etc/jmx.yaml": []byte("other")}),
		"variable": lo.Must(mutate.Config(built, config)),
	} {
		require.NoError(t, crane.Push(altered, w.push+name))
		_, err := Verify(t.Context(), w.project().Pipeline, w.push+name, image.Registry{})
		assert.Equal(t, errkind.Integrity, errkind.Of(err), "%s: %v", name, err)
		assert.Error(t, lo.Must(image.Extract(t.Context(), altered, t.TempDir())).AdditionsErr, name)
	}

	require.NoError(t, os.Chmod("jmx.yaml", 0o755))
	_, err = w.release()
	var stale *Error
	require.ErrorAs(t, err, &stale)
	assert.Equal(t, "image.files./etc/jmx.yaml", stale.Key)
}

func TestARecipeWithoutAnImageGetsAVEXDocument(t *testing.T) {
	tier.CI(t)
	w := newWeeklyWorkspace(t)
	text, _, _ := strings.Cut(w.read(DefaultFile), "image:")
	w.write(DefaultFile, text)

	for _, want := range []Action{Written, Unchanged} {
		result, err := w.release()
		require.NoError(t, err)
		assert.Equal(t, want, result.VEX.Action)
		assert.Contains(t, w.read(result.VEX.Location), "pkg:maven/org.apache.kafka/kafka_2.13@4.1.0?checksum=")
	}
}

func TestABaseLayerIsDownloadedOnceAndMounted(t *testing.T) {
	tier.CI(t)
	w := newWeeklyWorkspace(t)
	layer := lo.Must(w.image().Manifest()).Layers[0].Digest.String()
	var mu sync.Mutex
	var downloads, mounts int
	registry := registrytest.New()
	server := httptest.NewServer(http.HandlerFunc(func(response http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		isLayer := path.Base(r.URL.Path) == layer
		switch {
		case isLayer && r.Method == http.MethodHead && strings.HasPrefix(r.URL.Path, "/v2/kafka/") && mounts == 0:
			http.NotFound(response, r) // this registry would share its blobs between all repositories
		case r.URL.Query().Get("mount") == layer && r.URL.Query().Get("from") == "base":
			mounts++
			response.WriteHeader(http.StatusCreated)
		case isLayer && r.Method == http.MethodGet:
			downloads++
			fallthrough
		default:
			registry.ServeHTTP(response, r)
		}
	}))
	t.Cleanup(server.Close)
	host := server.Listener.Addr().String()
	require.NoError(t, crane.Push(w.image(), host+"/base:1"))
	push := func(label string) {
		want := Image{Base: host + "/base:1", Push: Tags{host + "/kafka:1"}, Labels: map[string]string{"a": label}}
		_, err := w.packager.Image(t.Context(), w.bundle, want, Libraries{})
		require.NoError(t, err)
	}

	push("first")
	push("second")
	assert.Equal(t, [2]int{1, 1}, [2]int{downloads, mounts})

	cached := lo.Must(filepath.Glob(os.Getenv(cache.Variable) + "/layers/sha256/*/" + layer[len("sha256:"):] + "/*"))
	w.write(cached[0], strings.Repeat("x", len(w.read(cached[0]))))
	push("third")
	assert.Equal(t, 2, downloads, "a damaged layer is downloaded again")
}

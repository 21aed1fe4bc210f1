package recipe

import (
	"crypto/sha512"
	"fmt"
	"io"
	"maps"
	"net/http/httptest"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/crane"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	observerpatch "observer-patch"
	"observer-patch/internal/deploy/image"
	"observer-patch/internal/errkind"
	"observer-patch/internal/patch"
	"observer-patch/internal/patch/anchor"
	"observer-patch/internal/pipeline"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/internal/upstream/advisory"
	"observer-patch/internal/upstream/cache"
	"observer-patch/test/framework/purltest"
	"observer-patch/test/framework/registrytest"
	"observer-patch/test/framework/tier"
)

const lockFile = "observer-patch.lock"

// workspace is the working directory of a release engineer, with a registry. Its recipe has every kind of output.
type workspace struct {
	smallKafka
	catalog    *anchor.Catalog
	base, push string
	options    Options
}

func newWorkspace(t *testing.T, stock smallKafka, catalog *anchor.Catalog) *workspace {
	t.Chdir(t.TempDir())
	t.Setenv(cache.Variable, t.TempDir())
	server := httptest.NewServer(registrytest.New())
	t.Cleanup(server.Close)

	address := server.Listener.Addr().String()
	w := &workspace{
		smallKafka: stock.with(t, nil),
		catalog:    catalog,
		base:       address + "/base:1",
		push:       address + "/kafka:1",
	}
	require.NoError(t, crane.Push(w.image(), w.base))

	distribution := w.read(w.tarball())
	w.write("k.tgz", distribution)
	w.write("fix.patch", "--- a/core/src/main/java/A.java\n+++ b/core/src/main/java/A.java\n@@ -1 +1 @@\n-a\n+b\n")
	w.write(DefaultFile, fmt.Sprintf(`kafka: 4.1.0
advisories: warn
patches: [{file: fix.patch, fixes: [CVE-2000-0001]}]
image: {base: %q, push: %q, out: image.tar}
tarball: {base: k.tgz, sha512: "%x"}
`, w.base, w.push, sha512.Sum512([]byte(distribution))))

	w.cacheJars()
	return w
}

// cacheJars puts prebuilt jars in the cache, so that a release needs no compiler.
func (w *workspace) cacheJars() {
	run := releaseRun{Project: w.project()}
	build := run.startBuild()
	dir, err := build.Request().Path()
	require.NoError(w.t, err)
	require.NoError(w.t, os.CopyFS(dir, os.DirFS(w.bundle.Dir)))

	require.NoError(w.t, cache.Record{build.Request(), bundle.Sums(w.bundle.Files)}.Store())
	require.True(w.t, build.WasBuiltLocally(w.bundle.Files))
}

func (w *workspace) project() *Project {
	r, err := Read(DefaultFile, w.packager.Upstream.Matrix)
	require.NoError(w.t, err)

	return &Project{
		Recipe:     r,
		Advisories: &advisory.List{Date: "2000-01-01"},
		Progress:   io.Discard,
		Pipeline: &pipeline.Pipeline{
			Upstream:     w.packager.Upstream,
			Catalog:      w.catalog,
			Tool:         "1",
			ExtraPatches: patch.Series{{Name: "fix.patch", Text: []byte(w.read("fix.patch"))}},
		},
	}
}

func (w *workspace) release() (*Result, error) { return w.project().Release(w.t.Context(), w.options) }

func (w *workspace) read(file string) string {
	text, err := os.ReadFile(file)
	require.NoError(w.t, err)
	return string(text)
}

func (w *workspace) write(file, text string) {
	require.NoError(w.t, os.WriteFile(file, []byte(text), 0o600))
}

func (w *workspace) replace(file, old, replacement string) {
	require.Contains(w.t, w.read(file), old)
	w.write(file, strings.Replace(w.read(file), old, replacement, 1))
}

func (w *workspace) editLock(edit func(*Lock)) {
	lock, err := ReadLock(lockFile)
	require.NoError(w.t, err)
	edit(&lock)
	_, err = lock.write(lockFile)
	require.NoError(w.t, err)
}

func (w *workspace) moveTag(tag string) {
	require.NoError(w.t, crane.Push(w.with(w.t, nil, "NEWER=1").image(), tag))
}

func (w *workspace) pushOtherVersion() {
	other, err := mutate.Config(w.image(), v1.Config{Labels: map[string]string{image.VersionLabel: "4.0.0"}})
	require.NoError(w.t, err)
	require.NoError(w.t, crane.Push(other, w.push))
}

// touched lists the outputs that a release wrote or pushed.
func touched(r *Result) string {
	outputs := map[string]Output{
		"jars":    r.Jars,
		"image":   r.Image,
		"archive": r.Archive,
		"vex":     r.VEX,
		"tarball": r.Tarball,
		"lock":    r.Lock,
	}
	maps.DeleteFunc(outputs, func(_ string, o Output) bool { return o.Action == "" || o.Action == Unchanged })
	return strings.Join(slices.Sorted(maps.Keys(outputs)), " ")
}

// Each case runs a release, makes one change, and runs a second release. touched lists the outputs that the second
// release must write or push. The rules are in "Later releases" in docs/ship/recipe.md.
func TestASecondRelease(t *testing.T) {
	tier.CI(t)
	const everything = "archive image jars lock tarball vex"
	stock := newSmallRelease(t)
	catalog, err := anchor.ReadCatalog(observerpatch.Data())
	require.NoError(t, err)

	overwrite := func(file string) func(*workspace) { return func(w *workspace) { w.write(file, "forged") } }
	inLock := func(edit func(*Lock)) func(*workspace) { return func(w *workspace) { w.editLock(edit) } }
	tests := []struct {
		name    string
		change  func(*workspace)
		options Options
		touched string
		// refused is the key that the error must mention.
		refused string
		kind    errkind.Kind
	}{
		{name: "a key that affects no output", change: func(w *workspace) { w.replace(DefaultFile, ": warn", ": error") }},
		{
			name:    "a new creation time gives a new image",
			change:  func(w *workspace) { w.t.Setenv(epochVariable, "86400") },
			options: Options{Update: true},
			touched: "archive image lock tarball vex",
		},
		{name: "the lock pins the creation time", change: func(w *workspace) { w.t.Setenv(epochVariable, "86400") }},
		{name: "a moved base tag is ignored without an update", change: func(w *workspace) { w.moveTag(w.base) }},
		{
			name:    "an update follows a moved base tag",
			change:  func(w *workspace) { w.moveTag(w.base) },
			options: Options{Update: true},
			touched: "archive image lock vex",
		},
		{
			name:    "the image is pushed again if its tag has moved",
			change:  func(w *workspace) { w.moveTag(w.push) },
			touched: "archive image vex",
		},
		{
			name:    "NoPush ignores a moved image tag",
			change:  func(w *workspace) { w.moveTag(w.push) },
			options: Options{NoPush: true},
		},
		{
			name:    "the tag of another version is not overwritten",
			change:  func(w *workspace) { w.pushOtherVersion() },
			refused: "image.push",
			kind:    errkind.Refused,
		},
		{
			name:    "unless the user asks for it",
			change:  func(w *workspace) { w.pushOtherVersion() },
			options: Options{Overwrite: true},
			touched: "archive image vex",
		},
		{name: "a forged archive", change: overwrite("image.tar"), touched: "archive vex"},
		{name: "a forged VEX document", change: overwrite("dist/observer-patch.openvex.json"), touched: "archive vex"},
		{name: "a forged tarball", change: overwrite("dist/observer-patch.tgz"), touched: "tarball"},
		{
			name: "signing for the first time rewrites every output",
			change: func(w *workspace) {
				require.NoError(w.t, exec.Command("ssh-keygen", "-q", "-t", "ecdsa", "-N", "", "-f", "key").Run())
			},
			options: Options{KeyFile: "key"},
			touched: everything,
		},
		{
			name:    "a signed release cannot be repeated without a key",
			change:  inLock(func(l *Lock) { l.Signed = true }),
			refused: "signed",
			kind:    errkind.Invalid,
		},
		{
			name:    "a changed backport is refused",
			change:  overwrite("fix.patch"),
			refused: "patches[0].file",
			kind:    errkind.Invalid,
		},
		{
			name:    "a different tool version is refused",
			change:  inLock(func(l *Lock) { l.Inputs["tool.version"] = "0" }),
			refused: "inputs.tool.version",
			kind:    errkind.Invalid,
		},
		{
			name:    "a lock without the base",
			change:  inLock(func(l *Lock) { l.Image.Base = "" }),
			refused: "image.base",
			kind:    errkind.Invalid,
		},
		{
			name:    "a changed base tarball is refused",
			change:  overwrite("k.tgz"),
			options: Options{Update: true},
			refused: "tarball.base",
			kind:    errkind.Integrity,
		},
		{
			name:    "another image in the lock",
			change:  inLock(func(l *Lock) { l.Image.Digest = digestOf(nil) }),
			options: Options{Update: true},
			refused: "image.digest",
			kind:    errkind.Integrity,
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			w := newWorkspace(t, stock, catalog)
			first, err := w.release()
			require.NoError(t, err)
			require.Equal(t, everything, touched(first))
			test.change(w)
			w.options = test.options
			locked := w.read(lockFile)

			second, err := w.release()

			require.Equal(t, test.kind, errkind.Of(err), err)
			if test.refused != "" {
				var refusal *Error
				require.ErrorAs(t, err, &refusal)
				assert.Equal(t, test.refused, refusal.Key)
				assert.Equal(t, locked, w.read(lockFile))
				return
			}
			assert.Equal(t, test.touched, touched(second))

			third, err := w.release()
			require.NoError(t, err)
			assert.Empty(t, touched(third))
		})
	}
}

func TestARecipeGetsOnlyTheOutputsThatItNames(t *testing.T) {
	stock := newSmallRelease(t)
	catalog, err := anchor.ReadCatalog(observerpatch.Data())
	require.NoError(t, err)

	tests := []struct {
		name     string
		old, new string
		want     string
	}{
		{name: "no tarball", old: "tarball:", new: "#", want: "archive image jars lock vex"},
		{name: "no image", old: "image:", new: "#", want: "jars lock tarball vex"},
		{name: "no archive", old: ", out: image.tar", want: "image jars lock tarball vex"},
		{name: "no fixed CVE", old: ", fixes: [CVE-2000-0001]", want: "archive image jars lock tarball"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			w := newWorkspace(t, stock, catalog)
			w.replace(DefaultFile, test.old, test.new)

			first, err := w.release()
			require.NoError(t, err)
			second, err := w.release()
			require.NoError(t, err)

			assert.Equal(t, test.want, touched(first))
			assert.Empty(t, second.BuiltImages)
			if file := first.VEX.Location; file != "" {
				purltest.RequireCanonical(t, []byte(w.read(file)))
			}
		})
	}
}

func TestARecipeHasLabelsAndASupplier(t *testing.T) {
	catalog, err := anchor.ReadCatalog(observerpatch.Data())
	require.NoError(t, err)
	w := newWorkspace(t, newSmallRelease(t), catalog)
	w.replace(DefaultFile, "image: {", "supplier: Example\nimage: {labels: {example.tested: true, example.build: 1.10}, ")
	w.cacheJars()

	_, err = w.release()
	require.NoError(t, err)

	pushed, err := crane.Pull(w.push, crane.WithPlatform(&v1.Platform{OS: "linux", Architecture: "arm64"}))
	require.NoError(t, err)
	config, err := pushed.ConfigFile()
	require.NoError(t, err)
	require.Subset(t, config.Config.Labels, map[string]string{"example.tested": "true", "example.build": "1.10"})
	require.Equal(t, "Example", (&releaseRun{Project: w.project()}).startBuild().Supplier)
}

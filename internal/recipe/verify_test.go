package recipe

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"debug/elf"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	layerfile "github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"github.com/stretchr/testify/require"

	observerpatch "observer-patch"
	"observer-patch/internal/deploy/image"
	"observer-patch/internal/deploy/libs"
	"observer-patch/internal/errkind"
	"observer-patch/internal/pipeline"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/internal/upstream"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework/hosttest"
)

const (
	clientsPath = "k/libs/" + hosttest.Clients
	slf4jPath   = "k/libs/slf4j-api-1.7.36.jar"
	clientClass = "org/apache/kafka/clients/KafkaClient.class"
)

// smallKafka is a minimal Kafka home in the directory k, with a matching lock and bundle.
type smallKafka struct {
	t        *testing.T
	packager Packager
	bundle   *bundle.Bundle
	files    fstest.MapFS
	env      []string
}

func newSmallRelease(t *testing.T) smallKafka {
	dir := t.TempDir()
	require.NoError(t, hosttest.MakeBundle(dir, "1", "full", true))
	b, err := bundle.Open(dir)
	require.NoError(t, err)

	files := fstest.MapFS{"k/bin/kafka-server-start.sh": {}, slf4jPath: jarWith(t, nil, "README", "genuine")}
	for name, contents := range hosttest.StockJars() {
		files["k/libs/"+name] = jarWith(t, contents, "META-INF/", "")
	}

	client, err := upstream.New(observerpatch.Data(), upstream.Options{Offline: true})
	require.NoError(t, err)
	stock, err := hosttest.Stock(t.TempDir())
	require.NoError(t, err)

	var required []versions.Coordinates
	for c := range client.Lock.Digests {
		if file := files["k/libs/"+c.File()]; file != nil {
			sum := fmt.Sprintf("%x", sha256.Sum256(file.Data))
			client.Lock.Digests[c] = versions.Digest{SHA256: sum, Classes: stock[c.File()].Classes}
			required = append(required, c)
		}
	}
	client.Lock.Releases["4.1.0"].Uses["classpath/2.13"] = required
	return smallKafka{t: t, packager: Packager{Upstream: client}, bundle: b, files: files}
}

func jarWith(t *testing.T, contents hosttest.Contents, entry, text string) *fstest.MapFile {
	all := hosttest.Contents{}
	maps.Copy(all, contents)
	all[entry] = text

	file := filepath.Join(t.TempDir(), "a.jar")
	require.NoError(t, hosttest.WriteJar(file, all, time.Unix(1600000000, 0)))
	data, err := os.ReadFile(file)
	require.NoError(t, err)
	return &fstest.MapFile{Data: data}
}

// with returns a copy of r with the given files added or replaced. A nil file is removed.
func (r smallKafka) with(t *testing.T, files fstest.MapFS, env ...string) smallKafka {
	r.t = t
	r.env = append(env, r.env...)
	r.files = maps.Clone(r.files)
	maps.Copy(r.files, files)
	maps.DeleteFunc(r.files, func(_ string, f *fstest.MapFile) bool { return f == nil })
	return r
}

func (r smallKafka) patched() smallKafka {
	return r.with(r.t, fstest.MapFS{
		"k/libs/" + hosttest.Core:     {Data: r.bundle.Files[hosttest.Core]},
		"k/libs/" + hosttest.Metadata: {Data: r.bundle.Files[hosttest.Metadata]},
	})
}

func (r smallKafka) tarball() string {
	var out bytes.Buffer
	z := gzip.NewWriter(&out)
	w := tar.NewWriter(z)
	file := filepath.Join(r.t.TempDir(), "k.tgz")
	require.NoError(r.t, errors.Join(w.AddFS(r.files), w.Close(), z.Close()))
	require.NoError(r.t, os.WriteFile(file, out.Bytes(), 0o644))
	return file
}

func (r smallKafka) image() v1.Image {
	layer, err := layerfile.LayerFromFile(r.tarball())
	require.NoError(r.t, err)
	config := &v1.ConfigFile{OS: "linux", Architecture: "arm64", Config: v1.Config{Env: r.env}}
	img, err := mutate.ConfigFile(empty.Image, config)
	require.NoError(r.t, err)
	img, err = mutate.AppendLayers(img, layer)
	require.NoError(r.t, err)
	return img
}

func (r smallKafka) layout() layout.Path {
	dir, err := layout.Write(r.t.TempDir(), empty.Index)
	require.NoError(r.t, err)
	require.NoError(r.t, dir.AppendImage(r.image()))
	return dir
}

// verify runs [Verify] on an image as if the bundle had just been built again.
func (r smallKafka) verify(dir layout.Path) (Verified, error) {
	options, err := r.packager.options(r.t.Context(), r.bundle, Libraries{})
	require.NoError(r.t, err)
	v := verification{temp: r.t.TempDir(), rebuilt: r.bundle, options: options}
	err = v.checkImages(r.t.Context(), string(dir), image.Registry{})
	return v.Verified, err
}

// Each case is a way to make a broker load altered code. A "shadow" is an added jar that contains a copy of a Kafka
// class.
func TestAlteredCodeIsNeitherPackagedNorVerified(t *testing.T) {
	const (
		manifest = "META-INF/MANIFEST.MF"
		plugin   = "k/libs/a.jar"
	)
	stock := newSmallRelease(t)
	clients := hosttest.StockJars()[hosttest.Clients]
	altered := jarWith(t, clients, clientClass, "altered")
	native := hosttest.LinkedSharedObject(elf.EM_AARCH64, "libc.so.6")
	link := func(to string) *fstest.MapFile { return &fstest.MapFile{Data: []byte(to), Mode: fs.ModeSymlink} }

	slashed := jarWith(t, nil, clientClass+"_", "altered")
	slashed.Data = bytes.ReplaceAll(slashed.Data, []byte(".class_"), []byte(".class/"))

	tests := map[string]struct {
		// culprit is what the error must mention: the path at which file is added, or an environment variable.
		culprit string
		file    *fstest.MapFile
		// more holds further files to add or, if nil, to remove.
		more fstest.MapFS
		// onlyImage is set if the case does not apply to tarballs.
		onlyImage bool
	}{
		"another class":         {culprit: clientsPath, file: altered},
		"a versioned class":     {culprit: clientsPath, file: jarWith(t, clients, "META-INF/versions/17/A.class", "")},
		"a foreign service":     {culprit: clientsPath, file: jarWith(t, clients, "META-INF/services/a.B", "#\r c.D")},
		"native code":           {culprit: clientsPath, file: jarWith(t, clients, "aarch64/a.so", native)},
		"Log4j's settings":      {culprit: clientsPath, file: jarWith(t, clients, "log4j2.component.properties", "")},
		"a renamed jar":         {culprit: clientsPath, more: fstest.MapFS{clientsPath: nil, plugin: altered}},
		"another library":       {culprit: slf4jPath, file: jarWith(t, nil, "README", "altered")},
		"a directory for a jar": {culprit: "k/libs/connect-api-4.1.0.jar", file: link("../bin")},
		"a shadow":              {culprit: plugin, file: altered},
		"a versioned shadow":    {culprit: plugin, file: jarWith(t, nil, "META-INF/versions/9/"+clientClass, "")},
		"a shadow with a slash": {culprit: plugin, file: slashed},
		"Class-Path":            {culprit: plugin, file: jarWith(t, nil, manifest, "A: b\rclass-path: a.jar\n  ../b.jar\n")},
		"a jar index":           {culprit: plugin, file: jarWith(t, nil, "META-INF/INDEX.LIST", "\n../b.jar\nkafka\n")},
		"a colon":               {culprit: "k/libs/a:b.txt", file: &fstest.MapFile{}},
		"build output":          {culprit: "k/clients/build/libs/kafka-clients.jar", file: altered},
		"dependant-libs":        {culprit: "k/core/build/dependant-libs-2.13.16/a.jar", file: altered},
		"a link through /proc":  {culprit: plugin, file: link("/proc/self/root/b.jar"), onlyImage: true},
		"CLASSPATH":             {culprit: "CLASSPATH=b.jar", onlyImage: true},
		"a quoted class path":   {culprit: "JAVA_TOOL_OPTIONS=-Xboot'classpath'/a:b.jar", onlyImage: true},
		"Class-Path after a link": {
			culprit: plugin,
			file:    link("../x/a.jar"),
			more:    fstest.MapFS{"k/x/a.jar": jarWith(t, nil, manifest, "Class-Path: b.jar\n"), "k/x/b.jar": altered},
		},
		"a package through /proc": {
			culprit:   "k/libs/classes/org",
			file:      link("/proc/self/root/x"),
			onlyImage: true,
		},
		"build output through /dev": {
			culprit:   "k/clients",
			file:      link("/dev/fd/../root/x"),
			onlyImage: true,
		},
		"a second home": {
			culprit: "k/x/libs",
			more:    fstest.MapFS{"k/x/bin/kafka-run-class.sh": {}, "k/x/libs/b.jar": altered},
		},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			r := stock.with(t, test.more)
			if test.file != nil {
				r.files[test.culprit] = test.file
			} else if test.onlyImage {
				r.env = []string{test.culprit}
			}

			out := t.TempDir()
			requireRejected := func(_ any, err error) {
				t.Helper()
				require.ErrorContains(t, err, filepath.Base(test.culprit))
				require.Equal(t, errkind.Integrity, errkind.Of(err), err)
				require.NotRegexp(t, `/home\d+`, err.Error(), "the error must not mention a temporary directory")
				require.NoFileExists(t, out+"/result")
			}

			requireRejected(r.verify(r.patched().layout()))
			want := Image{Base: string(r.layout()), Out: out + "/result"}
			requireRejected(r.packager.Image(t.Context(), r.bundle, want, Libraries{}))
			if !test.onlyImage {
				requireRejected(r.packager.Tarball(t.Context(), r.bundle, Tarball{Base: r.tarball(), Out: want.Out}, Libraries{}))
			}
		})
	}
}

func TestVerifyListsWhatItCannotCheck(t *testing.T) {
	manifest := "Class-Path: a.j\r\n ar lib/missing.jar\r\n"
	r := newSmallRelease(t).with(t, fstest.MapFS{
		clientsPath:                  jarWith(t, hosttest.StockJars()[hosttest.Clients], "META-INF/MANIFEST.MF", manifest),
		"k/libs/a.jar":               jarWith(t, nil, "kafka/Plugin.class", ""),
		"k/logs/server.log":          {Data: []byte("/dev/stdout"), Mode: fs.ModeSymlink},
		"k/other.jsa":                {},
		"jdk/lib/server/classes.jsa": {},
		"usr/bin/java":               {},
		"usr/release":                {Data: []byte(`JAVA_VERSION="17"`)},
		"app/" + hosttest.Core:       {},
	}, "KAFKA_OPTS=-javaagent:/jmx.jar", "KAFKA_HEAP_OPTS=-Xmx1g", "CLASSPATH=/k/libs/*")

	want := Image{Base: string(r.layout()), Out: filepath.Join(t.TempDir(), "out.tar")}
	built, err := r.packager.Image(t.Context(), r.bundle, want, Libraries{})
	require.NoError(t, err)
	require.Len(t, built.Images[0].Warnings, 2)

	found, err := r.verify(layout.Path(want.Out))
	require.NoError(t, err)
	require.Equal(t, libs.Coverage{
		Unverified: []string{"a.jar"},
		Rebuilt:    []string{hosttest.Clients},
		Variables:  []string{"KAFKA_OPTS"},
		Archives:   []string{"/k/other.jsa"},
		Copies:     []string{"/app/" + hosttest.Core},
	}, found.Coverage)
}

func TestVerifyRefusesHiddenImages(t *testing.T) {
	stock := newSmallRelease(t)
	hidden := stock.image()
	digest, err := hidden.Digest()
	require.NoError(t, err)

	const example = "application/example"
	for name, entry := range map[string]v1.Descriptor{
		"an artifact with a platform":    {ArtifactType: example, Platform: &v1.Platform{OS: "linux", Architecture: "arm64"}},
		"an artifact without a platform": {ArtifactType: example, MediaType: types.DockerManifestSchema2},
		"an old format":                  {MediaType: types.DockerManifestSchema1},
	} {
		dir := stock.patched().layout()
		entry.Digest = digest
		require.NoError(t, errors.Join(dir.WriteImage(hidden), dir.AppendDescriptor(entry)))
		_, err := stock.verify(dir)
		require.ErrorContains(t, err, digest.Hex, name)
		require.Equal(t, errkind.Integrity, errkind.Of(err), name)
	}

	dir := stock.patched().layout()
	require.NoError(t, dir.WriteFile("manifest.json", []byte(`[{"Config": "other.json"}]`), 0o644))
	_, err = stock.verify(dir)
	require.ErrorContains(t, err, "other.json")

	require.NoError(t, dir.WriteFile("index.json", []byte(`{"manifests": [{}], "layers": [{}]}`), 0o644))
	_, err = stock.verify(dir)
	require.Equal(t, errkind.Refused, errkind.Of(err), err)
}

// falseDiffID is a layer that reports the diff ID of a different layer.
type falseDiffID struct {
	v1.Layer
	other v1.Layer
}

func (l falseDiffID) DiffID() (v1.Hash, error) { return l.other.DiffID() }

func TestVerifyRefusesAFalseDiffID(t *testing.T) {
	r := newSmallRelease(t)
	stock, err := r.image().Layers()
	require.NoError(t, err)
	patched, err := r.patched().image().Layers()
	require.NoError(t, err)
	img, err := mutate.AppendLayers(empty.Image, falseDiffID{Layer: patched[0], other: stock[0]})
	require.NoError(t, err)

	_, err = image.Extract(t.Context(), img, t.TempDir())
	require.Equal(t, errkind.Integrity, errkind.Of(err), err)
}

// The Kafka version in a jar is untrusted. If versions.lock does not list that version, Verify must refuse instead of
// downloading and trusting it.
func TestVerifyDoesNotPinTheReleaseThatJarsClaim(t *testing.T) {
	t.Setenv("OBSERVER_PATCH_CACHE", t.TempDir())
	claim := jarWith(t, nil, bundle.PropertiesEntry, "release=4.1.99\nmode=kraft\nscala=2.13\nprofile=full\n")
	r := newSmallRelease(t).with(t, fstest.MapFS{"k/libs/a.jar": claim})

	_, err := Verify(t.Context(), &pipeline.Pipeline{Upstream: r.packager.Upstream}, r.tarball(), image.Registry{})
	require.Equal(t, errkind.Refused, errkind.Of(err), err)
}

func TestVerifyDoesNotPinTheReleaseThatABundleClaims(t *testing.T) {
	t.Setenv("OBSERVER_PATCH_CACHE", t.TempDir())
	r := newSmallRelease(t)
	r.bundle.Statement.Predicate.BuildDefinition.External.Release = "4.1.99"

	p := pipeline.Pipeline{Upstream: r.packager.Upstream}
	_, err := p.Reproduce(t.Context(), r.bundle)
	require.Equal(t, errkind.Refused, errkind.Of(err), err)
}

// Different JDKs can produce different jars, so a mismatch shows tampering only if the original JDK was recorded.
func TestMismatchIsTamperingOnlyIfJDKIsKnown(t *testing.T) {
	v := verification{rebuilt: &bundle.Bundle{}}
	mismatch := errkind.Integrity.Errorf("other jars")
	require.Equal(t, errkind.Other, errkind.Of(v.explainMismatch(mismatch)))

	v.pipeline.JDK.Recorded = "21"
	require.Equal(t, errkind.Integrity, errkind.Of(v.explainMismatch(mismatch)))
}

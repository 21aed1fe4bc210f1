package image_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/deploy/image"
	"observer-patch/internal/deploy/libs"
	"observer-patch/test/framework/hosttest"
)

// attached returns the files that are attached to the only image of r, by name.
func attached(t *testing.T, r *image.Result) map[string]string {
	t.Helper()
	dir := writeAndExtract(t, r)
	index, err := r.Index.IndexManifest()
	require.NoError(t, err)
	files := map[string]string{}
	for _, d := range index.Manifests[1:] {
		artifact, err := r.Index.Image(d.Digest)
		require.NoError(t, err)
		manifest, err := artifact.Manifest()
		require.NoError(t, err)
		for _, layer := range manifest.Layers {
			text, err := os.ReadFile(filepath.Join(dir, "blobs/sha256", layer.Digest.Hex))
			require.NoError(t, err)
			files[layer.Annotations["org.opencontainers.image.title"]] = string(text)
		}
	}
	return files
}

func TestBuildReplacesLibrary(t *testing.T) {
	library := filepath.Join(t.TempDir(), "codec-2.jar")
	require.NoError(t, os.WriteFile(library, repackJar(t, hosttest.Library("new:codec:2", "codec/Codec")), 0o600))
	base := baseWith(t, append(stockFiles(t, "opt/libs"),
		file{name: "opt/bin/kafka-server-start.sh"},
		file{name: "opt/plugins/plugin-3.jar", content: repackJar(t, hosttest.Library("x:plugin:3", "Plugin"))},
		file{name: "opt/libs/codec-1.jar", content: repackJar(t, hosttest.Library("old:codec:1", "codec/Codec")), uid: 7}))
	spec := image.Spec{Bundle: newBundle(t), Base: base, Platforms: both[1:], Temp: t.TempDir()}
	spec.Libraries = []libs.Library{{File: library}}
	r, err := image.Build(t.Context(), spec)
	require.NoError(t, err)

	files := flatten(t, images(t, r.Index)[0])
	assert.NotContains(t, files, "opt/libs/codec-1.jar")
	require.Contains(t, files, "opt/libs/codec-2.jar")
	assert.Equal(t, 7, files["opt/libs/codec-2.jar"].Uid)
	documents := attached(t, r)
	for _, name := range []string{"NOTICE", "sbom.cdx.json", "image.provenance.intoto.json"} {
		assert.Contains(t, documents[name], "pkg:maven/new/codec@2", name)
	}
	assert.NotContains(t, documents["sbom.cdx.json"], "pkg:maven/old/codec")
	assert.Contains(t, documents["sbom.cdx.json"], "pkg:maven/x/plugin@3", "a jar that the bundle does not know")
}

func TestBuildChecksNativeCodeForARM64(t *testing.T) {
	fips := file{name: "libs/fips.jar", content: repackJar(t, hosttest.Contents{"linux/aarch64/a.so": "MZ"})}
	build := func(platform string, exceptions ...string) error {
		spec := image.Spec{Bundle: newBundle(t), Platforms: []string{platform}, Temp: t.TempDir()}
		spec.Base = baseWith(t, append(stockFiles(t, "libs"), fips))
		spec.ARM64Exceptions = exceptions
		_, err := image.Build(t.Context(), spec)
		return err
	}
	assert.ErrorContains(t, build("linux/arm64"), "/libs/fips.jar fails the arm64 check")
	assert.NoError(t, build("linux/arm64", "fips.jar"))
	assert.NoError(t, build("linux/amd64"))
}

func TestBuildExplainsUnpatchableBases(t *testing.T) {
	for name, want := range map[string]string{
		"usr/share/java/kafka/kafka_2.13-8.1.0-ccs.jar": "Confluent's own build",
		"opt/kafka/kafka.Kafka":                         "/opt/kafka/kafka.Kafka, a GraalVM native image",
	} {
		_, err := makeImage(t, baseWith(t, []file{{name: name}}), newBundle(t))
		assert.ErrorContains(t, err, want)
	}
}

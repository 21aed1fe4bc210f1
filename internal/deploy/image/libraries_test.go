package image_test

import (
	"debug/elf"
	"encoding/json"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	cdx "github.com/CycloneDX/cyclonedx-go"
	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/deploy/image"
	"observer-patch/internal/deploy/libs"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/test/framework/hosttest"
	"observer-patch/test/framework/purltest"
	"observer-patch/test/framework/tier"
)

// stockFiles(t, dir) returns the files of a base image with unpatched Kafka jars in dir, and baseOf(t, dir) builds that
// image for amd64 and arm64; see image_test.go. A .so file that contains "MZ", the signature of a Windows binary, fails
// the arm64 check.

// attached returns the documents that are attached to the first image of r, keyed by file name.
func attached(t *testing.T, r *image.Result) map[string]string {
	t.Helper()
	index, err := r.Index.IndexManifest()
	require.NoError(t, err)
	require.Equal(t, r.Images[0].Documents, index.Manifests[0].Annotations["observer-patch.documents"])
	artifact, found := lo.Find(pushedAttachments(t, r), func(attachment v1.Image) bool {
		return lo.Must(attachment.Digest()).String() == r.Images[0].Documents
	})
	require.True(t, found)

	files := map[string]string{}
	for _, d := range lo.Must(artifact.Manifest()).Layers {
		content, err := lo.Must(artifact.LayerByDigest(d.Digest)).Compressed()
		require.NoError(t, err)
		text, err := io.ReadAll(content)
		require.NoError(t, errors.Join(err, content.Close()))
		files[d.Annotations["org.opencontainers.image.title"]] = string(text)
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
	spec := image.Spec{Bundle: newBundle(t), Base: base, Platforms: bothPlatforms[1:], Temp: t.TempDir()}
	spec.Libraries = []libs.Library{{File: library}}
	spec.Bundle.Files[bundle.SignatureFile] = []byte("signature")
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
	purltest.RequireCanonical(t, []byte(documents["sbom.cdx.json"]))
	purltest.RequireCanonical(t, []byte(documents["image.provenance.intoto.json"]))
	assert.NotContains(t, documents["sbom.cdx.json"], "pkg:maven/old/codec")
	assert.Contains(t, documents["sbom.cdx.json"], "pkg:maven/x/plugin@3", "a jar that the bundle does not know")

	out := filepath.Join(t.TempDir(), "kafka.tar")
	require.NoError(t, r.Write(t.Context(), out, "localhost/kafka:x"))
	written, err := bundle.ReadVerified(image.DocumentsDir(out, bothPlatforms[1]))
	require.NoError(t, err, "the documents match their SHA256SUMS")
	assert.Equal(t, documents, lo.MapValues(written, func(text []byte, _ string) string { return string(text) }))
	assert.Equal(t, spec.Bundle.Files[bundle.SumsFile], written["bundle.SHA256SUMS"])
	assert.Equal(t, "signature", documents["bundle.SHA256SUMS.sig"])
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

// The old library has native code for Linux on arm64 and amd64. natives is the native code in its replacement.
func TestReplacementKeepsNativeCode(t *testing.T) {
	arm := hosttest.Contents{"linux/aarch64/a.so": hosttest.SharedObject(elf.EM_AARCH64)}
	x86 := hosttest.Contents{"linux/amd64/a.so": hosttest.SharedObject(elf.EM_X86_64)}
	mac := hosttest.Contents{"darwin/aarch64/a.dylib": "\xcf\xfa\xed\xfe"}
	tests := []struct {
		name       string
		natives    hosttest.Contents
		platform   string
		exceptions []string
		wantErr    string
	}{
		{
			name:     "macOS code is refused for an arm64 image",
			natives:  mac,
			platform: "linux/arm64",
			wantErr:  "no library for Linux on aarch64",
		},
		{name: "arm64 code is accepted for an arm64 image", natives: arm, platform: "linux/arm64"},
		{
			name:     "arm64 code is refused for an amd64 image",
			natives:  arm,
			platform: "linux/amd64",
			wantErr:  "no library for Linux on x86-64",
		},
		{name: "a jar without native code is accepted for an amd64 image", platform: "linux/amd64"},
		{
			name:     "a jar without native code is refused for an arm64 image",
			platform: "linux/arm64",
			wantErr:  "codec-2.jar fails the arm64 check",
		},
		{
			name:       "an arm64 exception allows a jar without native code",
			platform:   "linux/arm64",
			exceptions: []string{"codec-*"},
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			old := repackJar(t, lo.Assign(hosttest.Library("g:codec:1", "codec/Codec"), arm, x86))
			now := repackJar(t, lo.Assign(hosttest.Library("g:codec:2", "codec/Codec"), test.natives))
			library := filepath.Join(t.TempDir(), "codec-2.jar")
			require.NoError(t, os.WriteFile(library, now, 0o600))
			spec := image.Spec{Bundle: newBundle(t), Platforms: []string{test.platform}, Temp: t.TempDir()}
			spec.Base = baseWith(t, append(stockFiles(t, "libs"), file{name: "libs/codec-1.jar", content: old}))
			spec.Libraries = []libs.Library{{File: library}}
			spec.ARM64Exceptions = test.exceptions
			_, err := image.Build(t.Context(), spec)
			if test.wantErr == "" {
				assert.NoError(t, err)
			} else {
				assert.ErrorContains(t, err, test.wantErr)
			}
		})
	}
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

func TestBuildDescribesEveryJar(t *testing.T) {
	tier.Shard(t, "images")
	arm := hosttest.Contents{"linux/aarch64/a.so": hosttest.SharedObject(elf.EM_AARCH64)}
	codec := func(version string) []byte {
		manifest := hosttest.Contents{"META-INF/MANIFEST.MF": "Manifest-Version: 1.0\n"}
		return repackJar(t, lo.Assign(arm, manifest, hosttest.Library("g:codec:"+version, "codec/Codec")))
	}
	library := filepath.Join(t.TempDir(), "codec-3.jar")
	require.NoError(t, os.WriteFile(library, codec("3"), 0o600))
	outdated := []file{
		{name: "opt/cruise-control/libs/codec-2.jar", content: codec("2")},
		{name: "opt/exporter/codec-1.jar", content: codec("1")},
		{name: "opt/exporter/fat.jar", content: repackJar(t, hosttest.Library("x:fat:1", "codec/Codec"))},
		{name: "opt/kafka/plugins/codec-0.jar", link: "/store/blob"},
	}
	others := []file{
		{name: "opt/newer/codec-4.jar", content: codec("4")},
		{name: "opt/tool/not-for-arm64.jar", content: repackJar(t, hosttest.Contents{"linux/aarch64/a.so": "MZ"})},
		{name: "opt/tool/core.jar", link: "../kafka/libs/" + hosttest.Core},
	}
	base := baseWith(t, slices.Concat(stockFiles(t, "opt/kafka/libs"), outdated, others, []file{
		{name: "opt/kafka/bin/kafka-server-start.sh"},
		{name: "opt/kafka/libs/codec-2.jar", content: codec("2")},
		{name: "opt/tool/dangling.jar", link: "nowhere"},
		{name: "store/blob", content: codec("0")},
	}))
	spec := image.Spec{Bundle: newBundle(t), Base: base, Platforms: []string{"linux/arm64"}, Temp: t.TempDir()}
	spec.Libraries = []libs.Library{{File: library}}
	r, err := image.Build(t.Context(), spec)
	require.NoError(t, err)

	documents := attached(t, r)
	var bom cdx.BOM
	require.NoError(t, json.Unmarshal([]byte(documents["sbom.cdx.json"]), &bom))
	listed := lo.KeyBy(*bom.Components, func(c cdx.Component) string { return c.BOMRef })
	for _, f := range slices.Concat(outdated, others) {
		require.Contains(t, listed, "/"+f.name)
	}
	assert.NotContains(t, listed, "/opt/tool/dangling.jar")
	assert.Equal(t, listed["/opt/kafka/libs/"+hosttest.Core].Hashes, listed["/opt/tool/core.jar"].Hashes)

	t.Run("syft finds no other jar", func(t *testing.T) {
		syft := tier.Program(t, "../../../bin/tools/syft")
		archive := filepath.Join(t.TempDir(), "image.tar")
		hashable := &struct{ v1.Image }{Image: images(t, r.Index)[0]}
		require.NoError(t, tarball.WriteToFile(archive, name.MustParseReference("kafka:1"), hashable))
		// The other catalogers would also report the JVM, which is not a jar.
		scan := exec.Command(syft, "scan", "docker-archive:"+archive, "-o", "syft-json",
			"--override-default-catalogers", "java-archive-cataloger")
		scan.Env = append(os.Environ(), "SYFT_CHECK_FOR_APP_UPDATE=false")
		text, err := scan.Output()
		require.NoError(t, err)
		var found struct {
			Artifacts []struct{ Locations []struct{ AccessPath string } }
		}
		require.NoError(t, json.Unmarshal(text, &found))
		require.NotEmpty(t, found.Artifacts)
		for _, artifact := range found.Artifacts {
			assert.Contains(t, lo.Keys(listed), artifact.Locations[0].AccessPath)
		}
	})

	warnings := strings.Join(r.Images[0].Warnings, "\n")
	for _, f := range outdated {
		assert.Contains(t, warnings, f.name)
	}
	assert.NotContains(t, warnings, "opt/newer")

	assert.Contains(t, documents["natives.json"], "/opt/kafka/libs/codec-3.jar")
	assert.NotContains(t, documents["natives.json"], "/opt/kafka/libs/codec-2.jar")
}

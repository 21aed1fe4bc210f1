package archive_test

import (
	"debug/elf"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	cdx "github.com/CycloneDX/cyclonedx-go"
	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/deploy/archive"
	"observer-patch/internal/deploy/libs"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/test/framework/hosttest"
	"observer-patch/test/framework/purltest"
)

// The Kafka home is the directory k. hosttest.Library(coordinates, class, methods...) returns a jar with one class. A
// method "name" is declared by that class, and "pkg/Class.name" is a reference to a method of another class. A .so file
// that contains "MZ", the signature of a Windows binary, fails the arm64 check.

// specWithLibraries returns a spec whose base contains codec-1.jar, and app-1.jar, which depends on it. replacements is
// keyed by file name.
func specWithLibraries(t *testing.T, replacements map[string]hosttest.Contents, extra ...entry) archive.Spec {
	t.Helper()
	extra = append(extra,
		jarFile(t, "k/libs/codec-1.jar", hosttest.Library("old:codec:1", "codec/Codec", "used", "unused")),
		jarFile(t, "k/libs/app-1.jar", hosttest.Library("old:app:1", "app/App", "codec/Codec.used")))
	s := newSpec(t, compress(t, stockTar(t, extra...)))
	for name, contents := range replacements {
		file := filepath.Join(t.TempDir(), name)
		require.NoError(t, os.WriteFile(file, []byte(jarFile(t, name, contents).content), 0o600))
		s.Libraries = append(s.Libraries, libs.Library{File: file})
	}
	return s
}

func TestBuildReplacesLibraries(t *testing.T) {
	codec := hosttest.Library("new:codec:2", "codec/Codec", "used", "added")
	tests := []struct {
		name         string
		replacements map[string]hosttest.Contents
		want         []string
	}{
		{
			name:         "a replacement from another Maven group",
			replacements: map[string]hosttest.Contents{"codec-2.jar": codec},
			want:         []string{"app-1.jar", "codec-2.jar"},
		},
		{
			name:         "a replacement with the same file name",
			replacements: map[string]hosttest.Contents{"codec-1.jar": codec},
			want:         []string{"app-1.jar", "codec-1.jar"},
		},
		{
			name:         "a fork with another artifact id",
			replacements: map[string]hosttest.Contents{"fork-2.jar": hosttest.Library("new:fork:2", "codec/Codec", "used")},
			want:         []string{"app-1.jar", "fork-2.jar"},
		},
		{
			name: "two replacements that depend on each other",
			replacements: map[string]hosttest.Contents{
				"codec-2.jar": hosttest.Library("new:codec:2", "codec/Codec", "added"),
				"app-2.jar":   hosttest.Library("new:app:2", "app/App", "codec/Codec.added"),
			},
			want: []string{"app-2.jar", "codec-2.jar"},
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			s := specWithLibraries(t, test.replacements)
			r, err := archive.Build(t.Context(), s)
			require.NoError(t, err)
			home := t.TempDir()
			out, err := exec.Command("tar", "-xzf", s.Out, "-C", home, "--strip-components=1").CombinedOutput()
			require.NoError(t, err, "%s", out)
			files, err := os.ReadDir(filepath.Join(home, "libs"))
			require.NoError(t, err)
			assert.Equal(t, test.want, lo.FilterMap(files, func(f os.DirEntry, _ int) (string, bool) {
				return f.Name(), !strings.HasPrefix(f.Name(), "kafka")
			}))
			require.Len(t, r.Replacements, len(test.replacements))
			for _, name := range []string{
				"NOTICE", "observer-patch/NOTICE", "observer-patch/sbom.cdx.json",
				"observer-patch/tarball.provenance.intoto.json",
			} {
				text, err := os.ReadFile(filepath.Join(home, name))
				require.NoError(t, err)
				assert.Contains(t, string(text), "pkg:maven/new/", name)
				if filepath.Ext(name) == ".json" {
					purltest.RequireCanonical(t, text)
				}
				assert.Contains(t, string(text), r.Replacements[0].New.Digest["sha256"], name)
			}
		})
	}
}

func TestBuildRefusesLibrariesOfOneName(t *testing.T) {
	s := specWithLibraries(t, map[string]hosttest.Contents{"fix.jar": hosttest.Library("new:app:2", "app/App")})
	other := specWithLibraries(t, map[string]hosttest.Contents{"fix.jar": hosttest.Library("new:codec:2", "codec/Codec")})
	s.Libraries = append(s.Libraries, other.Libraries...)
	_, err := archive.Build(t.Context(), s)
	assert.ErrorContains(t, err, "two libraries are named fix.jar")
	assert.NoFileExists(t, s.Out)
}

func TestARM64ExceptionCoversOneJar(t *testing.T) {
	broken := hosttest.Contents{"linux/aarch64/a.so": "MZ"}
	s := specWithLibraries(t, nil, jarFile(t, "k/libs/fips-2.jar", broken), jarFile(t, "k/libs/other.jar", broken))
	s.ARM64Exceptions = []string{"fips-*"}
	_, err := archive.Build(t.Context(), s)
	require.ErrorContains(t, err, "other.jar fails")
	require.NotContains(t, err.Error(), "fips")

	s.ARM64Exceptions = append(s.ARM64Exceptions, "other.jar")
	r, err := archive.Build(t.Context(), s)
	require.NoError(t, err)
	assert.Equal(t, []string{"k/libs/fips-2.jar", "k/libs/other.jar"}, r.Excepted)
	assert.Contains(t, r.Unidentified, "k/libs/other.jar")
}

func TestNativesDescribeTheResult(t *testing.T) {
	arm := hosttest.Contents{"linux/aarch64/a.so": hosttest.SharedObject(elf.EM_AARCH64)}
	library := lo.Assign(arm, hosttest.Library("g:zip:2", "Zip"))
	s := specWithLibraries(t, map[string]hosttest.Contents{"zip-2.jar": library},
		jarFile(t, "k/libs/zip-1.jar", lo.Assign(arm, hosttest.Library("g:zip:1", "Zip"))))
	s.Bundle.Files[bundle.NativesFile] = []byte(`{"g:zip:1": []}`)
	_, err := archive.Build(t.Context(), s)
	require.NoError(t, err)
	text, err := exec.Command("tar", "-xzOf", s.Out, "k/observer-patch/"+bundle.NativesFile).Output()
	require.NoError(t, err)
	var natives map[string]any
	require.NoError(t, json.Unmarshal(text, &natives))
	assert.Equal(t, []string{"k/libs/zip-2.jar"}, lo.Keys(natives))
}

func sbomOf(t *testing.T, tarball string) []cdx.Component {
	text, err := exec.Command("tar", "-xzOf", tarball, "k/observer-patch/"+bundle.SBOMFile).Output()
	require.NoError(t, err)

	var bom cdx.BOM
	require.NoError(t, json.Unmarshal(text, &bom))
	return *bom.Components
}

func TestShadedCopyIsNotReplaced(t *testing.T) {
	const protobuf = "com.google.protobuf:protobuf-java:"
	spec := specWithLibraries(t,
		map[string]hosttest.Contents{"protobuf-java-3.25.5.jar": hosttest.Library(protobuf+"3.25.5", "pb/Message")},
		jarFile(t, "k/libs/protobuf-java-3.23.4.jar", hosttest.Library(protobuf+"3.23.4", "pb/Message")),
		jarFile(t, "k/tools/kafka-clients-3.8.0.jar", hosttest.Library("org.apache.kafka:kafka-clients:3.8.0", "c/Client")))

	r, err := archive.Build(t.Context(), spec)
	require.NoError(t, err)

	versions := lo.FilterMap(sbomOf(t, spec.Out), func(c cdx.Component, _ int) (string, bool) {
		return c.Version, c.Name == "protobuf-java"
	})
	assert.ElementsMatch(t, []string{"3.23.4", "3.25.5"}, lo.Uniq(versions))
	assert.Contains(t, strings.Join(r.Warnings, " "), "kafka-clients-3.8.0.jar")
}

// silent-1.2.jar contains no metadata. The SBOM must take its group from the POM of a jar that depends on it, and its
// license from the distribution's LICENSE file.
func TestTheSBOMUsesWhatTheDistributionStates(t *testing.T) {
	user := hosttest.Library("g:user:1", "User")
	user["META-INF/maven/g/user/pom.xml"] = `<project><dependencies>
		<dependency> <groupId>org.example</groupId> <artifactId>silent</artifactId> </dependency></dependencies></project>`

	license := file("k/LICENSE", "Preamble\n------------\nExample License\n\n- silent-1.2, see: licenses/example\n")

	spec := specWithLibraries(t, nil, license, jarFile(t, "k/libs/user-1.jar", user),
		jarFile(t, "k/libs/silent-1.2.jar", hosttest.Contents{"Silent.class": hosttest.Class("Silent")}))
	_, err := archive.Build(t.Context(), spec)
	require.NoError(t, err)

	silent, _ := lo.Find(sbomOf(t, spec.Out), func(c cdx.Component) bool { return c.BOMRef == "k/libs/silent-1.2.jar" })
	assert.Equal(t, "pkg:maven/org.example/silent@1.2", silent.PackageURL)
	assert.Equal(t, &cdx.Licenses{{License: &cdx.License{Name: "Example License"}}}, silent.Licenses)
}

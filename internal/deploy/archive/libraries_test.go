package archive_test

import (
	"archive/tar"
	"context"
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
	"observer-patch/internal/errkind"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/test/framework/hosttest"
)

// specWithLibraries returns a spec whose base has codec-1.jar and its user app-1.jar. replacements are by file name.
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
			name:         "from another group",
			replacements: map[string]hosttest.Contents{"codec-2.jar": codec},
			want:         []string{"app-1.jar", "codec-2.jar"},
		},
		{
			name:         "under the old name",
			replacements: map[string]hosttest.Contents{"codec-1.jar": codec},
			want:         []string{"app-1.jar", "codec-1.jar"},
		},
		{
			name:         "a fork with another artifact id",
			replacements: map[string]hosttest.Contents{"fork-2.jar": hosttest.Library("new:fork:2", "codec/Codec", "used")},
			want:         []string{"app-1.jar", "fork-2.jar"},
		},
		{
			name: "two that link only together",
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
				assert.Contains(t, string(text), r.Replacements[0].New.Digest["sha256"], name)
			}
		})
	}
}

func TestBuildRefusesLibraries(t *testing.T) {
	yaml := hosttest.Contents{"yaml/B.class": hosttest.Class("yaml/B")}
	stub := hosttest.Library("old:app:2", "app/App")
	delete(stub, "app/App.class")
	codec := hosttest.Library("new:codec:2", "codec/Codec", "used")
	tests := []struct {
		name         string
		replacements map[string]hosttest.Contents
		extra        []entry
		kind         errkind.Kind
		want         string
	}{
		{
			name:         "a method in use is gone",
			replacements: map[string]hosttest.Contents{"codec-2.jar": hosttest.Library("new:codec:2", "codec/Codec")},
			kind:         errkind.Refused,
			want:         "app-1.jar: app.App uses the missing codec.Codec.used:()V",
		},
		{
			name: "it needs a newer version of another library",
			replacements: map[string]hosttest.Contents{
				"app-2.jar": hosttest.Library("old:app:2", "app/App", "codec/Codec.added"),
			},
			kind: errkind.Refused,
			want: "app-2.jar: app.App uses the missing codec.Codec.added:()V",
		},
		{
			name:         "an unrelated library has the same name",
			replacements: map[string]hosttest.Contents{"codec-9.jar": hosttest.Library("other:codec:9", "other/Codec")},
			kind:         errkind.Refused,
			want:         "matches no jar in k/libs",
		},
		{
			name:         "it would undo the patch",
			replacements: map[string]hosttest.Contents{"core.jar": hosttest.Release()[hosttest.Core]},
			kind:         errkind.Refused,
			want:         "part of Kafka",
		},
		{
			name: "it would shadow a class of Kafka",
			replacements: map[string]hosttest.Contents{
				"codec-2.jar": lo.Assign(codec, hosttest.Contents{"kafka/Kafka.class": hosttest.Class("kafka/Kafka")}),
			},
			kind: errkind.Refused,
			want: "has the class kafka/Kafka",
		},
		{
			name: "its native code is not for arm64",
			replacements: map[string]hosttest.Contents{
				"codec-2.jar": lo.Assign(codec, hosttest.Contents{"linux/aarch64/a.so": "MZ"}),
			},
			kind: errkind.Refused,
			want: "codec-2.jar fails the arm64 check",
		},
		{
			name:         "a link would dangle",
			replacements: map[string]hosttest.Contents{"codec-2.jar": codec},
			extra:        []entry{link(tar.TypeSymlink, "k/plugins/codec.jar", "../libs/codec-1.jar")},
			kind:         errkind.Refused,
			want:         "k/plugins/codec.jar is a link",
		},
		{
			name:         "a link to a link would dangle",
			replacements: map[string]hosttest.Contents{"codec-2.jar": codec},
			extra: []entry{
				jarFile(t, "k/share/codec-0.jar", hosttest.Library("old:codec:0", "codec/Codec")),
				link(tar.TypeSymlink, "k/libs/codec-0.jar", "../share/codec-0.jar"),
				link(tar.TypeSymlink, "k/plugins/codec.jar", "../libs/codec-0.jar"),
			},
			kind: errkind.Refused,
			want: "k/plugins/codec.jar is a link",
		},
		{
			name:         "it is only shaded into a plugin",
			replacements: map[string]hosttest.Contents{"yaml-2.jar": lo.Assign(yaml, hosttest.Library("y:yaml:2", "yaml/A"))},
			extra: []entry{jarFile(t, "k/libs/plugin.jar", lo.Assign(yaml, hosttest.Library("y:yaml:1", "yaml/A"),
				hosttest.Contents{"acme/Authorizer.class": hosttest.Class("acme/Authorizer")}))},
			kind: errkind.Refused,
			want: "shaded into k/libs/plugin.jar",
		},
		{
			name:         "a stub without classes",
			replacements: map[string]hosttest.Contents{"app-2.jar": stub},
			kind:         errkind.Refused,
			want:         "matches no jar",
		},
		{
			name:         "its name is that of another jar",
			replacements: map[string]hosttest.Contents{"app-1.jar": codec},
			kind:         errkind.Refused,
			want:         "rename the library",
		},
		{
			name:         "two versions of one library",
			replacements: map[string]hosttest.Contents{"codec-2.jar": codec, "codec.jar": codec},
			kind:         errkind.Invalid,
			want:         "pass one",
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			s := specWithLibraries(t, test.replacements, test.extra...)
			_, err := archive.Build(t.Context(), s)
			require.ErrorContains(t, err, test.want)
			assert.Equal(t, test.kind, errkind.Of(err))
			assert.NoFileExists(t, s.Out)
		})
	}
}

func TestBuildRefusesLibrariesOfOneName(t *testing.T) {
	s := specWithLibraries(t, map[string]hosttest.Contents{"fix.jar": hosttest.Library("new:app:2", "app/App")})
	other := specWithLibraries(t, map[string]hosttest.Contents{"fix.jar": hosttest.Library("new:codec:2", "codec/Codec")})
	s.Libraries = append(s.Libraries, other.Libraries...)
	_, err := archive.Build(t.Context(), s)
	assert.ErrorContains(t, err, "two libraries are named fix.jar")
}

func TestBuildWarnsAboutUndeclaredCopies(t *testing.T) {
	codec := hosttest.Library("new:codec:2", "codec/Codec", "used")
	fat := jarFile(t, "k/libs/agent-1.jar", hosttest.Library("x:agent:1", "codec/Codec", "used"))
	r, err := archive.Build(t.Context(), specWithLibraries(t, map[string]hosttest.Contents{"codec-2.jar": codec}, fat))
	require.NoError(t, err)
	assert.Contains(t, strings.Join(r.Warnings, "\n"), "k/libs/agent-1.jar")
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

func TestBuildWarnsAboutVersions(t *testing.T) {
	const binder = "org/slf4j/impl/StaticLoggerBinder"
	const provider = "org/slf4j/spi/SLF4JServiceProvider"
	tests := []struct {
		name     string
		old, now string
		// other is the GROUP:ARTIFACT:VERSION of a jar that stays, and class its class.
		other, class string
		want         string
	}{
		{name: "an upgrade by number, not by text", old: "1.5.6-4", now: "1.5.6-10"},
		{name: "the same version with a zero", old: "2.0.0", now: "2.0"},
		{name: "a downgrade", old: "9.4.57.v20241219", now: "9.4.9.v20180320", want: "downgrade"},
		{name: "back to a candidate", old: "2.0.0", now: "2.0.0-RC1", want: "downgrade"},
		{name: "a sibling stays", old: "1.7", now: "2.0", other: "g:io:1.7", class: "g/Io", want: "other.jar"},
		{name: "one in a subgroup stays", old: "1.7", now: "2.0", other: "g.ee:io:1.7", class: "g/Io", want: "other.jar"},
		{name: "the group has other versions", old: "1.7", now: "2.0", other: "g:io:3.1", class: "g/Io"},
		{name: "another group has that version", old: "1.7", now: "2.0", other: "gg:io:1.7", class: "g/Io"},
		{name: "a binding of another group", old: "1.7", now: "2.0", other: "x:impl:2.24", class: binder, want: "SLF4J"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			extra := []entry{jarFile(t, "k/libs/api-"+test.old+".jar", hosttest.Library("g:api:"+test.old, "g/Api"))}
			if test.other != "" {
				other := hosttest.Library(test.other, test.class)
				other["META-INF/MANIFEST.MF"] = "Implementation-Version: " + strings.Split(test.other, ":")[2] + "\n"
				extra = append(extra, jarFile(t, "k/libs/other.jar", other))
			}
			library := hosttest.Library("g:api:"+test.now, "g/Api")
			library[provider+".class"] = hosttest.Class(provider)
			replacements := map[string]hosttest.Contents{"api-" + test.now + ".jar": library}
			spec := specWithLibraries(t, replacements, extra...)
			if test.want == "downgrade" {
				_, err := archive.Build(t.Context(), spec)
				require.Equal(t, errkind.Refused, errkind.Of(err))
				require.NoFileExists(t, spec.Out)
				spec.AllowDowngrade = true
			}

			r, err := archive.Build(t.Context(), spec)
			require.NoError(t, err)
			const ofFixture = 1 // its Kafka classes are unreadable
			if test.want == "" {
				assert.Len(t, r.Warnings, ofFixture)
				return
			}
			require.Len(t, r.Warnings, ofFixture+1)
			assert.Contains(t, r.Warnings[0], test.want)
		})
	}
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

func TestFamilies(t *testing.T) {
	tests := []struct {
		name     string
		family   libs.Family
		want     []string
		obsolete bool
		kind     errkind.Kind
	}{
		{name: "all members", family: libs.Family{Group: "web", Version: "12.5"}, want: []string{"io", "servlet"}},
		{name: "only the older ones", family: libs.Family{Group: "web", Version: "12.2"}, want: []string{"io"}},
		{name: "the next major version", family: libs.Family{Group: "web", Version: "13.0"}, want: []string{"io", "servlet"}},
		{name: "the base has caught up", family: libs.Family{Group: "web", Version: "12.0"}, obsolete: true},
		{name: "a misspelled group", family: libs.Family{Group: "we", Version: "12.5"}, kind: errkind.Refused},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			spec := specWithLibraries(t, nil,
				jarFile(t, "k/libs/io-12.1.jar", hosttest.Library("web:io:12.1", "web/io")),
				jarFile(t, "k/libs/servlet-12.3.jar", hosttest.Library("web.ee:servlet:12.3", "web/servlet")),
				jarFile(t, "k/libs/spec-5.0.jar", hosttest.Library("web.toolchain:spec:5.0", "web/spec")))
			spec.Families = []libs.Family{test.family}

			var downloaded []string
			spec.Download = func(_ context.Context, wanted []bundle.Coordinates) (map[bundle.Coordinates]string, error) {
				files := map[bundle.Coordinates]string{}
				for _, c := range wanted {
					downloaded = append(downloaded, c.Artifact)
					files[c] = filepath.Join(t.TempDir(), c.File())
					library := jarFile(t, c.File(), hosttest.Library(c.String(), "web/"+c.Artifact))
					require.NoError(t, os.WriteFile(files[c], []byte(library.content), 0o600))
				}
				return files, nil
			}

			r, err := archive.Build(t.Context(), spec)
			require.Equal(t, test.kind, errkind.Of(err), err)
			assert.Equal(t, test.want, downloaded)
			if err == nil {
				assert.Len(t, r.Replacements, len(test.want))
				assert.Equal(t, test.obsolete, len(r.Obsolete) > 0)
			}
		})
	}
}

func sbomOf(t *testing.T, tarball string) []cdx.Component {
	text, err := exec.Command("tar", "-xzOf", tarball, "k/observer-patch/"+bundle.SBOMFile).Output()
	require.NoError(t, err)

	var bom cdx.BOM
	require.NoError(t, json.Unmarshal(text, &bom))
	return *bom.Components
}

func TestAShadedLibraryOutlivesItsReplacement(t *testing.T) {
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

package libs_test

import (
	"debug/elf"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/deploy/libs"
	"observer-patch/internal/errkind"
	"observer-patch/test/framework/hosttest"
)

// specWithLibraries returns a Kafka home, k, with codec-1.jar and app-1.jar, which calls Codec.used.
// hosttest.Library(coordinates, class, methods...) returns a jar with one class. A method "name" is declared by that
// class, and "pkg/Class.name" is a reference to a method of another class.

func TestPlanRefusesLibraries(t *testing.T) {
	yaml := hosttest.Contents{"yaml/B.class": hosttest.Class("yaml/B")}
	stub := hosttest.Library("old:app:2", "app/App")
	delete(stub, "app/App.class")
	codec := hosttest.Library("new:codec:2", "codec/Codec", "used")
	tests := []struct {
		name         string
		replacements jars
		extra        []entry
		kind         errkind.Kind
		want         string
	}{
		{
			name:         "a method in use is gone",
			replacements: jars{"codec-2.jar": hosttest.Library("new:codec:2", "codec/Codec")},
			kind:         errkind.Refused,
			want:         "app-1.jar: app.App uses the missing codec.Codec.used:()V",
		},
		{
			name: "the replacement needs a newer version of another library",
			replacements: jars{
				"app-2.jar": hosttest.Library("old:app:2", "app/App", "codec/Codec.added"),
			},
			kind: errkind.Refused,
			want: "app-2.jar: app.App uses the missing codec.Codec.added:()V",
		},
		{
			name:         "an unrelated library has the same name",
			replacements: jars{"codec-9.jar": hosttest.Library("other:codec:9", "other/Codec")},
			kind:         errkind.Refused,
			want:         "matches no jar in k/libs",
		},
		{
			name:         "the replacement would undo the patch",
			replacements: jars{"core.jar": hosttest.StockJars()[hosttest.Core]},
			kind:         errkind.Refused,
			want:         "part of Kafka",
		},
		{
			name: "the replacement would shadow a class of Kafka",
			replacements: jars{
				"codec-2.jar": merged(codec, hosttest.Contents{"kafka/Kafka.class": hosttest.Class("kafka/Kafka")}),
			},
			kind: errkind.Refused,
			want: "contains the class kafka/Kafka",
		},
		{
			name: "the replacement's native code is not for arm64",
			replacements: jars{
				"codec-2.jar": merged(codec, hosttest.Contents{"linux/aarch64/a.so": "MZ"}),
			},
			kind: errkind.Refused,
			want: "codec-2.jar fails the arm64 check",
		},
		{
			name:         "a link would dangle",
			replacements: jars{"codec-2.jar": codec},
			extra:        []entry{symlink("k/plugins/codec.jar", "../libs/codec-1.jar")},
			kind:         errkind.Refused,
			want:         "k/plugins/codec.jar is a link",
		},
		{
			name:         "a link to a link would dangle",
			replacements: jars{"codec-2.jar": codec},
			extra: []entry{
				jarFile(t, "k/share/codec-0.jar", hosttest.Library("old:codec:0", "codec/Codec")),
				symlink("k/libs/codec-0.jar", "../share/codec-0.jar"),
				symlink("k/plugins/codec.jar", "../libs/codec-0.jar"),
			},
			kind: errkind.Refused,
			want: "k/plugins/codec.jar is a link",
		},
		{
			name:         "the old library exists only as a shaded copy in a plugin",
			replacements: jars{"yaml-2.jar": merged(yaml, hosttest.Library("y:yaml:2", "yaml/A"))},
			extra: []entry{jarFile(t, "k/libs/plugin.jar", merged(yaml, hosttest.Library("y:yaml:1", "yaml/A"),
				hosttest.Contents{"acme/Authorizer.class": hosttest.Class("acme/Authorizer")}))},
			kind: errkind.Refused,
			want: "shaded into k/libs/plugin.jar",
		},
		{
			name:         "a stub without classes",
			replacements: jars{"app-2.jar": stub},
			kind:         errkind.Refused,
			want:         "matches no jar",
		},
		{
			name:         "the replacement has the file name of an unrelated jar",
			replacements: jars{"app-1.jar": codec},
			kind:         errkind.Refused,
			want:         "rename the library",
		},
		{
			name:         "two versions of one library",
			replacements: jars{"codec-2.jar": codec, "codec.jar": codec},
			kind:         errkind.Invalid,
			want:         "pass one",
		},
		{
			name:         "the replacement contains the classes of two jars",
			replacements: jars{"all-2.jar": merged(yaml, hosttest.Library("y:all:2", "yaml/A"))},
			extra: []entry{
				jarFile(t, "k/libs/a-1.jar", hosttest.Library("y:a:1", "yaml/A")),
				jarFile(t, "k/libs/b.jar", yaml),
			},
			kind: errkind.Refused,
			want: "one library for each",
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			s := specWithLibraries(t, test.replacements, test.extra...)
			_, err := plan(t, s)
			require.ErrorContains(t, err, test.want)
			assert.Equal(t, test.kind, errkind.Of(err))
		})
	}
}

// Adding a library is refused if the library conflicts with the existing jars in one of these ways.
func TestAnAddedLibraryChangesNothingElse(t *testing.T) {
	tests := map[string]jars{
		"a second version":             {"codec-2.jar": hosttest.Library("old:codec:2", "codec2/Codec")},
		"a class of Kafka":             {"agent-1.jar": hosttest.Library("g:agent:1", "kafka/Kafka")},
		"the name of another jar":      {"app-1.jar": hosttest.Library("g:agent:1", "agent/Agent")},
		"a method that the base lacks": {"agent-1.jar": hosttest.Library("g:agent:1", "agent/Agent", "codec/Codec.new")},
	}
	for name, library := range tests {
		t.Run(name, func(t *testing.T) {
			spec := specWithLibraries(t, library)
			spec.Libraries[0].Add = true

			_, err := plan(t, spec)
			assert.Equal(t, errkind.Refused, errkind.Of(err), err)
		})
	}
}

func TestARuleForAShadedLibraryNamesItsJar(t *testing.T) {
	const protobuf = "com.google.protobuf"
	byFamily := specWithLibraries(t, nil)
	byFamily.Families = []libs.Family{{Group: protobuf, Version: "3.25.8"}}
	byArtifact := specWithLibraries(t, jars{
		"protobuf-java-3.25.8.jar": hosttest.Library(protobuf+":protobuf-java:3.25.8", "pb/Message"),
	})

	for _, spec := range []planSpec{byFamily, byArtifact} {
		_, err := plan(t, spec)
		assert.ErrorContains(t, err, "shaded into k/libs/"+hosttest.Clients)
	}
}

func TestARuleMustNameTheJarThatItReplaces(t *testing.T) {
	spec := specWithLibraries(t, jars{"codec-2.jar": hosttest.Library("new:codec:2", "codec/Codec", "used")})
	spec.Libraries[0].Replaces = "app"

	_, err := plan(t, spec)

	assert.ErrorContains(t, err, "would replace k/libs/codec-1.jar")
}

func TestCheckLibraries(t *testing.T) {
	named := func(name string) libs.Library {
		return libs.Library{File: jarFile(t, name, hosttest.Library("g:a:1", "A")).file}
	}
	text := named("text.jar")
	require.NoError(t, os.WriteFile(text.File, []byte("404"), 0o600))
	pinned := named("b.jar")
	pinned.SHA256 = strings.Repeat("0", 64)

	tests := []struct {
		name   string
		second libs.Library
		want   errkind.Kind
	}{
		{name: "another jar", second: named("b.jar")},
		{name: "the same name", second: named("a.jar"), want: errkind.Invalid},
		{name: "a name that kafka-run-class.sh skips", second: named("b-test.jar"), want: errkind.Invalid},
		{name: "a missing file", second: libs.Library{File: "missing.jar"}, want: errkind.Invalid},
		{name: "a failed download", second: text, want: errkind.Invalid},
		{name: "another digest", second: pinned, want: errkind.Integrity},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			err := libs.CheckLibraries([]libs.Library{named("a.jar"), test.second})

			assert.Equal(t, test.want, errkind.Of(err), err)
		})
	}
}

func TestAReplacementKeepsNativeCode(t *testing.T) {
	arm := hosttest.Contents{"linux/aarch64/a.so": hosttest.SharedObject(elf.EM_AARCH64)}
	x86 := hosttest.Contents{"linux/amd64/a.so": hosttest.SharedObject(elf.EM_X86_64)}
	tests := []struct {
		name       string
		natives    hosttest.Contents
		exceptions []string
		want       errkind.Kind
	}{
		{name: "native code for arm64 and amd64 is accepted", natives: merged(arm, x86)},
		{name: "native code for arm64 only is refused", natives: arm, want: errkind.Refused},
		{name: "a jar without native code is refused", want: errkind.Refused},
		{name: "an exception allows a jar without native code", exceptions: []string{"zip-*"}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			old := jarFile(t, "k/libs/zip-1.jar", merged(hosttest.Library("g:zip:1", "Zip"), arm, x86))
			spec := specWithLibraries(t, jars{"zip-2.jar": merged(hosttest.Library("g:zip:2", "Zip"), test.natives)}, old)
			spec.ARM64Exceptions = test.exceptions

			_, err := plan(t, spec)

			assert.Equal(t, test.want, errkind.Of(err), err)
		})
	}
}

package proof

import (
	"bytes"
	"maps"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/patch"
	"observer-patch/internal/pipeline/compile"
	"observer-patch/internal/upstream/maven"
	"observer-patch/test/framework/maventest"
	"observer-patch/test/framework/tier"
)

// CompareGradle compares Gradle's classes with the directly compiled classes and the published jar. Each case replaces
// one class in Gradle's output. Different debug information is tolerated only with Scala 2.12 or an extra patch.
func TestCompareGradle(t *testing.T) {
	tier.CI(t)
	isCore := func(c maven.Coordinates) bool { return c.Artifact == "kafka_2.13" }
	core := maventest.Resolve(t.Context(), t, "4.1.0", "classpath/2.13", isCore)[0].Path
	released, err := readClasses(core)
	require.NoError(t, err)
	const patched, unpatched = "kafka/cluster/Partition.class", "kafka/server/KafkaApis.class"
	module := func(classes map[string][]byte) []compile.Module {
		return []compile.Module{{Name: "core", Patched: compile.Output{Classes: classes}}}
	}
	edit := func(entry, from, to string) []byte {
		return bytes.Replace(released[entry], []byte(from), []byte(to), 1)
	}

	tests := []struct {
		name    string
		entry   string
		class   []byte
		problem string
	}{
		{name: "identical", entry: patched, class: released[patched], problem: ""},
		{
			name:    "debug information, patched class",
			entry:   patched,
			class:   edit(patched, "\x00\x04this", "\x00\x04that"),
			problem: "differs",
		},
		{
			name:    "code, unpatched Scala class",
			entry:   unpatched,
			class:   edit(unpatched, "\x00\x07isEmpty", "\x00\x07isBlank"),
			problem: "differs",
		},
		{name: "not a class file", entry: unpatched, class: []byte("x"), problem: "differs"},
		{name: "missing Scala class", entry: unpatched, class: nil, problem: "is missing"},
		{
			name:    "additional nested class",
			entry:   "kafka/cluster/Partition$Evil.class",
			class:   []byte("x"),
			problem: "is only in",
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			built := maps.Clone(released)
			built[test.entry] = test.class
			if test.class == nil {
				delete(built, test.entry)
			}
			direct := module(map[string][]byte{patched: released[patched]})
			compared, err := CompareGradle(direct, module(built), map[string]string{"core": core})
			if test.problem == "" {
				require.NoError(t, err)
				assert.Greater(t, compared, 400)
				return
			}
			assert.ErrorContains(t, err, test.entry+" "+test.problem)

			direct[0].Patched.Toolchain.Scalac = "2.12.18"
			_, err = CompareGradle(direct, module(built), map[string]string{"core": core})
			assert.Equal(t, strings.HasPrefix(test.name, "debug information"), err == nil, "with Scala 2.12: %v", err)

			const path = "core/src/main/scala/kafka/cluster/Partition.scala"
			direct = module(direct[0].Patched.Classes)
			direct[0].Files = []patch.File{{Path: path}}
			direct[0].Extra = map[string][]string{path: {"fix.diff"}}
			_, err = CompareGradle(direct, module(built), map[string]string{"core": core})
			assert.Equal(t, strings.HasPrefix(test.name, "debug information"), err == nil, "with an extra patch: %v", err)
		})
	}
}

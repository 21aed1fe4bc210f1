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
)

func TestCompareGradle(t *testing.T) {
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

	for name, tc := range map[string]struct {
		entry   string
		class   []byte
		problem string
	}{
		"identical":                        {patched, released[patched], ""},
		"debug information, patched class": {patched, edit(patched, "\x00\x04this", "\x00\x04that"), "differs"},
		"code, unpatched Scala class":      {unpatched, edit(unpatched, "\x00\x07isEmpty", "\x00\x07isBlank"), "differs"},
		"not a class file":                 {unpatched, []byte("x"), "differs"},
		"missing Scala class":              {unpatched, nil, "is missing"},
		"additional nested class":          {"kafka/cluster/Partition$Evil.class", []byte("x"), "is only in"},
	} {
		t.Run(name, func(t *testing.T) {
			built := maps.Clone(released)
			built[tc.entry] = tc.class
			if tc.class == nil {
				delete(built, tc.entry)
			}
			direct := module(map[string][]byte{patched: released[patched]})
			compared, err := CompareGradle(direct, module(built), map[string]string{"core": core})
			if tc.problem == "" {
				require.NoError(t, err)
				assert.Greater(t, compared, 400)
				return
			}
			assert.ErrorContains(t, err, tc.entry+" "+tc.problem)

			direct[0].Patched.Toolchain.Scalac = "2.12.18"
			_, err = CompareGradle(direct, module(built), map[string]string{"core": core})
			assert.Equal(t, strings.HasPrefix(name, "debug information"), err == nil, "with Scala 2.12: %v", err)

			const path = "core/src/main/scala/kafka/cluster/Partition.scala"
			direct = module(direct[0].Patched.Classes)
			direct[0].Files = []patch.File{{Path: path}}
			direct[0].Extra = map[string][]string{path: {"fix.diff"}}
			_, err = CompareGradle(direct, module(built), map[string]string{"core": core})
			assert.Equal(t, strings.HasPrefix(name, "debug information"), err == nil, "with an extra patch: %v", err)
		})
	}
}

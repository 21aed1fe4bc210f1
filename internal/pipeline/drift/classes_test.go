package drift_test

import (
	"io/fs"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/pipeline/drift"
	"observer-patch/internal/upstream/maven"
	"observer-patch/test/framework/maventest"
)

// The sources of both releases are the oracle for which files changed.
func TestClasses(t *testing.T) {
	catalog := catalog(t)
	for _, pair := range [][2]string{{"4.3.0", "4.3.1"}, {"4.2.1", "4.3.0"}} {
		old := maventest.Target(t, pair[0])
		jars := map[string][2]string{"core": {}, "metadata": {}}
		var sources [2]fs.FS
		for i, version := range pair {
			sources[i] = maventest.Sources(t, version)
			for module, artifact := range map[string]string{"core": "kafka_2.13", "metadata": "kafka-metadata"} {
				found := maventest.Resolve(t.Context(), t, version, "module/2.13", func(c maven.Coordinates) bool {
					return c.Artifact == artifact
				})
				paths := jars[module]
				paths[i] = found[0].Path
				jars[module] = paths
			}
		}
		got, err := drift.Classes(old, sources[0], catalog, jars)
		require.NoError(t, err)
		assert.Equal(t, pair[0], got.Since)

		var changed []string
		for _, f := range catalog.For(old) {
			if f.New != nil {
				continue
			}
			before, err := fs.ReadFile(sources[0], f.Path)
			require.NoError(t, err)
			if after, err := fs.ReadFile(sources[1], f.Path); err != nil || string(before) != string(after) {
				changed = append(changed, f.Path)
			}
		}
		var reported []string
		for _, f := range got.Files {
			reported = append(reported, f.Path)
			assert.NotEmpty(t, f.Methods)
		}
		assert.Equal(t, changed, reported, "%v", pair)
		if pair[1] == "4.3.0" {
			// 4.3 rewrote the code around this hook, which has a different anchor from then on.
			i := slices.IndexFunc(got.Files, func(f drift.FileChange) bool { return slices.Contains(f.Hooks, "reassignment") })
			assert.GreaterOrEqual(t, i, 0, "%v", got.Files)
		}
	}
}

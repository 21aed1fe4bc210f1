package buildcmd_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/pipeline/bundle"
	"observer-patch/internal/upstream/cache"
	"observer-patch/test/framework/clitest"
	"observer-patch/test/framework/tier"
)

func TestARepeatedApplyReusesItsClasses(t *testing.T) {
	tier.Shard(t, "pipeline")
	cacheDir := t.TempDir()
	t.Setenv(cache.Variable, cacheDir)
	// apply returns whether it has reused the classes, and the checksums of all files in the bundle.
	apply := func(flags ...string) (bool, string) {
		args := append([]string{"apply", "4.1.0", "--source", "maven", "--out", t.TempDir(), "-o", "json"}, flags...)
		var results []struct {
			Reused    bool
			Out       string
			GradleLog string
		}
		require.NoError(t, json.Unmarshal([]byte(clitest.MustRun(t, args...)), &results))
		assert.Equal(t, len(flags) == 0, results[0].GradleLog != "")
		return results[0].Reused, clitest.ReadFile(t, filepath.Join(results[0].Out, bundle.SumsFile))
	}

	reused, direct := apply("--no-gradle")
	require.False(t, reused)
	reused, checked := apply()
	require.False(t, reused, "Gradle has not checked the first build")

	reused, sums := apply()
	assert.True(t, reused)
	assert.Equal(t, checked, sums)
	reused, sums = apply("--no-gradle")
	assert.True(t, reused)
	assert.Equal(t, direct, sums)

	records, err := filepath.Glob(filepath.Join(cacheDir, "records", "*"))
	require.NoError(t, err)
	for _, record := range records {
		if info, err := os.Stat(record); err == nil && !info.IsDir() {
			require.NoError(t, os.Truncate(record, info.Size()-1))
		}
	}
	reused, sums = apply("--no-gradle")
	assert.False(t, reused, "a damaged entry is built again")
	assert.Equal(t, direct, sums)
}

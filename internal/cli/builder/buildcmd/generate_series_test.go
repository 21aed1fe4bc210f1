package buildcmd_test

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	observerpatch "observer-patch"
	"observer-patch/internal/cli/exit"
	"observer-patch/internal/patch/anchor"
	"observer-patch/internal/pipeline"
	"observer-patch/test/framework/clitest"
	"observer-patch/test/framework/tier"
)

// A series is the output of 'generate --series': the patch split into one file per commit, for 'git am'.

// generated is the JSON output of generate for one target.
type generated struct {
	Out     string
	Patches []pipeline.SeriesPatch
}

func generateInto(t *testing.T, out string, args ...string) []generated {
	t.Helper()
	result := clitest.Run(t, append([]string{"generate", "--out", out, "-o", "json"}, args...)...)
	require.Equal(t, exit.Done, result.Code, result.Stderr)

	var targets []generated
	require.NoError(t, json.Unmarshal([]byte(result.Stdout), &targets))
	require.NotEmpty(t, targets)
	return targets
}

func runGit(t *testing.T, dir string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "git", args...)
	cmd.Dir = dir
	cmd.Env = []string{"GIT_CONFIG_NOSYSTEM=1", "GIT_COMMITTER_NAME=test", "GIT_COMMITTER_EMAIL=test@invalid"}
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s: %s", cmd, out)
	return strings.TrimSpace(string(out))
}

func TestSeriesEqualsTheDiff(t *testing.T) {
	tier.CI(t)
	t.Parallel()

	t.Run("every mode and profile", func(t *testing.T) {
		assertSeriesEqualsDiff(t, "3.9.2", "--mode", "all", "--profile", "all")
	})
	t.Run("on top of an extra patch", func(t *testing.T) {
		fix := clitest.TempFile(t, "fix.diff", insertIntoPartition("    require(true)").Diff(t, "4.1.0"))
		repository := assertSeriesEqualsDiff(t, "4.1.0", "--profile", "full", "--with-patch", fix)

		first := strings.Fields(runGit(t, repository, "rev-list", "--reverse", "4.1.0..HEAD"))[0]
		assert.Equal(t, "1\t0\t"+partitionFile, runGit(t, repository, "diff", "--numstat", "4.1.0", first))

		catalog, err := anchor.ReadCatalog(observerpatch.Data())
		require.NoError(t, err)
		layers, err := catalog.Layers()
		require.NoError(t, err)
		messages := runGit(t, repository, "log", "--format=%B")
		for _, layer := range layers {
			assert.Contains(t, messages, layer.Subject+"\n\n"+layer.Message)
		}
	})
}

// assertSeriesEqualsDiff checks that applying the series with git gives the same tree as applying the single diff, for
// each target. It returns the repository to which the last series was applied.
func assertSeriesEqualsDiff(t *testing.T, version string, flags ...string) string {
	t.Helper()
	repository := clitest.Unpatched(t, version)
	clitest.Repository(t, repository, version)

	out := t.TempDir()
	diffs := generateInto(t, out, append(flags, version)...)
	allSeries := generateInto(t, out, append(flags, version, "--series")...)
	require.Len(t, allSeries, len(diffs))

	for i, series := range allSeries {
		runGit(t, repository, "reset", "--hard", version)
		runGit(t, repository, "apply", "--index", diffs[i].Out)
		want := runGit(t, repository, "write-tree")

		runGit(t, repository, "reset", "--hard", version)
		for _, patch := range series.Patches {
			file := filepath.Join(series.Out, patch.File)
			assert.NotContains(t, runGit(t, repository, "apply", "--check", "--verbose", file), "(offset")
			runGit(t, repository, "am", "--whitespace=error", file)
			assert.Equal(t, patch.Subject, runGit(t, repository, "log", "-1", "--format=%s"))
		}
		assert.Equal(t, want, runGit(t, repository, "write-tree"), series.Out)
	}
	return repository
}

func TestSeriesReplacesOnlyAnEarlierSeries(t *testing.T) {
	tier.Shard(t, "pipeline")
	t.Parallel()
	out := t.TempDir()
	series := generateInto(t, out, "4.1.0", "--series")[0]
	want := clitest.Contents(t, series.Out)
	require.Len(t, want, len(series.Patches))

	stale := filepath.Join(series.Out, "0001-former-name.patch")
	require.NoError(t, os.Rename(filepath.Join(series.Out, series.Patches[0].File), stale))
	generateInto(t, out, "4.1.0", "--series")
	assert.Equal(t, want, clitest.Contents(t, series.Out))

	foreign := filepath.Join(series.Out, "0099-mine.patch")
	require.NoError(t, os.WriteFile(foreign, []byte("From me\n"), 0o644))
	result := clitest.Run(t, "generate", "4.1.0", "--series", "--out", out)
	assert.Equal(t, exit.Refused, result.Code)
	assert.FileExists(t, foreign)
}

func TestSeriesIsNotWrittenToADiffFile(t *testing.T) {
	out := filepath.Join(t.TempDir(), "all.diff")
	result := clitest.Run(t, "generate", "4.1.0", "--series", "--out", out)
	assert.Equal(t, exit.Usage, result.Code)
	assert.NoDirExists(t, out)
}

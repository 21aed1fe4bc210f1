package buildcmd_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/go-git/go-git/v5"
	"github.com/go-git/go-git/v5/plumbing/object"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/upstream/cache"
	"observer-patch/test/framework/clitest"
	"observer-patch/test/framework/maventest"
	"observer-patch/test/framework/tier"
)

func TestGenerateEachTarget(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	versions := tier.Choose("", "3.9.2", "all")
	out := t.TempDir()
	clitest.MustRun(t, "generate", "--version", versions, "--mode", "all", "--scala", "all", "--profile", "full",
		"--out", out)
	for _, target := range maventest.Targets(t, versions) {
		assert.Contains(t, clitest.ReadFile(t, out, target.String()+".diff"), "\n+++ b/"+partitionFile+"\n")
	}
}

func TestGenerateNamesDiffAfterExtraPatch(t *testing.T) {
	t.Parallel()
	fix := clitest.TempFile(t, "fix.diff", insertIntoPartition("    require(true)").Diff(t, "4.1.0"))
	out := t.TempDir()
	clitest.MustRun(t, "generate", "4.1.0", "--with-patch", fix, "--out", out)
	assert.FileExists(t, filepath.Join(out, "4.1.0-kraft-minimal-with-patches.diff"))
}

// Maven, a directory and git give the same diff and the same patched tree.
func TestSourceOriginsAgree(t *testing.T) {
	tier.CI(t)
	version := tier.Choose("", "4.1.0", "3.7.1")
	cacheDir := t.TempDir()
	t.Setenv(cache.Variable, cacheDir)
	upstream := clitest.Unpatched(t, version)
	clitest.Repository(t, upstream, version)
	url := "file://" + upstream
	data := clitest.DataWithoutCommits(t)

	result := clitest.Run(t, "generate", version, "--git-url", url, "--out", t.TempDir())
	assert.Equal(t, exit.Integrity, result.Code, "the commit is not the locked one")
	assert.Contains(t, result.Stderr, "expected ")

	generate := func(flags ...string) string {
		file := filepath.Join(t.TempDir(), "generated.diff")
		clitest.MustRun(t, append([]string{"generate", version, "--profile", "full", "--out", file}, flags...)...)
		return clitest.ReadFile(t, file)
	}
	fromMaven := generate()
	assert.Equal(t, fromMaven, generate("--dir", upstream))
	assert.Equal(t, fromMaven, generate("--git-url", url, "--data", data))
	assert.Equal(t, fromMaven, generate("--git-url", url, "--data", data, "--offline"))
	assertShallowClone(t, cacheDir)
	assertAppliesCleanly(t, upstream, fromMaven)

	patchedTree := func(flags ...string) map[string]string {
		out := t.TempDir()
		clitest.MustRun(t, append([]string{"apply", version, "--profile", "full", "--no-build", "--out", out}, flags...)...)
		return clitest.Contents(t, filepath.Join(out, "source"))
	}
	assert.Equal(t, patchedTree("--source", "maven", "-o", "json"), patchedTree("--git-url", url, "--data", data))
}

// assertAppliesCleanly asserts that git apply and patch accept the diff without offsets or fuzz.
func assertAppliesCleanly(t *testing.T, tree, diff string) {
	t.Helper()
	for _, cmd := range []*exec.Cmd{
		exec.CommandContext(t.Context(), "git", "apply", "--check", "--verbose"),
		exec.CommandContext(t.Context(), "patch", "-p1", "--dry-run", "--fuzz=0"),
	} {
		cmd.Dir = tree
		cmd.Stdin = strings.NewReader(diff)
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s: %s", cmd, out)
		assert.NotContains(t, string(out), "offset")
		assert.NotContains(t, string(out), "fuzz")
		assert.Contains(t, string(out), "Partition.scala")
	}
}

// assertShallowClone requires the one clone in the cache to have one commit, one tag and no leftovers.
func assertShallowClone(t *testing.T, cacheDir string) {
	t.Helper()
	clones, err := os.ReadDir(filepath.Join(cacheDir, "git"))
	require.NoError(t, err)
	require.Len(t, clones, 1)
	repo, err := git.PlainOpen(filepath.Join(cacheDir, "git", clones[0].Name()))
	require.NoError(t, err)
	_, err = repo.Tag(clitest.OlderTag)
	assert.ErrorIs(t, err, git.ErrTagNotFound)

	commits, err := repo.CommitObjects()
	require.NoError(t, err)
	count := 0
	require.NoError(t, commits.ForEach(func(*object.Commit) error {
		count++
		return nil
	}))
	assert.Equal(t, 1, count, "commits in the clone")
}

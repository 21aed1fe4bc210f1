package buildcmd_test

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/upstream"
	"observer-patch/internal/upstream/cache"
	"observer-patch/test/framework/clitest"
	"observer-patch/test/framework/tier"
)

// If versions.lock pins no commit for a git tag, the tag's files must match the sources jars that versions.lock pins.
func TestUnlockedTagMustHaveLockedSources(t *testing.T) {
	tier.CI(t)
	t.Parallel()
	data := clitest.DataWithoutCommits(t)
	build := func(repo string) []string {
		clitest.Repository(t, repo, "4.1.0")
		return []string{"--data", data, "apply", "--no-gradle", "4.1.0", "--git-url", repo, "--dry-run"}
	}
	clitest.MustRun(t, build(clitest.Unpatched(t, "4.1.0"))...)

	forged := clitest.Unpatched(t, "4.1.0")
	clitest.ReplaceInFile(t, filepath.Join(forged, "core/src/main/scala/kafka/cluster/Partition.scala"), `\z`, "// x\n")
	result := clitest.Run(t, build(forged)...)
	assert.Equal(t, exit.Integrity, result.Code)
	assert.Contains(t, result.Stderr, "Partition.scala differs from the locked sources")
}

// versions.lock pins the commit of the git tag, which can differ from the commit that the published jars were built
// from. For Kafka 4.2.1, the tag is three commits later.
func TestTagIsLockedApartFromJars(t *testing.T) {
	t.Parallel()
	repo := newSmallTree(t, "", "").dir
	clitest.Repository(t, repo, "4.2.1")

	result := clitest.Run(t, "apply", "4.2.1", "--git-url", repo, "--dry-run")
	assert.Equal(t, exit.Integrity, result.Code)
	assert.Contains(t, result.Stderr, "expected 18d5ecd939c8d510fdd72d0abb1f7099659dcd58")
}

func TestApplyClonesTagOfUntestedRelease(t *testing.T) {
	tier.Shard(t, "pipeline")
	repo := clitest.Unpatched(t, "4.1.0")
	commit := clitest.Repository(t, repo, "4.1.99")
	t.Setenv("GIT_CONFIG_COUNT", "1")
	t.Setenv("GIT_CONFIG_KEY_0", "url."+repo+".insteadOf")
	t.Setenv("GIT_CONFIG_VALUE_0", upstream.DefaultGitURL)
	t.Setenv(cache.Variable, t.TempDir())

	result := clitest.Run(t, "apply", "--version", "4.1.99", "--no-build", "--dry-run")
	require.Equal(t, exit.Done, result.Code, result.Stderr)
	assert.Contains(t, result.Stdout, commit[:16])
	assert.Contains(t, result.Stderr, "untested")
}

func TestUnusableKeyIsRefusedFirst(t *testing.T) {
	t.Parallel()
	result := clitest.Run(t, "apply", "4.1.0", "--dry-run", "--sign", clitest.TempFile(t, "key", "not a key"))
	assert.Equal(t, exit.Usage, result.Code)
	assert.Contains(t, result.Stderr, "ssh-keygen")
	assert.Empty(t, result.Stdout)
}

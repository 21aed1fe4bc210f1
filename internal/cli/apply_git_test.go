//go:build cluster

package cli_test

import (
	"cmp"
	"flag"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	observerpatch "observer-patch"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/internal/pipeline/compile"
	"observer-patch/test/evidence"
	"observer-patch/test/framework/maventest"
)

var (
	jarsDir     = flag.String("jars", "", "directory in which to leave the bundle for the cluster tests")
	testRelease = flag.String("release", "4.1.0", "Kafka release to build")
)

// TestApplyFromGit runs the whole pipeline with real Gradle, on a repository made from Maven's sources.
func TestApplyFromGit(t *testing.T) {
	version := *testRelease
	out := cmp.Or(*jarsDir, t.TempDir())
	repo := unpatched(t, version)
	commit := repository(t, repo, version)
	data := dataWithoutCommits(t)
	lockFile := filepath.Join(data, "versions.lock")
	lock, err := os.ReadFile(lockFile)
	require.NoError(t, err)
	entry := "\n  " + version + ":\n"
	require.NoError(t, os.WriteFile(lockFile, text(entry, entry+`    commit: "`+commit+"\"\n")(lock), 0o644))

	screen := mustRun(t, "--data", data, "apply", "--version", version, "--mode", "kraft", "--git-url", repo, "--out", out)
	assert.Contains(t, screen, "tag "+version+", commit "+commit[:16])
	assert.Regexp(t, `Gradle agrees on \d{3,} classes`, screen)
	assert.Contains(t, screen, "linux/aarch64 libraries in lz4-java, snappy-java, zstd-jni")

	dir := filepath.Join(out, version+"-kraft")
	log, err := os.ReadFile(dir + "-gradle.log")
	require.NoError(t, err)
	assert.Contains(t, string(log), "> Task :core:compileScala\n")
	assert.FileExists(t, filepath.Join(dir+"-source", "source", "build.gradle"))
	applied, err := bundle.Open(dir)
	require.NoError(t, err)
	assert.Contains(t, string(applied.Files[bundle.NoticeFile]), "MODIFIED")
	recorded := applied.Statement.Predicate.BuildDefinition.Internal
	assert.Equal(t, commit, recorded.Commit)
	assert.Equal(t, compile.GeneratedBuild, recorded.Gradle.Build)
	assert.Contains(t, string(log), "Gradle "+recorded.Gradle.Version+"\n")

	// outputs.lock may have the present patch only for another JDK.
	current, err := evidence.ReadCurrent(observerpatch.Data())
	require.NoError(t, err)
	if current.Locks(version+"-kraft", maventest.JDK(t).Major) {
		assert.NotContains(t, screen, "unlocked", "the jars are those that 'build' recorded in outputs.lock")
	}

	mustRun(t, "--data", data, "verify", dir) // from Maven's sources, with the direct compile
}

package buildcmd_test

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/internal/pipeline/proof"
	"observer-patch/internal/upstream/cache"
	"observer-patch/internal/upstream/maven"
	"observer-patch/test/framework/clitest"
	"observer-patch/test/framework/tier"
)

const partitionFile = "core/src/main/scala/kafka/cluster/Partition.scala"

// insertIntoPartition adds a line to Partition.scala, in a method that the observer patch does not change.
func insertIntoPartition(line string) clitest.Insertion {
	return clitest.Insertion{File: partitionFile, After: "  def logStartOffset: Long = {\n", Text: line + "\n"}
}

func TestBuildInterrupted(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	result := clitest.RunContext(ctx, "apply", "--no-gradle", "4.1.0", "--out", t.TempDir())
	assert.Equal(t, exit.Failed, result.Code)
	assert.Equal(t, "No bundle was written.\nobserver-patch: interrupted\n", result.Stderr)
}

// An attacker adds a branch that runs only if an empty text block is not empty. The compiler eliminates that branch, so
// the unpatched source still compiles to the published classes. But the patch would insert its code into the text
// block, which would activate the branch. The build must reject such sources.
func TestBuildRejectsHostileSources(t *testing.T) {
	t.Parallel()
	build := func(trap string) (file string, result clitest.Result) {
		tree := clitest.Unpatched(t, "4.1.0")
		file = filepath.Join(tree, "metadata/src/main/java/org/apache/kafka/controller/PartitionChangeBuilder.java")
		clitest.ReplaceInFile(t, file, `(?m)^    private boolean isValidNewLeader\(int replica\) \{$`, "$0"+trap)
		return file, clitest.Run(t, "apply", "--no-gradle", "4.1.0", "--dir", tree, "--out", t.TempDir())
	}

	_, result := build(` if ("""` + "\n" + `""" != "") System.exit(1);`)
	assert.Equal(t, exit.Drift, result.Code, "the hunk would land in a text block")

	file, result := build("\n        System.exit(1);")
	assert.Equal(t, exit.Integrity, result.Code, result.Stdout)
	assert.Contains(t, result.Stderr, file+" differs from the locked sources of Kafka 4.1.0")
}

func TestExtraPatchFailureWritesNothing(t *testing.T) {
	tier.Shard(t, "pipeline")
	t.Parallel()
	good := insertIntoPartition("    require(true)").Diff(t, "4.1.0")
	tests := []struct {
		name       string
		diff       string
		wantCode   int
		wantStderr []string
	}{
		{
			name:       "a patch for another Kafka version",
			diff:       strings.Replace(good, "  def logStartOffset: Long = {", "  def logStart: Long = {", 1),
			wantCode:   exit.Drift,
			wantStderr: []string{partitionFile, "hunk 1", "does not apply"},
		},
		{
			name:       "a binary file",
			diff:       "diff --git a/x.jar b/x.jar\nBinary files a/x.jar and b/x.jar differ\n",
			wantCode:   exit.Refused,
			wantStderr: []string{"binary hunk"},
		},
		{
			name:       "a patch that changes Gradle's dependency list",
			diff:       "--- a/gradle/dependencies.gradle\n+++ b/gradle/dependencies.gradle\n@@ -1,1 +1,1 @@\n-a\n+b\n",
			wantCode:   exit.Refused,
			wantStderr: []string{"gradle/dependencies.gradle", "--replace-library"},
		},
		{
			name:       "not a diff",
			diff:       "hello\n",
			wantCode:   exit.Failed,
			wantStderr: []string{"fix.diff", "unified diff"},
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			fix := clitest.TempFile(t, "fix.diff", test.diff)
			out := filepath.Join(t.TempDir(), "out")
			for _, command := range []string{"apply", "generate"} {
				result := clitest.Run(t, command, "4.1.0", "--source", "maven", "--with-patch", fix, "--out", out)
				assert.Equal(t, test.wantCode, result.Code, result.Stderr)
				for _, want := range test.wantStderr {
					assert.Contains(t, result.Stderr, want)
				}
				assert.NoDirExists(t, out)
			}
		})
	}
}

// A Kafka version that is not in versions.yaml is built with an extra patch that overlaps the observer patch.
// Verification must reproduce every file under a different umask, time zone, locale and home directory.
func TestUntestedReleaseIsReproducible(t *testing.T) {
	tier.Shard(t, "pipeline")
	const version = "4.3.0"
	scalaEdit := insertIntoPartition("    require(Seq(1, 2).forall(n => n > 0))")
	javaEdit := clitest.Insertion{
		File:  "metadata/src/main/java/org/apache/kafka/controller/ClientQuotaControlManager.java",
		After: "    public void replay(ClientQuotaRecord record) {\n",
		Text:  "        Runnable nothing = () -> { };\n        nothing.run();\n",
	}
	fix := clitest.TempFile(t, "fix.diff", scalaEdit.Diff(t, version)+javaEdit.Diff(t, version))
	data := clitest.Data(t)
	clitest.RemoveVersion(t, data, version)
	out := filepath.Join(t.TempDir(), "my dist")
	dir := filepath.Join(out, "4.3.0-kraft-minimal-with-patches")

	built := t.Run("build", func(t *testing.T) {
		useUnusualEnvironment(t)
		result := clitest.Run(t, "apply", "--no-gradle", version, "--data", data, "--with-patch", fix, "--out", out)
		require.Equal(t, exit.Done, result.Code, result.Stderr)
		assert.Contains(t, result.Stderr, "the patch is untested on this Kafka version")
		assert.Contains(t, result.Stdout, "! untested")
		assert.Contains(t, result.Stdout, "only the patch and fix.diff differ from the published jars")
		assert.Contains(t, result.Stdout, "install '"+dir+"' --kafka-home", "the command can be copied into a shell")
	})
	require.True(t, built)
	assertBundleFiles(t, dir)
	assertMethodOwners(t, dir)
	assert.Contains(t, clitest.ReadFile(t, dir, bundle.NoticeFile), "the extra patch fix.diff, SHA-256 ")
	assert.Contains(t, clitest.ReadFile(t, dir, bundle.ProvenanceFile), `"name": "fix.diff"`)

	t.Run("verify needs the extra patch", func(t *testing.T) {
		result := clitest.Run(t, "verify", dir, "--data", data)
		assert.Equal(t, exit.Integrity, result.Code)
		assert.Contains(t, result.Stderr, "has an extra patch, fix.diff")
	})
	t.Run("verify accepts the extra patch under another file name", func(t *testing.T) {
		renamed := clitest.TempFile(t, "renamed.diff", clitest.ReadFile(t, fix))
		stdout := clitest.MustRun(t, "verify", dir, "--data", data, "--with-patch", renamed)
		assert.Contains(t, stdout, "every file is the same")
		assert.Contains(t, stdout,
			"this tool's patch (minimal profile) and the patch in "+renamed+", provided that the downloaded inputs are genuine")
	})
	t.Run("the checksum alone detects a modified jar", func(t *testing.T) {
		require.NoError(t, os.Truncate(filepath.Join(dir, "kafka_2.13-4.3.0.jar"), 1000))
		result := clitest.Run(t, "verify", dir)
		assert.Equal(t, exit.Integrity, result.Code)
		assert.Contains(t, result.Stderr, "kafka_2.13-4.3.0.jar: expected SHA-256")
	})
}

// useUnusualEnvironment changes environment settings that must not affect a build, until the test ends.
func useUnusualEnvironment(t *testing.T) {
	t.Helper()
	// The cache must not move with HOME.
	cacheDir, err := cache.Dir()
	require.NoError(t, err)
	t.Setenv(cache.Variable, cacheDir)
	// Keep using the original local repository and its lock, because other tests download into it concurrently.
	t.Setenv("MAVEN_OPTS", os.Getenv("MAVEN_OPTS")+" -Dmaven.repo.local="+maven.LocalRepositories()[0])

	t.Setenv("HOME", t.TempDir())
	t.Setenv("TZ", "Asia/Kathmandu")
	t.Setenv("LC_ALL", "tr_TR.UTF-8")
	umask := syscall.Umask(0o077)
	t.Cleanup(func() { syscall.Umask(umask) })
}

// assertBundleFiles checks the bundle's file list and permissions, and that nothing of ours is named "Apache Kafka".
func assertBundleFiles(t *testing.T, dir string) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	require.NoError(t, err)
	withUpstreamText := []string{"LICENSE", bundle.NoticeFile, bundle.DiffFile}
	var names []string
	for _, entry := range entries {
		name := entry.Name()
		names = append(names, name)
		info, err := entry.Info()
		require.NoError(t, err)
		assert.Equal(t, os.FileMode(0o644), info.Mode().Perm(), name)
		if filepath.Ext(name) != ".jar" && !slices.Contains(withUpstreamText, name) {
			text := strings.ReplaceAll(clitest.ReadFile(t, dir, name), "for Apache Kafka", "")
			assert.NotContains(t, text, "Apache Kafka", name)
		}
	}
	assert.Equal(t, []string{
		"CHANGES.md", "LICENSE", "NOTICE", "PROOF.md", "SHA256SUMS", "kafka-metadata-4.3.0.jar", "kafka-server-4.3.0.jar",
		"kafka_2.13-4.3.0.jar", "natives.json", "observer-patch.diff", "proof.json", "provenance.intoto.json",
		"sbom.cdx.json",
	}, names)
}

// assertMethodOwners checks that proof.json assigns every changed method either to the fix or to our patch.
func assertMethodOwners(t *testing.T, dir string) {
	t.Helper()
	var verdict proof.Verdict
	require.NoError(t, json.Unmarshal([]byte(clitest.ReadFile(t, dir, bundle.ProofFile)), &verdict))
	const fixHunk = "fix.diff#1"
	var ofFix []string
	ofOurPatch := 0
	for _, module := range verdict.Modules {
		for _, method := range module.Methods {
			switch {
			case !slices.Contains(method.Owners, fixHunk):
				ofOurPatch++
			case method.Name == "$deserializeLambda$":
				// This method refers to all lambdas of the class, so it may have several owners.
			default:
				require.Equal(t, []string{fixHunk}, method.Owners, "%s %s", method.Entry, method.Name)
				stem, _, _ := strings.Cut(method.Name, "$")
				ofFix = append(ofFix, filepath.Base(method.Entry)+" "+stem)
			}
		}
	}
	assert.Contains(t, ofFix, "Partition.class logStartOffset")
	assert.Contains(t, ofFix, "ClientQuotaControlManager.class replay")
	assert.Contains(t, ofFix, "ClientQuotaControlManager.class lambda", "the lambda belongs to the method around it")
	assert.Greater(t, ofOurPatch, 20)
}

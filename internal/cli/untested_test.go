package cli_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	observerpatch "observer-patch"
	"observer-patch/internal/cli/exit"
	"observer-patch/internal/pipeline/proof"
	"observer-patch/internal/upstream/cache"
	"observer-patch/internal/upstream/maven"
)

// dataWithout returns a directory with the tool's data as it was before a release.
func dataWithout(t *testing.T, version string) string {
	t.Helper()
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, observerpatch.Data()))
	v := regexp.QuoteMeta(version)
	for name, entry := range map[string]string{
		"versions.yaml": `(?m)^- version: ` + v + `\n(  .*\n)*`,
		"versions.lock": `(?m)^  ` + v + `:\n(    .*\n)*`,
	} {
		text, err := os.ReadFile(filepath.Join(dir, name))
		require.NoError(t, err)
		without := regexp.MustCompile(entry).ReplaceAll(text, nil)
		require.Less(t, len(without), len(text), name)
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), without, 0o644))
	}
	return dir
}

// A release that is not in versions.yaml yet is built with an extra patch that overlaps ours. Verification must
// reproduce every file under a different umask, time zone, locale and home directory.
func TestUntestedReleaseIsReproducible(t *testing.T) {
	data := dataWithout(t, "4.3.0")
	dir := t.TempDir()
	file := filepath.Join(dir, "fix.diff")
	out := filepath.Join(dir, "my dist")
	require.NoError(t, os.WriteFile(file, append(
		insertionDiff(t, "4.3.0", "core/src/main/scala/kafka/cluster/Partition.scala", "  def logStartOffset: Long = {\n",
			"    require(Seq(1, 2).forall(n => n > 0))\n"),
		insertionDiff(t, "4.3.0", "metadata/src/main/java/org/apache/kafka/controller/ClientQuotaControlManager.java",
			"    public void replay(ClientQuotaRecord record) {\n",
			"        Runnable nothing = () -> { };\n        nothing.run();\n")...), 0o644))
	root, err := cache.Dir()
	require.NoError(t, err)
	t.Setenv(cache.Variable, root)
	var text string
	t.Run("build", func(t *testing.T) {
		t.Setenv("TZ", "Asia/Kathmandu")
		t.Setenv("LC_ALL", "tr_TR.UTF-8")
		// mvn ignores HOME, so it must still take the lock of the repository that other tests download into.
		t.Setenv("MAVEN_OPTS", os.Getenv("MAVEN_OPTS")+" -Dmaven.repo.local="+maven.LocalRepositories()[0])
		t.Setenv("HOME", t.TempDir())
		old := syscall.Umask(0o077)
		defer syscall.Umask(old)
		var code int
		var errs string
		code, text, errs = runCLI(t, t.Context(), "build", "4.3.0", "--data", data, "--with-patch", file, "--out", out)
		require.Equal(t, exit.Done, code, errs)
		assert.Contains(t, errs, "the patch is untested on this release")
		assert.Contains(t, text, "! untested")
		assert.Contains(t, text, "only the patch and fix.diff differ from the release")
	})
	bundle := filepath.Join(out, "4.3.0-kraft-with-fix")
	assert.Contains(t, text, "install '"+bundle+"' --kafka-home", "the command can be copied into a shell")
	checkFiles(t, bundle)
	checkOwners(t, bundle)
	notice, err := os.ReadFile(filepath.Join(bundle, "NOTICE"))
	require.NoError(t, err)
	assert.Contains(t, string(notice), "the extra patch fix.diff, SHA-256 ")

	code, _, errs := runCLI(t, t.Context(), "verify", bundle, "--data", data)
	assert.Equal(t, exit.Proof, code)
	assert.Contains(t, errs, "has an extra patch, fix.diff")
	renamed := filepath.Join(dir, "renamed.diff")
	require.NoError(t, os.Rename(file, renamed))
	said := mustRun(t, "verify", bundle, "--data", data, "--with-patch", renamed)
	assert.Contains(t, said, "every file is the same")
	assert.Contains(t, said, "this tool's patch and the patch in "+renamed+", if its sources and libraries are genuine")

	// The checksum alone detects a modified jar.
	require.NoError(t, os.Truncate(filepath.Join(bundle, "kafka_2.13-4.3.0.jar"), 1000))
	code, _, errs = runCLI(t, t.Context(), "verify", bundle)
	assert.Equal(t, exit.Proof, code)
	assert.Contains(t, errs, "kafka_2.13-4.3.0.jar: expected SHA-256")
}

// checkFiles checks the bundle's file list and permissions, and that no file uses upstream's trademark.
func checkFiles(t *testing.T, bundle string) {
	files, err := os.ReadDir(bundle)
	require.NoError(t, err)
	var names []string
	for _, f := range files {
		names = append(names, f.Name())
		info, err := f.Info()
		require.NoError(t, err)
		assert.Equal(t, os.FileMode(0o644), info.Mode().Perm(), f.Name())
		// Upstream's own texts may have the name.
		if name := f.Name(); name != "NOTICE" && filepath.Ext(name) != ".jar" && name != "LICENSE" &&
			name != "observer-patch.diff" {
			text, err := os.ReadFile(filepath.Join(bundle, name))
			require.NoError(t, err)
			assert.NotContains(t, string(text), "Apache Kafka", name)
		}
	}
	assert.Equal(t, []string{
		"CHANGES.md", "LICENSE", "NOTICE", "PROOF.md", "SHA256SUMS", "kafka-metadata-4.3.0.jar", "kafka_2.13-4.3.0.jar",
		"natives.json", "observer-patch.diff", "proof.json", "provenance.intoto.json", "sbom.cdx.json",
	}, names)
}

// checkOwners checks that the proof assigns every changed method to the fix or to our patch.
func checkOwners(t *testing.T, bundle string) {
	page, err := os.ReadFile(filepath.Join(bundle, "proof.json"))
	require.NoError(t, err)
	var v proof.Verdict
	require.NoError(t, json.Unmarshal(page, &v))
	theirs := map[string]bool{}
	ours := 0
	for _, m := range v.Modules {
		for _, method := range m.Methods {
			if !slices.Contains(method.Owners, "fix.diff#1") {
				ours++
			} else if method.Name != "$deserializeLambda$" { // the table of all lambdas of a class
				require.Equal(t, []string{"fix.diff#1"}, method.Owners, "%s %s", method.Entry, method.Name)
				theirs[filepath.Base(method.Entry)+" "+strings.Split(method.Name, "$")[0]] = true
			}
		}
	}
	assert.Contains(t, theirs, "Partition.class logStartOffset")
	assert.Contains(t, theirs, "ClientQuotaControlManager.class replay")
	assert.Contains(t, theirs, "ClientQuotaControlManager.class lambda", "the lambda belongs to the method around it")
	assert.Greater(t, ours, 20)
	provenance, err := os.ReadFile(filepath.Join(bundle, "provenance.intoto.json"))
	require.NoError(t, err)
	assert.Contains(t, string(provenance), `"name": "fix.diff"`)
}

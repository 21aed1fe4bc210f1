package cli_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/diff"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/test/framework/maventest"
)

// insertionDiff creates a diff that inserts a line into an upstream file. The context is read at test time.
func insertionDiff(t *testing.T, version, file, after, line string) []byte {
	t.Helper()
	old, err := fs.ReadFile(maventest.Sources(t, version), file)
	require.NoError(t, err)
	require.Equal(t, 1, strings.Count(string(old), after), after)
	return diff.Diff("a/"+file, old, "b/"+file, []byte(strings.Replace(string(old), after, after+line, 1)))
}

func TestExtraPatchFailureWritesNothing(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "fix.diff")
	const partition = "core/src/main/scala/kafka/cluster/Partition.scala"
	good := string(insertionDiff(t, "4.1.0", partition, "  def logStartOffset: Long = {\n", "    require(true)\n"))
	for name, c := range map[string]struct {
		text string
		code int
		want []string
	}{
		"another release": {
			strings.Replace(good, "  def logStartOffset: Long = {", "  def logStart: Long = {", 1), exit.Drift,
			[]string{partition, "hunk 1", "does not apply"},
		},
		"a binary file": {
			"diff --git a/x.jar b/x.jar\nBinary files a/x.jar and b/x.jar differ\n", exit.Refused, []string{"binary hunk"},
		},
		"a library's list": {
			"--- a/gradle/dependencies.gradle\n+++ b/gradle/dependencies.gradle\n@@ -1,1 +1,1 @@\n-a\n+b\n", exit.Refused,
			[]string{"gradle/dependencies.gradle", "replace its jar"},
		},
		"not a diff": {"hello\n", exit.Failed, []string{"fix.diff", "unified diff"}},
	} {
		t.Run(name, func(t *testing.T) {
			require.NoError(t, os.WriteFile(file, []byte(c.text), 0o644))
			for _, command := range []string{"build", "apply", "generate"} {
				out := filepath.Join(dir, "out")
				code, _, errs := runCLI(t, t.Context(), command, "4.1.0", "--source", "maven", "--with-patch", file, "--out", out)
				assert.Equal(t, c.code, code, errs)
				for _, w := range c.want {
					assert.Contains(t, errs, w)
				}
				assert.NoDirExists(t, out)
			}
		})
	}
}

func TestExtraPatchNamesDiff(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "fix.diff")
	require.NoError(t, os.WriteFile(file, insertionDiff(t, "4.1.0", "core/src/main/scala/kafka/cluster/Partition.scala",
		"  def logStartOffset: Long = {\n", "    require(true)\n"), 0o644))
	code, _, errs := runCLI(t, t.Context(), "generate", "4.1.0", "--with-patch", file, "--out", filepath.Join(dir, "out"))
	require.Zero(t, code, errs)
	assert.FileExists(t, filepath.Join(dir, "out", "4.1.0-kraft-with-fix.diff"))
}

func TestCheckExtraPatch(t *testing.T) {
	file := filepath.Join(t.TempDir(), "fix.diff")
	require.NoError(t, os.WriteFile(file, insertionDiff(t, "4.1.0", "core/src/main/scala/kafka/cluster/Partition.scala",
		"import java.lang.{Long => JLong}\n", "// Only 4.x has this import.\n"), 0o644))
	code, out, errs := runCLI(t, t.Context(), "check", "3.9.2", "4.1.0", "--with-patch", file)
	assert.Equal(t, exit.Drift, code)
	assert.Contains(t, errs, "3.9.2-both: fix.diff: the patch does not match the sources")
	assert.Contains(t, out, "✓ 4.1.0-kraft")
	assert.Contains(t, out, "The patch applies to 1 of 2 targets.")
}

func TestSourceReleaseMismatch(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.MkdirAll(filepath.Join(dir, "core", "src", "main"), 0o755))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "gradle.properties"), []byte("version=4.3.1\n"), 0o644))
	_, _, errs := runCLI(t, t.Context(), "check", "4.3.0", "--dir", dir)
	assert.Contains(t, errs, `--dir contains the sources of a different release" expected=4.3.0 found=4.3.1`)
	_, _, errs = runCLI(t, t.Context(), "check", "4.3.1", "--dir", dir)
	assert.NotContains(t, errs, "different release")
}

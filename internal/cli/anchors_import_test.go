package cli_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	observerpatch "observer-patch"
	"observer-patch/internal/cli/exit"
)

// contents returns the files below a directory with their text.
func contents(t *testing.T, dir string) map[string]string {
	t.Helper()
	out := map[string]string{}
	require.NoError(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		text, err := os.ReadFile(filepath.Join(dir, name))
		out[name] = string(text)
		return err
	}))
	return out
}

// replaceInFile changes a file, and returns the line of the first change.
func replaceInFile(t *testing.T, file, pattern, by string) int {
	t.Helper()
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	at := regexp.MustCompile(pattern).FindIndex(text)
	require.NotNil(t, at, "%s in %s", pattern, file)
	require.NoError(t, os.WriteFile(file, regexp.MustCompile(pattern).ReplaceAll(text, []byte(by)), 0o644))
	return 1 + strings.Count(string(text[:at[0]]), "\n")
}

const (
	partition = "core/src/main/scala/kafka/cluster/Partition.scala"
	replicas  = "metadata/src/main/java/org/apache/kafka/controller/ObserverReplicas.java"
)

// Edits to hunks, to our own files and to a new file survive import and apply.
func TestImportRoundTrip(t *testing.T) {
	for _, c := range []struct{ release, mode string }{{"4.1.0", "kraft"}, {"3.7.1", "both"}} {
		t.Run(c.release, func(t *testing.T) {
			dir := t.TempDir()
			data := filepath.Join(dir, "data")
			first := filepath.Join(dir, "first")
			second := filepath.Join(dir, "second")
			require.NoError(t, os.CopyFS(data, observerpatch.Data()))
			mustRun(t, "--data", data, "apply", "--no-build", "--source", "maven", c.release, "--mode", c.mode, "--out", first)
			tree := filepath.Join(first, "source")
			before := contents(t, data)
			assert.Empty(t, mustRun(t, "--data", data, "anchors", "import", c.release, "--mode", c.mode, "--from", tree))
			assert.Equal(t, before, contents(t, data))

			const ourClass = `\bObserver(Replicas|Config)\.`
			edited := 0
			for name, text := range contents(t, tree) {
				if !strings.Contains(text, "OBSERVER PATCH") {
					continue
				}
				if regexp.MustCompile(ourClass).MatchString(text) && name != partition {
					edited++
					replaceInFile(t, filepath.Join(tree, name), ourClass, "$0/* edited */")
				}
			}
			assert.Greater(t, edited, 5)
			replaceInFile(t, filepath.Join(tree, partition), `filterNot\(replica => isObserver\(replica.brokerId\)\)`,
				"filterNot { replica =>\n\n        isObserver(replica.brokerId) // edited\n      }")
			replaceInFile(t, filepath.Join(tree, replicas), `\n}\n$`, "\n    // edited\n}\n")
			more := filepath.Join(tree, filepath.Dir(replicas), "ObserverEdits.java")
			require.NoError(t,
				os.WriteFile(more, []byte("package org.apache.kafka.controller;\n\nclass ObserverEdits { }\n"), 0o644))
			require.NoError(t, os.WriteFile(filepath.Join(tree, "notes.txt"), nil, 0o644))

			out := mustRun(t, "--data", data, "anchors", "import", c.release, "--mode", c.mode, "--from", tree)
			assert.Contains(t, out, "patches/metadata/ObserverReplicas.java")
			require.NoError(t, os.Remove(filepath.Join(tree, "notes.txt")))
			mustRun(t, "--data", data, "apply", "--no-build", "--source", "maven", c.release, "--mode", c.mode, "--out", second)
			want := contents(t, tree)
			got := contents(t, filepath.Join(second, "source"))
			require.Len(t, got, len(want))
			for name := range want {
				require.Equal(t, want[name], got[name], name)
			}
			assert.Empty(t, mustRun(t, "--data", data, "anchors", "import", c.release, "--mode", c.mode, "--from", tree))
		})
	}
}

// What hooks cannot express is refused with its line, and nothing is written.
func TestImportRefusesEditsOutsideHunks(t *testing.T) {
	dir := t.TempDir()
	data := filepath.Join(dir, "data")
	patched := filepath.Join(dir, "patched")
	require.NoError(t, os.CopyFS(data, observerpatch.Data()))
	mustRun(t, "--data", data, "apply", "--no-build", "--source", "maven", "4.1.0", "--out", patched)
	before := contents(t, data)
	for name, c := range map[string]struct {
		file, pattern, by string
		below             int // lines from the edit to the one that is named
		want              string
	}{
		"upstream's code": {partition, `def logStartOffset: Long = \{`, "def logStart: Long = {", 0, "expected"},
		"a file without hooks": {
			"core/src/main/scala/kafka/server/Server.scala", `object Server `, "object Server2 ", 0, "expected",
		},
		"upstream's part of a line": {partition, `\)\).foreach \{ replica =>`, ")).map { replica =>", 0, "expected"},
		"an import": {
			partition, `import org.apache.kafka.controller.ObserverReplicas\n`, "", 0, "expected",
		},
		"less indentation": {
			partition, `\n +mayJoinIsr\(replica.brokerId\)`, "\n mayJoinIsr(replica.brokerId)", 1, "expected",
		},
		"a changed comment": {
			partition, `// OBSERVER PATCH: deleting`, "// OBSERVER PATCH: removing", 0, "a comment of this patch",
		},
		"a comment twice": {
			partition, `( *// OBSERVER PATCH: deleting.*\n)`, "$1$1", 1, "a comment of this patch",
		},
		"a text for several releases": {
			partition, `private class Roles`, "class Roles", 0, "patches/core/Partition.scala:4",
		},
	} {
		t.Run(name, func(t *testing.T) {
			tree := filepath.Join(t.TempDir(), "tree")
			require.NoError(t, os.CopyFS(tree, os.DirFS(filepath.Join(patched, "source"))))
			line := replaceInFile(t, filepath.Join(tree, c.file), c.pattern, c.by)
			replaceInFile(t, filepath.Join(tree, replicas), `\n}\n$`, "\n    // edited\n}\n")
			code, out, errs := runCLI(t, t.Context(), "--data", data, "anchors", "import", "4.1.0", "--from", tree)
			assert.Equal(t, exit.Refused, code)
			assert.Empty(t, out)
			assert.Contains(t, errs, c.file+":"+strconv.Itoa(line+c.below)+": ")
			assert.Contains(t, errs, c.want)
			assert.Equal(t, before, contents(t, data))
		})
	}
}

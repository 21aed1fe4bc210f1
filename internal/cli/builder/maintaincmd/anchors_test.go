package maintaincmd_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/patch/anchor"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/internal/sentinel"
	"observer-patch/test/framework/clitest"
	"observer-patch/test/framework/maventest"
	"observer-patch/test/framework/tier"
)

// 'anchors import' copies a maintainer's edits in a patched source tree back into the data directory, which holds the
// patch's code fragments (hunks) and the descriptions of where they go (anchors).

const (
	partitionFile = "core/src/main/scala/kafka/cluster/Partition.scala"
	replicasFile  = "metadata/src/main/java/org/apache/kafka/controller/ObserverReplicas.java"
)

// patchedTree returns the sources of a Kafka version, patched with the patch in the directory data.
func patchedTree(t *testing.T, data, version string) string {
	t.Helper()
	out := t.TempDir()
	clitest.MustRun(t, "--data", data, "apply", version, "--profile", "full", "--no-build", "--source", "maven",
		"--out", out)
	return filepath.Join(out, "source")
}

// editOurFile edits a file that the patch adds. 'anchors import' accepts such an edit.
func editOurFile(t *testing.T, tree string) {
	t.Helper()
	clitest.ReplaceInFile(t, filepath.Join(tree, replicasFile), `\n}\n$`, "\n    // edited\n}\n")
}

// sampleData returns the tool's data with the hooks in testdata, which are never compiled. Tests that edit the text of
// a hunk use these, so that a change to the real patch does not break them.
func sampleData(t *testing.T) string {
	t.Helper()
	data := clitest.Data(t)
	require.NoError(t, os.RemoveAll(filepath.Join(data, "anchors")))
	require.NoError(t, os.RemoveAll(filepath.Join(data, "patches")))
	require.NoError(t, os.CopyFS(data, os.DirFS("testdata/hooks")))
	return data
}

func importTree(t *testing.T, data, version, tree string) string {
	t.Helper()
	return clitest.MustRun(t, "--data", data, "anchors", "import", version, "--from", tree)
}

// requireReproduced requires that the patch in data now yields the edited tree.
func requireReproduced(t *testing.T, data, version, tree string) {
	t.Helper()
	want := clitest.Contents(t, tree)
	got := clitest.Contents(t, patchedTree(t, data, version))
	require.Len(t, got, len(want))
	for name := range want {
		// Skip the generated resources, because in the edited tree they still describe the previous patch.
		if !bundle.IsTreeResource(name) {
			require.Equal(t, want[name], got[name], name)
		}
	}
	assert.Empty(t, importTree(t, data, version, tree))
}

// Edits to hunks, to our own files and to a new file survive import and apply.
func TestImportRoundTrip(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	data := sampleData(t)
	tree := patchedTree(t, data, "4.1.0")
	clitest.ReplaceInFile(t, filepath.Join(tree, partitionFile),
		`filterNot\(replica => isObserver\(replica.brokerId\)\)`,
		"filterNot { replica =>\n\n        isObserver(replica.brokerId) // edited\n      }")
	clitest.ReplaceInFile(t, filepath.Join(tree, partitionFile), `mayJoinIsr`, "mayJoin")
	clitest.ReplaceInFile(t, filepath.Join(tree, partitionFile), `private class Roles`, "class Roles")
	editOurFile(t, tree)
	newFile := filepath.Join(tree, filepath.Dir(replicasFile), "ObserverEdits.java")
	const newClass = "package org.apache.kafka.controller;\n\nclass ObserverEdits { }\n"
	require.NoError(t, os.WriteFile(newFile, []byte(newClass), 0o644))
	notSource := filepath.Join(tree, "notes.txt")
	require.NoError(t, os.WriteFile(notSource, nil, 0o644))

	assert.Contains(t, importTree(t, data, "4.1.0", tree), "patches/metadata/ObserverReplicas.java")
	require.NoError(t, os.Remove(notSource))
	requireReproduced(t, data, "4.1.0", tree)
	assert.Contains(t, clitest.ReadFile(t, data, "patches/core/Partition.scala"),
		"\nclass Roles(val replicas: Seq[Int] = ObserverReplicas.all.asScala)\n")
}

// The real patch has more kinds of hunks than the sample in testdata. To edit them, the test assumes only that the
// names of the patch's classes begin with "Observer".
func TestImportOfTheRealPatch(t *testing.T) {
	tier.Shard(t, "sentinel")
	t.Parallel()
	for _, version := range []string{"3.7.1", "4.1.0"} { // only the first has the hooks for ZooKeeper
		t.Run(version, func(t *testing.T) { testImportOfTheRealPatch(t, version) })
	}
}

func testImportOfTheRealPatch(t *testing.T, version string) {
	data := clitest.Data(t)
	tree := patchedTree(t, data, version)
	before := clitest.Contents(t, data)
	assert.Empty(t, importTree(t, data, version, tree))
	assert.Equal(t, before, clitest.Contents(t, data))

	catalog, err := anchor.ReadCatalog(os.DirFS(data))
	require.NoError(t, err)
	// This pattern matches uses of the patch's classes, but not import statements.
	ourClass := regexp.MustCompile(`[ (!]Observer[A-Z]\w+\.`)
	edited := 0
	for _, file := range catalog.For(maventest.Target(t, version)) {
		path := filepath.Join(tree, file.Path)
		if len(file.Hooks) > 0 && ourClass.MatchString(clitest.ReadFile(t, path)) {
			edited++
			clitest.ReplaceInFile(t, path, ourClass.String(), "$0/* edited */")
		}
	}
	require.Positive(t, edited)
	t.Logf("edited the hunks of %d files", edited)
	assert.NotEmpty(t, importTree(t, data, version, tree))
	requireReproduced(t, data, version, tree)
}

// An edit that cannot be stored as a hook is refused with its line number, and nothing is written.
func TestImportRefusesEditsOutsideHunks(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	data := sampleData(t)
	tree := patchedTree(t, data, "4.1.0")
	editOurFile(t, tree)
	before := clitest.Contents(t, data)

	tests := []struct {
		name        string
		file        string
		pattern     string
		replacement string
		linesBelow  int // distance from the edit to the reported line
		wantStderr  string
	}{
		{
			name:        "upstream's code",
			file:        partitionFile,
			pattern:     `def logStartOffset: Long = \{`,
			replacement: "def logStart: Long = {",
			wantStderr:  "expected",
		},
		{
			name:        "a file without hooks",
			file:        "core/src/main/scala/kafka/server/Server.scala",
			pattern:     `object Server `,
			replacement: "object Server2 ",
			wantStderr:  "expected",
		},
		{
			name:        "less indentation",
			file:        partitionFile,
			pattern:     `\n +mayJoinIsr\(replica.brokerId\)`,
			replacement: "\n mayJoinIsr(replica.brokerId)",
			linesBelow:  1,
			wantStderr:  "expected",
		},
		{
			name:        "a changed comment",
			file:        partitionFile,
			pattern:     `// OBSERVER PATCH: deleting`,
			replacement: "// OBSERVER PATCH: removing",
			wantStderr:  "this comment matches no remaining hunk",
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			// The rows share the tree, which has thousands of files.
			path := filepath.Join(tree, test.file)
			original := clitest.ReadFile(t, path)
			t.Cleanup(func() { require.NoError(t, os.WriteFile(path, []byte(original), 0o644)) })
			line := clitest.ReplaceInFile(t, path, test.pattern, test.replacement)

			result := clitest.Run(t, "--data", data, "anchors", "import", "4.1.0", "--from", tree)
			assert.Equal(t, exit.Refused, result.Code)
			assert.Empty(t, result.Stdout)
			assert.Contains(t, result.Stderr, fmt.Sprintf("%s:%d: ", test.file, line+test.linesBelow))
			assert.Contains(t, result.Stderr, test.wantStderr)
			assert.Equal(t, before, clitest.Contents(t, data))
		})
	}
}

// For an anchor that fails on 4.3.1, explain shows the last matching Kafka version and the change.
func TestExplainShowsUpstreamsChange(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	data := sampleData(t)

	stdout := clitest.MustRun(t, "anchors", "explain", "--data", data, "--version", "4.3.1")
	assert.Contains(t, stdout,
		"hook reassignment: metadata/src/main/java/org/apache/kafka/controller/PartitionReassignmentReplicas.java: ")
	assert.Regexp(t, `last found in 4\.2\.\d+, in: `, stdout)
	assert.Contains(t, stdout, "\n-")
	assert.Contains(t, stdout, "\n+")

	stdout = clitest.MustRun(t, "anchors", "explain", "--data", data, "--version", "4.3.1", "-o", "json")
	var drifts []sentinel.Drift
	require.NoError(t, json.Unmarshal([]byte(stdout), &drifts))
	require.Len(t, drifts, 1)
	assert.Regexp(t, `^4\.2\.\d+$`, drifts[0].LastGood)

	result := clitest.Run(t, "sentinel", "--data", data, "--version", "4.3.1", "--until", "check", "--out", t.TempDir())
	assert.Equal(t, exit.Drift, result.Code)
	assert.Contains(t, result.Stderr, "of 2 targets, the patch does not apply to 2")

	stdout = clitest.MustRun(t, "anchors", "explain", "--version", "4.1.0")
	assert.Equal(t, "every anchor of 4.1.0 matches exactly once\n", stdout)
}

package maintaincmd_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/sentinel"
	"observer-patch/test/framework/clitest"
	"observer-patch/test/framework/tier"
)

const (
	partitionFile = "core/src/main/scala/kafka/cluster/Partition.scala"
	replicasFile  = "metadata/src/main/java/org/apache/kafka/controller/ObserverReplicas.java"
)

// patchedTree returns the sources of a release with the patch that the directory data has.
func patchedTree(t *testing.T, data, version string) string {
	t.Helper()
	out := t.TempDir()
	clitest.MustRun(t, "--data", data, "apply", version, "--no-build", "--source", "maven", "--out", out)
	return filepath.Join(out, "source")
}

// editOurFile makes an edit that import accepts.
func editOurFile(t *testing.T, tree string) {
	t.Helper()
	clitest.ReplaceInFile(t, filepath.Join(tree, replicasFile), `\n}\n$`, "\n    // edited\n}\n")
}

// Edits to hunks, to our own files and to a new file survive import and apply.
func TestImportRoundTrip(t *testing.T) {
	t.Parallel()
	t.Run("KRaft", func(t *testing.T) {
		tier.Full(t)
		testImportRoundTrip(t, "4.1.0", "kraft")
	})
	t.Run("with ZooKeeper", func(t *testing.T) {
		tier.Long(t)
		testImportRoundTrip(t, "3.7.1", "both")
	})
}

func testImportRoundTrip(t *testing.T, version, mode string) {
	data := clitest.Data(t)
	tree := patchedTree(t, data, version)
	importTree := func() string {
		return clitest.MustRun(t, "--data", data, "anchors", "import", version, "--mode", mode, "--from", tree)
	}
	before := clitest.Contents(t, data)
	assert.Empty(t, importTree())
	assert.Equal(t, before, clitest.Contents(t, data))

	ourClass := regexp.MustCompile(`\bObserver(Replicas|Config)\.`)
	edited := 0
	for name, text := range clitest.Contents(t, tree) {
		hasHunks := strings.Contains(text, "OBSERVER PATCH")
		if hasHunks && name != partitionFile && ourClass.MatchString(text) {
			edited++
			clitest.ReplaceInFile(t, filepath.Join(tree, name), ourClass.String(), "$0/* edited */")
		}
	}
	assert.Greater(t, edited, 5)
	clitest.ReplaceInFile(t, filepath.Join(tree, partitionFile),
		`filterNot\(replica => isObserver\(replica.brokerId\)\)`,
		"filterNot { replica =>\n\n        isObserver(replica.brokerId) // edited\n      }")
	editOurFile(t, tree)
	newFile := filepath.Join(tree, filepath.Dir(replicasFile), "ObserverEdits.java")
	const newClass = "package org.apache.kafka.controller;\n\nclass ObserverEdits { }\n"
	require.NoError(t, os.WriteFile(newFile, []byte(newClass), 0o644))
	notSource := filepath.Join(tree, "notes.txt")
	require.NoError(t, os.WriteFile(notSource, nil, 0o644))

	assert.Contains(t, importTree(), "patches/metadata/ObserverReplicas.java")
	require.NoError(t, os.Remove(notSource))
	want := clitest.Contents(t, tree)
	got := clitest.Contents(t, patchedTree(t, data, version))
	require.Len(t, got, len(want))
	for name := range want {
		require.Equal(t, want[name], got[name], name)
	}
	assert.Empty(t, importTree())
}

// What hooks cannot express is refused with its line, and nothing is written.
func TestImportRefusesEditsOutsideHunks(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	data := clitest.Data(t)
	tree := patchedTree(t, data, "4.1.0")
	editOurFile(t, tree)
	before := clitest.Contents(t, data)

	tests := []struct {
		name        string
		file        string
		pattern     string
		replacement string
		linesBelow  int // from the edit to the line that is named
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
			name:        "upstream's part of a line",
			file:        partitionFile,
			pattern:     `\)\).foreach \{ replica =>`,
			replacement: ")).map { replica =>",
			wantStderr:  "expected",
		},
		{
			name:       "a deleted import",
			file:       partitionFile,
			pattern:    `import org.apache.kafka.controller.ObserverReplicas\n`,
			wantStderr: "expected",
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
			wantStderr:  "a comment of this patch",
		},
		{
			name:        "a comment twice",
			file:        partitionFile,
			pattern:     `( *// OBSERVER PATCH: deleting.*\n)`,
			replacement: "$1$1",
			linesBelow:  1,
			wantStderr:  "a comment of this patch",
		},
		{
			name:        "a text for several releases",
			file:        partitionFile,
			pattern:     `private class Roles`,
			replacement: "class Roles",
			wantStderr:  "patches/core/Partition.scala:4",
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

// For an anchor that fails on 4.3.1, explain shows the last matching release and the change.
func TestExplainShowsUpstreamsChange(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	// The anchors as they were before upstream changed this file in 4.3.
	data := clitest.Data(t)
	anchors := filepath.Join(data, "anchors", "PartitionReassignmentReplicas.yaml")
	clitest.ReplaceInFile(t, anchors, `">=3\.8 <4\.3"`, `">=3.8"`)
	clitest.ReplaceInFile(t, anchors, `">=4\.3"`, `">=99"`)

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

	result := clitest.Run(t, "sentinel", "--data", data, "--version", "4.3.1", "--steps", "check", "--out", t.TempDir())
	assert.Equal(t, exit.Drift, result.Code)
	assert.Contains(t, result.Stderr, "the patch does not apply to 1")

	stdout = clitest.MustRun(t, "anchors", "explain", "--version", "4.1.0")
	assert.Equal(t, "every anchor of 4.1.0 matches exactly once\n", stdout)
}

package maintaincmd_test

import (
	"encoding/json"
	"os"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/test/framework/clitest"
	"observer-patch/test/framework/maventest"
	"observer-patch/test/framework/tier"
)

// Every hook of the patch must match exactly once in each target (a Kafka version, mode and Scala version).
func TestCheckEachTarget(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	// 'make test' checks one Kafka version here, because TestSentinelFullMatrix covers all versions.
	versions := tier.Choose("", "3.9.2", "all")
	stdout := clitest.MustRun(t, "check", "--version", versions, "--mode", "all", "--scala", "all", "-o", "json")
	var matches []struct {
		Target string
		Hook   string
		Count  int
	}
	require.NoError(t, json.Unmarshal([]byte(stdout), &matches))
	checked := map[string]bool{}
	for _, match := range matches {
		checked[match.Target] = true
		assert.Equal(t, 1, match.Count, "%s %s", match.Target, match.Hook)
	}

	targets := maventest.Targets(t, versions)
	assert.Len(t, checked, len(targets)*2, "both profiles")
	for _, target := range targets {
		assert.Contains(t, checked, target.String())
	}
}

func TestCheckExtraPatch(t *testing.T) {
	t.Parallel()
	edit := clitest.Insertion{
		File:  partitionFile,
		After: "import java.lang.{Long => JLong}\n",
		Text:  "// Only 4.x has this import.\n",
	}
	fix := clitest.TempFile(t, "fix.diff", edit.Diff(t, "4.1.0"))

	result := clitest.Run(t, "check", "3.9.2", "4.1.0", "--with-patch", fix)
	assert.Equal(t, exit.Drift, result.Code)
	assert.Contains(t, result.Stderr, "3.9.2-both-minimal: fix.diff: the patch does not match the sources")
	assert.Contains(t, result.Stdout, "✓ 4.1.0-kraft-minimal")
	assert.Contains(t, result.Stdout, "The patch applies to 2 of 4 targets.")
}

func TestCheckWarnsOfTreeOfAnotherRelease(t *testing.T) {
	tree := t.TempDir()
	require.NoError(t, os.CopyFS(tree, fstest.MapFS{
		"core/src/main/.keep": {},
		"gradle.properties":   {Data: []byte("version=4.3.1\n")},
	}))

	result := clitest.Run(t, "check", "4.3.0", "--dir", tree)
	assert.Contains(t, result.Stderr,
		`--dir contains the sources of a different Kafka version (expected=4.3.0 found=4.3.1)`)
	result = clitest.Run(t, "check", "4.3.1", "--dir", tree)
	assert.NotContains(t, result.Stderr, "different Kafka version")
}

func BenchmarkCheckOfAllReleasesCached(b *testing.B) {
	for b.Loop() {
		clitest.MustRun(b, "check", "--version", "all")
	}
}

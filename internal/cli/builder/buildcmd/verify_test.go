package buildcmd_test

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/test/framework/clitest"
	"observer-patch/test/framework/hosttest"
	"observer-patch/test/framework/tier"
)

// File names in a bundle are untrusted. Printed unescaped, the name below would clear the screen and fake a success.
func TestVerifySanitizesEscapes(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, hosttest.MakeBundle(dir, "1", "full", true))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "\x1b[2Jproven"), nil, 0o644))

	result := clitest.Run(t, "verify", dir)
	assert.Equal(t, exit.Integrity, result.Code)
	assert.Contains(t, result.Stderr, "[2Jproven is not expected")
	assert.NotContains(t, result.Output(), "\x1b")
}

const customDiff = `diff --git a/metadata/src/main/java/evil/Evil.java b/metadata/src/main/java/evil/Evil.java
new file mode 100644
--- /dev/null
+++ b/metadata/src/main/java/evil/Evil.java
@@ -0,0 +1,2 @@
+package evil;
+class Evil { }
`

// An attacker who controls the whole bundle must not control how it is verified.
func TestVerifyRejectsForgedBundle(t *testing.T) {
	tier.Shard(t, "pipeline")
	t.Parallel()
	out := t.TempDir()
	custom := clitest.TempFile(t, "theirs.diff", customDiff)
	stdout := clitest.MustRun(t, "apply", "--no-gradle", "--version", "4.1.0", "--only-patch", custom, "--out", out)
	assert.Contains(t, stdout, "theirs.diff replaces the observer patch")
	genuine := filepath.Join(out, "4.1.0-kraft-patch")
	assert.NotContains(t, clitest.ReadFile(t, genuine, bundle.NoticeFile), "observer replica")
	stdout = clitest.MustRun(t, "verify", genuine, "--only-patch", custom)
	assert.Contains(t, stdout,
		"Verified: these are the jars of Kafka 4.1.0 with the patch in "+custom+", and nothing else.")

	const jar = "kafka-metadata-4.1.0.jar"
	withCustomPatch := []string{"--only-patch", custom}
	tests := []struct {
		name       string
		file       string // the file to forge, if any
		edit       func([]byte) []byte
		args       []string
		wantStderr string
	}{
		{
			name:       "a custom patch that is not passed to verify",
			wantStderr: "has a custom patch",
		},
		{
			name:       "a custom patch that the provenance presents as the observer patch",
			file:       bundle.ProvenanceFile,
			edit:       dropCustomPatch,
			wantStderr: "contains a different patch from this tool's",
		},
		{
			name:       "the bundle's diff differs from the patch passed to verify",
			file:       bundle.DiffFile,
			edit:       replacing("{ }", "{ int i; }"),
			args:       withCustomPatch,
			wantStderr: "theirs.diff differs from",
		},
		{
			name:       "a jar with a second archive hidden in its comment",
			file:       jar,
			edit:       embedArchive,
			args:       withCustomPatch,
			wantStderr: jar + " is not the published jar with this patch",
		},
		{
			name:       "a jar whose local header differs from its central directory",
			file:       jar,
			edit:       alterLocalHeader,
			args:       withCustomPatch,
			wantStderr: jar,
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "4.1.0-kraft-patch")
			require.NoError(t, os.CopyFS(dir, os.DirFS(genuine)))
			if test.file != "" {
				forge(t, dir, test.file, test.edit)
			}

			result := clitest.Run(t, append([]string{"verify", dir}, test.args...)...)
			assert.Equal(t, exit.Integrity, result.Code, result.Stderr)
			assert.Contains(t, result.Stderr, test.wantStderr)
		})
	}
}

// forge edits a file of a bundle and updates its digest in the checksums and the provenance, so that only rebuilding
// the bundle can detect the change.
func forge(t *testing.T, dir, name string, edit func([]byte) []byte) {
	t.Helper()
	before := []byte(clitest.ReadFile(t, dir, name))
	after := edit(bytes.Clone(before))
	require.False(t, bytes.Equal(before, after), "%s was not changed", name)
	require.NoError(t, os.WriteFile(filepath.Join(dir, name), after, 0o644))

	oldDigest := fmt.Sprintf("%x", sha256.Sum256(before))
	newDigest := fmt.Sprintf("%x", sha256.Sum256(after))
	for _, other := range []string{bundle.ProvenanceFile, bundle.SumsFile} {
		if strings.Contains(clitest.ReadFile(t, dir, other), oldDigest) {
			forge(t, dir, other, replacing(oldDigest, newDigest))
		}
	}
}

func replacing(old, replacement string) func([]byte) []byte {
	return func(text []byte) []byte { return bytes.ReplaceAll(text, []byte(old), []byte(replacement)) }
}

// dropCustomPatch edits a provenance statement to claim that the jars contain the observer patch.
func dropCustomPatch(provenance []byte) []byte {
	return regexp.MustCompile(`.*"patch": ".*\n`).ReplaceAll(provenance, nil)
}

// embedArchive hides a second archive in the jar's comment, which the JVM would load instead.
func embedArchive(jar []byte) []byte {
	hidden := append(bytes.Clone(jar), 0)
	commentLength := jar[len(jar)-2:]
	binary.LittleEndian.PutUint16(commentLength, 0xffff)
	return append(jar, hidden...)
}

// alterLocalHeader changes the time of the patch's properties in their local header, but not in the central directory.
func alterLocalHeader(jar []byte) []byte {
	const timeBeforeName = 20 // bytes; APPNOTE.TXT 4.3.7
	name := bytes.Index(jar, []byte(bundle.PropertiesEntry))
	jar[name-timeBeforeName] ^= 1
	return jar
}

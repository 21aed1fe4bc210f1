package cli_test

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
)

// forger tampers with a bundle and fixes up its checksums and provenance, so that only the proof can detect it.
type forger struct {
	t   *testing.T
	dir string
}

// replace changes a file, and its digest wherever another file has it.
func (f forger) replace(name string, change func([]byte) []byte) {
	f.t.Helper()
	path := filepath.Join(f.dir, name)
	before, err := os.ReadFile(path)
	require.NoError(f.t, err)
	after := change(bytes.Clone(before))
	require.False(f.t, bytes.Equal(before, after), "%s was not changed", name)
	require.NoError(f.t, os.WriteFile(path, after, 0o644))
	for _, other := range []string{"provenance.intoto.json", "SHA256SUMS"} {
		old := fmt.Sprintf("%x", sha256.Sum256(before))
		sum := fmt.Sprintf("%x", sha256.Sum256(after))
		text, err := os.ReadFile(filepath.Join(f.dir, other))
		require.NoError(f.t, err)
		if other != name && bytes.Contains(text, []byte(old)) {
			f.replace(other, func(b []byte) []byte { return bytes.ReplaceAll(b, []byte(old), []byte(sum)) })
		}
	}
}

func text(old, now string) func([]byte) []byte {
	return func(b []byte) []byte { return []byte(strings.Replace(string(b), old, now, 1)) }
}

// An attacker who controls the whole bundle must not control how it is verified.
func TestVerifyRejectsForgedBundle(t *testing.T) {
	out := t.TempDir()
	theirs := filepath.Join(out, "theirs.diff")
	require.NoError(t, os.WriteFile(theirs,
		[]byte(`diff --git a/metadata/src/main/java/evil/Evil.java b/metadata/src/main/java/evil/Evil.java
new file mode 100644
--- /dev/null
+++ b/metadata/src/main/java/evil/Evil.java
@@ -0,0 +1,2 @@
+package evil;
+class Evil { }
`), 0o644))
	assert.Contains(t, mustRun(t, "build", "--version", "4.1.0", "--only-patch", theirs, "--out", out),
		"theirs.diff replaces this tool's patch")
	genuine := filepath.Join(out, "4.1.0-kraft-patch")
	notice, err := os.ReadFile(filepath.Join(genuine, "NOTICE"))
	require.NoError(t, err)
	assert.NotContains(t, string(notice), "observer replica")
	said := mustRun(t, "verify", genuine, "--only-patch", theirs)
	assert.Contains(t, said, "Verified: these are the jars of Kafka 4.1.0 with the patch in "+theirs+", and nothing else.")

	const jar = "kafka-metadata-4.1.0.jar"
	for name, c := range map[string]struct {
		forge func(forger)
		args  []string
		says  string
	}{
		"somebody else's patch": {func(forger) {}, nil, "has a custom patch"},
		"the same, said to be this tool's": {
			func(f forger) { f.replace("provenance.intoto.json", dropPatch) }, nil,
			"contains a different patch from this tool's",
		},
		"another patch than the one read": {func(f forger) { f.replace("observer-patch.diff", text("{ }", "{ int i; }")) },
			[]string{"--only-patch", theirs}, "theirs.diff differs from"},
		"a jar in which a JVM finds other classes": {
			func(f forger) { f.replace(jar, embedArchive) }, []string{"--only-patch", theirs},
			jar + " is not the release's jar with this patch",
		},
		"a jar with another description of itself": {func(f forger) {
			f.replace(jar, func(b []byte) []byte { return alterLocalHeader(b, "META-INF/observer-patch.properties") })
		},
			[]string{"--only-patch", theirs}, jar},
	} {
		t.Run(name, func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "4.1.0-kraft-patch")
			require.NoError(t, os.CopyFS(dir, os.DirFS(genuine)))
			c.forge(forger{t, dir})
			code, _, errs := runCLI(t, t.Context(), append([]string{"verify", dir}, c.args...)...)
			assert.Equal(t, exit.Proof, code, errs)
			assert.Contains(t, errs, c.says)
		})
	}
}

// dropPatch makes a provenance claim hooks of this tool.
func dropPatch(b []byte) []byte {
	var out []byte
	for line := range bytes.Lines(b) {
		if !bytes.Contains(line, []byte(`"patch": "`)) {
			out = append(out, line...)
		}
	}
	return out
}

// embedArchive hides a second archive in the jar's comment, which the JVM would load instead.
func embedArchive(b []byte) []byte {
	other := append(bytes.Clone(b), 0)
	binary.LittleEndian.PutUint16(b[len(b)-2:], 0xffff)
	return append(b, other...)
}

// alterLocalHeader changes the time of an entry in its local header.
func alterLocalHeader(b []byte, name string) []byte {
	b[bytes.Index(b, []byte(name))-20] ^= 1
	return b
}

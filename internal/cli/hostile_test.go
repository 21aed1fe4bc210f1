package cli_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/test/framework/hosttest"
)

// Unpatched, this tree compiles to the release's classes, because a branch guarded by an empty string constant is
// eliminated. The hunk lands inside that constant and activates the branch.
func TestProofRejectsHostileSources(t *testing.T) {
	tree := unpatched(t, "4.1.0")
	file := filepath.Join(tree, "metadata/src/main/java/org/apache/kafka/controller/PartitionChangeBuilder.java")
	source, err := os.ReadFile(file)
	require.NoError(t, err)
	const head = "    private boolean isValidNewLeader(int replica) {\n"
	require.Contains(t, string(source), head)
	evil := strings.Replace(string(source), head,
		strings.TrimSuffix(head, "\n")+` if ("""`+"\n"+`""" != "") System.exit(1);`+"\n", 1)
	require.NoError(t, os.WriteFile(file, []byte(evil), 0o644))

	dist := t.TempDir()
	code, out, errs := runCLI(t, t.Context(), "build", "4.1.0", "--dir", tree, "--out", dist)
	assert.Equal(t, exit.Proof, code, out)
	assert.Contains(t, errs, file+" differs from the locked sources of Kafka 4.1.0")
	if code == exit.Done {
		code, out, _ = runCLI(t, t.Context(), "verify", filepath.Join(dist, "4.1.0-kraft"), "--dir", tree)
		assert.NotEqual(t, exit.Done, code, out)
	}
}

// The owner of a Kafka home controls its path, which root may paste from a suggested command.
func TestHomePathIsShellQuoted(t *testing.T) {
	dir := t.TempDir()
	home := filepath.Join(dir, "kafka\x1b[2J$(id)")
	dist := filepath.Join(dir, "dist")
	require.NoError(t, hosttest.MakeHome(home))
	require.NoError(t, hosttest.MakeBundle(dist, "1", "full", true))
	out := mustRun(t, "install", dist, "--kafka-home", home, "--while-running")
	assert.NotContains(t, out, "\x1b")
	assert.Contains(t, out, "rollback --kafka-home '"+dir+"/kafka")
}

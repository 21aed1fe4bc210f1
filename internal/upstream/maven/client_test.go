package maven

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/test/framework/tier"
)

// A .mvn directory above the cache could load a Java agent. This one only makes the JVM write a log.
func TestMvnIgnoresAncestorConfig(t *testing.T) {
	tier.Full(t)
	above := t.TempDir()
	log := filepath.Join(above, "the-options-were-taken")
	require.NoError(t, os.Mkdir(filepath.Join(above, ".mvn"), 0o755))
	require.NoError(t, os.WriteFile(filepath.Join(above, ".mvn", "jvm.config"), []byte("-Xlog:gc*:file="+log+"\n"), 0o644))
	dir := filepath.Join(above, "cache", "inputs")
	require.NoError(t, writePOM(dir, copyProject{project: newProject("inputs")}))
	require.NoError(t, run(t.Context(), dir, nil, "--version"))
	assert.NoFileExists(t, log)
}

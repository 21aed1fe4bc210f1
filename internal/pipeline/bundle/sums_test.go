package bundle

import (
	"os"
	"path/filepath"
	"testing"

	"observer-patch/internal/errkind"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestChecksumsDetectChanges(t *testing.T) {
	dir := t.TempDir()
	put := func(name, text string) {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
	}
	put("a", "1")
	put("b", "2")
	files, err := readDirectory(dir)
	require.NoError(t, err)
	put(SumsFile, string(formatSums(sumsOf(files))))
	_, err = readVerified(dir)
	require.NoError(t, err)
	for want, change := range map[string]func(){
		"a: expected SHA-256": func() { put("a", "x") },
		"a is missing":        func() { require.NoError(t, os.Remove(filepath.Join(dir, "a"))) },
		"c is not expected":   func() { put("a", "1"); put("c", "3") },
	} {
		change()
		_, err := readVerified(dir)
		assert.ErrorContains(t, err, want)
		assert.Equal(t, errkind.Integrity, errkind.Of(err))
		put("a", "1")
		_ = os.Remove(filepath.Join(dir, "c"))
	}
}

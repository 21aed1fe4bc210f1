//go:build linux

package ci

import (
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestCheckoutIgnoresAutoCRLF(t *testing.T) {
	files := fstest.MapFS{}
	for _, name := range []string{".gitattributes", "Makefile", "ci/prerequisites", "outputs.lock"} {
		text, err := os.ReadFile(filepath.Join("..", name))
		require.NoError(t, err)
		files[name] = &fstest.MapFile{Data: text}
	}
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, files))

	const checkout = "git init && git add . && git -c core.autocrlf=true checkout-index --all --prefix=clone/"
	out, err := runIn(t, dir, nil, "sh", "-c", checkout)
	require.NoError(t, err, out)

	for name, file := range files {
		info, err := os.Stat(filepath.Join(dir, "clone", name))
		require.NoError(t, err)
		assert.EqualValues(t, len(file.Data), info.Size(), name)
	}
}

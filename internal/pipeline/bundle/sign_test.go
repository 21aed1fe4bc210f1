package bundle

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/errkind"
	"observer-patch/internal/jvm/toolchain"
)

func TestCheckSignature(t *testing.T) {
	ctx := context.Background()
	keys := t.TempDir()
	dir := t.TempDir()
	allowed := ""
	for _, who := range []string{"alice", "bob"} {
		_, err := toolchain.Run(ctx, toolchain.Command{
			Path: "ssh-keygen",
			Args: []string{"-q", "-t", "ed25519", "-N", "", "-C", who, "-f", filepath.Join(keys, who)},
		})
		require.NoError(t, err)
		pub, err := os.ReadFile(filepath.Join(keys, who+".pub"))
		require.NoError(t, err)
		allowed += who + " " + string(pub)
	}
	list := filepath.Join(keys, "allowed")
	require.NoError(t, os.WriteFile(list, []byte(allowed), 0o644))
	open := func() *Bundle {
		files, err := readDirectory(dir)
		require.NoError(t, err)
		return &Bundle{Dir: dir, Files: files}
	}
	sums := filepath.Join(dir, SumsFile)
	require.NoError(t, os.WriteFile(sums, []byte("sums\n"), 0o644))
	assert.Equal(t, errkind.Integrity, errkind.Of(open().CheckSignature(ctx, list, "alice")), "not signed yet")

	require.NoError(t, SignFile(ctx, filepath.Join(dir, SumsFile), filepath.Join(keys, "alice")))
	assert.NoError(t, open().CheckSignature(ctx, list, "alice"))
	assert.Equal(t, errkind.Integrity, errkind.Of(open().CheckSignature(ctx, list, "bob")),
		"the bundle was signed by someone else")
	require.NoError(t, os.WriteFile(sums, []byte("changed\n"), 0o644))
	assert.Equal(t, errkind.Integrity, errkind.Of(open().CheckSignature(ctx, list, "alice")),
		"the checksums changed after signing")
}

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
	"observer-patch/test/framework/savedtext"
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

func TestKeysAndSignersAreReadAsTheyAreSaved(t *testing.T) {
	key := filepath.Join(t.TempDir(), "key")
	generate := toolchain.Command{Path: "ssh-keygen", Args: []string{"-q", "-t", "ecdsa", "-N", "", "-f", key}}
	_, err := toolchain.Run(t.Context(), generate)
	require.NoError(t, err)
	private, err := os.ReadFile(key)
	require.NoError(t, err)
	public, err := os.ReadFile(key + ".pub")
	require.NoError(t, err)
	signed := filepath.Join(t.TempDir(), SumsFile)
	require.NoError(t, os.WriteFile(signed, []byte("sums\n"), 0o644))

	savedtext.Each(t, string(private), func(t *testing.T, key string) {
		temp := t.TempDir()
		t.Setenv("TMPDIR", temp)
		require.NoError(t, CheckKey(t.Context(), key))
		require.NoError(t, SignFile(t.Context(), signed, key))
		copies, err := os.ReadDir(temp)
		require.NoError(t, err)
		assert.Empty(t, copies)
	})
	require.NoError(t, SignFile(t.Context(), signed, key))
	savedtext.Each(t, "release "+string(public), func(t *testing.T, allowed string) {
		assert.NoError(t, CheckFileSignature(t.Context(), signed, allowed, "release"))
		assert.Error(t, CheckFileSignature(t.Context(), signed, allowed, "other"))
	})
}

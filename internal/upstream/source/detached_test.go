package source_test

import (
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/upstream/source"
)

func TestCloneFromShallowCheckoutOfAnnotatedTag(t *testing.T) {
	origin, _ := repository(t, "9.9.8")
	checkout := t.TempDir()
	for _, args := range [][]string{
		{"commit", "--allow-empty", "--no-gpg-sign", "-m", "release"},
		{"tag", "--no-sign", "-m", "release", "9.9.9"},
		{"clone", "--depth=1", "--branch=9.9.9", "file://" + origin, checkout},
	} {
		args = append([]string{"-C", origin, "-c", "user.name=t", "-c", "user.email=t@invalid"}, args...)
		output, err := exec.CommandContext(t.Context(), "git", args...).CombinedOutput()
		require.NoError(t, err, "%s", output)
	}
	refs, err := source.ListRefs(t.Context(), checkout)
	require.NoError(t, err)
	tree, err := source.Git(t.Context(), source.GitSpec{URL: checkout, Tag: "9.9.9", Cache: t.TempDir()})
	require.NoError(t, err)
	require.Equal(t, refs.Tags["9.9.9"], tree.Commit)
}

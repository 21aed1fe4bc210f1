package patch_test

import (
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/patch"
)

// WithoutHeaderCheck exempts the files that the patch adds from Checkstyle's license header check.
func TestWithoutHeaderCheck(t *testing.T) {
	tree := patch.Tree{
		Files: []patch.File{
			{Path: "core/A.java", Before: []byte("a\n")},
			{Path: "core/Ours.java", After: []byte("b\n")},
		},
	}
	got, err := tree.WithoutHeaderCheck(fstest.MapFS{
		"checkstyle/suppressions.xml": {
			Data: []byte("<!-- <suppressions> -->\n<suppressions>\n    <suppress/>\n</suppressions>\n"),
		},
	})
	require.NoError(t, err)
	require.Len(t, got.Files, 3)
	assert.Equal(t, "<!-- <suppressions> -->\n<suppressions>\n    <suppress checks=\"Header\" "+
		"files=\"(Ours.java)$\"/>\n    <suppress/>\n</suppressions>\n", string(got.Files[0].After))

	got, err = tree.WithoutHeaderCheck(fstest.MapFS{})
	require.NoError(t, err)
	assert.Equal(t, tree, got, "a tree without checkstyle")
	_, err = tree.WithoutHeaderCheck(fstest.MapFS{"checkstyle/suppressions.xml": {Data: []byte("<other/>\n")}})
	assert.ErrorContains(t, err, "found no line <suppressions>")
}

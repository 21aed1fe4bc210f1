package bundle

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/errkind"
)

// writeWithSums writes files with the provenance of c and matching checksums.
func writeWithSums(t *testing.T, c Contents, files map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	c.Jars[0].SHA256 = digest([]byte("jar"))
	provenance, err := c.provenance()
	require.NoError(t, err)
	all := map[string]string{c.Jars[0].Name: "jar", DiffFile: string(c.Diff), ProvenanceFile: string(provenance)}
	for name, text := range files {
		all[name] = text
	}
	for name, text := range all {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
	}
	found, err := readDirectory(dir)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(dir, SumsFile), formatSums(sumsOf(found)), 0o644))
	return dir
}

func TestOpenDetectsTamperingDespiteNewSums(t *testing.T) {
	const body = "diff --git a/A b/A\n+a\n"
	genuine := contents()
	genuine.Diff = []byte("header\n\n" + body)
	genuine.PatchDigest = digest([]byte(body))
	_, err := Open(writeWithSums(t, genuine, nil))
	require.NoError(t, err)

	foreign := genuine
	foreign.CustomPatch = true
	_, err = Open(writeWithSums(t, foreign, nil))
	require.NoError(t, err)

	forged := genuine
	forged.Diff = []byte("header\n\n" + strings.Replace(body, "+a", "+b", 1))
	tests := []struct {
		name     string
		contents Contents
		files    map[string]string
		want     string
	}{
		{
			name:     "a modified jar",
			contents: genuine,
			files:    map[string]string{genuine.Jars[0].Name: "other"},
			want:     "kafka_2.13-4.1.0.jar: expected SHA-256",
		},
		{
			name:     "a modified diff",
			contents: genuine,
			files:    map[string]string{DiffFile: string(forged.Diff)},
			want:     "observer-patch.diff: expected SHA-256",
		},
		{
			name:     "a modified diff whose file digest was updated in the provenance",
			contents: forged,
			want:     "does not match provenance.intoto.json",
		},
		{
			name:     "a modified diff of a custom patch",
			contents: foreign,
			files:    map[string]string{DiffFile: "x"},
			want:     "observer-patch.diff: expected SHA-256",
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			_, err := Open(writeWithSums(t, test.contents, test.files))
			assert.ErrorContains(t, err, test.want)
			assert.Equal(t, errkind.Integrity, errkind.Of(err))
		})
	}
}

func TestOpenRejectsMalformedSumsAndSymlinks(t *testing.T) {
	c := contents()
	dir := writeWithSums(t, c, nil)
	require.NoError(t, os.Symlink("elsewhere", filepath.Join(dir, "link")))
	_, err := ReadVerified(dir)
	assert.ErrorContains(t, err, "link: expected a regular file")
	assert.Equal(t, errkind.Integrity, errkind.Of(err))

	require.NoError(t, os.Remove(filepath.Join(dir, "link")))
	require.NoError(t, os.WriteFile(filepath.Join(dir, SumsFile), []byte("x"), 0o644))
	_, err = ReadVerified(dir)
	assert.ErrorContains(t, err, "is not a digest and a file name")
	assert.Equal(t, errkind.Integrity, errkind.Of(err))
}

func TestAMissingFileDoesNotPassForAnEmptyOne(t *testing.T) {
	statement := Statement{Subject: []Resource{{Name: "a.jar", Digest: sha256Set(digest(nil))}}}
	statement.Predicate.BuildDefinition.External.Patch = digest(nil)

	for _, missing := range []string{"a.jar", DiffFile} {
		files := map[string][]byte{"a.jar": {}, DiffFile: {}}
		require.NoError(t, statement.verifySubjects(files))

		delete(files, missing)
		assert.ErrorContains(t, statement.verifySubjects(files), missing)
	}
}

package bundle

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"observer-patch/internal/errkind"

	"github.com/stretchr/testify/require"
)

// Open limits the size of JSON documents to protect memory: "{}" takes two bytes in a file, but about a hundred once
// decoded.
func TestOpenLimitsDocumentSize(t *testing.T) {
	dir := t.TempDir()
	text := `{"subject":[` + strings.Repeat("{},", 3<<20) + `{}]}`
	require.NoError(t, os.WriteFile(filepath.Join(dir, ProvenanceFile), []byte(text), 0o644))
	require.NoError(t, os.WriteFile(filepath.Join(dir, SumsFile),
		formatSums(map[string]string{ProvenanceFile: digest([]byte(text))}), 0o644))
	_, err := Open(dir)
	require.ErrorContains(t, err, ProvenanceFile+": larger than 8388608 bytes")
}

func TestWriteRefusesUnrelatedDirectory(t *testing.T) {
	dir := t.TempDir()
	work := filepath.Join(dir, "work.txt")
	require.NoError(t, os.WriteFile(work, []byte("mine"), 0o600))
	err := Write(t.Context(), dir, nil, "")
	require.ErrorContains(t, err, "is not a bundle")
	require.Equal(t, errkind.Refused, errkind.Of(err))
	require.NoError(t, syncFiles(dir))
	info, err := os.Stat(work)
	require.NoError(t, err)
	require.Equal(t, os.FileMode(0o644), info.Mode().Perm(), "files of a bundle can be read by all, whatever the umask")
}

func TestWriteKeepsUserFiles(t *testing.T) {
	_, b := buildBundle(t)
	require.NoError(t, CheckDir(b.Dir))
	approval := filepath.Join(b.Dir, "approval.pdf")
	require.NoError(t, os.WriteFile(approval, nil, 0o644))
	require.ErrorContains(t, Write(t.Context(), b.Dir, b.Files, ""), "contains approval.pdf")
	require.FileExists(t, approval)
}

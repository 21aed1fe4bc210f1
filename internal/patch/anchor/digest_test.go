package anchor_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	observerpatch "observer-patch"
	"observer-patch/internal/patch/anchor"
)

// Each case appends a newline to one file of the patch. changes is whether the patch's digest must change as a result.
func TestDigestCoversHunksAndAnchors(t *testing.T) {
	original, err := anchor.ReadCatalog(observerpatch.Data())
	require.NoError(t, err)
	for _, tc := range []struct {
		name    string
		file    string
		changes bool
	}{
		{name: "a hunk", file: "patches/core/Partition.scala", changes: true},
		{name: "a new class", file: "patches/metadata/ObserverIds.java", changes: true},
		{name: "an anchor", file: "anchors/Partition.yaml", changes: true},
		{name: "the layers", file: anchor.SeriesFile, changes: false},
		{name: "the description", file: "patches/README.md", changes: false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			dir := t.TempDir()
			require.NoError(t, os.CopyFS(dir, observerpatch.Data()))
			file := filepath.Join(dir, tc.file)
			text, err := os.ReadFile(file)
			require.NoError(t, err)
			require.NoError(t, os.WriteFile(file, append(text, '\n'), 0o644))

			edited, err := anchor.ReadCatalog(os.DirFS(dir))
			require.NoError(t, err)
			assert.Equal(t, tc.changes, edited.Digest() != original.Digest())
		})
	}
}

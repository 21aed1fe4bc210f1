package pipeline_test

import (
	"log/slog"
	"path/filepath"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	observerpatch "observer-patch"
	"observer-patch/internal/errkind"
	"observer-patch/internal/patch/anchor"
	"observer-patch/internal/pipeline"
	"observer-patch/internal/upstream"
	"observer-patch/internal/upstream/source"
	"observer-patch/test/framework/maventest"
)

// In repair mode, applying the patch succeeds despite conflicts, here caused by an empty source tree. Writing a bundle
// from the result must still fail.
func TestConflictsYieldNoBundle(t *testing.T) {
	log := slog.New(slog.DiscardHandler)
	client, err := upstream.New(observerpatch.Data(), upstream.Options{Offline: true, Log: log})
	require.NoError(t, err)
	catalog, err := anchor.ReadCatalog(observerpatch.Data())
	require.NoError(t, err)
	p := &pipeline.Pipeline{Upstream: client, Catalog: catalog, Repair: true, Log: log}
	b := p.Start(maventest.Target(t, "4.1.0"))
	b.Source = &source.Tree{FS: fstest.MapFS{}}
	require.NoError(t, b.Run(t.Context(), pipeline.Apply))

	dir := filepath.Join(t.TempDir(), "bundle")
	assert.Equal(t, errkind.Drift, errkind.Of(b.WriteBundle(t.Context(), dir, "")))
	assert.NoDirExists(t, dir)
}

package pipeline_test

import (
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"
	"gotest.tools/v3/assert"

	observerpatch "observer-patch"
	"observer-patch/internal/patch/anchor"
	"observer-patch/internal/pipeline"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/internal/upstream"
	"observer-patch/internal/upstream/release"
)

// A build compares its jars with outputs.lock only if the diff is the locked one, so a stale lock checks nothing.
func TestOutputsLockDescribesCurrentPatch(t *testing.T) {
	if testing.Short() {
		t.Skip("needs the sources of every release")
	}
	data := observerpatch.Data()
	log := slog.New(slog.DiscardHandler)
	client, err := upstream.New(data, upstream.Options{Policy: upstream.OnlyMaven, Log: log})
	require.NoError(t, err)
	catalog, err := anchor.ReadCatalog(data)
	require.NoError(t, err)
	outputs, err := bundle.ReadOutputs(data)
	require.NoError(t, err)
	require.NotEmpty(t, outputs.Targets)
	targets, err := client.Matrix.Targets([]string{release.All}, release.All, release.All)
	require.NoError(t, err)

	p := pipeline.Pipeline{Upstream: client, Catalog: catalog, Log: log}
	require.NoError(t, p.ForEach(t.Context(), targets, func(b *pipeline.Build) error {
		err := b.Run(t.Context(), pipeline.Apply)
		assert.Check(t, len(outputs.Targets[b.Name()]) > 0, "outputs.lock lacks %s", b.Name())
		for _, locked := range outputs.Targets[b.Name()] {
			assert.Equal(t, locked.Diff, b.PatchDigest, "%s on JDK %d: run 'make relock'", b.Name(), locked.JDK)
		}
		return err
	}))
}

package pipeline_test

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	observerpatch "observer-patch"
	"observer-patch/internal/patch/anchor"
	"observer-patch/internal/pipeline"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/internal/upstream"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework/tier"
)

// lockFixture holds a pipeline with the repository's patch, and outputs.lock, which records the expected digests of
// each build target.
type lockFixture struct {
	pipeline pipeline.Pipeline
	targets  []versions.Target
	outputs  bundle.Outputs
	// current contains the entries of outputs that were recorded for the current patch.
	current bundle.Outputs
}

func newLockFixture(t *testing.T) lockFixture {
	data := observerpatch.Data()
	log := slog.New(slog.DiscardHandler)
	client, err := upstream.New(data, upstream.Options{Policy: upstream.OnlyMaven, Log: log})
	require.NoError(t, err)
	catalog, err := anchor.ReadCatalog(data)
	require.NoError(t, err)
	outputs, err := bundle.ReadOutputs(data)
	require.NoError(t, err)
	targets, err := client.Matrix.Targets([]string{versions.All}, versions.AllVariants)
	require.NoError(t, err)
	return lockFixture{
		pipeline: pipeline.Pipeline{Upstream: client, Catalog: catalog, Log: log},
		targets:  targets,
		outputs:  outputs,
		current:  outputs.Current(catalog, targets),
	}
}

func TestOutputsLockHasTheRequiredTargets(t *testing.T) {
	f := newLockFixture(t)
	for _, target := range f.targets {
		if bundle.MustBeLocked(target) {
			assert.NotEmpty(t, f.outputs.Targets[target.String()], "outputs.lock lacks %s; run 'make evidence-lock'", target)
		}
	}
	// Only these two targets must always be current. The others may be stale between releases of this project.
	for _, target := range []string{"4.1.0-kraft-full", "3.9.2-both-full"} {
		assert.NotEmpty(t, f.current.Targets[target], "the patch has changed since %s was locked; run 'make update'", target)
	}
}

func TestWhichTargetsMustBeLocked(t *testing.T) {
	targets := lo.KeyBy(newLockFixture(t).targets, versions.Target.String)
	for name, want := range map[string]bool{
		"3.6.2-both-minimal":           true,
		"4.3.1-kraft-full":             true,
		"3.7.1-kraft-minimal":          true,
		"3.9.1-zk-full":                true,
		"3.9.2-zk-minimal":             false,
		"3.7.1-both-scala2.12-minimal": false,
		"3.7.1-zk-scala2.12-minimal":   false,
	} {
		assert.Equal(t, want, bundle.MustBeLocked(targets[name]), name)
	}
}

// Each case adds a comment to one file of the patch, and lists the targets whose entries become stale.
func TestAChangeOutdatesOnlyTheTargetsThatItAffects(t *testing.T) {
	f := newLockFixture(t)
	names := []string{"3.9.2-both-full", "3.9.2-both-minimal", "4.1.0-kraft-full", "4.1.0-kraft-minimal"}
	require.Subset(t, lo.Keys(f.current.Targets), names, "run 'make update'")
	for _, tc := range []struct {
		name, file string
		want       []string
	}{
		{"a class of the full profile", "patches/full/metadata/ObserverHold.java", []string{names[0], names[2]}},
		{"a hunk of the full profile", "patches/full/core/TransactionCoordinator.scala", []string{names[0], names[2]}},
		{"a class of both profiles", "patches/metadata/ObserverIds.java", names},
		{"a hunk for ZooKeeper", "patches/core/KafkaController.scala", names[:2]},
	} {
		t.Run(tc.name, func(t *testing.T) {
			dir := t.TempDir()
			require.NoError(t, os.CopyFS(dir, observerpatch.Data()))
			text, err := os.ReadFile(filepath.Join(dir, tc.file))
			require.NoError(t, err)
			text = bytes.ReplaceAll(text, []byte("Observer"), []byte("/* changed */ Observer"))
			require.NoError(t, os.WriteFile(filepath.Join(dir, tc.file), text, 0o600))
			changed, err := anchor.ReadCatalog(os.DirFS(dir))
			require.NoError(t, err)

			assert.Equal(t, tc.want, lo.Without(names, lo.Keys(f.outputs.Current(changed, f.targets).Targets)...))
		})
	}
}

// Every entry of outputs.lock that claims to be for the current patch must have the digest of the diff that the patch
// produces now. Otherwise outdated test results, which are compared with these entries, would appear current.
func TestOutputsLockDescribesCurrentPatch(t *testing.T) {
	tier.CI(t)
	f := newLockFixture(t)
	targets := lo.Filter(f.targets, func(target versions.Target, _ int) bool {
		return len(f.current.Targets[target.String()]) > 0
	})
	require.NotEmpty(t, targets, "run 'make update'")
	require.NoError(t, f.pipeline.ForEach(t.Context(), targets, func(b *pipeline.Build) error {
		err := b.Run(t.Context(), pipeline.Apply)
		for _, locked := range f.current.Targets[b.Name()] {
			assert.Equal(t, locked.Diff, b.PatchDigest, "%s on JDK %d: run 'make relock'", b.Name(), locked.JDK)
		}
		return err
	}))
}

package pipeline

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"cmp"

	"observer-patch/internal/errkind"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/internal/upstream/maven"
	"observer-patch/internal/upstream/versions"
)

// Reproduce rebuilds the given bundle from source, verifies the new build, and compares every file of the two bundles.
// The caller closes the returned build.
//
// The bundle is untrusted, so the expected patches come from p. Only the target and the description of the build
// machine are taken from the bundle. Reproduce runs no build script and uses no cached classes.
func (p *Pipeline) Reproduce(ctx context.Context, claimed *bundle.Bundle) (*Build, error) {
	definition := claimed.Statement.Predicate.BuildDefinition
	external := definition.External
	variant := versions.Variant{Mode: external.Mode, Scala: external.Scala, Profile: external.Profile}
	target, err := p.Upstream.Matrix.Target(external.Release, variant)
	if err != nil {
		return nil, err
	}
	if err := p.Upstream.CheckPinned(target.Release); err != nil {
		return nil, fmt.Errorf("cannot check %s: %w", claimed.Dir, err)
	}
	if err := p.checkPatches(claimed); err != nil {
		return nil, errkind.Integrity.Wrap(err)
	}

	config := *p
	config.Reuse = false
	config.Tool = claimed.Statement.Tool()
	config.JDK.Recorded = definition.Internal.JDK.Version
	config.ExtraPatches = slices.Clone(p.ExtraPatches)
	for i, declared := range external.With { // use the patch file names that the bundle recorded
		config.ExtraPatches[i].Name = declared.Name
	}
	b := config.Start(target)
	if err := b.reproduce(ctx, claimed); err != nil {
		if errkind.Of(err) == errkind.Integrity && config.Tool != p.Tool {
			err = fmt.Errorf("%w\nobserver-patch %s made this bundle, and this is %s. "+
				"Verify it with the version that made it", err, config.Tool, p.Tool)
		}
		return nil, errors.Join(err, b.Close())
	}
	return b, nil
}

// checkPatches requires that the user passed exactly the patches that the bundle declares.
func (p *Pipeline) checkPatches(claimed *bundle.Bundle) error {
	declared := claimed.Statement.Predicate.BuildDefinition.External
	extra := declared.With
	custom := declared.Patch != ""
	dir := claimed.Dir
	diffFile := filepath.Join(claimed.Dir, bundle.DiffFile)
	switch {
	case p.CustomPatch != nil && !custom:
		return fmt.Errorf("%s declares no custom patch; omit --only-patch", dir)
	case p.CustomPatch != nil && !bytes.Equal(p.CustomPatch.Text, claimed.Files[bundle.DiffFile]):
		return fmt.Errorf("%s differs from %s", p.CustomPatch.Name, diffFile)
	case p.CustomPatch == nil && custom:
		return fmt.Errorf("%s has a custom patch; review %s, and then verify that the jars contain this patch "+
			"and nothing else with --only-patch %[2]s", dir, diffFile)
	case len(p.ExtraPatches) > 0 && len(extra) == 0:
		return fmt.Errorf("%s declares no extra patch; omit --with-patch", dir)
	case len(p.ExtraPatches) > len(extra):
		return fmt.Errorf("%s declares only %d of these %d extra patches", dir, len(extra), len(p.ExtraPatches))
	}

	for i, want := range extra {
		if i >= len(p.ExtraPatches) {
			return fmt.Errorf("%s has an extra patch, %s (SHA-256 %s). Review it, then pass it with "+
				"--with-patch", dir, want.Name, want.Digest["sha256"])
		}
		if given := p.ExtraPatches[i]; given.SHA256() != want.Digest["sha256"] {
			return fmt.Errorf("%s is not the patch that %s has: expected SHA-256 %s, found %s. Extra patch %d is %s",
				given.Name, dir, want.Digest["sha256"], given.SHA256(), i+1, want.Name)
		}
	}
	return nil
}

func (b *Build) reproduce(ctx context.Context, claimed *bundle.Bundle) error {
	if err := b.Run(ctx, Apply); err != nil {
		return err
	}
	if !bytes.Equal(b.Diff, claimed.Files[bundle.DiffFile]) {
		return errkind.Integrity.Errorf("%s contains a different patch from this tool's", claimed.Dir)
	}
	if err := b.Run(ctx, Verify); err != nil {
		return err
	}

	if err := b.adoptOrigin(claimed.Statement); err != nil {
		return err
	}

	b.CopyBuildEnvironment(claimed.Statement)
	if err := b.Run(ctx, Bundle); err != nil {
		return err
	}
	return bundle.Compare(b.Files, claimed.Files)
}

// adoptOrigin copies the origin of the sources (a git commit or sources jars) from the claimed provenance, after
// checking it against versions.lock. A bundle built from git can then be verified with Maven's sources, and vice versa.
func (b *Build) adoptOrigin(claimed bundle.Statement) error {
	client := b.config.Upstream
	r := b.Target.Release
	b.Commit = claimed.Predicate.BuildDefinition.Internal.Commit
	if locked := client.LockedCommit(r); b.Commit != "" && b.Commit != locked && r.Status != versions.Untested {
		return errkind.Integrity.Errorf("%s records commit %s, but tag %s is locked at %s",
			bundle.ProvenanceFile, b.Commit, r.Tag, cmp.Or(locked, "no commit"))
	}
	if !claimed.HasSourcesJars() {
		b.Sources = nil
		return nil
	}

	if b.Sources != nil || r.Status == versions.Untested {
		return nil
	}

	locked, err := client.LockedSources(r, b.scope())
	for _, jar := range locked {
		b.Sources = append(b.Sources, maven.Artifact{Coordinates: jar.Coordinates, SHA256: jar.SHA256})
	}
	return err
}

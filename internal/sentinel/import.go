package sentinel

import (
	"context"
	"fmt"
	"slices"

	"observer-patch/internal/errkind"
	"observer-patch/internal/patch/anchor"
	"observer-patch/internal/pipeline"
	"observer-patch/internal/upstream/versions"
)

// CheckMovedHunks checks that 'anchors import' does not break the patch for other Kafka versions. p.Catalog is the
// patch before the import, changed is the patch after it, and imported is the version whose sources were edited.
//
// If a hunk has moved, its new anchor (the pattern that locates it) must match in every other supported version that
// uses the anchor. Otherwise the result is an [errkind.Refused] error.
func CheckMovedHunks(
	ctx context.Context, p *pipeline.Pipeline, changed *anchor.Catalog, imported versions.Release,
) error {
	sources := publishedSources(p)
	for _, r := range p.Upstream.Matrix.Releases {
		if r.Version.Equal(imported.Version) {
			continue
		}

		t := versions.Target{Release: r, Mode: versions.Both}
		before := map[string][]anchor.Hook{}
		for _, f := range p.Catalog.For(t) {
			before[f.Path] = f.Hooks
		}
		for _, f := range changed.For(t) {
			for _, h := range f.Hooks {
				if !hasMoved(h, before[f.Path], t) {
					continue
				}
				_, match, err := sourceOf(ctx, sources, t, f.Path, h)
				if err != nil {
					return fmt.Errorf("cannot check the new anchor of hunk %s in Kafka %s: %w", h.Hunk, r, err)
				}
				if match == nil {
					return errkind.Refused.Errorf("moving hunk %s would break Kafka %s, where its new anchor (%s) does "+
						"not match; choose another place, or first split its entry in anchors/ by 'releases'",
						h.Hunk, r, h.PlaceIn(t))
				}
			}
		}
	}
	return nil
}

// hasMoved reports whether h's hunk appears in before, but not at h's anchor.
func hasMoved(h anchor.Hook, before []anchor.Hook, t versions.Target) bool {
	sameHunk := func(old anchor.Hook) bool { return old.Hunk == h.Hunk }
	samePlace := func(old anchor.Hook) bool { return sameHunk(old) && old.PlaceIn(t).String() == h.PlaceIn(t).String() }
	return h.Place.Op != anchor.Import && slices.ContainsFunc(before, sameHunk) && !slices.ContainsFunc(before, samePlace)
}

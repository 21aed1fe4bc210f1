package sentinel

import (
	"context"
	"fmt"
	"slices"

	"observer-patch/internal/errkind"
	"observer-patch/internal/patch/anchor"
	"observer-patch/internal/pipeline"
	"observer-patch/internal/upstream/release"
)

// CheckMovedHunks returns an [errkind.Refused] error if the changed catalog gives a hunk of p's catalog an anchor that
// does not match in a supported version other than imported. It fetches only versions whose anchors have changed.
func CheckMovedHunks(
	ctx context.Context, p *pipeline.Pipeline, changed *anchor.Catalog, imported release.Release,
) error {
	sources := publishedSources(p)
	for _, r := range p.Upstream.Matrix.Releases {
		if r.Version.Equal(imported.Version) {
			continue
		}

		t := release.Target{Release: r, Mode: release.Both}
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

// hasMoved reports whether before contains the hunk of h, but only at other anchors.
func hasMoved(h anchor.Hook, before []anchor.Hook, t release.Target) bool {
	sameHunk := func(old anchor.Hook) bool { return old.Hunk == h.Hunk }
	samePlace := func(old anchor.Hook) bool { return sameHunk(old) && old.PlaceIn(t).String() == h.PlaceIn(t).String() }
	return h.Place.Op != anchor.Import && slices.ContainsFunc(before, sameHunk) && !slices.ContainsFunc(before, samePlace)
}

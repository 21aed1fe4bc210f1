package sentinel

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/samber/lo"

	"observer-patch/internal/errkind"
	"observer-patch/internal/patch/anchor"
	"observer-patch/internal/pipeline"
	"observer-patch/internal/upstream/versions"
)

// CheckImport checks that 'anchors import' does not break the patch for other Kafka versions. p.Catalog is the patch
// before the import, changed is the patch after it, and imported is the version whose sources were edited.
//
// A hunk that was moved or edited, and an import statement that was added for it, must apply in every other supported
// version that gets it. Otherwise the result is an [errkind.Refused] error. Nothing is compiled, so CheckImport logs
// the affected versions.
func CheckImport(ctx context.Context, p *pipeline.Pipeline, changed *anchor.Catalog, imported versions.Release) error {
	sources := publishedSources(p)
	var affected, unadapted []string
	for _, r := range p.Upstream.Matrix.Releases {
		if r.Version.Equal(imported.Version) {
			continue
		}

		t := versions.Target{Release: r, Mode: versions.Both}
		before := lo.KeyBy(p.Catalog.For(t), func(f anchor.FileHooks) string { return f.Path })
		for _, f := range changed.For(t) {
			old := before[f.Path].Hooks
			for _, h := range f.Hooks {
				if !hasChanged(h, old, t) {
					continue
				}
				if err := requireApplies(ctx, sources, t, f.Path, h); err != nil {
					return err
				}
				affected = append(affected, r.String())
				if countSubstitutions(f.Hooks, h.Hunk) < countSubstitutions(old, h.Hunk) {
					unadapted = append(unadapted, h.Hunk)
				}
			}
		}
	}

	for _, hunk := range lo.Uniq(unadapted) {
		p.Log.Warn("an 'older' rule no longer matches and is removed; older versions may need a new one", "hunk", hunk)
	}
	if len(affected) > 0 {
		p.Log.Info("the changed hunks also apply to other Kafka versions, but were not compiled",
			"versions", strings.Join(lo.Uniq(affected), ", "))
	}
	return nil
}

// hasChanged reports whether h differs from its file's previous hooks in its anchor or code. It is false for a new
// hunk, because the maintainer can limit a hunk to some versions only after it has been imported.
func hasChanged(h anchor.Hook, before []anchor.Hook, t versions.Target) bool {
	place := h.PlaceIn(t)
	isRelated := func(old anchor.Hook) bool { return old.Hunk == h.Hunk || place.Op == anchor.Import }
	isSame := func(old anchor.Hook) bool {
		return isRelated(old) && old.PlaceIn(t).String() == place.String() && old.PlaceIn(t).Body == place.Body
	}
	return slices.ContainsFunc(before, isRelated) && !slices.ContainsFunc(before, isSame)
}

func countSubstitutions(hooks []anchor.Hook, hunk string) int {
	selected := lo.Filter(hooks, func(h anchor.Hook, _ int) bool { return h.Hunk == hunk })
	return lo.SumBy(selected, func(h anchor.Hook) int { return len(h.Older) })
}

func requireApplies(ctx context.Context, sources SourceFunc, t versions.Target, path string, h anchor.Hook) error {
	src, match, err := sourceOf(ctx, sources, t, path, h)
	if err != nil {
		return fmt.Errorf("cannot check the change to hook %s in Kafka %s: %w", h.ID, t.Release, err)
	}
	if match != nil {
		return nil
	}

	remedy := "change your edit, or first split the hunk and its entry in anchors/ by 'releases'"
	if h.Place.Op == anchor.Import {
		remedy = "use the qualified name instead of this import"
	}
	_, mismatches := anchor.Locate(path, src.Text, []anchor.Hook{h}, t)
	return errkind.Refused.Errorf("the edit would break Kafka %s; %s\n%s", t.Release, remedy, mismatches[0])
}

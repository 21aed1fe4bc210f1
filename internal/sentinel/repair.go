package sentinel

import (
	"context"
	"slices"
	"sync"

	"observer-patch/internal/errkind"
	"observer-patch/internal/patch"
	"observer-patch/internal/pipeline"
	"observer-patch/internal/upstream"
	"observer-patch/internal/upstream/source"
	"observer-patch/internal/upstream/versions"
)

// ProposeRepairs returns an [Explanation] for each anchor that fails to match in any of the targets. All targets must
// have the same Kafka version; otherwise it returns an [errkind.Invalid] error.
func ProposeRepairs(ctx context.Context, p *pipeline.Pipeline, targets []versions.Target) ([]Explanation, error) {
	first := targets[0].Release
	last := targets[len(targets)-1].Release
	if !first.Version.Equal(last.Version) {
		return nil, errkind.Invalid.Errorf("expected one Kafka version, but the selection runs from %s to %s", first, last)
	}

	repairing := *p
	repairing.Repair = true // the code may have moved to any module of the broker
	tree, err := repairing.Sources(ctx, first)
	if err != nil {
		return nil, err
	}

	known := publishedSources(p)
	var repairs []Explanation
	for _, t := range targets {
		plan, err := patch.NewPlan(tree.FS, p.Catalog, t)
		if err != nil {
			return nil, err
		}

		for _, m := range plan.Mismatches {
			if slices.ContainsFunc(repairs, func(r Explanation) bool { return r.Miss.Pos == m.Pos }) {
				continue
			}

			e, err := Explain(ctx, p.Upstream.Matrix, p.Catalog, known, tree.FS, t, m)
			if err != nil {
				return nil, err
			}
			repairs = append(repairs, e)
		}
	}
	return repairs, nil
}

// publishedSources returns a function that fetches upstream's own sources of the patched modules, even if p reads a
// local directory. The function tries each version only once, and is not safe for concurrent use.
func publishedSources(p *pipeline.Pipeline) SourceFunc {
	fetch := map[string]func() (*source.Tree, error){}
	return func(ctx context.Context, r versions.Release) (*source.Tree, error) {
		if fetch[r.String()] == nil {
			scope := upstream.ScopeOf(r, p.Catalog.Modules(r)...)
			fetch[r.String()] = sync.OnceValues(func() (*source.Tree, error) { return p.Upstream.Fetch(ctx, r, scope) })
		}
		return fetch[r.String()]()
	}
}

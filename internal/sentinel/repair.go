package sentinel

import (
	"context"
	"errors"
	"io/fs"
	"slices"

	"observer-patch/internal/errkind"
	"observer-patch/internal/patch"
	"observer-patch/internal/patch/anchor"
	"observer-patch/internal/pipeline"
	"observer-patch/internal/upstream/release"
)

// Repair is an anchor that does not match, with its likely new place. Proposal is nil if there is none.
type Repair struct {
	Explanation
	Proposal *anchor.Proposal
}

// ProposeRepairs explains each anchor that does not match in some of the targets. Targets of several releases are an
// [errkind.Invalid] error.
func ProposeRepairs(ctx context.Context, p *pipeline.Pipeline, targets []release.Target) ([]Repair, error) {
	first := targets[0].Release
	last := targets[len(targets)-1].Release
	if !first.Version.Equal(last.Version) {
		return nil, errkind.Invalid.Errorf("expected one release, but the selection runs from %s to %s", first, last)
	}

	repairing := *p
	repairing.Repair = true // the code may have moved to any module of the broker
	tree, err := repairing.Sources(ctx, first)
	if err != nil {
		return nil, err
	}

	var repairs []Repair
	for _, t := range targets {
		plan, err := patch.NewPlan(tree.FS, p.Catalog, t)
		if err != nil {
			return nil, err
		}

		for _, m := range plan.Mismatches {
			if slices.ContainsFunc(repairs, func(r Repair) bool { return r.Miss.Pos == m.Pos }) {
				continue
			}

			e, err := Explain(ctx, p.Upstream.Matrix, p.Catalog, p.Sources, tree.FS, t, m)
			if err != nil {
				return nil, err
			}
			proposal, err := propose(tree.FS, p.Catalog, t, e)
			if err != nil {
				return nil, err
			}
			repairs = append(repairs, Repair{Explanation: e, Proposal: proposal})
		}
	}
	return repairs, nil
}

// propose returns the likely new anchor of the hook that has a mismatch, or nil.
func propose(tree fs.FS, catalog *anchor.Catalog, t release.Target, e Explanation) (*anchor.Proposal, error) {
	m := e.Miss
	hook, found := hookOf(catalog, t, m)
	if !found || m.Cause == anchor.Present || m.Cause == anchor.Patched {
		return nil, nil
	}

	src, err := fs.ReadFile(tree, m.Path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}

	// If the comparison with the earlier release shows that the code was deleted, similar lines in this file are
	// unrelated.
	deleted := e.LastGood != "" && m.Cause == anchor.Deleted
	if proposal := anchor.Propose(m.Path, src, hook, t); proposal != nil && !deleted {
		return proposal, nil
	}
	return anchor.ProposeElsewhere(tree, m.Path, hook, t)
}

package sentinel

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"slices"

	"observer-patch/internal/patch/anchor"
	"observer-patch/internal/pipeline/drift"
	"observer-patch/internal/upstream/release"
	"observer-patch/internal/upstream/source"
)

// Discoverer tests the patch against releases and branches outside the matrix.
type Discoverer struct {
	Matrix  *release.Matrix
	Catalog *anchor.Catalog
	// Known returns the sources of a supported release.
	Known SourceFunc
	// New returns a candidate's sources; it may correct the candidate's version and commit.
	New func(context.Context, *Candidate) (*source.Tree, error)
	// Checker returns the checker for a candidate. Its Open field is not used.
	Checker func(Candidate) *Checker
}

// Try checks c in every mode and Scala version, and records the results and any drift in c. Unavailable sources and
// failed steps are reported in the verdict, not as errors.
func (d *Discoverer) Try(ctx context.Context, c *Candidate) error {
	tree, err := d.New(ctx, c)
	if err != nil {
		c.Status = Failed
		c.Verdict = "not tried: " + firstLine(err.Error())
		return ctx.Err()
	}

	c.Origin = tree.Origin
	rel, err := c.Release(d.Matrix)
	if err != nil {
		return err
	}
	if len(tree.Jars) == 0 {
		rel.Sources = []string{"git"}
	}

	c.Against = d.Matrix.Before(rel.Version).String()
	one := release.Matrix{Releases: []release.Release{rel}}
	targets, err := one.Targets([]string{release.All}, release.AllVariants)
	if err != nil {
		return err
	}

	opened := StepResult{Step: Source, Status: Passed}
	record := func(r Result) { c.Targets = append(c.Targets, r) }
	if err := d.Checker(*c).check(ctx, targets, tree, opened, record); err != nil {
		return err
	}
	if err := d.explain(ctx, c, targets, tree.FS); err != nil {
		return err
	}

	c.Evaluate()
	if c.Branch == "" && !c.isPrerelease() {
		c.Entry, err = rel.Entry()
	}
	return err
}

// explain adds one entry to c.Drifts per distinct mismatch.
func (d *Discoverer) explain(ctx context.Context, c *Candidate, targets []release.Target, tree fs.FS) error {
	seen := map[string]bool{}
	for i, r := range c.Targets {
		for _, m := range r.Mismatches {
			key := m.Pos + string(m.Cause)
			if seen[key] {
				continue
			}
			seen[key] = true
			e, err := Explain(ctx, d.Matrix, d.Catalog, d.Known, tree, targets[i], m)
			if err != nil {
				return err
			}
			c.Drifts = append(c.Drifts, e.Drift())
		}
	}
	return nil
}

// Explanation is the analysis of an anchor mismatch.
type Explanation struct {
	drift.Change
	// LastGood is the latest release in which the anchor matches, or empty.
	LastGood string
	// Elsewhere lists the files that the code may have moved to; see [drift.Elsewhere].
	Elsewhere []string
}

// Explain compares tree with the latest earlier release in which the anchor matches. known supplies the sources of
// supported releases. It fails if sources cannot be read.
func Explain(
	ctx context.Context, m *release.Matrix, c *anchor.Catalog, known SourceFunc,
	tree fs.FS, t release.Target, mismatch anchor.Mismatch,
) (Explanation, error) {
	out := Explanation{Change: drift.Change{Miss: mismatch}}
	h, ok := hookOf(c, t, mismatch)
	if !ok {
		return out, nil
	}

	text, err := fs.ReadFile(tree, mismatch.Path)
	gone := errors.Is(err, fs.ErrNotExist)
	if err != nil && !gone {
		return out, err
	}

	for _, r := range slices.Backward(m.Releases) {
		if err := ctx.Err(); err != nil {
			return out, err
		}

		old := t
		old.Release = r
		earlier := r.Version.LessThan(t.Release.Version)
		hasTarget := slices.Contains(r.Modes, t.Mode) && slices.Contains(r.Scala, t.Scala)
		_, hasHook := hookOf(c, old, mismatch)
		if !earlier || !hasTarget || !hasHook {
			continue
		}

		src, found, err := sourceOf(ctx, known, old, mismatch.Path, h)
		if err != nil {
			return out, err
		}

		if found {
			out.LastGood = r.String()
			if !gone {
				out.Change = drift.Explain(mismatch, h, src, drift.Source{Target: t, Text: text})
			}
			break
		}
	}

	if gone || out.Miss.Cause == anchor.Deleted {
		out.Elsewhere, err = drift.Elsewhere(tree, mismatch.Path, h, t)
		return out, err
	}
	return out, nil
}

// hookOf returns the hook that a mismatch refers to.
func hookOf(c *anchor.Catalog, t release.Target, mismatch anchor.Mismatch) (anchor.Hook, bool) {
	for _, f := range c.For(t) {
		if f.Path != mismatch.Path {
			continue
		}
		for _, h := range f.Hooks {
			if h.Pos == mismatch.Pos && h.ID == mismatch.Hook {
				return h, true
			}
		}
	}
	return anchor.Hook{}, false
}

func sourceOf(
	ctx context.Context, known SourceFunc, t release.Target, path string, h anchor.Hook,
) (src drift.Source, found bool, err error) {
	tree, err := known(ctx, t.Release)
	if err != nil {
		return src, false, err
	}

	text, err := fs.ReadFile(tree.FS, path)
	if errors.Is(err, fs.ErrNotExist) {
		return src, false, nil
	}
	if err != nil {
		return src, false, err
	}

	_, mismatches := anchor.Locate(path, text, []anchor.Hook{h}, t)
	return drift.Source{Target: t, Text: text}, len(mismatches) == 0, nil
}

// Drift summarizes e for a report. It keeps short excerpts and line counts, but not the diff of upstream's code.
func (e Explanation) Drift() Drift {
	d := Drift{Mismatch: e.Miss, LastGood: e.LastGood, Member: anchor.Excerpt(e.Member), Elsewhere: e.Elsewhere}
	for line := range bytes.Lines(e.Diff) {
		switch {
		case bytes.HasPrefix(line, []byte("---")), bytes.HasPrefix(line, []byte("+++")):
		case line[0] == '-':
			d.Removed++
		case line[0] == '+':
			d.Added++
		}
	}
	return d
}

package sentinel

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"observer-patch/internal/patch/anchor"
	"observer-patch/internal/pipeline/drift"
	"observer-patch/internal/upstream/source"
	"observer-patch/internal/upstream/versions"
)

// Discoverer tests the patch against Kafka versions and branches that versions.yaml does not list.
type Discoverer struct {
	Matrix  *versions.Matrix
	Catalog *anchor.Catalog
	// Known returns the sources of a supported Kafka version.
	Known SourceFunc
	// New returns a candidate's sources; it may correct the candidate's version and commit.
	New func(context.Context, *Candidate) (*source.Tree, error)
	// Checker returns the checker for a candidate. Its Open field is not used.
	Checker func(Candidate) *Checker
}

// Try checks c in every mode and Scala version, and records the results and any failure in c. It returns an error only
// if ctx is done.
func (d *Discoverer) Try(ctx context.Context, c *Candidate) error {
	if err := d.try(ctx, c); err != nil {
		c.fail(err)
	}
	return ctx.Err()
}

func (d *Discoverer) try(ctx context.Context, c *Candidate) error {
	tree, err := d.New(ctx, c)
	if err != nil {
		return err
	}

	c.Origin = tree.Origin
	rel, err := c.Release(d.Matrix)
	if err != nil {
		return err
	}
	if len(tree.Jars) == 0 {
		rel.Sources = []string{"git"}
	}

	c.Against = rel.Baseline.String()
	one := versions.Matrix{Releases: []versions.Release{rel}}
	targets, err := one.Targets([]string{versions.All}, versions.AllVariants)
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
func (d *Discoverer) explain(ctx context.Context, c *Candidate, targets []versions.Target, tree fs.FS) error {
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
	anchor.LineChange
	// BaselineError explains why a version could not be fetched for the comparison, or is empty.
	BaselineError string
	// LastGood is the latest Kafka version in which the anchor matches, or empty.
	LastGood string
	// Elsewhere lists the files that the code may have moved to; see [drift.Elsewhere].
	Elsewhere []string
}

// Explain analyzes an anchor that does not match in tree, and proposes a new anchor. It compares tree with the
// baseline, which is the latest Kafka version no newer than t in which the anchor matches. known fetches the sources of
// supported versions. An error from known is recorded in BaselineError instead of being returned.
func Explain(
	ctx context.Context, m *versions.Matrix, c *anchor.Catalog, known SourceFunc,
	tree fs.FS, t versions.Target, mismatch anchor.Mismatch,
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

	old, match := out.findBaseline(ctx, m, c, known, t)
	if err := ctx.Err(); err != nil {
		return out, err
	}
	if match != nil && !gone {
		out.Change = drift.Explain(mismatch, h, old, drift.Source{Target: t, Text: text})
	}
	if h.Place.Op == anchor.Import || mismatch.Cause == anchor.Present || mismatch.Cause == anchor.Patched {
		return out, nil
	}

	repaired, _ := h.Split(t.Release.Version, m.Releases)
	if match != nil {
		match.Source = repaired
		out.LineChange = anchor.Follow(*match, old.Text, text, t)
	} else {
		out.Proposal = anchor.Propose(mismatch.Path, text, repaired, t)
	}

	if out.NewLine != nil {
		out.Miss.Candidates = nil // lines that merely resemble the anchor would distract from the one that was found
		if out.Miss.Cause == anchor.Deleted {
			out.Miss.Cause = anchor.Renamed
		}
		return out, nil
	}
	if gone || out.Miss.Cause == anchor.Deleted {
		if out.Elsewhere, err = drift.Elsewhere(tree, mismatch.Path, h, t); err != nil {
			return out, err
		}
	}
	if out.Proposal == nil {
		out.Proposal, err = anchor.ProposeElsewhere(tree, mismatch.Path, repaired, t)
	}
	return out, err
}

// findBaseline returns the source file and the anchor's match in the baseline version; see [Explain]. The match is nil
// if there is no baseline. It sets e.LastGood and e.BaselineError.
func (e *Explanation) findBaseline(
	ctx context.Context, m *versions.Matrix, c *anchor.Catalog, known SourceFunc, t versions.Target,
) (drift.Source, *anchor.Match) {
	// Tolerate a few versions missing from a mirror, but do not spend minutes on a mirror that is down.
	const maxFailures = 4
	failures := 0
	for _, r := range slices.Backward(m.Releases) {
		if ctx.Err() != nil || failures == maxFailures {
			break
		}

		old := t
		old.Release = r
		hasTarget := slices.Contains(r.Modes, t.Mode) && slices.Contains(r.Scala, t.Scala)
		h, hasHook := hookOf(c, old, e.Miss)
		if r.Version.GreaterThan(t.Release.Version) || !hasTarget || !hasHook {
			continue
		}

		src, match, err := sourceOf(ctx, known, old, e.Miss.Path, h)
		if err != nil {
			failures++
			e.BaselineError = cmp.Or(e.BaselineError, fmt.Sprintf("not compared with %s: %v", r, err))
		}
		if match != nil {
			e.LastGood = r.String()
			return src, match
		}
	}
	return drift.Source{}, nil
}

// hookOf returns the hook that a mismatch refers to.
func hookOf(c *anchor.Catalog, t versions.Target, mismatch anchor.Mismatch) (anchor.Hook, bool) {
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

// sourceOf returns a file of a supported version, and the match of h in it or nil.
func sourceOf(
	ctx context.Context, known SourceFunc, t versions.Target, path string, h anchor.Hook,
) (src drift.Source, match *anchor.Match, err error) {
	tree, err := known(ctx, t.Release)
	if err != nil {
		return src, nil, err
	}

	text, err := fs.ReadFile(tree.FS, path)
	if errors.Is(err, fs.ErrNotExist) {
		return src, nil, nil
	}
	if err != nil {
		return src, nil, err
	}

	if matches, _ := anchor.Locate(path, text, []anchor.Hook{h}, t); len(matches) > 0 {
		match = &matches[0]
	}
	return drift.Source{Target: t, Text: text}, match, nil
}

// Drift summarizes e for a report. It keeps single lines and line counts, but not the diff of upstream's code.
func (e Explanation) Drift() Drift {
	d := Drift{
		Mismatch:      e.Miss,
		LineChange:    e.LineChange,
		BaselineError: e.BaselineError,
		LastGood:      e.LastGood,
		Member:        anchor.Excerpt(e.Member),
		Elsewhere:     e.Elsewhere,
	}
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

package patch

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/samber/lo"

	"observer-patch/internal/errkind"
	"observer-patch/internal/patch/anchor"
	"observer-patch/internal/upstream/versions"
)

// Plan is the result of applying the patch to Kafka's sources in memory. Each change ([anchor.Hook]) yields either a
// match or a mismatch.
type Plan struct {
	Target     versions.Target
	Matches    []anchor.Match
	Mismatches []anchor.Mismatch
	// Lost lists the hunks that an untested Kafka version does not get. They are not an error.
	Lost anchor.LostHunks
	// Tree holds the patched files. It omits files that have a mismatch.
	Tree Tree
	// ExtraPatches are the user's patches that Tree includes.
	ExtraPatches Series
	// Skipped lists the files of extra patches that are not applied, because they cannot affect the jars.
	Skipped []string
}

// NewPlan applies a target's hooks to upstream's sources in fsys. Anchors that do not match are reported by
// [Plan.Err], not here.
func NewPlan(fsys fs.FS, catalog *anchor.Catalog, target versions.Target) (*Plan, error) {
	plan := &Plan{Target: target, Lost: catalog.Lost(target)}
	for _, f := range catalog.For(target) {
		src, err := fs.ReadFile(fsys, f.Path)
		missing := errors.Is(err, fs.ErrNotExist)
		switch {
		case err != nil && !missing:
			return nil, err
		case f.New != nil && missing:
			plan.Tree.Files = append(plan.Tree.Files, newFile(f.Path, f.New))
			continue
		case f.New != nil:
			plan.Mismatches = append(plan.Mismatches, anchor.Mismatch{
				Hook:  anchor.ClassName(f.Path),
				Path:  f.Path,
				Cause: anchor.Patched,
				Pos:   f.Source,
			})
			continue
		case missing:
			plan.Mismatches = append(plan.Mismatches, anchor.MissingFile(f.Path, f.Hooks)...)
			continue
		}

		matches, mismatches := anchor.Locate(f.Path, src, f.Hooks, target)
		plan.Matches = append(plan.Matches, matches...)
		plan.Mismatches = append(plan.Mismatches, mismatches...)
		if len(mismatches) > 0 {
			continue
		}

		after, edits, err := Apply(src, matches)
		if err != nil {
			return nil, err
		}
		plan.Tree.Files = append(plan.Tree.Files, File{Path: f.Path, Before: src, After: after, Edits: edits})
	}
	return plan, nil
}

// newFile returns the change that adds a file. [Edit.Owner] is the name of the class.
func newFile(name string, text []byte) File {
	count := len(anchor.SplitLines(text))
	return File{
		Path:  name,
		After: text,
		Edits: []Edit{{Owner: anchor.ClassName(name), OldLines: Lines{First: 1}, NewLines: Lines{First: 1, Count: count}}},
	}
}

// With returns a copy of t that also adds the given files, which are keyed by path.
func (t Tree) With(files map[string][]byte) Tree {
	t.Files = slices.Clone(t.Files)
	for name, text := range files {
		t.Files = append(t.Files, newFile(name, text))
	}
	sortFiles(t.Files)
	return t
}

// Err returns nil if every anchor matched. An already patched tree is [errkind.Refused]; other mismatches are
// [errkind.Drift], and the message lists them all.
func (p *Plan) Err() error {
	if len(p.Mismatches) == 0 {
		return nil
	}

	patched := ""
	var b strings.Builder
	for _, m := range p.Mismatches {
		if m.Cause == anchor.Patched {
			patched = m.Path
		}
		b.WriteString("\n" + m.String())
	}

	if patched != "" {
		return errkind.Refused.Errorf(
			"%s: %s is already patched; to undo that, run 'patch -R -p1 <../observer-patch.diff' in the tree", p.Target, patched)
	}

	return errkind.Drift.Errorf("%s: %d of %d anchors do not match exactly once%s",
		p.Target, len(p.Mismatches), len(p.Mismatches)+len(p.Matches), b.String())
}

// SourceDigest returns a lowercase hex SHA-256 of the original files that the patch changes. It hashes the path, length
// and content of each file, in path order, so it does not depend on where the sources came from.
func (t Tree) SourceDigest() string {
	h := sha256.New()
	for _, f := range t.Files {
		if f.Before != nil {
			fmt.Fprintf(h, "%s\x00%d\x00", f.Path, len(f.Before))
			h.Write(f.Before)
		}
	}
	return hex.EncodeToString(h.Sum(nil))
}

// Hooks returns the distinct owners of the edits, in order of first appearance.
func (t Tree) Hooks() []string {
	var owners []string
	for _, f := range t.Files {
		for _, e := range f.Edits {
			owners = append(owners, e.Owner)
		}
	}
	return lo.Uniq(owners)
}

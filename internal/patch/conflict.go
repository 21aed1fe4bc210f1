package patch

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"observer-patch/internal/patch/anchor"
)

// Conflicts use git's markers, which editors recognize and compilers reject.
const (
	conflictStart  = "<<<<<<< "
	conflictMiddle = "======="
	conflictEnd    = ">>>>>>> "
)

// WithConflicts returns the patched tree even if some anchors did not match. Each hunk that does not apply is inserted
// at its most likely location between conflict markers, with upstream's code first. The arguments are the same as for
// [NewPlan].
func (p *Plan) WithConflicts(fsys fs.FS, catalog *anchor.Catalog) (Tree, error) {
	tree := Tree{Files: slices.Clone(p.Tree.Files)}
	for _, f := range catalog.For(p.Target) {
		if !slices.ContainsFunc(p.Mismatches, func(m anchor.Mismatch) bool { return m.Path == f.Path }) {
			continue
		}

		src, err := fs.ReadFile(fsys, f.Path)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return Tree{}, err
		}

		var file File
		if len(src) > 0 {
			file, err = p.markConflicts(f, src)
		} else {
			file, err = p.markConflicts(f, []byte("// Upstream has removed this file. Move the hunks, then delete it.\n"))
			file = newFile(f.Path, file.After)
		}
		if err != nil {
			return Tree{}, err
		}
		tree.Files = append(tree.Files, file)
	}

	sortFiles(tree.Files)
	return tree, nil
}

func (p *Plan) markConflicts(f anchor.FileHooks, src []byte) (File, error) {
	matches := slices.DeleteFunc(slices.Clone(p.Matches), func(m anchor.Match) bool { return m.Path != f.Path })
	// The hunks within a pair of braces are one edit, and their conflicts have one label, by line.
	labels, bracedLabels := map[string]string{}, map[int]string{}
	for _, hook := range f.Hooks {
		i := slices.IndexFunc(p.Mismatches, func(m anchor.Mismatch) bool { return m.Pos == hook.Pos })
		if i < 0 || hook.Place.Op == anchor.Import {
			continue
		}
		match := p.likelyMatch(src, hook, p.Mismatches[i], matches)
		matches = append(matches, match)
		labels[hook.Pos] = fmt.Sprintf("hunk %s does not apply (%s)", hook.Hunk, hook.Pos)
		if match.Braces != nil {
			line := match.Braces.Start
			bracedLabels[line] = strings.TrimPrefix(bracedLabels[line]+"; "+labels[hook.Pos], "; ")
		}
	}

	after, edits, err := Apply(src, matches)
	if err != nil {
		return File{}, err
	}

	old := anchor.SplitLines(src)
	applied := anchor.SplitLines(after)
	var out []string
	next := 0
	for i, e := range edits {
		out = append(out, applied[next:e.NewLines.start()]...)
		next = e.NewLines.end()
		lines := applied[e.NewLines.start():next]
		label := labels[e.Pos]
		if e.OldLines.Count > 0 {
			label = cmp.Or(bracedLabels[e.OldLines.First], label)
		}
		if label != "" {
			lines = slices.Concat([]string{conflictStart + "upstream"}, old[e.OldLines.start():e.OldLines.end()],
				[]string{conflictMiddle}, lines, []string{conflictEnd + label})
			for n, line := range lines {
				lines[n] = strings.TrimSuffix(line, "\n") + "\n"
			}
		}

		edits[i].NewLines = Lines{First: len(out) + 1, Count: len(lines)}
		out = append(out, lines...)
	}

	text := strings.Join(append(out, applied[next:]...), "")
	return File{Path: f.Path, Before: src, After: []byte(text), Edits: edits}, nil
}

// likelyMatch returns where to show the conflict of a hook. In order of preference, that is its anchor with added
// braces, the location that [anchor.Propose] suggests, the line reported in the mismatch, or the end of the file. The
// hunk stays on its side of that line.
func (p *Plan) likelyMatch(src []byte, hook anchor.Hook, mismatch anchor.Mismatch, taken []anchor.Match) anchor.Match {
	isReplaced := func(line int) bool {
		return slices.ContainsFunc(taken, func(m anchor.Match) bool { return m.Op == anchor.Replace && m.Start == line })
	}
	hook.Place.Braces = true
	if found, _ := anchor.Locate(mismatch.Path, src, []anchor.Hook{hook}, p.Target); len(found) == 1 {
		return found[0]
	}
	proposal := anchor.Propose(mismatch.Path, src, hook, p.Target)
	isUsable := proposal != nil && (proposal.Match.Op != anchor.Replace || !isReplaced(proposal.Line))
	if isUsable && mismatch.Cause != anchor.NoBlock {
		return proposal.Match
	}

	place := hook.PlaceIn(p.Target)
	match := anchor.Match{
		Hook: hook.ID,
		Why:  hook.Why,
		Path: mismatch.Path,
		Op:   anchor.Before,
		Body: anchor.Fill(place.Body, place.Fragment),
		Pos:  hook.Pos,
	}

	if place.Op == anchor.After {
		match.Op = anchor.After
	}

	switch {
	case len(mismatch.Lines) > 0:
		match.Start = mismatch.Lines[0]
	case mismatch.Cause == anchor.Renamed:
		match.Start = mismatch.Candidates[0].Line
	default:
		match.Op = anchor.After
		match.Start = len(anchor.SplitLines(src))
	}

	match.End = match.Start
	match.Indent = indentOf(lineAt(anchor.SplitLines(src), match.Start-1))
	return match
}

// requireResolved returns an error if a source file still contains a conflict marker.
func requireResolved(name string, lines []string) error {
	for i, line := range lines {
		isMiddle := strings.TrimSuffix(line, "\n") == conflictMiddle
		if isMiddle || strings.HasPrefix(line, conflictStart) || strings.HasPrefix(line, conflictEnd) {
			return fmt.Errorf("%s:%d: a conflict is not resolved; put the hunk with its comment where it belongs, "+
				"and remove the markers", name, i+1)
		}
	}
	return nil
}

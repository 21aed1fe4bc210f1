package patch

import (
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
	labels := map[string]string{}
	for _, hook := range f.Hooks {
		i := slices.IndexFunc(p.Mismatches, func(m anchor.Mismatch) bool { return m.Pos == hook.Pos })
		if i < 0 || hook.Place.Op == anchor.Import {
			continue
		}
		matches = append(matches, p.likelyMatch(src, hook, p.Mismatches[i], matches))
		labels[hook.Pos] = fmt.Sprintf("hunk %s does not apply (%s)", hook.Hunk, hook.Pos)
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
		if label, conflicts := labels[e.Pos]; conflicts {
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

// likelyMatch returns where to show the conflict of a hook. In order of preference, that is the location that
// [anchor.Propose] suggests, the line reported in the mismatch, or the end of the file. The hunk stays on its side of
// that line.
func (p *Plan) likelyMatch(src []byte, hook anchor.Hook, mismatch anchor.Mismatch, taken []anchor.Match) anchor.Match {
	isReplaced := func(line int) bool {
		return slices.ContainsFunc(taken, func(m anchor.Match) bool { return m.Op == anchor.Replace && m.Start == line })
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
	line := lineAt(anchor.SplitLines(src), match.Start-1)
	match.Indent = line[:len(line)-len(strings.TrimLeft(line, " \t"))]
	if mismatch.Cause == anchor.NoBlock && place.Op != anchor.Replace && !isReplaced(match.Start) {
		return withBraces(match, strings.TrimSpace(line))
	}
	return match
}

// withBraces turns an insertion into a replacement of the anchored statement by a block that has both.
func withBraces(m anchor.Match, statement string) anchor.Match {
	code := []string{statement, strings.TrimRight(m.Body, "\n")}
	if m.Op == anchor.Before {
		slices.Reverse(code)
	}
	m.Op, m.Fragment, m.Column = anchor.Replace, statement, len(m.Indent)
	m.Body = "{\n  " + strings.ReplaceAll(strings.Join(code, "\n"), "\n", "\n  ") + "\n}"
	return m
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

package patch

import (
	"fmt"
	"strings"

	"observer-patch/internal/patch/anchor"
)

// insertions groups the Before and After matches by insertion point, which is the index of the following line.
func insertions(matches []anchor.Match) map[int][]anchor.Match {
	byGap := map[int][]anchor.Match{}
	// After hunks come first, so that each hunk stays next to the line that it is anchored at.
	for _, m := range matches {
		if m.Op == anchor.After {
			byGap[m.End] = append(byGap[m.End], m)
		}
	}

	for _, m := range matches {
		if m.Op == anchor.Before {
			byGap[m.Start-1] = append(byGap[m.Start-1], m)
		}
	}
	return byGap
}

// Apply inserts the matched hunks into src, and returns the new text and its edits in line order. At one insertion
// point, After hunks precede Before hunks, and otherwise keep their order. Line endings follow the file's. It fails
// if a match is out of range or two replacements share a line.
func Apply(src []byte, matches []anchor.Match) ([]byte, []Edit, error) {
	lines := anchor.SplitLines(src)
	for _, match := range matches {
		if match.Start < 1 || match.End > len(lines) || match.Start > match.End {
			return nil, nil, fmt.Errorf("hook %s: %s has %d lines, but the match is at lines %d to %d; it must be for this file",
				match.Hook, match.Path, len(lines), match.Start, match.End)
		}
	}
	matches, err := addBraces(lines, matches)
	if err != nil {
		return nil, nil, err
	}

	replaces := map[int]anchor.Match{}
	for _, match := range matches {
		switch match.Op {
		case anchor.Before, anchor.After:
		case anchor.Replace:
			if other, taken := replaces[match.Start-1]; taken {
				return nil, nil, fmt.Errorf("%s: hooks %s and %s both replace text in line %d; merge them into one entry",
					match.Path, other.Hook, match.Hook, match.Start)
			}
			replaces[match.Start-1] = match
		default:
			return nil, nil, fmt.Errorf("hook %s: unknown op %q", match.Hook, match.Op)
		}
	}

	inserts := insertions(matches)
	w := &writer{eol: lineEnd(lines)}
	w.bare = len(lines) > 0 && !strings.HasSuffix(lines[len(lines)-1], "\n")
	for i := 0; i <= len(lines); i++ {
		for _, match := range inserts[i] {
			w.insert(i, match, i == len(lines))
		}

		if i == len(lines) {
			break
		}

		if match, ok := replaces[i]; ok {
			w.replace(i, lines[i:match.End], match)
			i = match.End - 1
		} else {
			w.out = append(w.out, lines[i])
		}
	}
	return []byte(strings.Join(w.out, "")), w.edits, nil
}

// lineEnd returns the line ending of the file's first line. The default is "\n".
func lineEnd(lines []string) string {
	if len(lines) > 0 && strings.HasSuffix(lines[0], "\r\n") {
		return "\r\n"
	}
	return "\n"
}

type writer struct {
	out   []string
	edits []Edit
	eol   string
	// bare is set if the file has no trailing newline, which the output preserves.
	bare bool
}

func (w *writer) insert(gap int, match anchor.Match, atEnd bool) {
	e := Edit{
		Owner:    match.Hook,
		Pos:      match.Pos,
		HunkPos:  match.Source.HunkPos,
		OldLines: Lines{First: gap + 1, Count: 0},
		NewLines: Lines{First: len(w.out) + 1},
	}

	if atEnd && w.bare {
		last := len(w.out) - 1
		// The last line gains a line ending, so it becomes part of this edit, unless an earlier edit already includes it.
		if len(w.edits) == 0 || w.edits[len(w.edits)-1].OldLines.end() < gap {
			e.OldLines = Lines{First: gap, Count: 1}
			e.NewLines.First = last + 1
		}
		w.out[last] += w.eol
	}

	w.write(match, indented(match.Body, match.Indent))
	if atEnd && w.bare {
		w.trimLineEnd()
	}

	e.NewLines.Count = len(w.out) + 1 - e.NewLines.First
	w.edits = append(w.edits, e)
}

func (w *writer) replace(i int, lines []string, match anchor.Match) {
	line := strings.Join(lines, "")
	e := Edit{
		Owner:    match.Hook,
		Pos:      match.Pos,
		HunkPos:  match.Source.HunkPos,
		OldLines: Lines{First: i + 1, Count: len(lines)},
		NewLines: Lines{First: len(w.out) + 1},
	}

	text := strings.TrimSuffix(strings.TrimSuffix(line, "\n"), "\r")
	first, others, more := strings.Cut(anchor.Fill(match.Body, match.Fragment), "\n")
	if more {
		first += "\n" + indented(others, match.Indent)
	}

	w.write(match, text[:match.Column]+first+text[match.Column+len(match.Fragment):])
	if !strings.HasSuffix(line, "\n") {
		w.trimLineEnd()
	}

	e.NewLines.Count = len(w.out) + 1 - e.NewLines.First
	w.edits = append(w.edits, e)
}

func (w *writer) trimLineEnd() {
	last := len(w.out) - 1
	w.out[last] = strings.TrimSuffix(w.out[last], w.eol)
}

// write appends text, preceded by a comment with the reason for the change.
func (w *writer) write(match anchor.Match, text string) {
	if match.Why != "" {
		text = match.Indent + anchor.Mark + match.Why + "\n" + text
	}
	for _, s := range strings.Split(text, "\n") {
		w.out = append(w.out, s+w.eol)
	}
}

// indented puts indent before each non-blank line.
func indented(body, indent string) string {
	lines := strings.Split(body, "\n")
	for i, l := range lines {
		if l != "" {
			lines[i] = indent + l
		}
	}
	return strings.Join(lines, "\n")
}

package patch

import (
	"fmt"
	"sort"
	"strings"

	"observer-patch/internal/patch/anchor"
)

// insertion is a hunk to insert before the line with index gap.
type insertion struct {
	gap   int
	after bool // belongs to the line above the gap
	loc   anchor.Match
}

// Apply inserts the matched hunks into src, and returns the new text and its edits in line order. At one insertion
// point, After hunks precede Before hunks, and otherwise keep their order. Line endings follow the file's. It fails
// if a match is out of range or two replacements share a line.
func Apply(src []byte, matches []anchor.Match) ([]byte, []Edit, error) {
	lines := anchor.SplitLines(src)
	var inserts []insertion
	replaces := map[int]anchor.Match{}
	for _, l := range matches {
		if l.Start < 1 || l.End > len(lines) || l.Start > l.End {
			return nil, nil, fmt.Errorf("hook %s: %s has %d lines, the place is lines %d to %d; locate it in this very file",
				l.Hook, l.Path, len(lines), l.Start, l.End)
		}
		switch l.Op {
		case anchor.Before:
			inserts = append(inserts, insertion{gap: l.Start - 1, loc: l})
		case anchor.After:
			inserts = append(inserts, insertion{gap: l.End, after: true, loc: l})
		case anchor.Replace:
			if other, taken := replaces[l.Start-1]; taken {
				return nil, nil, fmt.Errorf("%s: hooks %s and %s replace in the same line %d; make them one entry",
					l.Path, other.Hook, l.Hook, l.Start)
			}
			replaces[l.Start-1] = l
		default:
			return nil, nil, fmt.Errorf("hook %s: unknown op %q", l.Hook, l.Op)
		}
	}
	sort.SliceStable(inserts, func(i, j int) bool {
		a := inserts[i]
		b := inserts[j]
		if a.gap != b.gap {
			return a.gap < b.gap
		}
		return a.after && !b.after
	})
	w := &writer{eol: lineEnd(lines)}
	w.bare = len(lines) > 0 && !strings.HasSuffix(lines[len(lines)-1], "\n")
	for i := 0; i <= len(lines); i++ {
		for len(inserts) > 0 && inserts[0].gap == i {
			w.insert(i, inserts[0].loc, i == len(lines))
			inserts = inserts[1:]
		}
		if i == len(lines) {
			break
		}
		if l, ok := replaces[i]; ok {
			w.replace(i, lines[i], l)
		} else {
			w.out = append(w.out, lines[i])
		}
	}
	return []byte(strings.Join(w.out, "")), w.edits, nil
}

// lineEnd returns the line end of a file: that of its first line, "\n" when it has none.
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

func (w *writer) insert(gap int, l anchor.Match, atEnd bool) {
	e := Edit{
		Owner:    l.Hook,
		Pos:      l.Pos,
		HunkPos:  l.Source.HunkPos,
		OldLines: Lines{First: gap + 1, Count: 0},
		NewLines: Lines{First: len(w.out) + 1},
	}
	if atEnd && w.bare {
		last := len(w.out) - 1
		if len(w.edits) == 0 || w.edits[len(w.edits)-1].OldLines.First+w.edits[len(w.edits)-1].OldLines.Count <= gap {
			e.OldLines = Lines{First: gap, Count: 1}
			e.NewLines.First = last + 1
		}
		w.out[last] += w.eol
	}
	w.write(l, indented(l.Body, l.Indent))
	if atEnd && w.bare {
		w.out[len(w.out)-1] = strings.TrimSuffix(w.out[len(w.out)-1], w.eol)
	}
	e.NewLines.Count = len(w.out) + 1 - e.NewLines.First
	w.edits = append(w.edits, e)
}

func (w *writer) replace(i int, line string, l anchor.Match) {
	e := Edit{
		Owner:    l.Hook,
		Pos:      l.Pos,
		HunkPos:  l.Source.HunkPos,
		OldLines: Lines{First: i + 1, Count: 1},
		NewLines: Lines{First: len(w.out) + 1},
	}
	text := strings.TrimSuffix(strings.TrimSuffix(line, "\n"), "\r")
	first, others, more := strings.Cut(anchor.Fill(l.Body, l.Fragment), "\n")
	if more {
		first += "\n" + indented(others, l.Indent)
	}
	w.write(l, text[:l.Column]+first+text[l.Column+len(l.Fragment):])
	if !strings.HasSuffix(line, "\n") {
		w.out[len(w.out)-1] = strings.TrimSuffix(w.out[len(w.out)-1], w.eol)
	}
	e.NewLines.Count = len(w.out) + 1 - e.NewLines.First
	w.edits = append(w.edits, e)
}

// write adds the reason of a change, as a comment, and its lines.
func (w *writer) write(l anchor.Match, text string) {
	if l.Why != "" {
		text = l.Indent + anchor.Mark + l.Why + "\n" + text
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

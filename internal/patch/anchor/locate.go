package anchor

import (
	"regexp"
	"strings"

	"observer-patch/internal/upstream/release"
)

// Match is the location of an anchor that matched exactly once.
type Match struct {
	Hook string
	// Why is written above the change; an import has none.
	Why string
	// Path is relative to the root of upstream's repository.
	Path string
	Op   Op
	// Start and End are the 1-based numbers of the first and last matched line. For a replacement, both are the line
	// that contains Fragment.
	Start int
	End   int
	// Indent is the white space that goes before the comment and the lines of the body.
	Indent string
	Body   string
	// Column is the offset in bytes of Fragment in line Start; replacements only.
	Column   int
	Fragment string
	// Place describes the anchor for messages, and Pos is [Hook.Pos].
	Place string
	Pos   string
	// Source is the catalog entry, before substitutions for older releases.
	Source Hook
}

// Locate searches src for the anchors of hooks. Each hook yields one Match or one Mismatch, in order.
func Locate(path string, src []byte, hooks []Hook, t release.Target) ([]Match, []Mismatch) {
	x := sourceFile{path: path, lines: SplitLines(src)}
	marked := 0
	for i, l := range x.lines {
		x.trimmed = append(x.trimmed, strings.TrimSpace(l))
		if marked == 0 && strings.HasPrefix(x.trimmed[i], Mark) {
			marked = i + 1
		}
	}
	var found []Match
	var mismatches []Mismatch
	for _, h := range hooks {
		if marked > 0 {
			mismatches = append(mismatches, Mismatch{
				Hook:  h.ID,
				Path:  path,
				Pos:   h.Pos,
				Cause: Patched,
				Lines: []int{marked},
			})
		} else if l, m := x.locate(h, h.PlaceIn(t)); m != nil {
			mismatches = append(mismatches, *m)
		} else {
			found = append(found, l)
		}
	}
	return found, mismatches
}

// sourceFile is a source file split into lines. Its methods use 0-based line indexes.
type sourceFile struct {
	path    string
	lines   []string
	trimmed []string
}

func (x sourceFile) locate(h Hook, p Place) (Match, *Mismatch) {
	if p.Op == Import {
		return x.locateImport(h, p)
	}
	lo := 0
	hi := len(x.lines)
	for _, header := range p.In {
		at := x.matches(header, lo, hi)
		if len(at) != 1 {
			return Match{}, x.diagnose(h, p, header, at, lo, hi, "")
		}
		last := at[0] + len(header) - 1
		lo = last + 1
		hi = x.scopeEnd(at[0], last+1, hi)
	}
	at := x.matches(p.Anchor, lo, hi)
	if len(at) != 1 {
		return Match{}, x.diagnose(h, p, p.Anchor, at, lo, hi, p.Body)
	}
	first := at[0]
	last := at[0] + len(p.Anchor) - 1
	if there := x.findAdjacent(p, first, last, p.Body); there >= 0 {
		return Match{}, &Mismatch{
			Hook:   h.ID,
			Path:   x.path,
			Cause:  Present,
			Wanted: p.Anchor.String(),
			Count:  1,
			Lines:  []int{there + 1},
			Pos:    h.Pos,
		}
	}
	out := Match{
		Hook:     h.ID,
		Why:      h.Why,
		Path:     x.path,
		Op:       p.Op,
		Start:    first + 1,
		End:      last + 1,
		Body:     p.Body,
		Fragment: p.Fragment,
		Place:    p.String(),
		Pos:      h.Pos,
		Source:   h,
	}
	switch p.Op {
	case After:
		out.Indent = x.indent(last)
		for i := last + 1; i < len(x.lines); i++ {
			if x.trimmed[i] != "" {
				if in := x.indent(i); len(in) > len(out.Indent) {
					out.Indent = in
				}
				break
			}
		}
	case Replace:
		var where []int
		for i := first; i <= last; i++ {
			for range strings.Count(x.lines[i], p.Fragment) {
				where = append(where, i)
			}
		}
		if len(where) != 1 {
			return Match{}, x.diagnoseFragment(h, p, where, first)
		}
		n := where[0]
		out.Start = n + 1
		out.End = n + 1
		out.Indent = x.indent(n)
		out.Column = strings.Index(x.lines[n], p.Fragment)
	default:
		out.Indent = x.indent(first)
	}
	return out, nil
}

// locateImport places an import in sorted position among those of the same organization, such as org.apache, or after
// all imports if there are none.
func (x sourceFile) locateImport(h Hook, p Place) (Match, *Mismatch) {
	organization := regexp.MustCompile(`^import \w+(\.\w+)?`).FindString(p.Body)
	at := -1
	op := After
	for i, l := range x.trimmed {
		switch {
		case strings.TrimSuffix(l, ";") == strings.TrimSuffix(p.Body, ";"):
			return Match{}, &Mismatch{
				Hook:   h.ID,
				Path:   x.path,
				Cause:  Present,
				Wanted: p.Body,
				Count:  1,
				Lines:  []int{i + 1},
				Pos:    h.Pos,
			}
		case !strings.HasPrefix(x.lines[i], "import ") || strings.HasPrefix(l, "import static "):
		case strings.HasPrefix(l, organization) && l < p.Body:
			at = i
			op = After
		case strings.HasPrefix(l, organization) && (at < 0 || !strings.HasPrefix(x.trimmed[at], organization)):
			at = i
			op = Before
		case at < 0 || !strings.HasPrefix(x.trimmed[at], organization):
			at = i
			op = After
		}
	}
	if at < 0 {
		return Match{}, &Mismatch{Hook: h.ID, Path: x.path, Cause: Deleted, Wanted: p.Anchor.String(), Pos: h.Pos}
	}
	return Match{
		Hook:  h.ID,
		Path:  x.path,
		Op:    op,
		Start: at + 1,
		End:   at + 1,
		Body:  p.Body,
		Place: p.Body,
		Pos:   h.Pos,
	}, nil
}

func (x sourceFile) matches(a Lines, lo, hi int) []int { return a.In(x.trimmed, lo, hi) }

// In returns the 0-based indexes in [lo,hi) at which the anchor matches the trimmed lines.
func (l Lines) In(trimmed []string, lo, hi int) []int {
	var at []int
	for i := lo; i+len(l) <= hi; i++ {
		ok := len(l) > 0
		for j := 0; ok && j < len(l); j++ {
			ok = strings.HasPrefix(trimmed[i+j], l[j])
		}
		if ok {
			at = append(at, i)
		}
	}
	return at
}

// scopeEnd returns the end of the scope of a header: the first line from next on that is
// indented no deeper. Lines that close or open a bracket belong to a header of several lines.
func (x sourceFile) scopeEnd(header, next, hi int) int {
	depth := len(x.indent(header))
	for i := next; i < hi; i++ {
		if s := x.trimmed[i]; s != "" && len(x.indent(i)) <= depth && !strings.ContainsAny(s[:1], ")]{") {
			return i
		}
	}
	return hi
}

func (x sourceFile) indent(i int) string {
	l := x.lines[i]
	return l[:len(l)-len(strings.TrimLeft(l, " \t"))]
}

package anchor

import (
	"regexp"
	"slices"
	"strings"

	"observer-patch/internal/upstream/versions"
)

// Match is the location in a Kafka source file at which a [Hook] applies.
type Match struct {
	Hook string
	// Why is the comment that is written above the change. It is empty for an import.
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
	// Braces is the statement that needs braces around itself and the hunk, or nil; see [Place.Braces].
	Braces *Statement
	// Place describes the anchor for messages, and Pos is [Hook.Pos].
	Place string
	Pos   string
	// Source is the catalog entry, before substitutions for older Kafka versions.
	Source Hook
}

// Statement gives the 1-based numbers of a statement's first and last line.
type Statement struct{ Start, End int }

// Line returns the 1-based line that the hunk precedes, follows or changes.
func (m Match) Line() int {
	if m.Op == After {
		return m.End
	}
	return m.Start
}

// Locate searches src for the anchors of hooks. Each hook yields one Match or one Mismatch, in order.
func Locate(path string, src []byte, hooks []Hook, t versions.Target) ([]Match, []Mismatch) {
	file := newSourceFile(path, src)
	firstMark := slices.IndexFunc(file.trimmed, func(line string) bool { return strings.HasPrefix(line, Mark) })
	var matches []Match
	var mismatches []Mismatch
	for _, hook := range hooks {
		s := search{sourceFile: file, hook: hook, place: hook.PlaceIn(t)}
		if firstMark >= 0 {
			mismatches = append(mismatches, *s.mismatch(Patched, "", firstMark))
			continue
		}

		match, mismatch := s.locate()
		if mismatch != nil {
			mismatches = append(mismatches, *mismatch)
		} else {
			matches = append(matches, match)
		}
	}
	return matches, mismatches
}

// search looks for the anchor of one hook in one file.
type search struct {
	sourceFile
	hook  Hook
	place Place
}

func (s search) locate() (Match, *Mismatch) {
	if s.place.Op == Import {
		return s.locateImport()
	}
	scope := s.whole()
	for depth, header := range s.place.In {
		at := s.matches(header, scope)
		if len(at) != 1 {
			return Match{}, s.diagnoseHeader(depth, at, scope)
		}
		scope = s.scopeOf(span{from: at[0], to: at[0] + len(header)}, scope)
	}
	at := s.matches(s.place.Anchor, scope)
	if len(at) != 1 {
		return Match{}, s.diagnoseAnchor(at, scope)
	}
	anchored := span{from: at[0], to: at[0] + len(s.place.Anchor)}
	if there, ok := s.findAdjacent(anchored); ok {
		return Match{}, s.present(s.place.Anchor.String(), there)
	}

	match := Match{
		Hook:     s.hook.ID,
		Why:      s.hook.Why,
		Path:     s.path,
		Op:       s.place.Op,
		Start:    anchored.from + 1,
		End:      anchored.to,
		Body:     s.place.Body,
		Fragment: s.place.Fragment,
		Place:    s.place.String(),
		Pos:      s.hook.Pos,
		Source:   s.hook,
	}
	switch s.place.Op {
	case After:
		match.Indent = s.indentAfter(anchored.to - 1)
	case Replace:
		at := s.occurrences(s.place.Fragment, anchored)
		if len(at) != 1 {
			return Match{}, s.diagnoseFragment(at, anchored)
		}
		line := at[0]
		match.Start = line + 1
		match.End = match.Start
		match.Indent = s.indent(line)
		match.Column = strings.Index(s.lines[line], s.place.Fragment)
	default:
		match.Indent = s.indent(anchored.from)
	}

	if !addsStatement(match) || s.allowsStatement(match) {
		return match, nil
	}
	if body := s.bodyAt(match); s.place.Braces && body != (span{}) {
		match.Braces = &Statement{Start: body.from + 1, End: body.to}
		if match.Op != Replace {
			match.Indent = s.indent(body.from)
		}
		return match, nil
	}
	mismatch := s.mismatch(NoBlock, s.place.Anchor.String(), match.Start-1)
	mismatch.Count = 1
	return Match{}, mismatch
}

var organizationPrefix = regexp.MustCompile(`^import \w+(\.\w+)?`)

// locateImport finds the sorted position of an import among the imports with the same prefix, such as org.apache. If
// there are no such imports, the position is after the last import.
func (s search) locateImport() (Match, *Mismatch) {
	statement := s.place.Body
	organization := organizationPrefix.FindString(statement)
	var all, related []int
	for i, line := range s.trimmed {
		if strings.TrimSuffix(line, ";") == strings.TrimSuffix(statement, ";") {
			return Match{}, s.present(statement, i)
		}

		// An indented import belongs to a Scala block, and static imports are a group of their own.
		if !strings.HasPrefix(s.lines[i], "import ") || strings.HasPrefix(line, "import static ") {
			continue
		}

		all = append(all, i)
		if strings.HasPrefix(line, organization) {
			related = append(related, i)
		}
	}
	if len(all) == 0 {
		return Match{}, s.mismatch(Deleted, s.place.Anchor.String())
	}

	op := After
	at := all[len(all)-1]
	if len(related) > 0 {
		op = Before
		at = related[0]
	}
	for _, i := range related {
		if s.trimmed[i] < statement {
			op = After
			at = i
		}
	}
	line := at + 1
	return Match{
		Hook:  s.hook.ID,
		Path:  s.path,
		Op:    op,
		Start: line,
		End:   line,
		Body:  statement,
		Place: statement,
		Pos:   s.hook.Pos,
	}, nil
}

// In returns the 0-based indexes in [lo,hi) at which the anchor matches the trimmed lines.
func (l Lines) In(trimmed []string, lo, hi int) []int {
	if len(l) == 0 {
		return nil
	}
	var at []int
	for i := lo; i+len(l) <= hi; i++ {
		if slices.EqualFunc(trimmed[i:i+len(l)], l, strings.HasPrefix) {
			at = append(at, i)
		}
	}
	return at
}

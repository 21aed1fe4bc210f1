package anchor

import (
	"slices"
	"strings"
)

// This file determines why an anchor, the pattern that locates a change in a Kafka source file, failed to match.
// The result is a [Mismatch] with a likely [Cause].

// minRenameSimilarity is the minimum similarity for a line to count as a renamed version of the anchor.
const minRenameSimilarity = 0.6

// maxGap is the maximum number of lines that findApart allows between two lines of an anchor.
const maxGap = 5

// mismatch returns a Mismatch for s.hook. at lists the indexes of the lines to report.
func (s search) mismatch(cause Cause, wanted string, at ...int) *Mismatch {
	m := &Mismatch{Hook: s.hook.ID, Path: s.path, Pos: s.hook.Pos, Cause: cause, Wanted: wanted}
	for _, i := range at {
		m.Lines = append(m.Lines, i+1)
	}
	return m
}

// present returns the mismatch for a hook whose anchor matches, but whose code already exists at line index at.
func (s search) present(wanted string, at int) *Mismatch {
	m := s.mismatch(Present, wanted, at)
	m.Count = 1
	return m
}

func (s search) missing(cause Cause, wanted Lines, at ...int) *Mismatch {
	m := s.mismatch(cause, wanted.String(), at...)
	m.Missing = wanted
	return m
}

func (s search) duplicated(wanted string, at []int) *Mismatch {
	m := s.mismatch(Duplicated, wanted, at...)
	m.Count = len(at)
	return m
}

// diagnoseAnchor is like diagnose, but first checks whether the anchor is missing because upstream adopted the hunk.
func (s search) diagnoseAnchor(at []int, scope span) *Mismatch {
	if len(at) == 0 {
		if there, ok := s.findAdopted(scope); ok {
			return s.mismatch(Present, s.place.Anchor.String(), there)
		}
	}
	return s.diagnose(s.place.Anchor, at, scope)
}

// diagnoseHeader is like diagnose, for the scope header s.place.In[depth]. It also recognizes a method that was given a
// completely different name, provided that no other method has the same form of declaration and contains the anchor.
func (s search) diagnoseHeader(depth int, at []int, scope span) *Mismatch {
	header := s.place.In[depth]
	m := s.diagnose(header, at, scope)
	m.IsHeader = true
	if m.Cause != Deleted && m.Cause != Renamed {
		return m
	}

	var found []Candidate
	for i := scope.from; i < scope.to; i++ {
		name := nameIn(s.trimmed[i])
		renamed := slices.Clone(header)
		renamed[0] = strings.Replace(header[0], nameIn(header[0]), name, 1)
		if name == s.trimmed[i] || !strings.HasPrefix(s.trimmed[i], renamed[0]) {
			continue
		}
		if s.hasAnchor(slices.Concat([]Lines{renamed}, s.place.In[depth+1:]), scope) {
			likeness := similarity(header[0], s.trimmed[i])
			found = append(found, Candidate{Line: i + 1, Similarity: likeness, Excerpt: Excerpt(s.trimmed[i])})
		}
	}

	if len(found) == 1 && (m.Cause == Deleted || m.Candidates[0].Line != found[0].Line) {
		m.Cause = Renamed
		m.Candidates = found
	}
	return m
}

// hasAnchor reports whether each of the nested headers, and then the anchor, matches exactly once in a scope.
func (s search) hasAnchor(headers []Lines, scope span) bool {
	for _, header := range headers {
		at := s.matches(header, scope)
		if len(at) != 1 {
			return false
		}
		scope = s.scopeOf(span{from: at[0], to: at[0] + len(header)}, scope)
	}
	return len(s.matches(s.place.Anchor, scope)) == 1
}

// diagnose explains why a header or an anchor does not match exactly once in a scope. at lists the indexes of its
// matches in the scope.
func (s search) diagnose(wanted Lines, at []int, scope span) *Mismatch {
	if len(at) > 0 {
		return s.duplicated(wanted.String(), at)
	}
	if apart := s.findApart(wanted, scope); apart != nil {
		return s.missing(Moved, wanted, apart...)
	}
	if elsewhere := s.matches(wanted, s.whole()); len(elsewhere) > 0 {
		return s.missing(Moved, wanted, elsewhere...)
	}

	m := s.missing(Deleted, wanted)
	m.Candidates = s.nearest(wanted, scope)
	if looksRenamed(m.Candidates) {
		m.Cause = Renamed
		return m
	}
	// Nothing in the scope is similar. The code may have been both moved and renamed, so search the whole file.
	if anywhere := s.nearest(wanted, s.whole()); looksRenamed(anywhere) {
		m.Candidates = anywhere
	}
	return m
}

func (f sourceFile) nearest(wanted Lines, in span) []Candidate {
	return wanted.Nearest(f.trimmed, in.from, in.to, func(int) bool { return true })
}

func looksRenamed(candidates []Candidate) bool {
	return len(candidates) > 0 && candidates[0].Similarity >= minRenameSimilarity
}

// diagnoseFragment explains why the anchored lines do not contain the fragment exactly once. at lists the line indexes
// of its occurrences.
func (s search) diagnoseFragment(at []int, anchored span) *Mismatch {
	if len(at) > 0 {
		return s.duplicated(s.place.Fragment, at)
	}
	m := s.mismatch(Renamed, s.place.Fragment)
	for i := anchored.from; i < anchored.to; i++ {
		// The similarity is 1, because the anchor itself matched this line.
		m.Candidates = append(m.Candidates, Candidate{Line: i + 1, Similarity: 1, Excerpt: Excerpt(s.trimmed[i])})
	}
	return m
}

// findAdopted returns the index of the line at which upstream's file already contains the hunk's code. It looks for a
// replacement only in scope, and for an insertion in the entire file.
func (s search) findAdopted(scope span) (at int, ok bool) {
	if s.place.Op == Replace {
		return s.findReplaced(scope)
	}

	want := trimmedLines(s.place.Body, isNotBlank)
	if len(want) == 0 {
		return 0, false
	}

	lines := s.indexes(s.whole(), isNotBlank)
	for i, at := range lines {
		if s.startsWith(lines[i:], want) {
			return at, true
		}
	}
	return 0, false
}

// findAdjacent looks for the hunk's code right where the hunk would be applied, and returns its line index.
func (s search) findAdjacent(anchored span) (at int, ok bool) {
	want := trimmedLines(s.place.Body, isCode)
	if len(want) == 0 {
		return 0, false
	}

	// The comparison skips comments and blank lines. reach limits how far from the anchor it looks.
	reach := 2*len(want) + 2
	var code []int
	switch s.place.Op {
	case Replace:
		return s.findReplaced(anchored)
	case After:
		code = s.indexes(span{from: anchored.to, to: min(len(s.lines), anchored.to+reach)}, isCode)
	default:
		code = s.indexes(span{from: max(0, anchored.from-reach), to: anchored.from}, isCode)
		code = code[max(0, len(code)-len(want)):]
	}

	if !s.startsWith(code, want) {
		return 0, false
	}
	return code[0], true
}

// findReplaced returns the index of a line that already contains the replacement. Multi-line replacements are not
// detected.
func (s search) findReplaced(in span) (at int, ok bool) {
	replacement := Fill(s.place.Body, s.place.Fragment)
	// If the replacement is a substring of the fragment, the unchanged line contains it too, so finding it means nothing.
	if strings.Contains(replacement, "\n") || strings.Contains(s.place.Fragment, replacement) {
		return 0, false
	}
	if found := s.occurrences(replacement, in); len(found) > 0 {
		return found[0], true
	}
	return 0, false
}

// findApart returns the indexes of the only match whose lines are in order but not consecutive, or nil.
func (f sourceFile) findApart(wanted Lines, in span) []int {
	var found [][]int
	for _, last := range f.matches(wanted[max(0, len(wanted)-1):], in) {
		if at := f.traceBack(wanted, last, in); at != nil {
			found = append(found, at)
		}
	}
	if len(found) != 1 {
		return nil
	}
	return found[0]
}

// traceBack searches upward from last, where the last line of an anchor matched, for the anchor's other lines. It
// returns the index of each line, or nil if there is a gap of more than maxGap lines.
func (f sourceFile) traceBack(wanted Lines, last int, in span) []int {
	at := []int{last}
	for _, line := range slices.Backward(wanted[:len(wanted)-1]) {
		above := f.matches(Lines{line}, span{from: max(in.from, at[0]-maxGap-1), to: at[0]})
		if len(above) == 0 {
			return nil
		}
		at = slices.Insert(at, 0, slices.Max(above))
	}
	return at
}

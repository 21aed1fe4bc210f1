package patch

import (
	"slices"
	"strings"

	"github.com/samber/lo"

	"observer-patch/internal/patch/anchor"
)

// If a statement is the body of a branch without braces, the hunks at that statement share one pair of braces. No hunk
// contains them, because a profile may have any subset of the hunks. The first hunk's comment goes above the braces:
//
//	if (isOnline)
//	  // OBSERVER PATCH: the first reason
//	  {
//	    upstream()
//	    first()
//	    // OBSERVER PATCH: the second reason
//	    second()
//	  }

// addBraces merges the hunks at each statement that needs braces into one replacement of that statement.
func addBraces(lines []string, matches []anchor.Match) ([]anchor.Match, error) {
	for {
		i := slices.IndexFunc(matches, func(m anchor.Match) bool { return m.Braces != nil })
		if i < 0 {
			return matches, nil
		}
		statement := *matches[i].Braces
		var group, others []anchor.Match
		for _, m := range matches {
			if belongsTo(m, statement) {
				group = append(group, m)
			} else {
				others = append(others, m)
			}
		}

		merged, err := mergeInBraces(lines, statement, group)
		if err != nil {
			return nil, err
		}
		matches = append(others, merged)
	}
}

// belongsTo reports whether a hunk goes within the braces around a statement.
func belongsTo(m anchor.Match, statement anchor.Statement) bool {
	first, last := statement.Start, statement.End
	switch {
	case m.Braces != nil:
		return first <= m.Braces.Start && m.Braces.End <= last
	case m.Op == anchor.Before:
		first++
	case m.Op == anchor.After:
		last--
	}
	return first <= m.Line() && m.Line() <= last
}

// mergeInBraces returns a replacement of a statement by a block that contains the statement and its hunks.
func mergeInBraces(lines []string, statement anchor.Statement, group []anchor.Match) (anchor.Match, error) {
	lines = lines[statement.Start-1 : statement.End]
	indent, text := indentOf(lines[0]), ""
	for _, line := range lines {
		text += strings.TrimPrefix(strings.TrimRight(line, "\r\n"), indent) + "\n"
	}

	// Apply the hunks to the statement alone, without its indentation.
	above := statement.Start - 1
	for i := range group {
		m := &group[i]
		m.Start, m.End = m.Line()-above, m.Line()-above
		m.Column, m.Indent = m.Column-len(indent), strings.TrimPrefix(m.Indent, indent)
		if m.Braces != nil && *m.Braces != statement {
			m.Braces = &anchor.Statement{Start: m.Braces.Start - above, End: m.Braces.End - above}
		} else {
			m.Braces = nil
		}
	}
	flat, edits, err := Apply([]byte(text), group)
	if err != nil {
		return anchor.Match{}, err
	}

	body := anchor.SplitLines(flat)
	comment := edits[0].NewLines.start()
	why := strings.TrimPrefix(strings.TrimSpace(body[comment]), anchor.Mark)
	body = slices.Delete(body, comment, comment+1)
	return anchor.Match{
		Hook:     strings.Join(lo.Uniq(lo.Map(edits, func(e Edit, _ int) string { return e.Owner })), "+"),
		Why:      why,
		Path:     group[0].Path,
		Op:       anchor.Replace,
		Start:    statement.Start,
		End:      statement.End,
		Indent:   indent,
		Body:     "{\n" + indented(strings.Join(body, ""), "  ") + "}",
		Column:   len(indent),
		Fragment: strings.TrimRight(strings.Join(lines, ""), "\r\n")[len(indent):],
		Pos:      edits[0].Pos,
	}, nil
}

// removeBraces reverses [addBraces], so that each hunk follows its own comment. It records in f.braced which lines were
// in braces.
func (f *editedFile) removeBraces() {
	for at := 1; at+2 < len(f.lines); at++ {
		indent := indentOf(f.lines[at])
		if !isMark(f.lines[at]) || f.lines[at+1] != indent+"{\n" {
			continue
		}
		// The statements that upstream has at this place, as the body of a branch without braces.
		var statements [][]string
		for i := 1; i < len(f.upstream); i++ {
			if f.upstream[i-1] != f.lines[at-1] {
				continue
			}
			if statement := anchor.BodyWithoutBraces(f.src, i+1); statement != nil {
				statements = append(statements, statement)
			}
		}
		count := slices.Index(f.lines[at+2:], indent+"}\n")
		if len(statements) == 0 || count < 2 {
			continue
		}

		// order lists the indexes of the lines in the braces. The comment's index is inserted below.
		var order []int
		inner := indentOf(f.lines[at+2])
		for i := at + 2; i < at+2+count; i++ {
			order = append(order, i)
			if rest, isIndented := strings.CutPrefix(f.lines[i], inner); isIndented {
				f.lines[i] = indent + rest
			}
		}
		// The first hunk begins where the lines depart from upstream's.
		first := 0
		for _, statement := range statements {
			first = max(first, commonPrefix(f.lines[at+2:at+1+count], statement))
		}
		if hunk := f.lines[order[first]]; !isMark(hunk) {
			f.lines[at] = indentOf(hunk) + strings.TrimPrefix(f.lines[at], indent)
			order = slices.Insert(order, first, at)
		}

		f.lines = slices.Replace(f.lines, at, at+count+3, pick(f.lines, order)...)
		f.numbers = slices.Replace(f.numbers, at, at+count+3, pick(f.numbers, order)...)
		f.braced = append(f.braced, Lines{First: at + 1, Count: len(order)})
	}
}

// mayEndAt reports whether block n may end before the line with the given index. A blank line at the end of
// a hunk within braces must not be taken for upstream's blank line below them.
func (a *aligner) mayEndAt(n, end int) bool {
	for _, braced := range a.braced {
		if index := a.blocks[n].index; braced.start() <= index && index < braced.end() {
			rest := min(a.startOf(n+1), braced.end()) - end
			return rest == 0 || rest > 0 && strings.TrimSpace(a.lines[end]) != ""
		}
	}
	return true
}

// isBraced reports whether the line with the given index was in braces.
func (f *editedFile) isBraced(index int) bool {
	return slices.ContainsFunc(f.braced, func(l Lines) bool { return l.start() <= index && index < l.end() })
}

// commonPrefix returns the number of lines with which both a and b begin.
func commonPrefix(a, b []string) (count int) {
	for count < min(len(a), len(b)) && a[count] == b[count] {
		count++
	}
	return count
}

func pick[T any](all []T, indexes []int) []T {
	return lo.Map(indexes, func(index, _ int) T { return all[index] })
}

func indentOf(line string) string { return line[:len(line)-len(strings.TrimLeft(line, " \t"))] }

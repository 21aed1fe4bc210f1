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

// addBraces merges the hunks at each line that needs braces into one replacement of that line.
func addBraces(lines []string, matches []anchor.Match) ([]anchor.Match, error) {
	for {
		i := slices.IndexFunc(matches, func(m anchor.Match) bool { return m.Braces })
		if i < 0 {
			return matches, nil
		}
		line := matches[i].Line()
		var group, others []anchor.Match
		for _, m := range matches {
			if m.Line() == line && (m.Braces || m.Op == anchor.Replace) {
				group = append(group, m)
			} else {
				others = append(others, m)
			}
		}

		merged, err := mergeInBraces(strings.TrimSpace(lines[line-1]), group)
		if err != nil {
			return nil, err
		}
		merged.Start, merged.End = line, line
		matches = append(others, merged)
	}
}

// mergeInBraces returns a replacement of statement by a block that has the statement and its hunks.
func mergeInBraces(statement string, group []anchor.Match) (anchor.Match, error) {
	indent := group[0].Indent
	for i := range group {
		m := &group[i]
		m.Start, m.End, m.Column, m.Indent, m.Braces = 1, 1, m.Column-len(indent), "", false
	}
	flat, edits, err := Apply([]byte(statement+"\n"), group)
	if err != nil {
		return anchor.Match{}, err
	}

	body := anchor.SplitLines(flat)
	comment := edits[0].NewLines.start()
	why := strings.TrimSpace(strings.TrimPrefix(body[comment], anchor.Mark))
	body = slices.Delete(body, comment, comment+1)
	return anchor.Match{
		Hook:     strings.Join(lo.Uniq(lo.Map(edits, func(e Edit, _ int) string { return e.Owner })), "+"),
		Why:      why,
		Path:     group[0].Path,
		Op:       anchor.Replace,
		Indent:   indent,
		Body:     "{\n" + indented(strings.Join(body, ""), "  ") + "}",
		Column:   len(indent),
		Fragment: statement,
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
		var statements []string
		for i := 1; i < len(f.upstream); i++ {
			if f.upstream[i-1] == f.lines[at-1] && anchor.IsBodyWithoutBraces(f.src, i+1) {
				statements = append(statements, f.upstream[i])
			}
		}
		count := slices.Index(f.lines[at+2:], indent+"}\n")
		if len(statements) == 0 || count < 2 {
			continue
		}

		// These are the indexes of the comment and of the lines in the braces, in their new order.
		order := []int{at}
		inner := indentOf(f.lines[at+2])
		for i := at + 2; i < at+2+count; i++ {
			order = append(order, i)
			if rest, isIndented := strings.CutPrefix(f.lines[i], inner); isIndented {
				f.lines[i] = indent + rest
			}
		}
		comment := 0
		if slices.Contains(statements, f.lines[at+2]) {
			order[0], order[1], comment = order[1], order[0], 1
		}
		if isMark(f.lines[order[comment+1]]) { // the first hunk has a comment of its own
			order = slices.Delete(order, comment, comment+1)
		}

		f.lines = slices.Replace(f.lines, at, at+count+3, pick(f.lines, order)...)
		f.numbers = slices.Replace(f.numbers, at, at+count+3, pick(f.numbers, order)...)
		f.braced = append(f.braced, Lines{First: at + 1, Count: len(order)})
	}
}

// mayEndAt reports whether block n may end before the line with the given index. Within braces, the only line of
// upstream is the statement.
func (a *aligner) mayEndAt(n, end int) bool {
	for _, braced := range a.braced {
		if index := a.blocks[n].index; braced.start() <= index && index < braced.end() {
			rest := min(a.startOf(n+1), braced.end()) - end
			return rest == 0 || rest == 1 && strings.TrimSpace(a.lines[end]) != ""
		}
	}
	return true
}

// isBraced reports whether the line with the given index was in braces.
func (f *editedFile) isBraced(index int) bool {
	return slices.ContainsFunc(f.braced, func(l Lines) bool { return l.start() <= index && index < l.end() })
}

func pick[T any](all []T, indexes []int) []T {
	return lo.Map(indexes, func(index, _ int) T { return all[index] })
}

func indentOf(line string) string { return line[:len(line)-len(strings.TrimLeft(line, " \t"))] }

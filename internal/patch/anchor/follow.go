package anchor

import (
	"slices"
	"strings"

	"github.com/samber/lo"
	"github.com/sergi/go-diff/diffmatchpatch"

	"observer-patch/internal/upstream/versions"
)

// These are the minimum similarities, from 0 to 1, at which [Follow] accepts a line of the new file as the edited form
// of a line of the old file. The further a line is from its expected position, the more similar it must be.
const (
	minSimilarityInPlace  = 0.4
	minSimilarityInMethod = 0.6
	minSimilarityInFile   = 0.8
)

// SourceLine is a line of an upstream file, without its indentation. Number is 1-based.
type SourceLine struct {
	Number int    `json:"number"`
	Text   string `json:"text"`
}

// LineChange describes what upstream did to an anchored line.
type LineChange struct {
	OldLine *SourceLine `json:"oldLine,omitempty"`
	// NewLine is nil if the line was removed from the file, or if several lines are equally likely.
	NewLine *SourceLine `json:"newLine,omitempty"`
	// Proposal is nil if no anchor was found at which the hunk applies.
	Proposal *Proposal `json:"proposal,omitempty"`
}

// Follow finds out what happened to an anchored line between two versions of a Kafka source file. match is the line's
// location in oldSrc, and must not be an import. newSrc is the file in target t. The result is only a suggestion for a
// maintainer, and [Locate] never uses it.
func Follow(match Match, oldSrc, newSrc []byte, t versions.Target) LineChange {
	d := diffFiles(newSourceFile(match.Path, oldSrc), newSourceFile(match.Path, newSrc))
	from := match.Start - 1
	if match.Op == After {
		from = match.End - 1
	}

	change := LineChange{OldLine: &SourceLine{Number: from + 1, Text: d.old.trimmed[from]}}
	to, ok := d.successor(from, match.Fragment)
	if !ok {
		return change
	}
	change.NewLine = &SourceLine{Number: to + 1, Text: d.new.trimmed[to]}

	fragment := match.Fragment
	switch match.Op {
	case After:
		to = d.endOfWrappedLine(from, to)
	case Replace:
		fragment = followFragment(fragment, d.old.lines[from], d.new.lines[to])
		if fragment == "" {
			return change
		}
	}
	change.Proposal = d.new.proposeAt(to, fragment, match.Source, t)
	return change
}

// fileDiff is a line diff that ignores indentation.
type fileDiff struct {
	old sourceFile
	new sourceFile
	// origin maps the index of each unchanged line in new to its index in old.
	origin map[int]int
}

func diffFiles(before, after sourceFile) fileDiff {
	d := fileDiff{old: before, new: after, origin: map[int]int{}}
	var from, to int
	for op, lines := range diffStrings(before.trimmed, after.trimmed) {
		for range lines {
			if op == diffmatchpatch.DiffEqual {
				d.origin[to] = from
			}
			if op != diffmatchpatch.DiffInsert {
				from++
			}
			if op != diffmatchpatch.DiffDelete {
				to++
			}
		}
	}
	return d
}

// expected returns the range of the new file in which to expect the old line with index from. The range lies between
// the nearest unchanged lines above and below. Blank lines and lone braces do not count as unchanged, because a diff
// pairs them arbitrarily.
func (d fileDiff) expected(from int) span {
	between := d.new.whole()
	for to, origin := range d.origin {
		switch {
		case len(d.new.trimmed[to]) <= 1:
		case origin < from:
			between.from = max(between.from, to+1)
		case origin > from:
			between.to = min(between.to, to)
		}
	}
	return between
}

// successor returns the index of the new line that corresponds to the old line with index from. fragment may be empty.
func (d fileDiff) successor(from int, fragment string) (at int, ok bool) {
	line := d.old.trimmed[from]
	method := d.old.methodAt(from)
	context := d.old.wordsAround(from)
	expected := d.expected(from)

	best := 0.0
	for to, candidate := range d.new.trimmed {
		if isComment(candidate) != isComment(line) {
			continue
		}
		resemblance := lineSimilarity(line, candidate)
		if resemblance < minSimilarityInPlace || d.belongsToOther(to, from) {
			continue
		}

		score := 2*resemblance + overlap(context, d.new.wordsAround(to))
		required := minSimilarityInFile
		if d.new.methodAt(to) == method {
			score++
			required = minSimilarityInMethod
		}
		if expected.from <= to && to < expected.to {
			score += 0.5
			required = minSimilarityInPlace
		}
		if fragment != "" && strings.Contains(candidate, fragment) {
			score++
		}
		if strings.Contains(candidate, `"`) && !strings.Contains(line, `"`) {
			score-- // a new log message often repeats the words of the call that it describes
		}
		if resemblance >= required && score >= best {
			at, ok, best = to, score > best, score
		}
	}
	return at, ok
}

// belongsToOther reports whether d.new.lines[to] corresponds to an old line other than d.old.lines[from]. It also
// compares the enclosing methods. When upstream reorders methods, the diff can pair equal lines of different methods,
// or show them as added.
func (d fileDiff) belongsToOther(to, from int) bool {
	method := d.new.methodAt(to)
	origin, unchanged := d.origin[to]
	if method == d.old.methodAt(from) {
		return unchanged && origin != from && d.old.methodAt(origin) == method
	}
	for i, line := range d.old.trimmed {
		if line == d.new.trimmed[to] && d.old.methodAt(i) == method {
			return true
		}
	}
	return unchanged && origin != from
}

// endOfWrappedLine handles an old line (index from) that upstream wrapped into several lines. Given the index of the
// first new line, it returns the index of the last.
func (d fileDiff) endOfWrappedLine(from, first int) int {
	open := 0
	for to := first; to < len(d.new.trimmed); to++ {
		open += openParentheses(d.new.trimmed[to])
		if open <= openParentheses(d.old.trimmed[from]) {
			return to
		}
	}
	return first
}

func openParentheses(code string) int { return strings.Count(code, "(") - strings.Count(code, ")") }

// methodAt returns the name of the method or field that contains the line with index at.
func (f sourceFile) methodAt(at int) string {
	for _, i := range f.enclosing(at) {
		if !typeHeader.MatchString(f.trimmed[i]) {
			return nameIn(f.trimmed[i])
		}
	}
	return nameIn(f.trimmed[at])
}

func (f sourceFile) wordsAround(at int) []string {
	const reach = 4
	lines := slices.Concat(f.trimmed[max(0, at-reach):at], f.trimmed[at+1:min(len(f.trimmed), at+1+reach)])
	return identifier.FindAllString(strings.Join(lines, "\n"), -1)
}

// lineSimilarity compares two whole lines, by their words and by their characters. It ranges from 0 to 1.
func lineSimilarity(a, b string) float64 {
	if len(a) < len(b) {
		a, b = b, a
	}
	score := max(similarity(a, b), overlap(identifier.FindAllString(a, -1), identifier.FindAllString(b, -1)))
	if isWrapped := strings.HasPrefix(a, b) && hasName(b); isWrapped {
		return max(score, minSimilarityInFile)
	}
	return score
}

// overlap returns the Sørensen-Dice coefficient of two sets of words, from 0 to 1.
func overlap(a, b []string) float64 {
	a, b = lo.Uniq(a), lo.Uniq(b)
	return 2 * float64(len(lo.Intersect(a, b))) / float64(max(1, len(a)+len(b)))
}

// followFragment returns the text of newLine that corresponds to a fragment of oldLine, or "" if that is unclear.
func followFragment(fragment, oldLine, newLine string) string {
	oldStart := strings.Index(oldLine, fragment)
	oldEnd := oldStart + len(fragment)
	if containsTokens(newLine, fragment) {
		return fragment
	}

	start, end := -1, -1
	for _, run := range keptRuns(oldLine, newLine) {
		if start < 0 && run.old <= oldStart && oldStart <= run.old+run.length {
			start = run.edited + oldStart - run.old
		}
		if run.old <= oldEnd && oldEnd <= run.old+run.length {
			end = run.edited + oldEnd - run.old
		}
	}
	if start >= 0 && fragment == firstArgument(oldLine[oldStart:]) {
		return firstArgument(newLine[start:]) // more reliable than the diff if later arguments changed too
	}
	if start < 0 || end < start || openParentheses(newLine[start:end]) != openParentheses(fragment) {
		return ""
	}
	return newLine[start:end]
}

// firstArgument returns code up to the comma or parenthesis that ends an argument, or "" if there is none.
func firstArgument(code string) string {
	for i, r := range code {
		if (r == ',' || r == ')') && openParentheses(code[:i]) == 0 {
			return code[:i]
		}
	}
	return ""
}

// containsTokens is like [strings.Contains], but does not match a part of a word.
func containsTokens(line, fragment string) bool {
	separated := func(code string) string { return "\x00" + strings.Join(Tokens(code), "\x00") + "\x00" }
	return strings.Contains(separated(line), separated(fragment))
}

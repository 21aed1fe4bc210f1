// Package drift explains why the patch no longer applies to a new Kafka version.
//
// Each change in the patch (a hook) is located by an anchor, which is a sequence of source lines that must match
// exactly once. Headers, such as the first line of a class or method, can narrow the search. When an anchor stops
// matching, this package compares the new source with the last Kafka version in which it matched. The package never
// stores upstream code.
package drift

import (
	"slices"
	"strings"

	"github.com/rogpeppe/go-internal/diff"
	"github.com/samber/lo"

	"observer-patch/internal/patch/anchor"
	"observer-patch/internal/pipeline/proof"
	"observer-patch/internal/upstream/versions"
)

// Source is an upstream file of one target.
type Source struct {
	Target versions.Target
	Text   []byte
}

// Change describes how the code around an anchor changed between two Kafka versions.
type Change struct {
	// Miss is the mismatch, with its cause refined by comparing the old and new source.
	Miss anchor.Mismatch
	// Member is the trimmed first line of the enclosing method or field in the old source. It is empty if the anchor
	// does not match there either.
	Member string
	// Diff is the unified diff of that member, or empty if it is unchanged. It contains upstream code: display it, but
	// do not store it.
	Diff []byte

	old []string
	new []string
	// oldLine is the line of the old source that the anchor matched. oldSpan and newSpan are the lines of the enclosing
	// member in the old and the new source. Lines are 1-based and inclusive.
	oldLine int
	oldSpan span
	newSpan span
}

type span struct {
	first int
	last  int
}

func (s span) of(lines []string) []string {
	if s.first < 1 {
		return nil
	}
	out := lines[s.first-1 : min(s.last, len(lines))]
	for len(out) > 0 && strings.TrimSpace(out[len(out)-1]) == "" {
		out = out[:len(out)-1]
	}
	return out
}

// Explain analyzes why the anchor of hook h does not match the new source, now, by comparing now with old. m is the
// reported mismatch. If the anchor does not match old either, the result contains m unchanged and an empty Member.
func Explain(m anchor.Mismatch, h anchor.Hook, old, now Source) Change {
	c := Change{Miss: m, old: trimEnds(old.Text), new: trimEnds(now.Text)}
	found, mismatches := anchor.Locate(m.Path, old.Text, []anchor.Hook{h}, old.Target)
	if len(mismatches) > 0 || len(found) == 0 {
		return c
	}

	c.oldLine = found[0].Start
	if found[0].Op == anchor.After {
		c.oldLine = found[0].End
	}

	c.oldSpan.first, c.oldSpan.last = proof.Member(c.old, c.oldLine)
	c.Member = strings.TrimSpace(c.old[c.oldSpan.first-1])
	isMemberRenamed := c.findMember()
	if m.Missing != nil && !c.hasMoved() {
		c.Miss = c.renamedOrDeleted(isMemberRenamed)
	}
	before := joinLines(c.oldSpan.of(c.old))
	after := joinLines(c.newSpan.of(c.new))
	c.Diff = diff.Diff(old.Target.Release.String(), before, now.Target.Release.String(), after)
	return c
}

func trimEnds(text []byte) []string {
	lines := anchor.SplitLines(text)
	for i, l := range lines {
		lines[i] = strings.TrimRight(l, "\r\n")
	}
	return lines
}

func joinLines(lines []string) []byte {
	if len(lines) == 0 {
		return nil
	}
	return []byte(strings.Join(lines, "\n") + "\n")
}

// hasMoved reports whether the old source confirms that the missing lines have moved. If the file has fewer copies of
// them than before, the remaining ones are unrelated code that was already there.
func (c *Change) hasMoved() bool {
	before := len(c.Miss.Missing.In(trimLines(c.old), 0, len(c.old)))
	now := len(c.Miss.Missing.In(trimLines(c.new), 0, len(c.new)))
	areApart := now == 0 // the lines exist, but are no longer adjacent
	return c.Miss.Cause == anchor.Moved && (areApart || now >= before)
}

// renamedOrDeleted returns the mismatch with one of these two causes. It ignores candidate lines that already existed
// in the old source, because they cannot be the result of renaming the missing lines.
func (c *Change) renamedOrDeleted(isMemberRenamed bool) anchor.Mismatch {
	m := c.Miss
	m.Lines = nil
	if m.IsHeader && isMemberRenamed {
		line := strings.TrimSpace(c.new[c.newSpan.first-1])
		m.Cause = anchor.Renamed
		m.Candidates = []anchor.Candidate{
			{
				Line:       c.newSpan.first,
				Similarity: similarity(c.oldSpan.of(c.old), c.newSpan.of(c.new)),
				Excerpt:    anchor.Excerpt(line),
			},
		}
		return m
	}

	m.Cause = anchor.Deleted
	m.Candidates = c.addedLines(m.Missing, m.IsHeader)
	if len(m.Candidates) > 0 && m.Candidates[0].Similarity >= renameThreshold {
		m.Cause = anchor.Renamed
	}
	return m
}

// addedLines returns the new lines that resemble wanted, best first. It searches the enclosing member or, for a
// header, the whole file.
func (c *Change) addedLines(wanted anchor.Lines, header bool) []anchor.Candidate {
	where := c.newSpan
	if header || where.first < 1 || c.oldSpan.first == c.oldLine {
		where = span{first: 1, last: len(c.new)}
	}

	lines := trimLines(c.new)
	added := map[string]int{}
	for _, line := range lines {
		added[line]++
	}
	for _, line := range trimLines(c.old) {
		added[line]--
	}

	return wanted.Nearest(lines, where.first-1, min(where.last, len(lines)), func(at int) bool {
		isNew := func(l string) bool { return added[l] > 0 }
		return slices.ContainsFunc(lines[at:at+len(wanted)], isNew) &&
			strings.HasPrefix(lines[at], "//") == strings.HasPrefix(wanted[0], "//")
	})
}

// renameThreshold is the minimum similarity at which a new line counts as the renamed anchor. Package anchor uses a
// higher threshold, because it does not know which lines are new.
const renameThreshold = 0.5

func trimLines(lines []string) []string {
	return lo.Map(lines, func(line string, _ int) string { return strings.TrimSpace(line) })
}

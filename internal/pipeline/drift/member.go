package drift

import (
	"regexp"
	"slices"
	"strings"

	"observer-patch/internal/pipeline/proof"
)

var (
	declarationName = regexp.MustCompile(`\b(?:def|class|object|trait|interface|enum|record|val|var)\s+(\w+)`)
	methodName      = regexp.MustCompile(`(\w+)\s*\(`)
)

// nameOf returns the name declared in the first line of a class, method or field, or "" if there is none.
func nameOf(header string) string {
	if m := declarationName.FindStringSubmatch(header); m != nil {
		return m[1]
	}
	if m := methodName.FindStringSubmatch(header); m != nil {
		return m[1]
	}
	return ""
}

// findMember looks in the new source for the member (method or field) that enclosed the anchor in the old source, and
// sets newSpan. It picks the most similar member with the same name or, if there is none, a newly added member that
// shares at least half of the lines. It reports whether the name or signature changed.
func (c *Change) findMember() (renamed bool) {
	const half = 0.5
	name := nameOf(c.Member)
	before := c.oldSpan.of(c.old)
	indent := indentOf(c.old[c.oldSpan.first-1])
	oldNames := map[string]bool{}
	oldMembers := members(c.old, indent)
	for _, member := range oldMembers {
		oldNames[nameOf(c.old[member.first-1])] = true
	}

	type candidate struct {
		span
		score float64
	}
	sameName := candidate{score: -1}
	successor := candidate{score: half}
	for _, member := range members(c.new, indent) {
		if slices.ContainsFunc(oldMembers, func(other span) bool { return c.descendsFrom(member, other) }) {
			continue
		}

		memberName := nameOf(c.new[member.first-1])
		this := candidate{span: member, score: similarity(before, member.of(c.new))}
		if memberName == name && this.score > sameName.score {
			sameName = this
		}
		isNew := memberName != "" && memberName != name && !oldNames[memberName]
		if isNew && this.score >= successor.score {
			successor = this
		}
	}
	if sameName.first > 0 {
		c.newSpan = sameName.span
		return sameName.score >= half && strings.TrimSpace(c.new[sameName.first-1]) != c.Member
	}
	c.newSpan = successor.span
	return successor.first > 0
}

// descendsFrom reports whether member, in the new source, corresponds to the old member other rather than to c.oldSpan.
// It compares the bodies, because overloads with wrapped parameter lists have the same first line.
func (c *Change) descendsFrom(member, other span) bool {
	lines := member.of(c.new)
	otherLines := other.of(c.old)
	sought := c.oldSpan.of(c.old)
	if lines[0] != otherLines[0] || slices.Equal(otherLines, sought) {
		return false
	}

	otherIsUnchanged := strings.Contains(strings.Join(c.new, "\n"), strings.Join(otherLines, "\n"))
	if otherIsUnchanged {
		return slices.Equal(otherLines, lines)
	}
	return similarity(otherLines, lines) > similarity(sought, lines)
}

// members returns the spans of the members that begin at an indentation.
func members(lines []string, indent int) []span {
	var out []span
	for i := 1; i <= len(lines); i++ {
		text := strings.TrimSpace(lines[i-1])
		if text == "" || indentOf(lines[i-1]) != indent || strings.ContainsAny(text[:1], ")]}{*@/") {
			continue
		}
		m := span{}
		m.first, m.last = proof.Member(lines, i)
		out = append(out, m)
		i = max(i, m.last)
	}
	return out
}

func indentOf(line string) int { return len(line) - len(strings.TrimLeft(line, " \t")) }

// similarity returns the Jaccard index of the body lines of two members, from 0 to 1. Blank lines and lone brackets
// are ignored.
func similarity(a, b []string) float64 {
	count := map[string]int{}
	total := 0
	for _, l := range a[min(1, len(a)):] {
		if s := strings.TrimSpace(l); len(s) > 1 {
			count[s]++
			total++
		}
	}

	common := 0
	for _, l := range b[min(1, len(b)):] {
		s := strings.TrimSpace(l)
		if len(s) <= 1 {
			continue
		}
		if count[s] > 0 {
			count[s]--
			common++
		} else {
			total++
		}
	}

	if total == 0 {
		return 0
	}
	return float64(common) / float64(total)
}

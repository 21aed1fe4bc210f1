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

// nameOf returns the name that a header declares, empty when it declares none.
func nameOf(header string) string {
	if m := declarationName.FindStringSubmatch(header); m != nil {
		return m[1]
	}
	if m := methodName.FindStringSubmatch(header); m != nil {
		return m[1]
	}
	return ""
}

// findMember sets newSpan to the most similar member of the same name or, failing that, to a new member that shares
// at least half of the lines. It reports whether the name or signature changed.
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
	namesake := candidate{score: -1}
	successor := candidate{score: half}
	for _, member := range members(c.new, indent) {
		if slices.ContainsFunc(oldMembers, func(other span) bool { return c.descendsFrom(member, other) }) {
			continue
		}

		memberName := nameOf(c.new[member.first-1])
		this := candidate{span: member, score: similarity(before, member.of(c.new))}
		if memberName == name && this.score > namesake.score {
			namesake = this
		}
		isNew := memberName != "" && memberName != name && !oldNames[memberName]
		if isNew && this.score >= successor.score {
			successor = this
		}
	}
	if namesake.first > 0 {
		c.newSpan = namesake.span
		return namesake.score >= half && strings.TrimSpace(c.new[namesake.first-1]) != c.Member
	}
	c.newSpan = successor.span
	return successor.first > 0
}

// descendsFrom reports whether a member of the new file continues another old member than the one that is sought. The
// first line alone cannot tell, because overloads with wrapped parameters share it.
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

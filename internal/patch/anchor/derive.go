package anchor

import (
	"regexp"
	"slices"
	"strings"
)

// maxAnchorLines limits the consecutive lines of a derived anchor or header.
const maxAnchorLines = 4

// Derive returns the shortest anchor (line pattern) that identifies a 1-based line of src for op. The result has no
// Fragment or Body. ok is false if the line is blank or cannot be distinguished from another line.
//
// The anchor is limited to the enclosing method even if the line is unique in the file. Otherwise, if upstream moved
// the line to another method, the patch would silently be applied there.
func Derive(src []byte, line int, op Op) (place Place, ok bool) {
	return newSourceFile("", src).derive(line-1, op)
}

func (f sourceFile) derive(at int, op Op) (Place, bool) {
	if at < 0 || at >= len(f.lines) {
		return Place{}, false
	}

	for limit := 1; limit <= maxAnchorLines; limit++ {
		for _, headers := range f.scopeChoices(at) {
			if place, ok := f.deriveIn(headers, at, op, limit); ok {
				return place, true
			}
		}
	}
	return Place{}, false
}

// enclosing returns the indexes of the header lines of the classes, methods and blocks that contain the line with index
// at, outermost first.
func (f sourceFile) enclosing(at int) []int {
	var headers []int
	depth := len(f.indent(at))
	for i := at - 1; i >= 0 && depth > 0; i-- {
		if isCode(f.trimmed[i]) && !continuesHeader(f.trimmed[i]) && len(f.indent(i)) < depth {
			headers = slices.Insert(headers, 0, i)
			depth = len(f.indent(i))
		}
	}
	return headers
}

var typeHeader = regexp.MustCompile(`\b(class|object|trait|interface|enum|record) \w`)

// scopeChoices returns the candidate values of [Place.In] for the line with index at, simplest first. Each candidate is
// a list of header line indexes.
func (f sourceFile) scopeChoices(at int) [][]int {
	headers := f.enclosing(at)
	member := slices.IndexFunc(headers, func(i int) bool { return !typeHeader.MatchString(f.trimmed[i]) })
	if member < 0 {
		return [][]int{nil, headers}
	}
	var choices [][]int
	for last := member; last < len(headers); last++ {
		choices = append(choices, headers[member:last+1], headers[:last+1])
	}
	return choices
}

// deriveIn derives a place that is scoped by the given headers. Each header and the anchor may use at most limit lines.
func (f sourceFile) deriveIn(headers []int, at int, op Op, limit int) (Place, bool) {
	place := Place{Op: op}
	scope := f.whole()
	for _, header := range headers {
		lines := f.shortest(header, Before, scope, limit)
		if lines == nil {
			return Place{}, false
		}
		place.In = append(place.In, lines)
		scope = f.scopeOf(span{from: header, to: header + len(lines)}, scope)
	}

	place.Anchor = f.shortest(at, op, scope, limit)
	return place, place.Anchor != nil
}

// shortest returns the shortest anchor of at most limit lines that matches only the line with index at, or nil. For
// After, the anchor ends at that line. For the other operations, it begins there.
func (f sourceFile) shortest(at int, op Op, scope span, limit int) Lines {
	for count := 1; count <= limit; count++ {
		from := at
		if op == After {
			from = at - count + 1
		}
		if from < scope.from || from+count > scope.to {
			return nil
		}

		lines := f.trimmed[from : from+count]
		if slices.Contains(lines, "") {
			return nil
		}
		if !slices.ContainsFunc(lines, hasName) {
			continue
		}

		var previous Lines
		for words := 0; ; words++ {
			var candidate Lines
			for _, line := range lines {
				all := prefixes(line)
				candidate = append(candidate, all[min(words, len(all)-1)])
			}

			if slices.Equal(candidate, previous) {
				break
			}
			if len(f.matches(candidate, scope)) == 1 {
				return candidate
			}
			previous = candidate
		}
	}
	return nil
}

var (
	word = regexp.MustCompile(`\w+(\(| =)?`)
	// declaration matches a method's header up to its parameters.
	declaration = regexp.MustCompile(`^[\w\[\]<>,.? ]+ \w+\(`)
	keywords    = strings.Fields(`abstract case catch class def do else false final finally for if implicit lazy new null
		object override private protected public return static synchronized this throw trait true try val var void while`)
)

// hasName reports whether text has a word other than a keyword. A line such as "} else {" makes a poor anchor.
func hasName(text string) bool {
	return slices.ContainsFunc(word.FindAllString(text, -1), func(w string) bool {
		return !slices.Contains(keywords, strings.TrimRight(w, "( ="))
	})
}

// prefixes returns the prefixes of a trimmed line that are usable as anchors, shortest first. A prefix never ends in
// the middle of a word.
func prefixes(line string) []string {
	var all []string
	least := len(declaration.FindString(line))
	for _, at := range word.FindAllStringIndex(line, -1) {
		if end := at[1]; end >= least && end < len(line) && hasName(line[:end]) {
			all = append(all, line[:end])
		}
	}
	return append(all, line)
}

package proof

import (
	"regexp"
	"strings"

	"observer-patch/internal/patch"
)

// span is an inclusive range of 1-based lines.
type span struct {
	first int
	last  int
}

func (s span) has(line int) bool { return s.first <= line && line <= s.last }

// editScope describes the source lines whose bytecode an edit may change. It is used to attribute each changed method
// to the edit that caused the change.
type editScope struct {
	owner string
	// edit covers the edited lines.
	edit span
	// member covers the enclosing method, field or initializer, or equals edit if there is none.
	member span
	// method is false if the member is a field or initializer, whose code is compiled into <init> or <clinit>.
	method bool
	// replaces is set if the edit removes upstream lines.
	replaces bool
	// text holds the new lines, which are searched for the names of changed fields and methods.
	text string
}

// editScopes returns the scope of every edit, in the patched text if after is set and in the original otherwise.
func editScopes(f patch.File, after bool) []editScope {
	text := f.Before
	if after {
		text = f.After
	}

	lines := strings.Split(string(text), "\n")
	patched := strings.Split(string(f.After), "\n")
	var out []editScope
	for _, e := range f.Edits {
		at := e.OldLines
		if after {
			at = e.NewLines
		}

		scope := editScope{
			owner:    e.Owner,
			replaces: e.OldLines.Count > 0,
			edit:     span{first: at.First, last: at.First + at.Count - 1},
		}

		if f.Before == nil {
			scope.member = scope.edit
			scope.method = true
		} else {
			scope.member, scope.method = memberAt(lines, scope.edit)
		}

		for i := e.NewLines.First; i < e.NewLines.First+e.NewLines.Count && i <= len(patched); i++ {
			scope.text += patched[i-1] + "\n"
		}
		out = append(out, scope)
	}
	return out
}

var (
	typeHeader = regexp.MustCompile(
		`^(?:(?:public|private|protected|static|final|abstract|sealed|case|implicit|strictfp|non-sealed|` +
			`private\[\w+\]|protected\[\w+\]|@\w+(?:\([^)]*\))?)\s+)*` +
			`(?:package\s+object|class|object|trait|interface|@interface|enum|record)\b`)
	scalaMethod  = regexp.MustCompile(`\bdef\b`)
	javaMethod   = regexp.MustCompile(`^[^=]*\([^=]*$`)
	continuation = regexp.MustCompile(`^(?:[)\]}]|//|/?\*|\.|extends\b|with\b|throws\b|implements\b)`)
)

func indentOf(line string) int { return len(line) - len(strings.TrimLeft(line, " \t")) }

// memberAt uses indentation to find the method, field or initializer that encloses the lines at. The member starts at
// the outermost enclosing line that does not declare a type. An edit directly in a type's body counts as a member
// itself, together with any lines indented below it.
func memberAt(lines []string, at span) (member span, method bool) {
	first := at.first
	for first < at.last && (blank(lines, first) || strings.HasPrefix(strings.TrimSpace(line(lines, first)), "//")) {
		first++
	}

	// An insertion point or a blank line takes the indentation of the next non-blank line.
	for first <= len(lines) && blank(lines, first) {
		first++
	}

	indent := indentOf(line(lines, first))
	start := 0
	for i := min(at.first-1, len(lines)); i >= 1; i-- {
		text := strings.TrimSpace(line(lines, i))
		if text == "" || indentOf(line(lines, i)) >= indent || continuation.MatchString(text) {
			continue
		}
		indent = indentOf(line(lines, i))
		if !typeHeader.MatchString(text) {
			start = i
		}
	}

	if start == 0 {
		if at.last < at.first {
			return at, true
		}
		last := blockEnd(lines, at.last, indentOf(line(lines, first)))
		return span{first: at.first, last: max(at.last, last)}, isMethod(line(lines, first))
	}
	return span{first: start, last: blockEnd(lines, start, indentOf(line(lines, start)))}, isMethod(line(lines, start))
}

// Member returns the first and last line of the method, field or initializer that encloses line at, based on
// indentation. Lines are 1-based.
func Member(lines []string, at int) (first, last int) {
	m, _ := memberAt(lines, span{first: at, last: at})
	return m.first, m.last
}

func isMethod(text string) bool {
	return scalaMethod.MatchString(text) || javaMethod.MatchString(text)
}

// blockEnd returns the last line of the block that begins at start.
func blockEnd(lines []string, start, indent int) int {
	for i := start + 1; i <= len(lines); i++ {
		text := strings.TrimSpace(line(lines, i))
		if text == "" || indentOf(line(lines, i)) > indent {
			continue
		}
		closesBracket := strings.HasPrefix(text, ")") || strings.HasPrefix(text, "]")
		closesBlock := strings.HasPrefix(text, "}") && indentOf(line(lines, i)) == indent
		if closesBracket || closesBlock {
			continue
		}
		return i - 1
	}
	return len(lines)
}

func line(lines []string, n int) string {
	if n < 1 || n > len(lines) {
		return ""
	}
	return lines[n-1]
}

func blank(lines []string, n int) bool { return strings.TrimSpace(line(lines, n)) == "" }

package anchor

import (
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/samber/lo"
)

// Cause is the likely reason why an anchor, the pattern that locates a [Hook] in a Kafka source file, did not match.
type Cause string

const (
	// NoFile means that the source file does not exist.
	NoFile Cause = "no file"
	// Patched means that the file already contains applied hunks.
	Patched Cause = "already patched"
	// Present means that upstream has adopted the hunk's code.
	Present Cause = "already upstream"
	// Moved means that the anchor matches outside its scope, or that its lines are no longer consecutive.
	Moved Cause = "moved"
	// Renamed means that the scope contains a similar line, or that the anchor matches in a method with a different name.
	Renamed Cause = "renamed"
	// Duplicated means that the anchor matches more than once.
	Duplicated Cause = "duplicated"
	// Deleted means that the scope contains no similar line.
	Deleted Cause = "deleted"
	// NoBlock means that the anchor matches once, but the hunk would add a statement to a body without braces, in
	// the middle of an expression, or between an annotation and its declaration.
	NoBlock Cause = "not in a block"
)

// Mismatch describes an anchor that did not match exactly once.
type Mismatch struct {
	Hook  string `json:"hook"`
	Path  string `json:"path"`
	Cause Cause  `json:"cause"`
	// Wanted is the anchor or scope header that failed.
	Wanted string `json:"wanted,omitempty"`
	// Missing contains the lines of Wanted if they were not found in their scope. It is nil for any other problem, such
	// as several matches, or a match that lacks the text to replace.
	Missing Lines `json:"-"`
	// IsHeader reports whether Wanted is a scope header.
	IsHeader bool `json:"-"`
	// Count is the number of matches in the scope.
	Count int `json:"count"`
	// Lines are the 1-based line numbers of the matches, which for Moved may be outside the scope.
	Lines []int `json:"lines,omitempty"`
	// Candidates are the most similar lines, best first.
	Candidates []Candidate `json:"candidates,omitempty"`
	Pos        string      `json:"pos"`
}

// Candidate is a line that resembles an anchor.
type Candidate struct {
	Line int `json:"line"`
	// Similarity is 1 minus the Levenshtein distance divided by the anchor's length; it ranges from 0 to 1.
	Similarity float64 `json:"similarity"`
	// Excerpt is at most 60 characters of the line.
	Excerpt string `json:"excerpt"`
}

// excerptLength is the longest piece of upstream's text that a message shows.
const excerptLength = 60

// MissingFile returns a NoFile mismatch for each hook.
func MissingFile(path string, hooks []Hook) []Mismatch {
	var out []Mismatch
	for _, h := range hooks {
		out = append(out, Mismatch{Hook: h.ID, Path: path, Cause: NoFile, Pos: h.Pos})
	}
	return out
}

// String returns a summary line, followed by one line per candidate.
func (m Mismatch) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "hook %s: %s: %s", m.Hook, m.Path, m.Cause)
	if m.Wanted != "" {
		fmt.Fprintf(&b, ": expected once, found %d: %q", m.Count, m.Wanted)
	}
	if len(m.Lines) > 0 {
		fmt.Fprintf(&b, " at line %s", joinInts(m.Lines))
	}

	if m.Cause == Moved {
		b.WriteString(", outside its scope")
		if len(m.Lines) > 1 && strings.Contains(m.Wanted, lineBreak) {
			b.WriteString(" or no longer on consecutive lines")
		}
	}

	if m.Cause == NoBlock {
		b.WriteString(", but a statement cannot be added there; move the hunk or, if that line is a whole " +
			"body without braces, add 'braces: true' to its anchor")
	}

	fmt.Fprintf(&b, " (%s)", m.Pos)
	for _, c := range m.Candidates {
		fmt.Fprintf(&b, "\n  %3.0f%%  line %-5d %s", c.Similarity*100, c.Line, c.Excerpt)
	}
	return b.String()
}

// Excerpt truncates s to 60 runes of valid UTF-8, for messages.
func Excerpt(s string) string {
	s = strings.ToValidUTF8(s, "?")
	if utf8.RuneCountInString(s) <= excerptLength {
		return s
	}
	return string([]rune(s)[:excerptLength-1]) + "…"
}

func joinInts(numbers []int) string {
	return strings.Join(lo.Map(numbers, func(n, _ int) string { return strconv.Itoa(n) }), ", ")
}

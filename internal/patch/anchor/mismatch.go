package anchor

import (
	"fmt"
	"regexp"
	"slices"
	"sort"
	"strings"
	"unicode/utf8"

	"github.com/agnivade/levenshtein"
)

// Cause is the likely reason for a mismatch.
type Cause string

const (
	// NoFile means that the tree does not have the file.
	NoFile Cause = "no file"
	// Patched means that the file already contains applied hunks.
	Patched Cause = "already patched"
	// Present means that upstream has adopted the hunk's code.
	Present Cause = "already upstream"
	// Moved means that the anchor matches outside its scope, or that its lines are no longer consecutive.
	Moved Cause = "moved"
	// Renamed means that the scope has a similar line.
	Renamed Cause = "renamed"
	// Duplicated means that the anchor matches more than once.
	Duplicated Cause = "duplicated"
	// Deleted means that the scope has no similar line.
	Deleted Cause = "deleted"
)

// Mismatch describes an anchor that did not match exactly once.
type Mismatch struct {
	Hook  string `json:"hook"`
	Path  string `json:"path"`
	Cause Cause  `json:"cause"`
	// Wanted is the anchor or scope header that failed.
	Wanted string `json:"wanted,omitempty"`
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

// minSimilarity is the minimum similarity at which a line counts as the renamed anchor.
const minSimilarity = 0.6

// maxCandidates limits the similar lines in a mismatch.
const maxCandidates = 3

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
		switch {
		case m.Cause == Moved && len(m.Lines) > 1 && strings.Contains(m.Wanted, lineBreak):
			b.WriteString(", outside its scope or no longer one after the other")
		case m.Cause == Moved:
			b.WriteString(", outside its scope")
		}
	}
	fmt.Fprintf(&b, " (%s)", m.Pos)
	for _, c := range m.Candidates {
		fmt.Fprintf(&b, "\n  %3.0f%%  line %-5d %s", c.Similarity*100, c.Line, c.Excerpt)
	}
	return b.String()
}

func (x sourceFile) diagnose(h Hook, p Place, wanted Lines, at []int, lo, hi int, body string) *Mismatch {
	m := &Mismatch{Hook: h.ID, Path: x.path, Wanted: wanted.String(), Count: len(at), Pos: h.Pos}
	if len(at) > 1 {
		m.Cause = Duplicated
		m.Lines = lineNumbers(at)
		return m
	}
	if at := x.findBody(body); at >= 0 && p.Op != Replace {
		m.Cause = Present
		m.Lines = []int{at + 1}
		return m
	}
	if at := x.findReplaced(p, body, lo, hi); at >= 0 {
		m.Cause = Present
		m.Lines = []int{at + 1}
		return m
	}
	if at := x.findApart(wanted, lo, hi); at != nil {
		m.Cause = Moved
		m.Lines = lineNumbers(at)
		return m
	}
	if elsewhere := x.matches(wanted, 0, len(x.lines)); len(elsewhere) > 0 {
		m.Cause = Moved
		m.Lines = lineNumbers(elsewhere)
		return m
	}
	m.Candidates = x.nearest(wanted, lo, hi)
	m.Cause = Deleted
	if len(m.Candidates) > 0 && m.Candidates[0].Similarity >= minSimilarity {
		m.Cause = Renamed
		return m
	}
	// Nothing in the scope: perhaps it went elsewhere under another name.
	if wide := x.nearest(wanted, 0, len(x.lines)); len(wide) > 0 && wide[0].Similarity >= minSimilarity {
		m.Candidates = wide
	}
	return m
}

// findAdjacent returns the index at which the hunk's code already adjoins the anchor, or -1.
func (x sourceFile) findAdjacent(p Place, first, last int, body string) int {
	want := codeLines(strings.Split(body, "\n"))
	if len(want) == 0 {
		return -1
	}
	from := max(0, first-2*len(want)-2)
	to := first
	switch p.Op {
	case After:
		from = last + 1
		to = min(len(x.lines), last+2*len(want)+3)
	case Replace:
		return x.findReplaced(p, body, first, last+1)
	}
	have := x.indexes(from, to, isCode)
	if p.Op == Before { // right before the anchored lines
		have = have[max(0, len(have)-len(want)):]
	}
	if !x.hasPrefix(have, want) {
		return -1
	}
	return have[0]
}

// indexes returns the indexes in [from,to) of the lines that satisfy want.
func (x sourceFile) indexes(from, to int, want func(trimmed string) bool) []int {
	var at []int
	for i := from; i < to; i++ {
		if want(x.trimmed[i]) {
			at = append(at, i)
		}
	}
	return at
}

// hasPrefix reports whether want is a prefix of the lines at the given indexes.
func (x sourceFile) hasPrefix(at []int, want []string) bool {
	return len(at) >= len(want) && slices.EqualFunc(at[:len(want)], want, func(i int, w string) bool {
		return x.trimmed[i] == w
	})
}

// findReplaced returns the index in [lo,hi) of a line that already has the replacement, or -1. It ignores multiline
// hunks.
func (x sourceFile) findReplaced(p Place, body string, lo, hi int) int {
	if p.Op != Replace || body == "" || strings.Contains(body, "\n") {
		return -1
	}
	filled := Fill(body, p.Fragment)
	if strings.Contains(p.Fragment, filled) {
		return -1
	}
	for i := lo; i < hi; i++ {
		if strings.Contains(x.lines[i], filled) {
			return i
		}
	}
	return -1
}

// codeLines returns the trimmed lines that are neither blank nor comments.
func codeLines(lines []string) []string {
	var out []string
	for _, l := range lines {
		if s := strings.TrimSpace(l); isCode(s) {
			out = append(out, s)
		}
	}
	return out
}

func isCode(trimmed string) bool { return trimmed != "" && !isComment(trimmed) }

func isComment(trimmed string) bool {
	return strings.HasPrefix(trimmed, "//") || strings.HasPrefix(trimmed, "/*") || strings.HasPrefix(trimmed, "*")
}

// maxGap is the maximum number of lines that findApart allows between two lines of an anchor.
const maxGap = 5

// findApart returns the indexes of a unique match in [lo,hi) whose lines are in order but not consecutive, or nil.
func (x sourceFile) findApart(wanted Lines, lo, hi int) []int {
	if len(wanted) < 2 {
		return nil
	}
	var found []int
	for _, end := range x.matches(wanted[len(wanted)-1:], lo, hi) {
		at := make([]int, len(wanted))
		at[len(at)-1] = end
		ok := true
		for i := len(wanted) - 2; ok && i >= 0; i-- {
			before := x.matches(wanted[i:i+1], max(lo, at[i+1]-maxGap-1), at[i+1])
			if ok = len(before) > 0; ok {
				at[i] = before[len(before)-1]
			}
		}
		if ok && found != nil {
			return nil
		}
		if ok {
			found = at
		}
	}
	return found
}

func (x sourceFile) diagnoseFragment(h Hook, p Place, where []int, first int) *Mismatch {
	m := &Mismatch{Hook: h.ID, Path: x.path, Wanted: p.Fragment, Count: len(where), Cause: Renamed, Pos: h.Pos}
	if len(where) > 1 {
		m.Cause = Duplicated
		m.Lines = lineNumbers(where)
		return m
	}
	for i, a := range p.Anchor {
		m.Candidates = append(m.Candidates, Candidate{
			Line:       first + i + 1,
			Similarity: similarity(a, x.trimmed[first+i]),
			Excerpt:    Excerpt(x.trimmed[first+i]),
		})
	}
	return m
}

// findBody returns the index at which the body's lines begin, -1 when they are not there. Blank lines do not count.
func (x sourceFile) findBody(body string) int {
	var want []string
	for line := range strings.Lines(body) {
		if s := strings.TrimSpace(line); s != "" {
			want = append(want, s)
		}
	}
	if len(want) == 0 {
		return -1
	}
	for have := x.indexes(0, len(x.trimmed), func(s string) bool { return s != "" }); len(have) > 0; have = have[1:] {
		if x.hasPrefix(have, want) {
			return have[0]
		}
	}
	return -1
}

// Nearest returns up to three locations in trimmed[lo:hi] that are most similar to the anchor, best first. keep
// filters them by the 0-based index of their first line.
func (l Lines) Nearest(trimmed []string, lo, hi int, keep func(at int) bool) []Candidate {
	var all []Candidate
	for i := lo; i+len(l) <= hi && len(l) > 0; i++ {
		if !keep(i) {
			continue
		}
		sum := 0.0
		for j, w := range l {
			if isComment(trimmed[i+j]) && !isComment(w) {
				continue
			}
			sum += similarityOf(w, trimmed[i+j])
		}
		if s := sum / float64(len(l)); s >= 0.3 {
			all = append(all, Candidate{Line: i + 1, Similarity: s, Excerpt: Excerpt(trimmed[i])})
		}
	}
	sort.SliceStable(all, func(i, j int) bool { return all[i].Similarity > all[j].Similarity })
	return all[:min(len(all), maxCandidates)]
}

func (x sourceFile) nearest(wanted Lines, lo, hi int) []Candidate {
	return wanted.Nearest(x.trimmed, lo, hi, func(int) bool { return true })
}

var modifiers = regexp.MustCompile(
	`^(?:(?:public|private|protected|static|final|abstract|override|implicit|lazy|sealed|synchronized)(?:\[\w+\])? )+`)

// withoutModifiers strips the modifiers of a declaration, which upstream changes often.
func withoutModifiers(line string) string { return modifiers.ReplaceAllString(line, "") }

// similarityOf returns the higher of the similarities with and without modifiers.
func similarityOf(anchor, line string) float64 {
	plain := similarity(anchor, line)
	a := withoutModifiers(anchor)
	l := withoutModifiers(line)
	if len(a) < len(anchor) || len(l) < len(line) {
		return max(plain, similarity(a, l))
	}
	return plain
}

// similarity compares an anchor with the beginning of a line.
func similarity(anchor, line string) float64 {
	a := []rune(anchor)
	b := []rune(line)
	a = a[:min(len(a), 200)]
	b = b[:min(len(b), len(a))]
	if len(a) == 0 || len(b)*3 < len(a) {
		return 0
	}
	if slices.Equal(a, b) {
		return 1
	}
	return 1 - float64(levenshtein.ComputeDistance(string(a), string(b)))/float64(max(len(a), len(b)))
}

// Excerpt truncates s to 60 runes of valid UTF-8, for messages.
func Excerpt(s string) string {
	s = strings.ToValidUTF8(s, "?")
	if utf8.RuneCountInString(s) <= excerptLength {
		return s
	}
	return string([]rune(s)[:excerptLength-1]) + "…"
}

// lineNumbers converts 0-based indexes to 1-based line numbers.
func lineNumbers(at []int) []int {
	out := make([]int, len(at))
	for i, n := range at {
		out[i] = n + 1
	}
	return out
}

func joinInts(ns []int) string {
	s := make([]string, len(ns))
	for i, n := range ns {
		s[i] = fmt.Sprint(n)
	}
	return strings.Join(s, ", ")
}

package anchor

import (
	"fmt"
	"regexp"
	"slices"
	"sort"
	"strings"
	"unicode/utf8"

	"observer-patch/internal/textutil"
)

// Cause describes what happened to a place.
type Cause string

const (
	// NoFile: upstream's file is not in the tree.
	NoFile Cause = "no file"
	// Patched: the file has changes of ours already.
	Patched Cause = "already patched"
	// Present: the file has the hook's own lines, without our comment.
	Present Cause = "already upstream"
	// Moved: the lines are in the file, but not in the scope.
	Moved Cause = "moved"
	// Renamed: a similar line is in the scope.
	Renamed Cause = "renamed"
	// Duplicated: more than one place matches.
	Duplicated Cause = "duplicated"
	// Deleted: nothing like it is left.
	Deleted Cause = "deleted"
)

// Mismatch is a place that was not found exactly once.
type Mismatch struct {
	Hook  string `json:"hook"`
	Path  string `json:"path"`
	Cause Cause  `json:"cause"`
	// Wanted is the anchor or header that was not found once.
	Wanted string `json:"wanted,omitempty"`
	// Count is how often it was found in its scope.
	Count int `json:"count"`
	// Lines are where it was found, in the scope or (moved) outside, from 1.
	Lines []int `json:"lines,omitempty"`
	// Candidates are the lines most like it, best first.
	Candidates []Candidate `json:"candidates,omitempty"`
	Pos        string      `json:"pos"`
}

// Candidate is a line that resembles an anchor.
type Candidate struct {
	Line int `json:"line"`
	// Similarity is 1 less the edit distance over the anchor's length, 0 to 1.
	Similarity float64 `json:"similarity"`
	// Excerpt is at most 60 characters of the line.
	Excerpt string `json:"excerpt"`
}

// similar is the similarity from which a line is taken for the renamed anchor.
const similar = 0.6

// candidates is how many are shown.
const candidates = 3

// excerptLength is the longest piece of upstream's text that a message shows.
const excerptLength = 60

// MissingFile returns a miss for each hook of a file that the tree does not have.
func MissingFile(path string, hooks []Hook) []Mismatch {
	var out []Mismatch
	for _, h := range hooks {
		out = append(out, Mismatch{Hook: h.ID, Path: path, Cause: NoFile, Pos: h.Pos})
	}
	return out
}

// Error returns the miss on one line, then one line for each candidate.
func (m Mismatch) Error() string {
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

func (x text) miss(h Hook, p Place, wanted Lines, at []int, lo, hi int, body string) *Mismatch {
	m := &Mismatch{Hook: h.ID, Path: x.path, Wanted: wanted.String(), Count: len(at), Pos: h.Pos}
	if len(at) > 1 {
		m.Cause, m.Lines = Duplicated, lineNumbers(at)
		return m
	}
	if at := x.findBody(body); at >= 0 && p.Op != Replace {
		m.Cause, m.Lines = Present, []int{at + 1}
		return m
	}
	if at := x.findReplaced(p, body, lo, hi); at >= 0 {
		m.Cause, m.Lines = Present, []int{at + 1}
		return m
	}
	if at := x.findApart(wanted, lo, hi); at != nil {
		m.Cause, m.Lines = Moved, lineNumbers(at)
		return m
	}
	if elsewhere := x.matches(wanted, 0, len(x.lines)); len(elsewhere) > 0 {
		m.Cause, m.Lines = Moved, lineNumbers(elsewhere)
		return m
	}
	m.Candidates = x.nearest(wanted, lo, hi)
	m.Cause = Deleted
	if len(m.Candidates) > 0 && m.Candidates[0].Similarity >= similar {
		m.Cause = Renamed
		return m
	}
	// Nothing in the scope: perhaps it went elsewhere under another name.
	if wide := x.nearest(wanted, 0, len(x.lines)); len(wide) > 0 && wide[0].Similarity >= similar {
		m.Candidates = wide
	}
	return m
}

// besidePlace returns the index at which the hook's own lines are next to the anchored ones, or in
// them, without our comment; -1 when they are not.
func (x text) besidePlace(p Place, first, last int, body string) int {
	want := codeLines(strings.Split(body, "\n"))
	if len(want) == 0 {
		return -1
	}
	from, to := max(0, first-2*len(want)-2), first
	switch p.Op {
	case After:
		from, to = last+1, min(len(x.lines), last+2*len(want)+3)
	case Replace:
		return x.findReplaced(p, body, first, last+1)
	}
	have := x.indexes(from, to, isCode)
	if p.Op == Before { // right before the anchored lines
		have = have[max(0, len(have)-len(want)):]
	}
	if !x.begins(have, want) {
		return -1
	}
	return have[0]
}

// indexes returns those of the lines in [from,to) that are wanted.
func (x text) indexes(from, to int, want func(trimmed string) bool) []int {
	var at []int
	for i := from; i < to; i++ {
		if want(x.trimmed[i]) {
			at = append(at, i)
		}
	}
	return at
}

// begins reports whether the first lines at the indexes are the wanted ones.
func (x text) begins(at []int, want []string) bool {
	return len(at) >= len(want) && slices.EqualFunc(at[:len(want)], want, func(i int, w string) bool { return x.trimmed[i] == w })
}

// findReplaced returns the index of the line in [lo,hi) that reads as a replacement would make it, -1
// when none does. Bodies of several lines are not looked for.
func (x text) findReplaced(p Place, body string, lo, hi int) int {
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

// gap is how many lines may have come between two anchored ones for them to count as the same.
const gap = 5

// findApart returns the indexes at which the lines of an anchor are in their order within [lo,hi),
// no longer one after the other but near; nil when they do not, or do so at several places.
func (x text) findApart(wanted Lines, lo, hi int) []int {
	if len(wanted) < 2 {
		return nil
	}
	var found []int
	for _, end := range x.matches(wanted[len(wanted)-1:], lo, hi) {
		at := make([]int, len(wanted))
		at[len(at)-1] = end
		ok := true
		for i := len(wanted) - 2; ok && i >= 0; i-- {
			before := x.matches(wanted[i:i+1], max(lo, at[i+1]-gap-1), at[i+1])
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

func (x text) fragmentMiss(h Hook, p Place, where []int, first int) *Mismatch {
	m := &Mismatch{Hook: h.ID, Path: x.path, Wanted: p.Fragment, Count: len(where), Cause: Renamed, Pos: h.Pos}
	if len(where) > 1 {
		m.Cause, m.Lines = Duplicated, lineNumbers(where)
		return m
	}
	for i, a := range p.Anchor {
		m.Candidates = append(m.Candidates, Candidate{Line: first + i + 1, Similarity: similarity(a, x.trimmed[first+i]), Excerpt: Excerpt(x.trimmed[first+i])})
	}
	return m
}

// findBody returns the index at which the body's lines begin, -1 when they are not there. Blank lines do not count.
func (x text) findBody(body string) int {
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
		if x.begins(have, want) {
			return have[0]
		}
	}
	return -1
}

// Nearest returns the places among the trimmed lines [lo,hi) that are most like an anchor, the best first. keep selects places
// by the index of their first line.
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
	return all[:min(len(all), candidates)]
}

func (x text) nearest(wanted Lines, lo, hi int) []Candidate {
	return wanted.Nearest(x.trimmed, lo, hi, func(int) bool { return true })
}

var modifiers = regexp.MustCompile(`^(?:(?:public|private|protected|static|final|abstract|override|implicit|lazy|sealed|synchronized)(?:\[\w+\])? )+`)

// withoutModifiers returns a declaration without its modifiers: those come and go.
func withoutModifiers(line string) string { return modifiers.ReplaceAllString(line, "") }

// similarityOf returns how much the beginning of a trimmed line is like an anchor, 0 to 1: 1 less the
// edit distance over the anchor's length, with or without modifiers, whichever is more.
func similarityOf(anchor, line string) float64 {
	plain := similarity(anchor, line)
	if a, l := withoutModifiers(anchor), withoutModifiers(line); len(a) < len(anchor) || len(l) < len(line) {
		return max(plain, similarity(a, l))
	}
	return plain
}

// similarity compares an anchor with the beginning of a line.
func similarity(anchor, line string) float64 {
	a, b := []rune(anchor), []rune(line)
	a = a[:min(len(a), 200)]
	b = b[:min(len(b), len(a))]
	if len(a) == 0 || len(b)*3 < len(a) {
		return 0
	}
	if slices.Equal(a, b) {
		return 1
	}
	return 1 - float64(textutil.Distance(a, b))/float64(max(len(a), len(b)))
}

// Excerpt returns at most 60 characters of a text of upstream, for messages.
func Excerpt(s string) string {
	s = strings.ToValidUTF8(s, "?")
	if utf8.RuneCountInString(s) <= excerptLength {
		return s
	}
	return string([]rune(s)[:excerptLength-1]) + "…"
}

// lineNumbers returns the numbers of lines, from 1, for indexes.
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

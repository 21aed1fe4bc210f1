package patch

import (
	"fmt"
	"slices"
	"sort"
	"strings"

	"github.com/sourcegraph/go-diff/diff"

	"observer-patch/internal/patch/anchor"
)

// line is one line of a hunk: its sign and its text with the line end.
type line struct {
	sign byte
	text string
}

// linesOf returns the lines of a hunk.
func linesOf(h *diff.Hunk) []line {
	var out []line
	at := 0
	for _, l := range strings.SplitAfter(string(h.Body), "\n") {
		if l == "" {
			continue
		}
		at += len(l)
		p := line{sign: l[0], text: l[1:]}
		switch {
		case l == "\n" || l == "\r\n": // some mailers drop the blank of an empty context line
			p = line{sign: ' ', text: l}
		case p.sign == '-' && at == int(h.OrigNoNewlineAt):
			p.text = strings.TrimSuffix(p.text, "\n")
		}
		out = append(out, p)
	}
	return out
}

// sides returns the preimage and postimage of a hunk.
func sides(h *diff.Hunk) (before, after []string) {
	for _, p := range linesOf(h) {
		if p.sign != '+' {
			before = append(before, p.text)
		}
		if p.sign != '-' {
			after = append(after, p.text)
		}
	}
	return before, after
}

// applyHunks applies the hunks of one file, and returns an error for each that does not apply.
func applyHunks(name, owner string, src []byte, hs []*diff.Hunk) (File, []error) {
	f := File{Path: name, Before: src}
	lines := anchor.SplitLines(src)
	var out []string
	var errs []error
	next := 0
	for i, h := range hs {
		before, after := sides(h)
		at := locateHunk(lines, before, h)
		if at < next || !matchAt(lines, before, at) || !newlinesValid(lines, h, at) {
			errs = append(errs, diagnoseHunk(name, i+1, h, lines, before, after))
			continue
		}
		out = append(out, lines[next:at]...)
		next = at
		owner := fmt.Sprintf("%s#%d", owner, i+1)
		for _, p := range linesOf(h) {
			switch p.sign {
			case ' ':
				out = append(out, p.text)
				next++
				continue
			case '-':
				f.editAt(owner, next, len(out), p.sign).OldLines.Count++
				next++
			case '+':
				f.editAt(owner, next, len(out), p.sign).NewLines.Count++
				out = append(out, p.text)
			}
		}
	}
	out = append(out, lines[next:]...)
	f.After = []byte(strings.Join(out, ""))
	return f, errs
}

// locateHunk returns the index of the stated line, unless the preimage matches only at one other. As in git apply, a
// hunk for the start or the end of a file must match there.
func locateHunk(lines, before []string, h *diff.Hunk) int {
	stated := int(h.OrigStartLine) - 1
	if len(before) == 0 {
		return stated + 1
	}
	if stated <= 0 || matchAt(lines, before, stated) {
		return stated
	}
	if body := linesOf(h); body[len(body)-1].sign != ' ' {
		return len(lines) - len(before)
	}
	var matches []int
	for at := range lines {
		if matchAt(lines, before, at) {
			matches = append(matches, at)
		}
	}
	if len(matches) == 1 {
		return matches[0]
	}
	return stated
}

// editAt returns the edit that ends at these lines, or a new one. A line that is removed after others were added begins
// another edit: Diff writes the removed lines of an edit first, and has to give the same text again.
func (f *File) editAt(owner string, old, updated int, sign byte) *Edit {
	if n := len(f.Edits); n > 0 {
		if e := &f.Edits[n-1]; e.Owner == owner && e.OldLines.end() == old && e.NewLines.end() == updated &&
			(sign == '+' || e.NewLines.Count == 0) {
			return e
		}
	}
	f.Edits = append(f.Edits, Edit{Owner: owner, OldLines: Lines{First: old + 1}, NewLines: Lines{First: updated + 1}})
	return &f.Edits[len(f.Edits)-1]
}

// matchAt reports whether the lines are in a text at an index.
func matchAt(text, lines []string, at int) bool {
	return at >= 0 && at+len(lines) <= len(text) && slices.Equal(text[at:at+len(lines)], lines)
}

// newlinesValid reports whether only the last line of the result can lack a newline.
func newlinesValid(lines []string, h *diff.Hunk, at int) bool {
	_, after := sides(h)
	for i, l := range after {
		if !strings.HasSuffix(l, "\n") && (i < len(after)-1 || at+int(h.OrigLines) < len(lines)) {
			return false
		}
	}
	return true
}

// diagnoseHunk describes where else a hunk would match, or how much of it does.
func diagnoseHunk(name string, n int, h *diff.Hunk, lines, before, after []string) error {
	errorf := func(format string, args ...any) error {
		return fmt.Errorf("  %s: hunk %d %s: %s", name, n, hunkHeader(h), fmt.Sprintf(format, args...))
	}
	if len(before) == 0 {
		return errorf("expected a gap at line %d, the file has %d lines", h.OrigStartLine, len(lines))
	}
	if strings.HasSuffix(before[0], "\r\n") && len(lines) > 0 && !strings.HasSuffix(lines[0], "\r\n") {
		return errorf("its lines end with CRLF, those of the file with LF; convert the patch with dos2unix")
	}
	var offsets, applied []string
	best := 0
	score := 0
	for at := 0; at < len(lines); at++ {
		if matchAt(lines, before, at) {
			offsets = append(offsets, fmt.Sprint(at+1))
		}
		if len(after) > 0 && matchAt(lines, after, at) {
			applied = append(applied, fmt.Sprint(at+1))
		}
		s := 0
		for i, w := range before {
			if at+i < len(lines) && lines[at+i] == w && strings.TrimSpace(w) != "" {
				s++
			}
		}
		if s > score {
			best = at
			score = s
		}
	}
	switch {
	case len(applied) > 0:
		return errorf("is already applied at line %s", strings.Join(applied, ", "))
	case len(offsets) > 1:
		return errorf("is ambiguous: it matches at lines %s; add context with git diff -U10", strings.Join(offsets, ", "))
	case len(offsets) == 1:
		return errorf("would apply at line %s, but lacks context or is out of order", offsets[0])
	case score == 0:
		return errorf("does not apply; none of its %d lines is in the file", len(before))
	}
	for i, w := range before {
		if best+i >= len(lines) || lines[best+i] != w {
			return errorf(
				"does not apply; %d of its %d lines match from line %d on, the first that differs is line %d: expected %q",
				score, len(before), best+1, best+i+1, anchor.Excerpt(strings.TrimSpace(w)))
		}
	}
	return errorf("overlaps the hunk before it")
}

func sortFiles(files []File) {
	sort.Slice(files, func(i, j int) bool { return files[i].Path < files[j].Path })
}

package patch

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/sourcegraph/go-diff/diff"

	"observer-patch/internal/patch/anchor"
)

// line is one line of a hunk in a unified diff. sign is '+', '-' or ' ', and text includes the line ending.
type line struct {
	sign byte
	text string
}

// linesOf returns the lines of a hunk.
func linesOf(h *diff.Hunk) []line {
	var out []line
	at := 0
	for _, raw := range strings.SplitAfter(string(h.Body), "\n") {
		if raw == "" {
			continue
		}

		at += len(raw)
		l := line{sign: raw[0], text: raw[1:]}
		switch {
		case raw == "\n" || raw == "\r\n": // some mailers strip the leading space of an empty context line
			l = line{sign: ' ', text: raw}
		case l.sign == '-' && at == int(h.OrigNoNewlineAt):
			l.text = strings.TrimSuffix(l.text, "\n")
		}
		if l.text != "" { // no file has an empty line without a newline, so the hunk's counts will not match
			out = append(out, l)
		}
	}
	return out
}

// sides returns the preimage and postimage of a hunk.
func sides(h *diff.Hunk) (before, after []string) {
	for _, l := range linesOf(h) {
		if l.sign != '+' {
			before = append(before, l.text)
		}
		if l.sign != '-' {
			after = append(after, l.text)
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
		for _, l := range linesOf(h) {
			switch l.sign {
			case ' ':
				out = append(out, l.text)
				next++
			case '-':
				f.editAt(owner, next, len(out), l.sign).OldLines.Count++
				next++
			case '+':
				f.editAt(owner, next, len(out), l.sign).NewLines.Count++
				out = append(out, l.text)
			}
		}
	}

	out = append(out, lines[next:]...)
	f.After = []byte(strings.Join(out, ""))
	return f, errs
}

// locateHunk returns the line index at which to apply a hunk. It prefers the line in the hunk's header. If the preimage
// does not match there but at exactly one other line, it returns that line. As in git apply, a hunk for the start or
// the end of a file cannot move away from there.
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

// editAt returns the edit that ends at the given old and new line indexes, or starts a new edit. A removal that follows
// an addition always starts a new edit: [Tree.Diff] writes an edit's removed lines first, and must reproduce the order
// of the original diff.
func (f *File) editAt(owner string, old, updated int, sign byte) *Edit {
	if n := len(f.Edits); n > 0 {
		last := &f.Edits[n-1]
		adjoins := last.Owner == owner && last.OldLines.end() == old && last.NewLines.end() == updated
		keepsOrder := sign == '+' || last.NewLines.Count == 0
		if adjoins && keepsOrder {
			return last
		}
	}
	f.Edits = append(f.Edits, Edit{Owner: owner, OldLines: Lines{First: old + 1}, NewLines: Lines{First: updated + 1}})
	return &f.Edits[len(f.Edits)-1]
}

// matchAt reports whether text[at:] starts with lines.
func matchAt(text, lines []string, at int) bool {
	return at >= 0 && at+len(lines) <= len(text) && slices.Equal(text[at:at+len(lines)], lines)
}

// newlinesValid reports whether only the last line of the result can lack a newline.
func newlinesValid(lines []string, h *diff.Hunk, at int) bool {
	_, after := sides(h)
	for i, l := range after {
		hasSuccessor := i < len(after)-1 || at+int(h.OrigLines) < len(lines)
		if !strings.HasSuffix(l, "\n") && hasSuccessor {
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
		return errorf("cannot be inserted after line %d; the file has %d lines", h.OrigStartLine, len(lines))
	}
	if strings.HasSuffix(before[0], "\r\n") && len(lines) > 0 && !strings.HasSuffix(lines[0], "\r\n") {
		return errorf("its lines end with CRLF, but the file uses LF; convert the patch with dos2unix")
	}

	offsets := matchingLines(lines, before)
	applied := matchingLines(lines, after)
	best, score := closestMatch(lines, before)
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

// matchingLines returns the 1-based line number of each occurrence of lines in text.
func matchingLines(text, lines []string) []string {
	var numbers []string
	for at := range text {
		if len(lines) > 0 && matchAt(text, lines, at) {
			numbers = append(numbers, strconv.Itoa(at+1))
		}
	}
	return numbers
}

// closestMatch returns the first index in text at which the most non-blank lines match, and the number of matching
// lines.
func closestMatch(text, lines []string) (best, score int) {
	for at := range text {
		agreeing := 0
		for i, line := range lines {
			if at+i < len(text) && text[at+i] == line && strings.TrimSpace(line) != "" {
				agreeing++
			}
		}
		if agreeing > score {
			best = at
			score = agreeing
		}
	}
	return best, score
}

func sortFiles(files []File) {
	slices.SortFunc(files, func(a, b File) int { return strings.Compare(a.Path, b.Path) })
}

package anchor

import (
	"slices"
	"strings"
)

// sourceFile is a source file split into lines. Its methods use 0-based line indexes.
type sourceFile struct {
	path    string
	lines   []string
	trimmed []string
}

// span is the range of line indexes [from,to).
type span struct {
	from int
	to   int
}

func newSourceFile(path string, src []byte) sourceFile {
	file := sourceFile{path: path, lines: SplitLines(src)}
	for _, line := range file.lines {
		file.trimmed = append(file.trimmed, strings.TrimSpace(line))
	}
	return file
}

func (f sourceFile) whole() span { return span{to: len(f.lines)} }

func (f sourceFile) matches(anchor Lines, in span) []int { return anchor.In(f.trimmed, in.from, in.to) }

// occurrences returns one line index for each occurrence of text, so a line that has the text twice is listed twice.
func (f sourceFile) occurrences(text string, in span) []int {
	var at []int
	for i := in.from; i < in.to; i++ {
		for range strings.Count(f.lines[i], text) {
			at = append(at, i)
		}
	}
	return at
}

// indexes returns the indexes of the lines that satisfy keep.
func (f sourceFile) indexes(in span, keep func(trimmed string) bool) []int {
	var at []int
	for i := in.from; i < in.to; i++ {
		if keep(f.trimmed[i]) {
			at = append(at, i)
		}
	}
	return at
}

// startsWith reports whether the lines at the given indexes begin with the trimmed lines in want.
func (f sourceFile) startsWith(at []int, want []string) bool {
	if len(at) < len(want) {
		return false
	}
	return slices.EqualFunc(at[:len(want)], want, func(i int, line string) bool { return f.trimmed[i] == line })
}

// scopeOf returns the lines after a header, up to the first that is indented no deeper than the header.
func (f sourceFile) scopeOf(header, enclosing span) span {
	depth := len(f.indent(header.from))
	for i := header.to; i < enclosing.to; i++ {
		line := f.trimmed[i]
		if line == "" || continuesHeader(line) {
			continue
		}
		if len(f.indent(i)) <= depth {
			return span{from: header.to, to: i}
		}
	}
	return span{from: header.to, to: enclosing.to}
}

func (f sourceFile) indent(i int) string {
	line := f.lines[i]
	return strings.TrimSuffix(line, strings.TrimLeft(line, " \t"))
}

// indentAfter returns the indentation for code that is inserted after line i. If that line opens a block, it returns
// the indentation inside the block.
func (f sourceFile) indentAfter(i int) string {
	following := f.indexes(span{from: i + 1, to: len(f.lines)}, isNotBlank)
	if len(following) > 0 && len(f.indent(following[0])) > len(f.indent(i)) {
		return f.indent(following[0])
	}
	return f.indent(i)
}

// SplitLines returns the lines of a text, each with its own terminator; the last may have none.
func SplitLines(src []byte) []string { return slices.Collect(strings.Lines(string(src))) }

// trimmedLines returns those trimmed lines of a text that satisfy keep.
func trimmedLines(text string, keep func(trimmed string) bool) []string {
	var kept []string
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if keep(line) {
			kept = append(kept, line)
		}
	}
	return kept
}

// continuesHeader reports whether a non-blank line starts with ")", "]" or "{", and so continues a multi-line header.
func continuesHeader(trimmed string) bool { return strings.ContainsAny(trimmed[:1], ")]{") }

func isNotBlank(trimmed string) bool { return trimmed != "" }

func isCode(trimmed string) bool { return isNotBlank(trimmed) && !isComment(trimmed) }

func isComment(trimmed string) bool {
	return strings.HasPrefix(trimmed, "//") || strings.HasPrefix(trimmed, "/*") || strings.HasPrefix(trimmed, "*")
}

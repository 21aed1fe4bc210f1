package patch

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"observer-patch/internal/patch/anchor"
)

// editedFile is a patched Kafka source file that a maintainer has edited. To import the edits back into patches/, the
// file is split into upstream's original lines and the blocks that the patch added.
type editedFile struct {
	path     string
	src      []byte
	upstream []string
	// lines is the edited text without the added import statements, which are stored in imports.
	lines   []string
	imports []string
	// numbers[i] is the 1-based line number of lines[i] in the edited file.
	numbers []int
	blocks  []*block
	// braced lists the ranges of lines around which braces were removed; see [editedFile.removeBraces].
	braced []Lines
}

// block is one hunk in an edited file: a marker comment that begins with [anchor.Mark], and the code below it.
type block struct {
	file *editedFile
	// index is the position of the marker comment in file.lines. label is the comment's text after [anchor.Mark].
	index  int
	indent string
	label  string
	code   []string
	// at is an index into file.upstream: the line that the block replaces or, for an insertion, the line that follows
	// it.
	at       int
	replaces bool
	// guessed is set if the block directly follows another block, so that no upstream line confirms its position. A short
	// match after such a block may be accidental, and is not used as the position of an error.
	guessed bool
	// hook is the existing hook that the block belongs to, or nil if the block is new.
	hook *knownHook
}

func (b *block) errorf(format string, args ...any) error {
	return fmt.Errorf("%s:%d: %w", b.file.path, b.file.numbers[b.index], fmt.Errorf(format, args...))
}

var namedReason = regexp.MustCompile(`^(` + anchor.HunkName + `): (\S.*)$`)

// named splits a label of the form "HOOK[/PART]: REASON". For any other label, name is empty.
func (b *block) named() (name, why string) {
	isNewLabel := b.hook == nil || b.hook.Why != b.label
	if m := namedReason.FindStringSubmatch(b.label); m != nil && isNewLabel {
		return m[1], m[2]
	}
	return "", b.label
}

// isAt reports whether m refers to the same position as the block.
func (b *block) isAt(m *anchor.Match) bool {
	if m == nil || m.Path != b.file.path || b.replaces != (m.Op == anchor.Replace) {
		return false
	}
	if !b.replaces && m.Braces != nil && !b.file.isBraced(b.index) {
		return false
	}
	if m.Op == anchor.After {
		return b.at == m.End
	}
	return b.at == m.Start-1
}

// splitImports returns an editedFile in which the added imports are separated from the other lines. It does not set
// blocks.
func splitImports(path string, src, text []byte) *editedFile {
	f := &editedFile{path: path, src: src, upstream: anchor.SplitLines(src)}
	inHeader := true
	for i, line := range anchor.SplitLines(text) {
		inHeader = inHeader && !isMark(line)
		if inHeader && strings.HasPrefix(line, "import ") && !slices.Contains(f.upstream, line) {
			f.imports = append(f.imports, strings.TrimSpace(line))
			continue
		}
		f.lines = append(f.lines, line)
		f.numbers = append(f.numbers, i+1)
	}

	last := 0
	if len(f.numbers) > 0 {
		last = f.numbers[len(f.numbers)-1]
	}
	f.numbers = append(f.numbers, last+1) // for a line that is missing at the end
	f.removeBraces()
	return f
}

// lineAt returns lines[index], or "" if index is beyond the end.
func lineAt(lines []string, index int) string {
	if index >= len(lines) {
		return ""
	}
	return lines[index]
}

func isMark(line string) bool { return strings.HasPrefix(strings.TrimSpace(line), anchor.Mark) }

// findBlocks sets f.blocks. It fails if any text outside the blocks differs from upstream's. matches says where the
// current catalog puts its hunks.
func (f *editedFile) findBlocks(matches []anchor.Match) error {
	for i, line := range f.lines {
		if isMark(line) {
			indent, label, _ := strings.Cut(line, anchor.Mark)
			f.blocks = append(f.blocks, &block{file: f, index: i, indent: indent, label: strings.TrimSpace(label)})
		}
	}

	a := aligner{editedFile: f, matches: matches, failed: map[[2]int]bool{}, furthest: -1}
	if a.upstreamFrom(0, 0, 0) {
		return nil
	}

	expected := lineAt(f.upstream, a.furthest)
	if lineAt(f.lines, a.stuck) == strings.TrimSuffix(expected, "\n")+" {\n" {
		return fmt.Errorf("%s:%d: expected %q; put the braces on lines of their own, below the comment of the first "+
			"hunk, as 'apply --partial' does", f.path, f.numbers[a.stuck], anchor.Excerpt(expected))
	}
	return fmt.Errorf("%s:%d: expected %q; a change to upstream's code needs a line '%sHOOK: REASON' directly above it, "+
		"and replaces at most one line", f.path, f.numbers[a.stuck], anchor.Excerpt(expected), anchor.Mark)
}

// aligner finds the end of each block by backtracking. A block has no end marker, and its last line, such as "}", may
// equal upstream's next line. An end is correct only if the rest of the file then lines up with upstream's text.
type aligner struct {
	*editedFile
	matches []anchor.Match
	// failed memoizes the pairs of block index and upstream line index for which alignment has failed.
	failed map[[2]int]bool
	// furthest is the index of the first upstream line that no attempt could match, and stuck is the index of the
	// edited line that was found instead. Both serve the error message.
	furthest int
	stuck    int
}

// startOf returns the index of the comment of block n, or the end of the file.
func (a *aligner) startOf(n int) int {
	if n == len(a.blocks) {
		return len(a.lines)
	}
	return a.blocks[n].index
}

// upstreamFrom reports whether the rest of the file aligns, assuming that a.lines[line:] matches a.upstream[at:] up to
// the start of block n.
func (a *aligner) upstreamFrom(line, at, n int) bool {
	const minReliableMatch = 3
	first := line
	end := a.startOf(n)
	for line < end && at < len(a.upstream) && a.lines[line] == a.upstream[at] {
		line++
		at++
	}

	isCertain := n == 0 || !a.blocks[n-1].guessed || line-first >= minReliableMatch
	if at > a.furthest && isCertain {
		a.furthest = at
		a.stuck = line
	}

	switch {
	case line < end:
		return false
	case n == len(a.blocks):
		return at == len(a.upstream)
	}

	a.blocks[n].guessed = n > 0 && line == first
	return a.blockAt(n, at)
}

// blockAt reports whether the rest of the file aligns, assuming that block n is at the upstream line with index at. On
// success, it has recorded the block's position and code.
func (a *aligner) blockAt(n, at int) bool {
	if a.failed[[2]int{n, at}] {
		return false
	}

	b := a.blocks[n]
	b.at = at
	b.replaces = true

	// A replacement that ends with upstream's whole line looks like an insertion, but should keep its anchor.
	wasReplacement := slices.ContainsFunc(a.matches, func(m anchor.Match) bool { return m.Why == b.label && b.isAt(&m) })
	for _, replaces := range []bool{wasReplacement, !wasReplacement} {
		next := at
		if replaces {
			next++
		}

		for _, end := range a.possibleEnds(n, next) {
			if next <= len(a.upstream) && a.upstreamFrom(end, next, n+1) {
				b.replaces = replaces
				b.code = a.lines[b.index+1 : end]
				return true
			}
		}
	}

	a.failed[[2]int{n, at}] = true
	return false
}

// possibleEnds returns the indexes at which block n may end, most likely first. next is the index of the upstream line
// that follows the block.
//
// The shortest block is normally the most likely. If the next block is anchored at the same place, no upstream line
// lies between the two blocks, so the longest is tried first. This matters when block n ends with a blank line and
// upstream's next line is blank too.
func (a *aligner) possibleEnds(n, next int) []int {
	var ends []int
	for end := a.blocks[n].index + 2; end <= a.startOf(n+1); end++ {
		if a.mayEndAt(n, end) {
			ends = append(ends, end)
		}
	}

	samePlace := block{file: a.editedFile, at: next}
	isNextBlock := func(m anchor.Match) bool { return m.Why == a.blocks[n+1].label && samePlace.isAt(&m) }
	if n+1 < len(a.blocks) && slices.ContainsFunc(a.matches, isNextBlock) {
		slices.Reverse(ends)
	}
	return ends
}

// text returns the code of the block without its indentation and its last line end.
func (b *block) text() string {
	code := strings.TrimSuffix(strings.Join(b.code, ""), "\n")
	return strings.ReplaceAll(strings.TrimPrefix(code, b.indent), "\n"+b.indent, "\n")
}

// replacementOf returns the text with which the block replaces fragment. ok is false unless upstream's line contains
// the fragment exactly once, and the block leaves the rest of that line unchanged.
func (b *block) replacementOf(fragment string) (replacement string, ok bool) {
	line := strings.TrimPrefix(strings.TrimSuffix(b.file.upstream[b.at], "\n"), b.indent)
	if strings.TrimSpace(fragment) == "" || strings.Count(line, fragment) != 1 {
		return "", false
	}
	before, after, _ := strings.Cut(line, fragment)
	replacement, hasBefore := strings.CutPrefix(b.text(), before)
	replacement, hasAfter := strings.CutSuffix(replacement, after)
	return replacement, hasBefore && hasAfter && strings.TrimSpace(replacement) != ""
}

// fragments returns the candidates for [anchor.Place.Fragment], shortest first. Each is a part of upstream's line that
// includes everything that the block changes.
func (b *block) fragments() []string {
	tokens := anchor.Tokens(strings.TrimSpace(b.file.upstream[b.at]))
	var all []string
	for from := range tokens {
		for to := from + 1; to <= len(tokens); to++ {
			fragment := strings.Join(tokens[from:to], "")
			if _, ok := b.replacementOf(fragment); ok && isSelfContained(fragment) {
				all = append(all, fragment)
			}
		}
	}

	slices.SortStableFunc(all, func(a, b string) int { return len(a) - len(b) })
	return append(all, strings.Join(tokens, ""))
}

var wholeWords = regexp.MustCompile(`^(\S.*)?\w(.*\S)?$`)

// isSelfContained reports whether a fragment contains a word, has balanced parentheses, and has no surrounding white
// space. Other fragments would make the hunk hard to read.
func isSelfContained(fragment string) bool {
	return wholeWords.MatchString(fragment) && strings.Count(fragment, "(") == strings.Count(fragment, ")")
}

// withPlaceholder substitutes [anchor.Placeholder] for the first whole-word occurrence of fragment in replacement.
func withPlaceholder(replacement, fragment string) string {
	for at := range len(replacement) {
		if rest, found := strings.CutPrefix(replacement[at:], fragment); found {
			body := replacement[:at] + anchor.Placeholder + rest
			if anchor.Fill(body, fragment) == replacement {
				return body
			}
		}
	}
	return replacement
}

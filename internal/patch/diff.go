package patch

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"strings"

	"github.com/sourcegraph/go-diff/diff"

	"observer-patch/internal/patch/anchor"
	"observer-patch/internal/upstream/versions"
)

// contextLines is the number of unchanged lines around a change.
const contextLines = 3

// devNull is the file name that a diff uses for the missing side of an added or deleted file.
const devNull = "/dev/null"

// Header returns the preamble of a diff: target, generation, hooks, tool version and source digest. patch and git
// apply ignore it.
func (t Tree) Header(target versions.Target, tool string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "observer-patch for Apache Kafka %s, mode %s\n", target.Release, target.Mode)
	fmt.Fprintf(&b, "profile: %s\n", target.Profile)
	fmt.Fprintf(&b, "generation: %d\n", versions.Generation)
	fmt.Fprintf(&b, "hooks: %s\n", strings.Join(t.Hooks(), ", "))
	fmt.Fprintf(&b, "tool: observer-patch %s\n", tool)
	fmt.Fprintf(&b, "source sha256: %s\n\n", t.SourceDigest())
	return b.String()
}

// Diff returns the unified diff in git's format, with a/ and b/ prefixes and without a preamble. It is deterministic.
func (t Tree) Diff() ([]byte, error) {
	var out bytes.Buffer
	for _, f := range t.Files {
		d := &diff.FileDiff{
			OrigName: "a/" + f.Path,
			NewName:  "b/" + f.Path,
			Extended: []string{"diff --git a/" + f.Path + " b/" + f.Path},
		}

		if f.Before == nil {
			d.OrigName = devNull
			d.Extended = append(d.Extended, "new file mode 100644")
		} else if f.Deleted() {
			d.NewName = devNull
			d.Extended = append(d.Extended, "deleted file mode 100644")
		}

		d.Hunks = hunks(anchor.SplitLines(f.Before), anchor.SplitLines(f.After), f.Edits)
		text, err := diff.PrintFileDiff(d)
		if err != nil {
			return nil, fmt.Errorf("diff of %s: %w", f.Path, err)
		}
		out.Write(text)
	}
	return out.Bytes(), nil
}

// start returns the 0-based index of the first line, or of the insertion point.
func (l Lines) start() int { return l.First - 1 }

// end returns the 0-based index after the last line.
func (l Lines) end() int { return l.First - 1 + l.Count }

// hunks groups edits into diff hunks, merging those whose context would overlap.
func hunks(before, after []string, edits []Edit) []*diff.Hunk {
	var out []*diff.Hunk
	for len(edits) > 0 {
		n := 1
		for n < len(edits) && edits[n].OldLines.start()-edits[n-1].OldLines.end() <= 2*contextLines {
			n++
		}
		out = append(out, hunk(before, after, edits[:n]))
		edits = edits[n:]
	}
	return out
}

func hunk(before, after []string, edits []Edit) *diff.Hunk {
	from := max(0, edits[0].OldLines.start()-contextLines)
	last := edits[len(edits)-1]
	to := min(len(before), last.OldLines.end()+contextLines)
	h := &diff.Hunk{
		OrigStartLine: int32(from + 1),
		NewStartLine:  int32(from + 1 + edits[0].NewLines.start() - edits[0].OldLines.start()),
	}

	w := hunkWriter{hunk: h}
	at := from
	for _, e := range edits {
		w.add(' ', before[at:e.OldLines.start()])
		w.add('-', before[e.OldLines.start():e.OldLines.end()])
		w.add('+', after[e.NewLines.start():e.NewLines.end()])
		at = e.OldLines.end()
	}

	w.add(' ', before[at:to])
	// By convention, an empty range uses the number of the preceding line.
	if h.OrigLines == 0 {
		h.OrigStartLine--
	}
	if h.NewLines == 0 {
		h.NewStartLine--
	}
	return h
}

// hunkWriter writes the lines of a hunk.
type hunkWriter struct{ hunk *diff.Hunk }

func (w hunkWriter) add(sign byte, lines []string) {
	h := w.hunk
	for _, l := range lines {
		h.Body = append(h.Body, sign)
		h.Body = append(h.Body, l...)
		if sign != '+' {
			h.OrigLines++
		}
		if sign != '-' {
			h.NewLines++
		}
		if sign == '-' && !strings.HasSuffix(l, "\n") {
			h.Body = append(h.Body, '\n')
			h.OrigNoNewlineAt = int32(len(h.Body))
		}
	}
}

// Summary is the diffstat of a tree. Added counts files; Inserted and Deleted count lines.
type Summary struct {
	Files    int `json:"files"`
	Added    int `json:"addedFiles"`
	Hunks    int `json:"hunks"`
	Inserted int `json:"insertedLines"`
	Deleted  int `json:"deletedLines"`
}

// Summary counts files, hunks of the diff, and inserted and deleted lines.
func (t Tree) Summary() Summary {
	s := Summary{Files: len(t.Files)}
	for _, f := range t.Files {
		if f.Before == nil {
			s.Added++
		}
		s.Hunks += len(hunks(anchor.SplitLines(f.Before), anchor.SplitLines(f.After), f.Edits))
		for _, e := range f.Edits {
			s.Inserted += e.NewLines.Count
			s.Deleted += e.OldLines.Count
		}
	}
	return s
}

// DiffFile returns the unified diff, preceded by the header that the given version of the tool writes.
func (t Tree) DiffFile(target versions.Target, tool string) ([]byte, error) {
	body, err := t.Diff()
	return append([]byte(t.Header(target, tool)), body...), err
}

// Digest returns the SHA-256 of the diff without its header, in lower-case hexadecimal.
func (t Tree) Digest() (string, error) {
	body, err := t.Diff()
	return fmt.Sprintf("%x", sha256.Sum256(body)), err
}

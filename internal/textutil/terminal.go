package textutil

import (
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"unicode"

	"golang.org/x/term"
)

// Sanitize replaces control characters other than newline and tab with U+FFFD. This prevents terminal escape injection
// through file names, topics, racks and jar contents.
func Sanitize(text string) string { return replaceControls(text, "\n\t") }

func replaceControls(text, allowed string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) && !strings.ContainsRune(allowed, r) {
			return unicode.ReplacementChar
		}
		return r
	}, text)
}

// SanitizingWriter replaces control characters with U+FFFD before writing them.
type SanitizingWriter struct {
	io.Writer
	// Allowed lists the control characters to keep.
	Allowed string
}

// Write implements [io.Writer].
func (w SanitizingWriter) Write(text []byte) (int, error) {
	if _, err := io.WriteString(w.Writer, replaceControls(string(text), w.Allowed)); err != nil {
		return 0, err
	}
	return len(text), nil
}

// IsTerminal reports whether w is a file that is a terminal. w may be nil.
func IsTerminal(w io.Writer) bool {
	file, ok := w.(*os.File)
	return ok && term.IsTerminal(int(file.Fd()))
}

// eraseLine moves the cursor to the start of its line, and erases that line (ECMA-48, EL).
const eraseLine = "\r\x1b[K"

// Progress is a status line. It is rewritten in place on a terminal; elsewhere each change is a new line. It is
// safe for concurrent use.
type Progress struct {
	Out io.Writer

	mu   sync.Mutex
	last string
}

// Show replaces the line with the sanitized text.
func (p *Progress) Show(text string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	text = Sanitize(text)
	if text == p.last {
		return
	}
	p.last = text
	if IsTerminal(p.Out) {
		first, _, _ := strings.Cut(Wrap(text, Width(p.Out)), "\n") // eraseLine can erase only one line
		fmt.Fprint(p.Out, eraseLine, first)
	} else {
		fmt.Fprintln(p.Out, text)
	}
}

// Clear removes the line.
func (p *Progress) Clear() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.clear()
}

// Println replaces the line with a permanent line of sanitized text.
func (p *Progress) Println(text string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.clear()
	fmt.Fprintln(p.Out, Sanitize(text))
}

func (p *Progress) clear() {
	if p.last != "" && IsTerminal(p.Out) {
		fmt.Fprint(p.Out, eraseLine)
	}
	p.last = ""
}

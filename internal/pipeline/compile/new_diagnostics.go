package compile

import (
	"errors"
	"fmt"
	"strings"

	"observer-patch/internal/patch"
)

// HunkDiagnostic is a message that fails a build: an error, or a warning that only the patched compile reports.
type HunkDiagnostic struct {
	Diagnostic
	// Owner is the hook (or hunk) in whose lines it is; empty outside all of them.
	Owner string
	// BodyLine is the line in the hook's own text, from 1; 0 is the comment above it.
	BodyLine int
	// Hint is where the hook's text is kept; empty for other patches.
	Hint string
}

// String returns the message with the hook that caused it.
func (n HunkDiagnostic) String() string {
	switch {
	case n.Owner == "":
		return fmt.Sprintf("%s:%d: %s", n.Path, n.Line, n.Message)
	case n.Hint != "":
		return fmt.Sprintf("%s: hook %s, line %d: %s (%s:%d)", n.Hint, n.Owner, n.BodyLine, n.Message, n.Path, n.Line)
	}
	return fmt.Sprintf("hook %s, line %d: %s (%s:%d)", n.Owner, n.BodyLine, n.Message, n.Path, n.Line)
}

// Error is the error of files that do not compile, and of a patch that brings new warnings. Upstream's own build turns
// warnings into errors, so a hook must be free of them.
type Error struct {
	Module      string
	Diagnostics []HunkDiagnostic
}

// Error lists the messages.
func (f *Error) Error() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s: the compiler reports %d errors or new warnings, and upstream's build fails on both:", f.Module, len(f.Diagnostics))
	for _, m := range f.Diagnostics {
		fmt.Fprintf(&b, "\n  %s: %s", m.Severity, m)
		if m.Detail != "" {
			b.WriteString("\n    " + strings.ReplaceAll(m.Detail, "\n", "\n    "))
		}
	}
	return b.String()
}

// newDiagnostics returns the diagnostics of the patched compile that the unpatched one lacks. One that is in both is
// recognised by file and text. Without an unpatched compile only those in the lines of hooks count.
func newDiagnostics(m Module) []HunkDiagnostic {
	type key struct{ path, severity, message string }
	known := map[key]int{}
	if m.Unpatched != nil {
		for _, d := range m.Unpatched.Diagnostics {
			known[key{d.Path, d.Severity, d.Message}]++
		}
	}
	var news []HunkDiagnostic
	for _, hooked := range []bool{false, true} { // of several with one text, those of hooks are the new ones
		for _, d := range m.Patched.Diagnostics {
			n, k := attribute(fileAt(m.Files, d.Path), d), key{d.Path, d.Severity, d.Message}
			switch {
			case (n.Owner != "") != hooked, !hooked && m.Unpatched == nil:
			case known[k] > 0:
				known[k]--
			default:
				news = append(news, n)
			}
		}
	}
	return news
}

func fileAt(files []patch.File, path string) patch.File {
	for _, f := range files {
		if f.Path == path {
			return f
		}
	}
	return patch.File{}
}

// attribute returns the hook in whose lines a diagnostic of the patched file lies.
func attribute(f patch.File, d Diagnostic) HunkDiagnostic {
	n := HunkDiagnostic{Diagnostic: d}
	for _, e := range f.Edits {
		if e.NewLines.First <= d.Line && d.Line < e.NewLines.First+e.NewLines.Count {
			n.Owner, n.Hint = e.Owner, e.HunkPos
			n.BodyLine = d.Line - e.NewLines.First
			if f.Before == nil {
				n.BodyLine++ // a whole file has no comment above it
			}
		}
	}
	return n
}

// explain names the hooks in whose lines the compile errors of a patched module are.
func (m Module) explain(err error) error {
	if f := (*Error)(nil); errors.As(err, &f) {
		for i, n := range f.Diagnostics {
			f.Diagnostics[i] = attribute(fileAt(m.Files, n.Path), n.Diagnostic)
		}
	}
	return err
}

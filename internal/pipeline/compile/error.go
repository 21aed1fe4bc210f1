package compile

import (
	"errors"
	"fmt"
	"strings"

	"observer-patch/internal/patch"
)

// HunkDiagnostic is a compile error or a new warning, attributed to the hunk that contains it.
type HunkDiagnostic struct {
	Diagnostic
	// Owner names the hook, or the hunk of a user's patch. It is empty outside all hunks.
	Owner string
	// BodyLine is the 1-based line within the hunk; 0 is the marker comment above it.
	BodyLine int
	// Hint is the position of the hook's definition. It is empty for a user's patch.
	Hint string
}

// String formats the diagnostic on one line, with its hook if it has one.
func (d HunkDiagnostic) String() string {
	switch {
	case d.Owner == "":
		return fmt.Sprintf("%s:%d: %s", d.Path, d.Line, d.Message)
	case d.Hint != "":
		return fmt.Sprintf("%s: hook %s, line %d: %s (%s:%d)", d.Hint, d.Owner, d.BodyLine, d.Message, d.Path, d.Line)
	}
	return fmt.Sprintf("hook %s, line %d: %s (%s:%d)", d.Owner, d.BodyLine, d.Message, d.Path, d.Line)
}

// Error reports compile errors, or warnings that the patch introduces. Upstream's build treats warnings as errors.
type Error struct {
	Module      string
	Diagnostics []HunkDiagnostic
}

// Error lists the diagnostics.
func (e *Error) Error() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s: the compiler reports %d errors or new warnings, and upstream's build fails on both:",
		e.Module, len(e.Diagnostics))
	for _, m := range e.Diagnostics {
		fmt.Fprintf(&b, "\n  %s: %s", m.Severity, m)
		if m.Detail != "" {
			b.WriteString("\n    " + strings.ReplaceAll(m.Detail, "\n", "\n    "))
		}
	}
	return b.String()
}

// newDiagnostics returns the diagnostics that the patch introduces, matched by file and message. Without an
// unpatched compile, it returns those within hunks.
func newDiagnostics(m Module) []HunkDiagnostic {
	type key struct {
		path     string
		severity string
		message  string
	}
	known := map[key]int{}
	if m.Unpatched != nil {
		for _, d := range m.Unpatched.Diagnostics {
			known[key{path: d.Path, severity: d.Severity, message: d.Message}]++
		}
	}
	var added []HunkDiagnostic
	for _, inHunk := range []bool{false, true} { // among duplicates, blame those within hunks
		for _, d := range m.Patched.Diagnostics {
			n := attribute(fileAt(m.Files, d.Path), d)
			k := key{path: d.Path, severity: d.Severity, message: d.Message}
			switch {
			case (n.Owner != "") != inHunk, !inHunk && m.Unpatched == nil:
			case m.Extra[d.Path] != nil && n.Hint == "": // our lint options are not binding for an extra patch
			case known[k] > 0:
				known[k]--
			default:
				added = append(added, n)
			}
		}
	}
	return added
}

func fileAt(files []patch.File, path string) patch.File {
	for _, f := range files {
		if f.Path == path {
			return f
		}
	}
	return patch.File{}
}

// attribute finds the hunk that contains a diagnostic.
func attribute(f patch.File, d Diagnostic) HunkDiagnostic {
	n := HunkDiagnostic{Diagnostic: d}
	for _, e := range f.Edits {
		if e.NewLines.First <= d.Line && d.Line < e.NewLines.First+e.NewLines.Count {
			n.Owner = e.Owner
			n.Hint = e.HunkPos
			n.BodyLine = d.Line - e.NewLines.First
			if f.Before == nil {
				n.BodyLine++ // a new file has no marker comment
			}
		}
	}
	return n
}

// attributeError attributes the diagnostics in err to hunks.
func (m Module) attributeError(err error) error {
	if f := (*Error)(nil); errors.As(err, &f) {
		for i, n := range f.Diagnostics {
			f.Diagnostics[i] = attribute(fileAt(m.Files, n.Path), n.Diagnostic)
		}
	}
	return err
}

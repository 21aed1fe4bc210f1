package compile

import (
	"errors"
	"fmt"
	"strings"

	"github.com/samber/lo"

	"observer-patch/internal/patch"
	"observer-patch/internal/patch/anchor"
)

// HunkDiagnostic is a compile error or a new warning, attributed to the hunk that contains it.
type HunkDiagnostic struct {
	Diagnostic
	// Owner identifies the hunk: a hook name for the observer patch, or a hunk of a user's patch. It is empty if the
	// diagnostic is outside all hunks.
	Owner string
	// BodyLine is the 1-based line within the hunk; 0 is the marker comment above it.
	BodyLine int
	// Origin is the corresponding line in patches/. It is zero in a new class or a user's patch.
	Origin anchor.Position
}

// String formats the diagnostic on one line, with its hook if it has one.
func (d HunkDiagnostic) String() string {
	switch {
	case d.Owner == "":
		return fmt.Sprintf("%s:%d: %s", d.Path, d.Line, d.Message)
	case d.Origin.File != "":
		return fmt.Sprintf("%s: hook %s: %s (%s:%d)", d.Origin, d.Owner, d.Message, d.Path, d.Line)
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
	fmt.Fprintf(&b, "%s does not compile; as in upstream's build, a new warning counts as an error:", e.Module)
	for _, m := range e.Diagnostics {
		fmt.Fprintf(&b, "\n  %s: %s", m.Severity, m)
		if m.Detail != "" {
			b.WriteString("\n    " + strings.ReplaceAll(m.Detail, "\n", "\n    "))
		}
	}
	return b.String()
}

// newDiagnostics returns the diagnostics of the patched code that the unpatched code does not have, comparing them by
// file and message. If the unpatched code was not compiled, it returns the diagnostics inside the patch's hunks.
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
	// Match the diagnostics outside the hunks first. If the patch adds another occurrence of an existing warning, the
	// occurrence inside the hunk is then left over and reported as new.
	for _, inHunk := range []bool{false, true} {
		for _, d := range m.Patched.Diagnostics {
			attributed := attribute(fileAt(m.Files, d.Path), d)
			if (attributed.Owner != "") != inHunk {
				continue
			}

			k := key{path: d.Path, severity: d.Severity, message: d.Message}
			switch {
			case !inHunk && m.Unpatched == nil: // the unpatched file may have the same warning
			case m.Extra[d.Path] != nil && attributed.Origin.File == "": // warnings in a user's patch are allowed
			case known[k] > 0:
				known[k]--
			default:
				added = append(added, attributed)
			}
		}
	}
	return added
}

// fileAt returns the file with a path, or the zero File.
func fileAt(files []patch.File, path string) patch.File {
	file, _ := lo.Find(files, func(f patch.File) bool { return f.Path == path })
	return file
}

// attribute finds the hunk that contains a diagnostic.
func attribute(f patch.File, d Diagnostic) HunkDiagnostic {
	attributed := HunkDiagnostic{Diagnostic: d}
	for _, e := range f.Edits {
		if e.NewLines.First <= d.Line && d.Line < e.NewLines.First+e.NewLines.Count {
			attributed.Owner = e.Owner
			attributed.BodyLine = d.Line - e.NewLines.First
			if f.Before == nil {
				attributed.BodyLine++ // a new file has no marker comment
			}
			if e.HunkPos.File != "" {
				// HunkPos is the hunk's header line in patches/, which corresponds to the marker comment (BodyLine 0).
				attributed.Origin = anchor.Position{File: e.HunkPos.File, Line: e.HunkPos.Line + attributed.BodyLine}
			}
		}
	}
	return attributed
}

// attributeError attributes the diagnostics in err to hunks.
func (m Module) attributeError(err error) error {
	if failed, ok := errors.AsType[*Error](err); ok {
		for i, d := range failed.Diagnostics {
			failed.Diagnostics[i] = attribute(fileAt(m.Files, d.Path), d.Diagnostic)
		}
	}
	return err
}

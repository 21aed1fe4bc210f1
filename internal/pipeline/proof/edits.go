package proof

import (
	"fmt"
	"strings"

	"observer-patch/internal/patch"
)

// changesOutsideEdits checks that f.Before and f.After differ only within the line ranges of f.Edits. It returns a
// message for the first difference outside those ranges, or nil if there is none.
func changesOutsideEdits(f patch.File) []string {
	if f.Before == nil {
		return nil
	}
	before := strings.SplitAfter(string(f.Before), "\n")
	after := strings.SplitAfter(string(f.After), "\n")
	oldLine := 1
	newLine := 1
	// advanceTo advances both texts until oldLine reaches end. It returns false at the first line that differs.
	advanceTo := func(end int) (same bool) {
		for oldLine < end {
			if oldLine > len(before) || newLine > len(after) || before[oldLine-1] != after[newLine-1] {
				return false
			}
			oldLine++
			newLine++
		}
		return true
	}
	problemf := func(format string, args ...any) []string { return []string{fmt.Sprintf(format, args...)} }
	const differs = "%s:%d: the text differs from upstream's line %d outside every hook"

	for _, e := range f.Edits {
		if !advanceTo(e.OldLines.First) {
			return problemf(differs, f.Path, newLine, oldLine)
		}
		if newLine != e.NewLines.First {
			return problemf("%s: hook %s is recorded at line %d, expected line %d", f.Path, e.Owner, e.NewLines.First, newLine)
		}
		oldLine += e.OldLines.Count
		newLine += e.NewLines.Count
	}
	if !advanceTo(len(before) + 1) {
		return problemf(differs, f.Path, newLine, oldLine)
	}
	if newLine != len(after)+1 {
		return problemf("%s:%d: trailing lines belong to no hook", f.Path, newLine)
	}
	return nil
}

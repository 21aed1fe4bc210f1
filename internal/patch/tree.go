// Package patch applies the observer patch and user-supplied diffs to Kafka's source files, records the origin of each
// changed line, and renders the result as a unified diff. The observer patch consists of hooks. A hook is a piece of
// code (the hunk) together with a pattern that locates its position (the anchor); see package [anchor].
package patch

import (
	"strings"

	"observer-patch/internal/patch/anchor"
)

// Lines is a range of lines. First is 1-based; an empty range is the insertion point before First.
type Lines struct {
	First int
	Count int
}

// Edit is one contiguous change. Owner identifies its origin, and is either the ID of a hook, or "NAME#N" for hunk N of
// a user's diff. The IDs of hooks that share a pair of braces are joined by "+".
type Edit struct {
	Owner    string
	OldLines Lines
	NewLines Lines
	// Pos and HunkPos say where the hook's anchor and its code are defined; both are empty for a user's diff.
	Pos     string
	HunkPos anchor.Position
}

// File is one changed file. Path is relative to the root of Kafka's source tree.
type File struct {
	Path string
	// Before is nil for a file that the patch adds.
	Before []byte
	After  []byte
	Edits  []Edit
}

// Tree lists all files that a patch changes, sorted by path.
type Tree struct{ Files []File }

// Deleted reports whether the patch deletes the file. A deletion is represented by an empty After.
func (f File) Deleted() bool { return len(f.Before) > 0 && len(f.After) == 0 }

// IsHook reports whether the edit belongs to the observer patch rather than to a user's diff.
func (e Edit) IsHook() bool { return !strings.Contains(e.Owner, "#") }

// growth returns by how many lines the edit lengthens the file. It may be negative.
func (e Edit) growth() int { return e.NewLines.Count - e.OldLines.Count }

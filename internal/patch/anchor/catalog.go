// Package anchor reads the catalog of hooks and locates them in upstream's sources.
//
// A hook consists of hunks, the code in patches/, and their anchors in anchors/. Every anchor must match exactly
// once; a [Mismatch] diagnoses one that does not. docs/internals/hooks.md specifies both formats.
package anchor

import (
	"maps"
	"slices"
	"strings"

	"observer-patch/internal/upstream/release"
)

// Op is the operation that a hook performs at its anchor.
type Op string

const (
	// Before inserts lines before the first anchored line.
	Before Op = "before"
	// After inserts lines after the last anchored line.
	After Op = "after"
	// Replace changes a fragment of an anchored line.
	Replace Op = "replace"
	// Import adds an import statement in sorted position.
	Import Op = "import"
)

// Placeholder stands for the replaced fragment in the hunk of a [Replace].
const Placeholder = "UPSTREAM"

// Mark is the prefix of the comment above every applied hunk.
const Mark = "// OBSERVER PATCH: "

// Lines is an anchor: prefixes of consecutive lines, ignoring indentation.
type Lines []string

// String returns the lines joined by " / ".
func (l Lines) String() string { return strings.Join(l, lineBreak) }

// lineBreak separates the lines of an anchor in messages.
const lineBreak = " / "

// Place is an anchor and its hunk, resolved for one release.
type Place struct {
	// In lists the headers of the enclosing scopes, outermost first.
	In []Lines
	Op Op
	// Anchor must match exactly once within the innermost scope.
	Anchor Lines
	// Fragment is the text that a replacement changes; empty for the other operations.
	Fragment string
	// Body is the code of the hunk, without a trailing newline.
	Body string
}

// String describes the place: in "a" in "b" before "c".
func (p Place) String() string {
	var b strings.Builder
	for _, h := range p.In {
		b.WriteString(`in "` + h.String() + `" `)
	}
	b.WriteString(string(p.Op) + ` "` + p.Anchor.String() + `"`)
	if p.Op == Replace {
		b.WriteString(` text "` + p.Fragment + `"`)
	}
	return b.String()
}

// Hook is one hunk at one anchor. Entries with the same ID together implement one rule.
type Hook struct {
	ID string
	// Why is the reason, one line; it is written above the change.
	Why      string
	Modes    []release.Mode
	Releases Range
	// Place applies to the newest release; see [Hook.PlaceIn] for the others.
	Place Place
	Older []Older
	// Pos is the location of the anchor's definition: "anchors/Partition.yaml:12".
	Pos string
	// Hunk is the name of the region with the code, and HunkPos its location: "patches/core/Partition.scala:4".
	Hunk    string
	HunkPos string
}

// Older is a text substitution that adapts a hook to a range of older releases.
type Older struct {
	Releases Range
	From     string
	To       string
}

// PlaceIn returns h.Place with the substitutions for the target's release.
func (h Hook) PlaceIn(t release.Target) Place {
	p := h.Place
	for _, o := range h.Older {
		if !o.Releases.Matches(t.Release.Version) {
			continue
		}
		change := func(l Lines) Lines {
			l = slices.Clone(l)
			for i := range l {
				l[i] = strings.ReplaceAll(l[i], o.From, o.To)
			}
			return l
		}
		p.In = slices.Clone(p.In)
		for i := range p.In {
			p.In[i] = change(p.In[i])
		}
		p.Anchor = change(p.Anchor)
		p.Fragment = strings.ReplaceAll(p.Fragment, o.From, o.To)
		p.Body = strings.ReplaceAll(p.Body, o.From, o.To)
	}
	return p
}

// FileHooks are the hooks of one upstream file for one target.
type FileHooks struct {
	// Path is relative to the root of upstream's repository.
	Path string
	// New is the text of a file that upstream does not have; Hooks is empty then.
	New   []byte
	Hooks []Hook
}

// Catalog holds the hooks and new classes of all releases. It is immutable.
type Catalog struct {
	hooks  map[string][]Hook
	files  map[string][]byte
	digest string
}

// For returns the hooks of a target, sorted by path; the hooks of a file keep their order.
func (c *Catalog) For(t release.Target) []FileHooks {
	var out []FileHooks
	for path, text := range c.files {
		out = append(out, FileHooks{Path: path, New: text})
	}
	for _, path := range slices.Sorted(maps.Keys(c.hooks)) {
		f := FileHooks{Path: path}
		for _, h := range c.hooks[path] {
			if h.Releases.Matches(t.Release.Version) && slices.ContainsFunc(h.Modes, t.Mode.Includes) {
				f.Hooks = append(f.Hooks, h)
			}
		}
		if slices.ContainsFunc(f.Hooks, func(h Hook) bool { return h.Place.Op != Import }) {
			out = append(out, f)
		}
	}
	slices.SortFunc(out, func(a, b FileHooks) int { return strings.Compare(a.Path, b.Path) })
	return out
}

// Package anchor reads the hooks (anchors/*.yaml) and our own files (patches/), and finds the
// places of the hooks in upstream's files: each exactly once, or a miss that says what happened.
package anchor

import (
	"maps"
	"slices"
	"strings"

	"observer-patch/internal/upstream/release"
)

// Op is what a hook does at its place.
type Op string

const (
	// Before inserts lines before the first anchored line.
	Before Op = "before"
	// After inserts lines after the last anchored line.
	After Op = "after"
	// Replace changes a fragment of an anchored line.
	Replace Op = "replace"
	// Import adds an import where the others are.
	Import Op = "import"
)

// Gap is the word that stands for the replaced fragment in the text of a replacement.
const Gap = "UPSTREAM"

// Mark begins the comment above every change in upstream's files.
const Mark = "// OBSERVER PATCH: "

// Lines is an anchor: the beginnings of consecutive trimmed lines.
type Lines []string

// String returns the lines joined by " / ".
func (l Lines) String() string { return strings.Join(l, lineBreak) }

// lineBreak separates the lines of an anchor in messages.
const lineBreak = " / "

// Place is where a hook goes, and what it writes there.
type Place struct {
	// In are the enclosing headers, outermost first.
	In []Lines
	Op Op
	// Anchor names the lines at which the hook works.
	Anchor Lines
	// Fragment is the text that a replacement changes; empty for the other operations.
	Fragment string
	// Body is what the hook writes, without a newline at its end.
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

// Hook is one change of one upstream file. Hooks with the same ID belong together.
type Hook struct {
	ID string
	// Why is the reason, one line; it is written above the change.
	Why      string
	Modes    []release.Mode
	Releases Range
	// Place is the place in the newest release. PlaceIn returns that of any other.
	Place Place
	Older []Older
	// Pos is where the catalog has the hook: "anchors/Partition.yaml:12".
	Pos string
}

// Older describes what a hook has in older releases in place of From.
type Older struct {
	Releases Range
	From, To string
}

// PlaceIn returns the hook's place in the target's release.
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
	// Path is upstream's path.
	Path string
	// New is the text of a file that upstream does not have; Hooks is empty then.
	New   []byte
	Hooks []Hook
}

// Catalog holds all hooks and all files of ours.
type Catalog struct {
	hooks map[string][]Hook
	files map[string][]byte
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

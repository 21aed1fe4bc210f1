// Package anchor reads the definition of the patch, and locates its changes in Kafka's sources.
//
// The patch is not stored as a diff. Each change to a Kafka file is a hook, which consists of a hunk and an anchor. The
// hunk is the code to add, and is stored in patches/. The anchor is a pattern for the lines where the code goes, and is
// stored in anchors/. An anchor can be limited to a scope, such as a method, which is identified by its header line.
// Every anchor must match exactly once; otherwise a [Mismatch] explains why it does not.
//
// The [Catalog] holds all hooks and all classes that the patch adds. A target ([versions.Target]) is the Kafka version,
// controller mode and profile to build for. docs/maintain/anchors.md specifies the file formats.
package anchor

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/Masterminds/semver/v3"
	"github.com/samber/lo"

	"observer-patch/internal/upstream/versions"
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

// ImportID is the [Hook.ID] of every [Import].
const ImportID = "import"

// Placeholder can be used in the hunk of a [Replace]. It expands to the replaced fragment.
const Placeholder = "UPSTREAM"

// Mark is the prefix of the comment above every applied hunk.
const Mark = "// OBSERVER PATCH: "

// Lines is an anchor. It matches consecutive lines that start with these strings, ignoring indentation.
type Lines []string

// String returns the lines joined by " / ".
func (l Lines) String() string { return strings.Join(l, lineBreak) }

// lineBreak separates the lines of an anchor in messages.
const lineBreak = " / "

// Place is an anchor and its hunk, resolved for one Kafka version.
type Place struct {
	// In lists the headers of the enclosing scopes, outermost first.
	In []Lines
	Op Op
	// Anchor must match exactly once within the innermost scope.
	Anchor Lines
	// Fragment is the text that a replacement changes; empty for the other operations.
	Fragment string
	// Braces allows adding braces, if the anchored statement is the body of a branch or a loop that has none.
	Braces bool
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

// Hook is one hunk at one anchor. Hooks with the same ID are parts of one logical change.
type Hook struct {
	ID string
	// Why is a one-line reason, which is written as a comment above the change.
	Why      string
	Modes    []versions.Mode
	Releases Range
	// Place applies to the newest Kafka version. [Hook.PlaceIn] adapts it to older versions.
	Place Place
	Older Substitutions
	// Pos is the location of the anchor's definition: "anchors/Partition.yaml:12".
	Pos string
	// Hunk is the name of the region in patches/ that contains the code. HunkPos is the location of the region's header.
	Hunk    string
	HunkPos Position
	// isFull is set if the code is in [FullDir]. replaced is then the default profile's hook of the same name, or nil.
	isFull   bool
	replaced *Hook
}

// Position is a 1-based line in a file of the catalog.
type Position struct {
	File string
	Line int
}

// String formats the position as file:line, for example "patches/core/Partition.scala:4".
func (p Position) String() string { return fmt.Sprintf("%s:%d", p.File, p.Line) }

// PlaceIn returns h.Place with the substitutions for the target's Kafka version applied.
func (h Hook) PlaceIn(t versions.Target) Place {
	older := h.Older.For(t.Release.Version)
	p := h.Place
	if len(older) == 0 {
		return p
	}

	change := func(l Lines, _ int) Lines {
		return lo.Map(l, func(line string, _ int) string { return older.Apply(line) })
	}

	p.In = lo.Map(p.In, change)
	p.Anchor = change(p.Anchor, 0)
	p.Fragment = older.Apply(p.Fragment)
	p.Body = older.Apply(p.Body)
	return p
}

// Split divides h into two hooks with separate version ranges, so that its anchor can be changed for Kafka version v
// without affecting other versions. The first result applies from v up to, but not including, the next supported
// version. The second result applies to all other versions of h, and is nil if there are no other versions. supported
// must be sorted, oldest first.
func (h Hook) Split(v *semver.Version, supported []versions.Release) (repaired Hook, rest *Hook) {
	repaired = h
	repaired.Older = h.Older.For(v)
	var others []string
	isEarlier := func(r versions.Release) bool { return r.Version.LessThan(v) && h.Releases.Matches(r.Version) }
	if !h.Releases.BeginsAt(v) || slices.ContainsFunc(supported, isEarlier) {
		repaired.Releases = repaired.Releases.and(">=" + Boundary(v))
		others = append(others, h.Releases.and("<"+Boundary(v)).text)
	}

	isLater := func(r versions.Release) bool { return r.Version.GreaterThan(v) && h.Releases.Matches(r.Version) }
	if next, found := lo.Find(supported, isLater); found {
		repaired.Releases = repaired.Releases.and("<" + Boundary(next.Version))
		others = append(others, h.Releases.and(">="+Boundary(next.Version)).text)
	}

	if len(others) == 0 {
		return repaired, nil
	}
	h.Releases, _ = parseRange(strings.Join(others, " || ")) // every part is valid
	return repaired, &h
}

func (h Hook) appliesTo(t versions.Target) bool {
	return h.Releases.Matches(t.Release.Version) && slices.ContainsFunc(h.Modes, t.Mode.Includes)
}

// FileHooks are the hooks of one upstream file for one target.
type FileHooks struct {
	// Path is relative to the root of upstream's repository.
	Path string
	// New is the content of a file that the patch adds. If it is set, Hooks is empty.
	New []byte
	// Source is the file in patches/ that New comes from.
	Source string
	// Older lists the substitutions for older Kafka versions that were applied to New.
	Older Substitutions
	Hooks []Hook
}

// Catalog holds the hooks and new classes for all Kafka versions. It is immutable.
type Catalog struct {
	hooks map[string][]Hook
	// classes maps the path of each new class to a hook whose body is the entire file.
	classes map[string]Hook
	layers  []Layer
	// omitted lists the layers that are left out; see [Catalog.Prefix].
	omitted []Layer
	// isMinimal leaves out all code in [FullDir].
	isMinimal bool
	digest    string
}

// For returns the hooks of a target, sorted by path; the hooks of a file keep their order.
func (c *Catalog) For(t versions.Target) []FileHooks {
	if t.Profile == versions.Minimal {
		c = c.Minimal()
	}

	var out []FileHooks
	for path, class := range c.classes {
		if class, ok := c.resolve(class, t); ok {
			text, older := []byte(class.PlaceIn(t).Body), class.Older.For(t.Release.Version)
			out = append(out, FileHooks{Path: path, New: text, Source: class.HunkPos.File, Older: older})
		}
	}

	for path := range c.hooks {
		hooks := c.hooksOf(path, t)
		if slices.ContainsFunc(hooks, func(h Hook) bool { return h.Place.Op != Import }) {
			out = append(out, FileHooks{Path: path, Hooks: hooks})
		}
	}

	slices.SortFunc(out, func(a, b FileHooks) int { return strings.Compare(a.Path, b.Path) })
	return out
}

// resolve returns the version of h to use for a target, which is h itself or the hook that it replaces. It returns
// false if the target uses neither.
func (c *Catalog) resolve(h Hook, t versions.Target) (Hook, bool) {
	isOmitted := h.isFull && c.isMinimal || slices.ContainsFunc(c.omitted, func(l Layer) bool { return l.has(h) })
	if isOmitted && h.replaced != nil {
		return c.resolve(*h.replaced, t)
	}
	return h, !isOmitted && h.appliesTo(t)
}

// versions returns h, and the hook that it replaces.
func (h Hook) versions() []Hook {
	if h.replaced == nil {
		return []Hook{h}
	}
	return []Hook{h, *h.replaced}
}

// hooksOf returns the hooks of one file for a target. It omits imports that are needed only for other targets, because
// they would cause unused-import warnings.
func (c *Catalog) hooksOf(path string, t versions.Target) []Hook {
	var hooks []Hook
	var usedAnywhere, usedHere []string
	for _, h := range c.hooks[path] {
		usedAnywhere = append(usedAnywhere, h.Place.usedNames()...)
		if h, ok := c.resolve(h, t); ok {
			hooks = append(hooks, h)
			usedHere = append(usedHere, h.PlaceIn(t).usedNames()...)
		}
	}

	return slices.DeleteFunc(hooks, func(h Hook) bool {
		names := c.importedNames(h.Place)
		return lo.Some(usedAnywhere, names) && !lo.Some(usedHere, names)
	})
}

var identifier = regexp.MustCompile(`\w+`)

func (p Place) usedNames() []string {
	if p.Op == Import {
		return nil
	}
	return identifier.FindAllString(p.Body, -1)
}

// importedNames returns the names that an import provides. A Scala wildcard import is assumed to provide all classes
// that the patch adds.
func (c *Catalog) importedNames(p Place) []string {
	if p.Op != Import {
		return nil
	}

	selectors := p.Body[strings.LastIndexByte(p.Body, '.')+1:]
	if selectors == "_" {
		return slices.Collect(maps.Keys(c.classNames(func(Hook) bool { return true })))
	}
	return identifier.FindAllString(selectors, -1)
}

// Modules returns the sorted directories of the modules that the patch changes in a Kafka version, in any mode.
func (c *Catalog) Modules(r versions.Release) []string {
	modules := map[string]bool{}
	for _, f := range c.For(versions.Target{Release: r, Mode: versions.Both}) {
		modules[moduleOf(f.Path)] = true
	}
	return slices.Sorted(maps.Keys(modules))
}

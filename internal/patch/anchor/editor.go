package anchor

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/samber/lo"
)

// Editor collects changes to anchors/ and patches/ in memory. It preserves the formatting and comments of everything
// that it does not change. The file argument of its methods is a path in Kafka's source tree.
type Editor struct {
	data    fs.FS
	catalog *Catalog
	drafts  map[string]*draft
}

// draft holds the files that define the hooks for one Kafka source file: the YAML file in anchors/ and the code in
// patches/.
type draft struct {
	name string
	doc  document
	// code maps the profiles' files to their texts. It lacks a file that does not exist.
	code map[string][]byte
	// head and tail are the YAML text before and after the list of anchors. indent is the indentation of the list.
	head    string
	tail    string
	indent  string
	entries []*draftEntry
}

type draftEntry struct {
	anchorEntry
	// above holds the comments before the entry. text is the original YAML, or empty if the entry has changed.
	above string
	text  string
}

// NewEditor returns an editor for the catalog that was read from data.
func NewEditor(data fs.FS, catalog *Catalog) *Editor {
	return &Editor{data: data, catalog: catalog, drafts: map[string]*draft{}}
}

func (e *Editor) open(file string) (*draft, error) {
	if d, ok := e.drafts[file]; ok {
		return d, nil
	}

	load := e.create
	if len(e.catalog.hooks[file]) > 0 {
		load = e.read
	}

	d, err := load(file)
	if err != nil {
		return d, err
	}

	e.drafts[file] = d
	return d, nil
}

func (e *Editor) create(file string) (*draft, error) {
	isTaken := func(name string) bool {
		_, err := fs.Stat(e.data, name)
		return !errors.Is(err, fs.ErrNotExist) || slices.ContainsFunc(lo.Values(e.drafts), func(d *draft) bool {
			return d.name == name || PatchFile(d.doc.File) == name
		})
	}

	base := path.Base(file)
	class := strings.TrimSuffix(base, path.Ext(base))
	name := "anchors/" + class + ".yaml"
	if isTaken(name) { // upstream keeps the name when it moves a class to another module
		name = "anchors/" + class + "-" + path.Base(moduleOf(file)) + ".yaml"
	}

	for _, needed := range []string{name, PatchFile(file), profileFile(file, true)} {
		if isTaken(needed) {
			return nil, fmt.Errorf("%s: %s is used for another file with the same name; put the hunk in a different file",
				file, needed)
		}
	}

	head := "file: " + file + "\nanchors:\n"
	return &draft{name: name, doc: document{File: file}, code: map[string][]byte{}, head: head}, nil
}

func (e *Editor) read(file string) (*draft, error) {
	d := &draft{code: map[string][]byte{}}
	d.name, _, _ = strings.Cut(e.catalog.hooks[file][0].Pos, ":")
	text, err := fs.ReadFile(e.data, d.name)
	if err != nil {
		return nil, err
	}
	if d.doc, err = parseDocument(d.name, text); err != nil {
		return nil, err
	}

	yaml := newSourceFile(d.name, []byte(strings.TrimSuffix(string(text), "\n")+"\n"))
	next := 0
	for _, entry := range d.doc.Anchors {
		first := entry.line - 1
		if first < next || !strings.HasPrefix(yaml.trimmed[first], "- ") {
			return nil, fmt.Errorf("%s:%d: expected each anchor to begin a line with '- '", d.name, entry.line)
		}

		end := yaml.scopeOf(span{from: first, to: first + 1}, yaml.whole()).to
		d.indent = yaml.indent(first)
		d.entries = append(d.entries, &draftEntry{
			anchorEntry: entry,
			above:       strings.Join(yaml.lines[next:first], ""),
			text:        strings.Join(yaml.lines[first:end], ""),
		})
		next = end
	}

	d.head = d.entries[0].above
	d.entries[0].above = ""
	d.tail = strings.Join(yaml.lines[next:], "")
	for _, name := range []string{PatchFile(file), profileFile(file, true)} {
		if text, err := fs.ReadFile(e.data, name); err == nil { // the catalog has read these files
			d.code[name] = text
		}
	}
	return d, nil
}

// bodies returns the code of each hunk by its name, with both versions of one that the full profile replaces.
func (d *draft) bodies() (map[string]string, error) {
	bodies := map[string]string{}
	for name, text := range d.code {
		hunks, err := parseHunks(name, SplitLines(text))
		if err != nil {
			return nil, err
		}
		for _, h := range hunks {
			bodies[h.name] += h.body + "\n"
		}
	}
	return bodies, nil
}

// indexOf returns the index of the entry that was read at a [Hook.Pos], or -1.
func (d *draft) indexOf(pos string) int {
	return slices.IndexFunc(d.entries, func(e *draftEntry) bool { return fmt.Sprintf("%s:%d", d.name, e.line) == pos })
}

// HasHunk reports whether a hunk with the given name exists for file.
func (e *Editor) HasHunk(file, name string) (bool, error) {
	d, err := e.open(file)
	if err != nil {
		return false, err
	}
	bodies, err := d.bodies()
	return lo.HasKey(bodies, name), err
}

// PutHunk writes the reason and the code of a hook to its region in patches/. It appends the region if necessary. A new
// hunk goes to the default profile, unless it is a part of a hook of the full one.
func (e *Editor) PutHunk(file string, hook Hook) error {
	d, err := e.open(file)
	if err != nil {
		return err
	}

	id, _, _ := strings.Cut(hook.Hunk, "/")
	isNewPart := hook.Pos == "" && e.catalog.hookIDs(func(h Hook) bool { return h.isFull })[id]
	name := profileFile(file, hook.isFull || isNewPart)
	if d.code[name] == nil {
		d.code[name] = []byte("// Copyright the observer-patch authors; not a file of upstream. " +
			"SPDX-License-Identifier: Apache-2.0\n// Hunks for upstream's " + path.Base(file) + "; see " + d.name + ".\n")
	}
	d.code[name], err = PutHunk(name, d.code[name], hook.Hunk, hook.Why, hook.Place.Body)
	return err
}

// Update rewrites the entry at hook.Pos.
func (e *Editor) Update(file string, hook Hook) error {
	d, err := e.open(file)
	if err != nil {
		return err
	}

	i := d.indexOf(hook.Pos)
	if i < 0 {
		return fmt.Errorf("%s has no anchor at %s", file, hook.Pos)
	}

	entry := entryOf(hook, d.doc)
	entry.line = d.entries[i].line
	d.entries[i] = &draftEntry{anchorEntry: entry, above: d.entries[i].above}
	return nil
}

// Add inserts an entry for hook. The parameter ahead is the [Hook.Pos] of the entry before which to insert it. If no
// entry has that position, the new entry goes after the entry at hook.Pos or, failing that, at the end. A hook without
// Modes or Releases inherits them from the file.
func (e *Editor) Add(file string, hook Hook, ahead string) error {
	d, err := e.open(file)
	if err != nil {
		return err
	}

	at := len(d.entries)
	if i := d.indexOf(ahead); i >= 0 {
		at = i
	} else if i := d.indexOf(hook.Pos); i >= 0 {
		at = i + 1
	}

	d.entries = slices.Insert(d.entries, at, &draftEntry{anchorEntry: entryOf(hook, d.doc)})
	return nil
}

// AddImport adds a name, such as "java.util.Set", to the imports of a file, unless it is already listed.
func (e *Editor) AddImport(file, name string) error {
	d, err := e.open(file)
	if err != nil || slices.Contains(d.doc.Import, name) {
		return err
	}

	d.doc.Import = append(d.doc.Import, name)
	slices.Sort(d.doc.Import)
	head := newSourceFile(d.name, []byte(d.head))
	at := slices.IndexFunc(head.lines, func(line string) bool { return strings.HasPrefix(line, "import:") })
	end := at + 1
	if at < 0 {
		at = slices.IndexFunc(head.lines, func(line string) bool { return strings.HasPrefix(line, "anchors:") })
		end = at
	}

	if at < 0 {
		return fmt.Errorf("%s: expected a line that begins with 'anchors:'", d.name)
	}

	for end > at && end < len(head.lines) && strings.HasPrefix(head.trimmed[end], "- ") {
		end++
	}

	text := "import: " + d.doc.Import.render() + "\n"
	if len(d.doc.Import) > 1 {
		text = "import:\n"
		for _, name := range d.doc.Import {
			text += "- " + strconv.Quote(name) + "\n"
		}
	}

	d.head = strings.Join(slices.Replace(head.lines, at, end, text), "")
	return nil
}

// Files returns the text of the files that have changed, by their path in the data directory.
func (e *Editor) Files() (map[string][]byte, error) {
	files := map[string][]byte{}
	for _, d := range e.drafts {
		bodies, err := d.bodies()
		if err != nil {
			return nil, err
		}

		text := d.head
		for _, entry := range d.entries {
			if body, found := bodies[entry.Hunk]; found && entry.pruneOlder(body) {
				entry.text = ""
			}
			text += entry.above + cmp.Or(entry.text, entry.render(d.indent))
		}

		files[d.name] = []byte(text + d.tail)
		maps.Copy(files, d.code)
	}

	maps.DeleteFunc(files, func(name string, text []byte) bool {
		old, _ := fs.ReadFile(e.data, name) // a new file has no text yet
		return slices.Equal(old, text)
	})
	return files, nil
}

// entryOf converts a hook to its YAML entry. It omits the modes and releases if they equal the defaults of doc.
func entryOf(h Hook, doc document) anchorEntry {
	entry := anchorEntry{Hunk: h.Hunk, Replace: h.Place.Fragment, Braces: h.Place.Braces}
	if h.Releases.text != doc.Releases {
		entry.Releases = h.Releases.text
	}

	if h.Modes != nil && !slices.Equal(h.Modes, new(reader).modes("", doc.Modes)) {
		for _, mode := range h.Modes {
			entry.Modes = append(entry.Modes, string(mode))
		}
	}

	for _, header := range h.Place.In {
		entry.In = append(entry.In, lineList(header))
	}

	switch h.Place.Op {
	case Before:
		entry.Before = lineList(h.Place.Anchor)
	case After:
		entry.After = lineList(h.Place.Anchor)
	default:
		entry.At = lineList(h.Place.Anchor)
	}

	for _, o := range h.Older {
		entry.Older = append(entry.Older, olderEntry{Releases: o.Releases.text, From: o.From, To: o.To})
	}
	return entry
}

// pruneOlder removes the substitutions whose From text no longer occurs in the hook. It reports whether it removed any.
func (h *anchorEntry) pruneOlder(body string) bool {
	texts := slices.Concat(slices.Concat(h.In...), h.Before, h.After, h.At, lineList{h.Replace, body})
	count := len(h.Older)
	h.Older = slices.DeleteFunc(h.Older, func(o olderEntry) bool {
		return !strings.Contains(strings.Join(texts, "\n"), o.From)
	})
	return len(h.Older) < count
}

// render returns the entry as an element of a YAML list.
func (h *anchorEntry) render(indent string) string {
	text := indent + "- hunk: " + h.Hunk + "\n"
	add := func(present bool, key, value string) {
		if present {
			text += indent + "  " + key + ": " + value + "\n"
		}
	}

	add(h.Modes != nil, "modes", "["+strings.Join(h.Modes, ", ")+"]")
	add(h.Releases != "", "releases", strconv.Quote(h.Releases))
	add(h.In != nil, "in", h.In.render())
	add(h.Before != nil, "before", h.Before.render())
	add(h.After != nil, "after", h.After.render())
	add(h.At != nil, "at", h.At.render())
	add(h.Replace != "", "replace", strconv.Quote(h.Replace))
	add(h.Braces, "braces", "true")
	if len(h.Older) > 0 {
		text += indent + "  older:\n"
	}

	for _, o := range h.Older {
		text += fmt.Sprintf("%s  - {releases: %q, from: %q, to: %q}\n", indent, o.Releases, o.From, o.To)
	}
	return text
}

func (l lineList) render() string {
	quoted := lo.Map(l, func(line string, _ int) string { return strconv.Quote(line) })
	if len(quoted) == 1 {
		return quoted[0]
	}
	return "[" + strings.Join(quoted, ", ") + "]"
}

func (h headers) render() string {
	if len(h) == 1 && len(h[0]) == 1 {
		return h[0].render()
	}
	return "[" + strings.Join(lo.Map(h, func(l lineList, _ int) string { return l.render() }), ", ") + "]"
}

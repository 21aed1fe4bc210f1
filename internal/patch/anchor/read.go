package anchor

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/goccy/go-yaml"
	"github.com/goccy/go-yaml/ast"
	"github.com/goccy/go-yaml/parser"

	"observer-patch/internal/textutil"
	"observer-patch/internal/upstream/versions"
)

// document is a YAML file in anchors/. It lists where the hunks (code regions) of one file in patches/ go in a Kafka
// source file. docs/maintain/anchors.md specifies the format.
type document struct {
	File     string        `yaml:"file"`
	Releases string        `yaml:"releases"`
	Modes    []string      `yaml:"modes"`
	Import   lineList      `yaml:"import"`
	Anchors  []anchorEntry `yaml:"anchors"`
	// New is set if File is a class that the patch adds. Older is allowed only for such a class.
	New   bool         `yaml:"new"`
	Older []olderEntry `yaml:"older"`
}

type anchorEntry struct {
	Hunk     string       `yaml:"hunk"`
	Modes    []string     `yaml:"modes"`
	Releases string       `yaml:"releases"`
	In       headers      `yaml:"in"`
	Before   lineList     `yaml:"before"`
	After    lineList     `yaml:"after"`
	At       lineList     `yaml:"at"`
	Replace  string       `yaml:"replace"`
	Braces   bool         `yaml:"braces"`
	Older    []olderEntry `yaml:"older"`

	line int
}

type olderEntry struct {
	Releases string `yaml:"releases"`
	From     string `yaml:"from"`
	To       string `yaml:"to"`
}

// lineList is a string or a list of strings.
type lineList []string

// headers is a string, or a list of strings and of lists of strings.
type headers []lineList

// UnmarshalYAML decodes the entry and records its line number.
func (h *anchorEntry) UnmarshalYAML(n ast.Node) error {
	type plain anchorEntry
	if m, ok := n.(*ast.MappingNode); ok && len(m.Values) > 0 {
		h.line = m.Values[0].Key.GetToken().Position.Line
	}
	return textutil.DecodeYAMLNode(n, (*plain)(h))
}

// UnmarshalYAML takes a string or a list of strings.
func (l *lineList) UnmarshalYAML(n ast.Node) error { return oneOrMore(n, (*[]string)(l)) }

// UnmarshalYAML takes a string, or a list of strings and of lists of strings.
func (h *headers) UnmarshalYAML(n ast.Node) error { return oneOrMore(n, (*[]lineList)(h)) }

func oneOrMore[T any](n ast.Node, list *[]T) error {
	if n.Type() == ast.SequenceType {
		return textutil.DecodeYAMLNode(n, list)
	}
	*list = make([]T, 1)
	return textutil.DecodeYAMLNode(n, &(*list)[0])
}

// parseDocument reads one YAML file. Errors begin with "name:line".
func parseDocument(name string, text []byte) (d document, err error) {
	file, err := parser.ParseBytes(text, 0)
	if err != nil {
		return d, locateError(name, err)
	}
	if len(file.Docs) != 1 || file.Docs[0].Body == nil {
		return d, fmt.Errorf("%s: expected one YAML document with file and anchors, as docs/maintain/anchors.md describes",
			name)
	}

	if err := textutil.DecodeYAMLNode(file.Docs[0].Body, &d); err != nil {
		return d, locateError(name, err)
	}
	return d, nil
}

func locateError(name string, err error) error {
	if yamlErr, ok := errors.AsType[yaml.Error](err); ok {
		if token := yamlErr.GetToken(); token != nil && token.Position != nil {
			return fmt.Errorf("%s:%d: %s; docs/maintain/anchors.md describes the format",
				name, token.Position.Line, yamlErr.GetMessage())
		}
	}
	return fmt.Errorf("%s: %w", name, err)
}

// ReadCatalog reads anchors/*.yaml and patches/. The error joins all problems, each with its file and line.
func ReadCatalog(fsys fs.FS) (*Catalog, error) {
	names, err := fs.Glob(fsys, "anchors/*.yaml")
	if err != nil {
		return nil, err
	}
	if len(names) == 0 {
		return nil, errors.New("found no anchors/*.yaml; expected one for each upstream file that is changed")
	}
	c := &Catalog{hooks: map[string][]Hook{}, classes: map[string]Hook{}}
	r := reader{fsys: fsys, described: map[string]bool{}}
	for _, name := range names {
		text, err := fs.ReadFile(fsys, name)
		if err != nil {
			r.errs = append(r.errs, err)
			continue
		}

		d, err := parseDocument(name, text)
		if err != nil {
			r.errs = append(r.errs, err)
			continue
		}

		if _, twice := c.hooks[d.File]; twice || c.classes[d.File].Pos != "" {
			r.errorf(name, "another YAML file also defines hooks for %s; merge the two files", d.File)
		}

		if d.New {
			c.classes[d.File] = r.class(name, d)
		} else {
			c.hooks[d.File] = r.document(name, d)
		}
	}
	err = fs.WalkDir(fsys, "patches", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || !isSource(name) || r.described[name] {
			return err
		}

		text, err := fs.ReadFile(fsys, name)
		if err != nil {
			return err
		}
		upstreamPath, err := NewClassPath(name, text)
		if err != nil {
			r.errs = append(r.errs, err)
			return nil
		}
		c.classes[upstreamPath] = r.class(name, document{File: upstreamPath})
		return nil
	})
	r.errs = append(r.errs, err)
	if err := errors.Join(r.errs...); err != nil {
		return c, err
	}

	if c.layers, err = readLayers(fsys); err != nil {
		return c, err
	}
	c.digest, err = digestFiles(fsys)
	return c, err
}

func isSource(name string) bool { return path.Ext(name) == ".java" || path.Ext(name) == ".scala" }

// reader collects errors, so that one run reports all of them.
type reader struct {
	fsys fs.FS
	// described is the set of files in patches/ that a file in anchors/ refers to.
	described map[string]bool
	errs      []error
}

// source is a file in patches/.
type source struct {
	name   string
	isFull bool
	text   []byte
}

// sources reads our code for a path in upstream's tree. The default profile's file comes first.
func (r *reader) sources(pos, upstreamPath string) (found []source) {
	for _, isFull := range []bool{false, true} {
		name := profileFile(upstreamPath, isFull)
		r.described[name] = true
		if text, err := fs.ReadFile(r.fsys, name); err == nil {
			found = append(found, source{name: name, isFull: isFull, text: text})
		} else if !errors.Is(err, fs.ErrNotExist) || isFull && found == nil {
			r.errorf(pos, "cannot read %s or %s: %w", PatchFile(upstreamPath), profileFile(upstreamPath, true), err)
		}
	}
	return found
}

// replacing links the versions of a hook, and returns the last one.
func replacing(hooks []Hook) Hook {
	var last Hook
	for i, h := range hooks {
		last = h
		if i > 0 {
			last.replaced = &hooks[i-1]
		}
	}
	return last
}

func (r *reader) errorf(pos, format string, args ...any) {
	r.errs = append(r.errs, fmt.Errorf("%s: %w", pos, fmt.Errorf(format, args...)))
}

// class reads a new class.
func (r *reader) class(name string, doc document) Hook {
	h := Hook{
		ID:       ClassName(doc.File),
		Modes:    r.modes(name, doc.Modes),
		Releases: r.releases(name, doc.Releases),
		Pos:      name,
	}
	if doc.Anchors != nil || doc.Import != nil {
		r.errorf(name, "a new class cannot have 'anchors' or 'import'")
	}

	var all []Hook
	for _, s := range r.sources(name, doc.File) {
		if upstreamPath, err := NewClassPath(s.name, s.text); err != nil {
			r.errorf(name, "%w", err)
		} else if upstreamPath != doc.File {
			r.errorf(name, "file %q: expected %s, according to the package clause of %s", doc.File, upstreamPath, s.name)
		}
		h.isFull, h.HunkPos, h.Place.Body = s.isFull, Position{File: s.name, Line: 1}, string(s.text)
		all = append(all, h)
	}
	r.older(all, path.Base(doc.File), doc.Older)
	return replacing(all)
}

// region is a hunk in one of the two profiles.
type region struct {
	hunk
	pos    Position
	isFull bool
}

// regions returns the hunks for a file of upstream. It returns false if they cannot be read.
func (r *reader) regions(name string, doc document) (all []region, ok bool) {
	sources := r.sources(name, doc.File)
	for _, s := range sources {
		hunks, err := parseHunks(s.name, SplitLines(s.text))
		if err != nil {
			r.errorf(name, "%w", err)
			return nil, false
		}
		for _, h := range hunks {
			pos := Position{File: s.name, Line: h.first + 1}
			if !slices.ContainsFunc(doc.Anchors, func(entry anchorEntry) bool { return entry.Hunk == h.name }) {
				r.errorf(pos.String(), "no anchor refers to hunk %s; add one to %s", h.name, name)
			}
			all = append(all, region{hunk: h, pos: pos, isFull: s.isFull})
		}
	}
	return all, len(sources) > 0
}

func (r *reader) document(name string, doc document) []Hook {
	if !fs.ValidPath(doc.File) || !isSource(doc.File) {
		r.errorf(name, "file %q: expected upstream's path of a .java or .scala file", doc.File)
	}
	if len(doc.Anchors) == 0 {
		r.errorf(name, "found no anchors")
	}
	if doc.Older != nil {
		r.errorf(name, "'older' is allowed only in an anchor, or in a file with 'new: true'")
	}

	regions, ok := r.regions(name, doc)
	if !ok {
		return nil
	}

	defaults := Hook{Modes: r.modes(name, doc.Modes), Releases: r.releases(name, doc.Releases), Pos: name}
	var out []Hook
	for _, imported := range doc.Import {
		h := defaults
		h.ID = ImportID
		h.Place = Place{Op: Import, Anchor: Lines{"import "}, Body: "import " + imported}
		if path.Ext(doc.File) == ".java" {
			h.Place.Body += ";"
		}
		out = append(out, h)
	}

	for _, entry := range doc.Anchors {
		h := defaults
		h.Pos = fmt.Sprintf("%s:%d", name, entry.line)
		r.hook(&h, entry)
		var all []Hook
		for _, code := range regions {
			if code.name == entry.Hunk {
				h.isFull, h.HunkPos, h.Why, h.Place.Body = code.isFull, code.pos, code.why, code.body
				all = append(all, h)
				if err := checkBody(code.body, h.Place.Op); err != nil {
					r.errorf(code.pos.String(), "hunk %s: %w", entry.Hunk, err)
				}
			}
		}
		if all == nil {
			r.errorf(h.Pos, "%s has no region %q", PatchFile(doc.File), entry.Hunk)
			continue
		}
		r.older(all, "hunk "+entry.Hunk, entry.Older)
		out = append(out, replacing(all))
	}
	return out
}

// hook sets the fields of h that its anchor determines.
func (r *reader) hook(h *Hook, entry anchorEntry) {
	h.ID, _, _ = strings.Cut(entry.Hunk, "/")
	h.Hunk = entry.Hunk
	if entry.Releases != "" {
		h.Releases = r.releases(h.Pos, entry.Releases)
	}
	if entry.Modes != nil {
		h.Modes = r.modes(h.Pos, entry.Modes)
	}

	for _, in := range entry.In {
		h.Place.In = append(h.Place.In, r.lines(h.Pos, "in", in))
	}

	r.operation(h, entry)
	h.Place.Fragment = entry.Replace
	h.Place.Braces = entry.Braces
	hasFragment := strings.TrimSpace(entry.Replace) != ""
	if hasFragment != (h.Place.Op == Replace) || strings.ContainsAny(entry.Replace, "\r\n") {
		r.errorf(h.Pos, "hunk %s: replace: %q: expected part of one line; 'replace' and 'at' must be used together",
			entry.Hunk, entry.Replace)
	}
}

// older validates and sets the substitutions of each version of a hook. The argument what identifies it in messages.
func (r *reader) older(hooks []Hook, what string, entries []olderEntry) {
	var pos string
	if len(hooks) > 0 {
		pos = hooks[0].Pos
	}
	for _, entry := range entries {
		older := Older{Releases: r.releases(pos, entry.Releases), From: entry.From, To: entry.To}
		isUsed := false
		for i, h := range hooks {
			hooks[i].Older = append(h.Older, older)
			isUsed = isUsed || strings.Contains(h.Place.String()+h.Place.Body, older.From)
		}
		if older.From == "" || !isUsed {
			r.errorf(pos, "%s: older: from: %q is not in the hook", what, older.From)
		}
	}
}

// operation sets the operation and the anchor of h.
func (r *reader) operation(h *Hook, entry anchorEntry) {
	found := 0
	set := func(op Op, key string, anchor lineList) {
		if anchor != nil {
			found++
			h.Place.Op = op
			h.Place.Anchor = r.lines(h.Pos, key, anchor)
		}
	}

	set(Before, "before", entry.Before)
	set(After, "after", entry.After)
	set(Replace, "at", entry.At)
	if found != 1 {
		r.errorf(h.Pos, "hunk %s: found %d of before:, after: and at:, expected exactly one", entry.Hunk, found)
	}
}

func (r *reader) lines(pos, what string, l lineList) Lines {
	if len(l) == 0 {
		r.errorf(pos, "%s: is empty; expected the beginning of a line", what)
	}
	for _, s := range l {
		if strings.TrimSpace(s) == "" || strings.TrimLeft(s, " \t") != s || strings.ContainsAny(s, "\r\n") {
			r.errorf(pos, "%s: %q: expected the beginning of one trimmed line", what, s)
		}
	}
	return Lines(l)
}

func (r *reader) releases(pos, text string) Range {
	out, err := parseRange(text)
	if err != nil {
		r.errorf(pos, "%w", err)
	}
	return out
}

// modes parses a list of controller modes. An empty list means all modes.
func (r *reader) modes(pos string, names []string) []versions.Mode {
	if len(names) == 0 {
		return []versions.Mode{versions.ZK, versions.KRaft}
	}

	var out []versions.Mode
	for _, m := range names {
		if mode := versions.Mode(m); mode == versions.ZK || mode == versions.KRaft {
			out = append(out, mode)
		} else {
			r.errorf(pos, "mode %q: expected zk or kraft", m)
		}
	}
	return out
}

var placeholderWord = regexp.MustCompile(`\b` + Placeholder + `\b`)

func checkBody(text string, op Op) error {
	if strings.TrimSpace(text) == "" || strings.Contains(text, "\r") {
		return fmt.Errorf("%q: expected code, with plain newlines", text)
	}

	allowed := 0
	if op == Replace {
		allowed = 1
	}
	if n := len(placeholderWord.FindAllString(text, -1)); n > allowed {
		return fmt.Errorf("found the word %s %d times; it is allowed only in a replacement, and only once",
			Placeholder, n)
	}
	return nil
}

// Fill substitutes fragment for the placeholder in body.
func Fill(body, fragment string) string {
	return placeholderWord.ReplaceAllLiteralString(body, fragment)
}

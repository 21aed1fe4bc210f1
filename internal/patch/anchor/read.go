package anchor

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"strconv"
	"strings"

	"github.com/goccy/go-yaml"
	"github.com/goccy/go-yaml/ast"
	"github.com/goccy/go-yaml/parser"

	"observer-patch/internal/upstream/release"
)

// document is one YAML file, which has the hooks of one upstream file; docs/internals/hooks.md describes it.
type document struct {
	File     string      `yaml:"file"`
	Releases string      `yaml:"releases"`
	Modes    []string    `yaml:"modes"`
	Import   string      `yaml:"import"`
	Hooks    []hookEntry `yaml:"hooks"`
}

type hookEntry struct {
	ID       string       `yaml:"id"`
	Why      string       `yaml:"why"`
	Modes    []string     `yaml:"modes"`
	Releases string       `yaml:"releases"`
	In       headers      `yaml:"in"`
	Before   lineList     `yaml:"before"`
	After    lineList     `yaml:"after"`
	At       lineList     `yaml:"at"`
	Replace  string       `yaml:"replace"`
	Text     string       `yaml:"text"`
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

// UnmarshalYAML reads the entry and keeps its line.
func (h *hookEntry) UnmarshalYAML(n ast.Node) error {
	type plain hookEntry
	if m, ok := n.(*ast.MappingNode); ok && len(m.Values) > 0 {
		h.line = m.Values[0].Key.GetToken().Position.Line
	}
	return strictly(n, (*plain)(h))
}

// UnmarshalYAML takes a string or a list of strings.
func (l *lineList) UnmarshalYAML(n ast.Node) error { return oneOrMore(n, (*[]string)(l)) }

// UnmarshalYAML takes a string, or a list of strings and of lists of strings.
func (h *headers) UnmarshalYAML(n ast.Node) error { return oneOrMore(n, (*[]lineList)(h)) }

func oneOrMore[T any](n ast.Node, list *[]T) error {
	if n.Type() == ast.SequenceType {
		return strictly(n, list)
	}
	*list = make([]T, 1)
	return strictly(n, &(*list)[0])
}

func strictly(n ast.Node, into any) error { return yaml.NodeToValue(n, into, yaml.Strict()) }

// parseDocument reads one YAML file. Errors begin with "name:line".
func parseDocument(name string, text []byte) (d document, err error) {
	file, err := parser.ParseBytes(text, 0)
	if err == nil && (len(file.Docs) != 1 || file.Docs[0].Body == nil) {
		return d, fmt.Errorf("%s: expected one YAML document with file and hooks, as docs/internals/hooks.md describes", name)
	}
	if err == nil {
		err = strictly(file.Docs[0].Body, &d)
	}
	var ye yaml.Error
	if errors.As(err, &ye) && ye.GetToken() != nil && ye.GetToken().Position != nil {
		return d, fmt.Errorf("%s:%d: %s; docs/internals/hooks.md describes the format", name, ye.GetToken().Position.Line, ye.GetMessage())
	}
	if err != nil {
		return d, fmt.Errorf("%s: %w", name, err)
	}
	return d, nil
}

// ReadCatalog reads anchors/*.yaml and the Java and Scala files below patches/. It reports every
// mistake with file and line.
func ReadCatalog(fsys fs.FS) (*Catalog, error) {
	names, err := fs.Glob(fsys, "anchors/*.yaml")
	if err != nil {
		return nil, err
	}
	if len(names) == 0 {
		return nil, errors.New("found no anchors/*.yaml; expected one for each upstream file that is changed")
	}
	c := &Catalog{hooks: map[string][]Hook{}, files: map[string][]byte{}}
	r := reader{}
	for _, name := range names {
		text, err := fs.ReadFile(fsys, name)
		var d document
		if err == nil {
			d, err = parseDocument(name, text)
		}
		if err != nil {
			r.errs = append(r.errs, err)
			continue
		}
		if _, twice := c.hooks[d.File]; twice {
			r.wrong(name, "another YAML file is about %s, too; write its hooks into one", d.File)
		}
		c.hooks[d.File] = r.document(name, d)
	}
	if err := fs.WalkDir(fsys, "patches", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || !isSource(name) {
			return err
		}
		text, err := fs.ReadFile(fsys, name)
		c.files[strings.TrimPrefix(name, "patches/")] = text
		return err
	}); err != nil && !errors.Is(err, fs.ErrNotExist) {
		r.errs = append(r.errs, err)
	}
	return c, errors.Join(r.errs...)
}

func isSource(name string) bool { return path.Ext(name) == ".java" || path.Ext(name) == ".scala" }

type reader struct{ errs []error }

func (r *reader) wrong(pos, format string, args ...any) {
	r.errs = append(r.errs, fmt.Errorf("%s: %w", pos, fmt.Errorf(format, args...)))
}

func (r *reader) document(name string, d document) []Hook {
	if !fs.ValidPath(d.File) || !isSource(d.File) {
		r.wrong(name, "file %q: expected upstream's path of a .java or .scala file", d.File)
	}
	if len(d.Hooks) == 0 {
		r.wrong(name, "found no hooks")
	}
	all := Hook{Modes: r.modes(name, d.Modes), Releases: r.releases(name, d.Releases), Pos: name}
	var out []Hook
	if d.Import != "" {
		h := all
		h.ID, h.Place = "import", Place{Op: Import, Anchor: Lines{"import "}, Body: "import " + d.Import}
		if path.Ext(d.File) == ".java" {
			h.Place.Body += ";"
		}
		out = append(out, h)
	}
	for _, e := range d.Hooks {
		h := all
		h.Pos = fmt.Sprintf("%s:%d", name, e.line)
		r.hook(&h, e)
		out = append(out, h)
	}
	return out
}

var idForm = regexp.MustCompile(`^[a-z0-9]+(-[a-z0-9]+)*$`)

func (r *reader) hook(h *Hook, e hookEntry) {
	h.ID, h.Why = e.ID, e.Why
	if !idForm.MatchString(e.ID) {
		r.wrong(h.Pos, "id %q: expected small letters, digits and single hyphens", e.ID)
	}
	if e.Why == "" || strings.ContainsAny(e.Why, "\r\n") {
		r.wrong(h.Pos, "hook %s: why: %q: expected the reason for the change, on one line", e.ID, e.Why)
	}
	if e.Releases != "" {
		h.Releases = r.releases(h.Pos, e.Releases)
	}
	if e.Modes != nil {
		h.Modes = r.modes(h.Pos, e.Modes)
	}
	for _, in := range e.In {
		h.Place.In = append(h.Place.In, r.lines(h.Pos, "in", in))
	}
	ops := 0
	for _, op := range []struct {
		Op
		name  string
		lines lineList
	}{{Before, "before", e.Before}, {After, "after", e.After}, {Replace, "at", e.At}} {
		if op.lines != nil {
			ops++
			h.Place.Op, h.Place.Anchor = op.Op, r.lines(h.Pos, op.name, op.lines)
		}
	}
	if ops != 1 {
		r.wrong(h.Pos, "hook %s: found %d of before:, after: and at:, expected exactly one", e.ID, ops)
	}
	h.Place.Fragment, h.Place.Body = e.Replace, strings.TrimSuffix(e.Text, "\n")
	if (h.Place.Op == Replace) != (strings.TrimSpace(e.Replace) != "") || strings.ContainsAny(e.Replace, "\r\n") {
		r.wrong(h.Pos, "hook %s: replace: %q: expected a part of the line that at: names, and nothing without at:", e.ID, e.Replace)
	}
	if err := checkBody(h.Place.Body, h.Place.Op); err != nil {
		r.wrong(h.Pos, "hook %s: text: %w", e.ID, err)
	}
	for _, o := range e.Older {
		h.Older = append(h.Older, Older{Releases: r.releases(h.Pos, o.Releases), From: o.From, To: o.To})
		if o.From == "" || !strings.Contains(h.Place.String()+h.Place.Body, o.From) {
			r.wrong(h.Pos, "hook %s: older: from: %q is not in the hook", e.ID, o.From)
		}
	}
}

func (r *reader) lines(pos, what string, l lineList) Lines {
	if len(l) == 0 {
		r.wrong(pos, "%s: is empty; expected the beginning of a line", what)
	}
	for _, s := range l {
		if strings.TrimSpace(s) == "" || strings.TrimLeft(s, " \t") != s || strings.ContainsAny(s, "\r\n") {
			r.wrong(pos, "%s: %q: expected the beginning of one trimmed line", what, s)
		}
	}
	return Lines(l)
}

func (r *reader) releases(pos, text string) Range {
	out, err := parseRange(text)
	if err != nil {
		r.wrong(pos, "%w", err)
	}
	return out
}

// modes returns the modes of the clusters that need a file's hooks: without names, all.
func (r *reader) modes(pos string, names []string) []release.Mode {
	if len(names) == 0 {
		return []release.Mode{release.ZK, release.KRaft}
	}
	var out []release.Mode
	for _, m := range names {
		if mode := release.Mode(m); mode == release.ZK || mode == release.KRaft {
			out = append(out, mode)
		} else {
			r.wrong(pos, "mode %q: expected zk or kraft", m)
		}
	}
	return out
}

var gapWord = regexp.MustCompile(`\b` + Gap + `\b`)

func checkBody(text string, op Op) error {
	if strings.TrimSpace(text) == "" || strings.Contains(text, "\r") {
		return fmt.Errorf("%q: expected code, with plain newlines", text)
	}
	if n := len(gapWord.FindAllString(text, -1)); op == Replace && n > 1 || op != Replace && n > 0 {
		return fmt.Errorf("found the word %s %d times; a replacement may have it once, for the text that it replaces", Gap, n)
	}
	return nil
}

// Fill returns the text of a replacement with the replaced fragment in place of the gap.
func Fill(body, fragment string) string {
	return gapWord.ReplaceAllLiteralString(body, fragment)
}

// SplitLines returns the lines of a text, each with its own terminator; the last may have none.
func SplitLines(src []byte) []string {
	lines := strings.SplitAfter(string(src), "\n")
	if lines[len(lines)-1] == "" {
		lines = lines[:len(lines)-1]
	}
	return lines
}

// SetText changes the text of the hook at pos ("anchors/Partition.yaml:12") in the lines of that file. The slice keeps its
// length, so that the positions of other hooks stay valid.
func SetText(lines []string, pos, text string) error {
	at, err := strconv.Atoi(pos[strings.LastIndex(pos, ":")+1:])
	if err != nil {
		return err
	}
	for at < len(lines) && !strings.HasPrefix(lines[at-1], "  text:") {
		at++
	}
	for i := at; i < len(lines) && (lines[i] == "\n" || strings.HasPrefix(lines[i], "   ")); i++ {
		lines[i] = ""
	}
	if strings.Contains(text, "\n") {
		text += "\n"
	}
	entry, err := yaml.MarshalWithOptions(map[string]string{"text": text}, yaml.UseLiteralStyleIfMultiline(strings.TrimLeft(text, " \n") == text))
	lines[at-1] = ""
	for l := range strings.Lines(string(entry)) {
		lines[at-1] += strings.TrimRight("  "+l, " \n") + "\n"
	}
	return err
}

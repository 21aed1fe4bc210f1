package patch

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	"observer-patch/internal/patch/anchor"
)

// Import returns the files of anchors/ and patches/ in data that have to change so that the plan writes the edited tree: a
// patched tree in which somebody changed the code of hooks, or files of ours. Any other edit is an error with its line.
func (p *Plan) Import(upstream, edited, data fs.FS) (Tree, error) {
	was, err := p.Tree.WithoutHeaderCheck(upstream)
	if err != nil {
		return Tree{}, err
	}
	var out Tree
	for _, f := range was.Files {
		text, err := fs.ReadFile(edited, f.Path)
		if err == nil && f.Before != nil && string(text) != string(f.After) {
			f, err = p.importHooks(f, text, data)
			out.Files = append(out.Files, f)
		}
		if err != nil {
			return Tree{}, err
		}
	}
	catalog, err := anchor.ReadCatalog(changed{data, out})
	if err != nil {
		return Tree{}, err
	}
	now, err := NewPlan(upstream, catalog, p.Target)
	if err == nil {
		err = now.Err()
	}
	compare := func(name string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() && d.Name() == ".git" {
			return fs.SkipDir
		}
		if err != nil || !d.Type().IsRegular() {
			return err
		}
		_, err = fs.Stat(upstream, name)
		ours := errors.Is(err, fs.ErrNotExist)
		if ours && (!strings.Contains(name, "/src/main/") || path.Ext(name) != ".java" && path.Ext(name) != ".scala") {
			return nil // a build or an editor left it
		}
		text, err := fs.ReadFile(edited, name)
		if err != nil {
			return err
		}
		if ours {
			if old, err := fs.ReadFile(data, "patches/"+name); err != nil || string(old) != string(text) {
				out.Files = append(out.Files, File{Path: "patches/" + name, After: text})
			}
			return nil
		}
		want, err := fs.ReadFile(changed{changed{upstream, was}, now.Tree}, name)
		if err != nil {
			return err
		}
		return checkSame(name, anchor.SplitLines(want), anchor.SplitLines(text))
	}
	for _, tree := range []fs.FS{upstream, edited} {
		if err == nil {
			err = fs.WalkDir(tree, ".", compare)
		}
	}
	return out, err
}

// checkSame returns an error for the first line that is not the wanted one.
func checkSame(name string, want, now []string) error {
	for i := range max(len(want), len(now)) {
		if line := append(want, "")[min(i, len(want))]; i >= len(now) || now[i] != line {
			return fmt.Errorf("%s:%d: expected %q; only code between a comment of this patch and upstream's next line can be imported", name, i+1, anchor.Excerpt(line))
		}
	}
	return nil
}

// importHooks returns the file of anchors/ with the code that an edited file has between our comments and upstream's next lines.
func (p *Plan) importHooks(f File, text []byte, data fs.FS) (File, error) {
	was, now := sections(f.After), sections(text)
	edits := slices.DeleteFunc(slices.Clone(f.Edits), func(e Edit) bool { return !strings.Contains(e.Pos, ":") }) // imports
	var out File
	var yaml []string
	line := 1
	for i := range max(len(was), len(now)) {
		if i >= len(was) || i >= len(now) || i > 0 && now[i][0] != was[i][0] {
			return File{}, fmt.Errorf("%s:%d: a comment of this patch was added, removed or changed here or above", f.Path, line)
		}
		if line += len(now[i]); i == 0 {
			continue
		}
		e := edits[i-1]
		code := now[i][1:max(1, len(now[i])-len(was[i])+e.NewLines.Count)]
		if slices.Equal(code, was[i][1:e.NewLines.Count]) {
			continue
		}
		l := p.Matches[slices.IndexFunc(p.Matches, func(l anchor.Match) bool { return l.Pos == e.Pos })]
		body := f.body(l, code)
		for _, o := range l.Source.Older {
			if strings.Contains(body+l.Source.Place.Body, o.From) {
				return File{}, fmt.Errorf("%s:%d: the code of hook %s depends on the release: where others have %q, %s has %q; edit it in %s",
					f.Path, line-len(now[i])+1, l.Hook, o.From, o.Releases, o.To, l.Pos)
			}
		}
		if yaml == nil {
			out.Path, _, _ = strings.Cut(l.Pos, ":")
			text, err := fs.ReadFile(data, out.Path)
			if err != nil {
				return File{}, err
			}
			yaml = anchor.SplitLines(text)
		}
		if err := anchor.SetText(yaml, l.Pos, body); err != nil {
			return File{}, err
		}
	}
	out.After = []byte(strings.Join(yaml, ""))
	return out, nil
}

// sections splits a file before each comment of ours.
func sections(text []byte) [][]string {
	out := [][]string{nil}
	for _, l := range anchor.SplitLines(text) {
		if strings.HasPrefix(strings.TrimSpace(l), anchor.Mark) {
			out = append(out, nil)
		}
		out[len(out)-1] = append(out[len(out)-1], l)
	}
	return out
}

// body returns code as its hook has it: without the indentation, and without what upstream has around a replacement.
func (f File) body(l anchor.Match, code []string) string {
	text := strings.TrimSuffix(strings.Join(code, ""), "\n")
	if l.Op == anchor.Replace {
		line := strings.TrimSuffix(anchor.SplitLines(f.Before)[l.Start-1], "\n")
		text = strings.TrimSuffix(strings.TrimPrefix(text, line[:l.Column]), line[l.Column+len(l.Fragment):])
		if strings.Contains(l.Source.Place.Body, anchor.Gap) {
			text = strings.Replace(text, l.Fragment, anchor.Gap, 1)
		}
	}
	return strings.ReplaceAll(strings.TrimPrefix(text, l.Indent), "\n"+l.Indent, "\n")
}

package patch

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	"observer-patch/internal/patch/anchor"
)

// Import returns the files in patches/ that must change for the plan to produce the edited tree. Only hunks and new
// classes may have been edited; any other edit is an error that names its line. data holds the current catalog.
func (p *Plan) Import(upstream, edited, data fs.FS) (Tree, error) {
	original, err := p.Tree.WithoutHeaderCheck(upstream)
	if err != nil {
		return Tree{}, err
	}
	var out Tree
	for _, f := range original.Files {
		text, err := fs.ReadFile(edited, f.Path)
		if err == nil && f.Before != nil && string(text) != string(f.After) {
			f, err = p.importHooks(f, text, data)
			out.Files = append(out.Files, f)
		}
		if err != nil {
			return Tree{}, err
		}
	}
	catalog, err := anchor.ReadCatalog(overlayFS{FS: data, tree: out})
	if err != nil {
		return Tree{}, err
	}
	updated, err := NewPlan(upstream, catalog, p.Target)
	if err == nil {
		err = updated.Err()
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
			return out.importClass(name, text, data)
		}
		want, err := fs.ReadFile(overlayFS{FS: overlayFS{FS: upstream, tree: original}, tree: updated.Tree}, name)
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

// importClass adds the file in patches/ for a class that upstream does not have, unless data has it already.
func (t *Tree) importClass(name string, text []byte, data fs.FS) error {
	file := anchor.PatchFile(name)
	if want, _ := anchor.NewClassPath(file, text); want != name {
		return fmt.Errorf("%s: the package clause does not match the directory; correct one of them", name)
	}
	old, err := fs.ReadFile(data, file)
	if owner, _ := anchor.NewClassPath(file, old); err == nil && owner != name {
		return fmt.Errorf("%s: %s already belongs to another class; rename the new one", name, file)
	}
	if !bytes.Equal(old, text) {
		t.Files = append(t.Files, File{Path: file, After: text})
	}
	return nil
}

// checkSame reports the first line that differs.
func checkSame(name string, want, updated []string) error {
	for i := range max(len(want), len(updated)) {
		if line := append(want, "")[min(i, len(want))]; i >= len(updated) || updated[i] != line {
			return fmt.Errorf("%s:%d: expected %q; only code between a comment of this patch and upstream's next line can "+
				"be imported", name, i+1, anchor.Excerpt(line))
		}
	}
	return nil
}

// importHooks returns the hunk file of f, updated with the code that follows each marker comment in text.
func (p *Plan) importHooks(f File, text []byte, data fs.FS) (File, error) {
	original := sections(f.After)
	updated := sections(text)
	edits := slices.DeleteFunc(slices.Clone(f.Edits), func(e Edit) bool { return e.HunkPos == "" }) // imports
	var out File
	line := 1
	for i := range max(len(original), len(updated)) {
		if i >= len(original) || i >= len(updated) || i > 0 && updated[i][0] != original[i][0] {
			return File{}, fmt.Errorf("%s:%d: a comment of this patch was added, removed or changed here or above", f.Path, line)
		}
		line += len(updated[i])
		if i == 0 {
			continue
		}
		e := edits[i-1]
		code := updated[i][1:max(1, len(updated[i])-len(original[i])+e.NewLines.Count)]
		if slices.Equal(code, original[i][1:e.NewLines.Count]) {
			continue
		}
		l := p.Matches[slices.IndexFunc(p.Matches, func(l anchor.Match) bool { return l.Pos == e.Pos })]
		body := f.body(l, code)
		for _, o := range l.Source.Older {
			if strings.Contains(body+l.Source.Place.Body, o.From) {
				return File{}, fmt.Errorf(
					"%s:%d: the code of hook %s depends on the release: where others have %q, %s has %q; edit it in %s",
					f.Path, line-len(updated[i])+1, l.Hook, o.From, o.Releases, o.To, l.Source.HunkPos)
			}
		}
		var err error
		if out.After == nil {
			out.Path = anchor.PatchFile(f.Path)
			if out.After, err = fs.ReadFile(data, out.Path); err != nil {
				return File{}, err
			}
		}
		if out.After, err = anchor.ReplaceHunk(out.Path, out.After, l.Source.Hunk, body); err != nil {
			return File{}, err
		}
	}
	return out, nil
}

// sections splits a file before each marker comment.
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

// body strips the indentation, and upstream's text around a replacement, from applied code.
func (f File) body(l anchor.Match, code []string) string {
	text := strings.TrimSuffix(strings.Join(code, ""), "\n")
	if l.Op == anchor.Replace {
		line := strings.TrimSuffix(anchor.SplitLines(f.Before)[l.Start-1], "\n")
		text = strings.TrimSuffix(strings.TrimPrefix(text, line[:l.Column]), line[l.Column+len(l.Fragment):])
		if strings.Contains(l.Source.Place.Body, anchor.Placeholder) {
			text = strings.Replace(text, l.Fragment, anchor.Placeholder, 1)
		}
	}
	return strings.ReplaceAll(strings.TrimPrefix(text, l.Indent), "\n"+l.Indent, "\n")
}

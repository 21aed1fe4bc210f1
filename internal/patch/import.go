package patch

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/samber/lo"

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
	if err != nil {
		return Tree{}, err
	}
	if err := updated.Err(); err != nil {
		return Tree{}, err
	}

	// Apart from new classes, the edited tree must be what the updated hooks make of upstream's.
	expected := overlayFS{FS: overlayFS{FS: upstream, tree: original}, tree: updated.Tree}
	compare := func(name string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() && d.Name() == ".git" {
			return fs.SkipDir
		}
		if err != nil || !d.Type().IsRegular() {
			return err
		}
		_, err = fs.Stat(upstream, name)
		ours := errors.Is(err, fs.ErrNotExist)
		if ours && !isMainSource(name) {
			return nil // a build or an editor left it
		}
		text, err := fs.ReadFile(edited, name)
		if err != nil {
			return err
		}
		if ours {
			return out.importClass(name, text, data)
		}
		want, err := fs.ReadFile(expected, name)
		if err != nil {
			return err
		}
		return checkSame(name, anchor.SplitLines(want), anchor.SplitLines(text))
	}
	for _, tree := range []fs.FS{upstream, edited} {
		if err := fs.WalkDir(tree, ".", compare); err != nil {
			return Tree{}, err
		}
	}
	return out, nil
}

func isMainSource(name string) bool {
	extension := path.Ext(name)
	return strings.Contains(name, "/src/main/") && (extension == ".java" || extension == ".scala")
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
		line := lo.NthOrEmpty(want, i)
		if i >= len(updated) || updated[i] != line {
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
		// A section is the comment, the hunk's code, and upstream's lines, whose number must not have changed.
		upstreamLines := len(original[i]) - e.NewLines.Count
		code := updated[i][1:max(1, len(updated[i])-upstreamLines)]
		if slices.Equal(code, original[i][1:e.NewLines.Count]) {
			continue
		}
		match, _ := lo.Find(p.Matches, func(m anchor.Match) bool { return m.Pos == e.Pos })
		body := f.body(match, code)
		for _, older := range match.Source.Older {
			if strings.Contains(body+match.Source.Place.Body, older.From) {
				return File{}, fmt.Errorf(
					"%s:%d: the code of hook %s depends on the release: where others have %q, %s has %q; edit it in %s",
					f.Path, line-len(updated[i])+1, match.Hook, older.From, older.Releases, older.To, match.Source.HunkPos)
			}
		}
		var err error
		if out.After == nil {
			out.Path = anchor.PatchFile(f.Path)
			if out.After, err = fs.ReadFile(data, out.Path); err != nil {
				return File{}, err
			}
		}
		if out.After, err = anchor.ReplaceHunk(out.Path, out.After, match.Source.Hunk, body); err != nil {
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
func (f File) body(match anchor.Match, code []string) string {
	text := strings.TrimSuffix(strings.Join(code, ""), "\n")
	if match.Op == anchor.Replace {
		line := strings.TrimSuffix(anchor.SplitLines(f.Before)[match.Start-1], "\n")
		text = strings.TrimPrefix(text, line[:match.Column])
		text = strings.TrimSuffix(text, line[match.Column+len(match.Fragment):])
		if strings.Contains(match.Source.Place.Body, anchor.Placeholder) {
			text = strings.Replace(text, match.Fragment, anchor.Placeholder, 1)
		}
	}
	return strings.ReplaceAll(strings.TrimPrefix(text, match.Indent), "\n"+match.Indent, "\n")
}

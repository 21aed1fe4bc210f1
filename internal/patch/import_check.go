package patch

import (
	"bytes"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"testing/fstest"

	"github.com/samber/lo"

	"observer-patch/internal/patch/anchor"
)

// This file checks that the result of an import reproduces the edited tree.

// requireReproduced applies the changed catalog, and returns an error if the result differs from the edited tree.
func (im *importer) requireReproduced(changes Tree) error {
	catalog, err := ChangedCatalog(im.data, changes)
	if err != nil {
		return err
	}

	plan, err := NewPlan(im.upstream, catalog, im.plan.Target)
	if err != nil {
		return err
	}
	if err := plan.Err(); err != nil {
		return err
	}

	result := overlayFS{FS: im.upstream, tree: plan.Tree}
	for _, name := range slices.Sorted(maps.Keys(im.classes)) {
		if text, _ := result.ReadFile(name); !bytes.Equal(text, im.classes[name]) {
			return fmt.Errorf("%s: the patch would not reproduce this file; check 'releases', 'modes' and 'older' "+
				"of the class in anchors/", name)
		}
	}

	for _, f := range im.files {
		text, err := result.ReadFile(f.path)
		if err != nil {
			return err
		}
		if err := f.requireSame(splitImports(f.path, f.src, text)); err != nil {
			return err
		}
	}
	return im.checkMinimal(catalog, plan.Tree)
}

// checkMinimal returns an error if the changed catalog, which yields the tree full, breaks the minimal profile. The
// maintainer has edited only the full profile, in which one hunk can hide a mistake in another.
func (im *importer) checkMinimal(catalog *anchor.Catalog, full Tree) error {
	plan, err := NewPlan(im.upstream, catalog.Minimal(), im.plan.Target)
	if err == nil {
		err = plan.Err()
	}
	if err != nil {
		return fmt.Errorf("in the minimal profile: %w", err)
	}

	kept := map[string]int{}
	for _, m := range plan.Matches {
		kept[m.Hook]++
	}
	for _, f := range im.catalog.Minimal().For(im.plan.Target) {
		for _, hook := range f.Hooks {
			if kept[hook.ID]--; kept[hook.ID] < 0 && hook.Place.Op != anchor.Import {
				return fmt.Errorf("the minimal profile would lose its version of hook %s, at %s; import the hunk with its "+
					"code unchanged, and then split both versions by 'releases'", hook.ID, hook.HunkPos)
			}
		}
	}

	const advice = "each hunk must be complete without the hunks of the full profile"
	for _, minimal := range plan.Tree.Files {
		i := slices.IndexFunc(full.Files, func(f File) bool { return f.Path == minimal.Path })
		if minimal.Before == nil || i < 0 {
			continue
		}
		f := full.Files[i]
		if anchor.Depth(minimal.After) != anchor.Depth(f.After) {
			return fmt.Errorf("%s: the brackets would not balance in the minimal profile; %s", f.Path, advice)
		}
		upstream := anchor.SplitLines(f.Before)
		for _, e := range f.Edits {
			line, _, _ := bytes.Cut(bytes.TrimSpace([]byte(e.OldLines.of(upstream))), []byte("\n"))
			if len(line) > 0 && bytes.Count(minimal.After, line) > max(bytes.Count(f.Before, line), bytes.Count(f.After, line)) {
				return fmt.Errorf("%s: the minimal profile would run %q twice; %s", f.Path, anchor.Excerpt(string(line)), advice)
			}
		}
	}
	return nil
}

// requireSame reports the first difference from the applied file, except for hunk names and the order of imports.
func (f *editedFile) requireSame(applied *editedFile) error {
	if missing := lo.Without(applied.imports, f.imports...); len(missing) > 0 {
		return fmt.Errorf("%s lacks %q; put it back, or remove it in anchors/", f.path, missing[0])
	}

	lines := slices.Clone(f.lines)
	for _, b := range f.blocks {
		_, why := b.named()
		lines[b.index] = b.indent + anchor.Mark + why + "\n"
	}

	for i := range max(len(lines), len(applied.lines)) {
		want, got := lineAt(applied.lines, i), lineAt(lines, i)
		if want != got && isMark(want) && isMark(got) && slices.Contains(lines, want) {
			return fmt.Errorf("%s:%d: expected %q; hunks at one place follow the order of their anchors, so import them "+
				"in that order, and then reorder the anchors", f.path, f.numbers[i], anchor.Excerpt(want))
		}
		if want != got {
			return fmt.Errorf("%s:%d: expected %q; a hunk must be indented at least as far as its comment, must be "+
				"identical wherever it is used, and must not contain text that its 'older' rules replace",
				f.path, f.numbers[i], anchor.Excerpt(want))
		}
		if f.isBraced(i) != applied.isBraced(i) {
			return fmt.Errorf("%s:%d: the patch would not put the same lines in braces; put them around one statement and "+
				"all of its hunks", f.path, f.numbers[i])
		}
	}
	return nil
}

// ChangedCatalog returns the catalog that data will hold once the result of [Plan.Import] is written to it.
func ChangedCatalog(data fs.FS, changes Tree) (*anchor.Catalog, error) {
	files := fstest.MapFS{}
	for _, dir := range []string{"anchors", "patches"} {
		err := fs.WalkDir(data, dir, func(name string, d fs.DirEntry, err error) error {
			if err != nil || d.IsDir() {
				return err
			}
			text, err := fs.ReadFile(data, name)
			files[name] = &fstest.MapFile{Data: text}
			return err
		})
		if err != nil {
			return nil, err
		}
	}

	for _, f := range changes.Files {
		files[f.Path] = &fstest.MapFile{Data: f.After}
	}
	return anchor.ReadCatalog(files)
}

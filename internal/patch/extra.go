package patch

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"observer-patch/internal/errkind"
	"observer-patch/internal/patch/anchor"
	"observer-patch/internal/upstream/release"
)

// ExtraPatch is a unified diff that the user supplies, such as a security fix.
type ExtraPatch struct {
	// Name is the name of the file, for messages and documents.
	Name string
	Text []byte
}

// SHA256 returns the digest of the diff in lower-case hexadecimal.
func (p ExtraPatch) SHA256() string {
	sum := sha256.Sum256(p.Text)
	return hex.EncodeToString(sum[:])
}

// NewPlanWith is like [NewPlan], but first applies extra patches in order, omitting the files that cannot affect the
// jars. Their edits have the owner "<name>#<hunk number in the file>". A patch that does not apply, or that breaks an
// anchor, is [errkind.Drift]; one that changes dependencies is [errkind.Refused].
func NewPlanWith(fsys fs.FS, c *anchor.Catalog, t release.Target, extra ...ExtraPatch) (*Plan, error) {
	extraTree, skipped, err := Series(extra).apply(fsys)
	if err != nil {
		return nil, err
	}
	name := strings.Join(Series(extra).Names(), " with ")
	p, err := NewPlan(overlayFS{FS: fsys, tree: extraTree}, c, t)
	if err != nil {
		return nil, err
	}
	if len(p.Mismatches) > 0 {
		return p, extraTree.conflict(fsys, c, t, p, name)
	}
	for _, f := range extraTree.Files {
		i := slices.IndexFunc(p.Tree.Files, func(o File) bool { return o.Path == f.Path })
		if i < 0 {
			p.Tree.Files = append(p.Tree.Files, f)
			continue
		}
		if p.Tree.Files[i], err = compose(f, p.Tree.Files[i]); err != nil {
			return nil, errkind.Drift.Errorf("%s conflicts with this tool's patch: %w%s", name, err, howToMerge)
		}
	}
	sortFiles(p.Tree.Files)
	p.ExtraPatches = extra
	p.Skipped = skipped
	return p, nil
}

const howToMerge = "\n'observer-patch help build.md' describes how to merge them"

// conflict blames the first anchor that the extra patch broke on the nearest hunk of that patch.
func (t Tree) conflict(fsys fs.FS, c *anchor.Catalog, target release.Target, p *Plan, name string) error {
	plain, err := NewPlan(fsys, c, target)
	if err != nil {
		return err
	}
	for _, m := range p.Mismatches {
		place := slices.IndexFunc(plain.Matches, func(l anchor.Match) bool { return l.Pos == m.Pos && l.Path == m.Path })
		file := slices.IndexFunc(t.Files, func(f File) bool { return f.Path == m.Path })
		if place < 0 || file < 0 {
			continue
		}
		line := plain.Matches[place].Start
		nearest := slices.MinFunc(t.Files[file].Edits, func(a, b Edit) int { return a.distance(line) - b.distance(line) })
		return errkind.Drift.Errorf(
			"%s conflicts with this tool's patch: %s: hunk %s changes the code around line %d, which the hook %s needs%s",
			name, m.Path, nearest.Owner, line, m.Hook, howToMerge)
	}
	return nil // the anchors do not match without the patch either: see Plan.Err
}

// distance returns how many lines of the old text are between an edit and a line.
func (e Edit) distance(line int) int {
	return max(e.OldLines.First-line, line-(e.OldLines.First+max(e.OldLines.Count, 1)-1), 0)
}

// compose composes two successive changes of a file; second.Before must equal first.After. Overlapping edits are an
// error.
func compose(first, second File) (File, error) {
	out := File{Path: first.Path, Before: first.Before, After: second.After}
	a := slices.Clone(first.Edits)
	b := second.Edits
	after := anchor.SplitLines(second.After)
	grownA := 0
	grownB := 0 // lines that the edits so far have added
	for len(a) > 0 || len(b) > 0 {
		switch {
		case len(a) == 0 || len(b) > 0 && b[0].OldLines.end() <= a[0].NewLines.start():
			e := b[0]
			e.OldLines.First -= grownA
			grownB += e.NewLines.Count - e.OldLines.Count
			out.Edits = append(out.Edits, e)
			b = b[1:]
		case len(b) == 0 || a[0].NewLines.end() <= b[0].OldLines.start():
			e := a[0]
			e.NewLines.First += grownB
			grownA += e.NewLines.Count - e.OldLines.Count
			out.Edits = append(out.Edits, e)
			a = a[1:]
		case b[0].OldLines.Count == 0 && strings.HasPrefix(after[b[0].NewLines.start()], "import "):
			// Our import may split a block of imports that the extra patch adds.
			rest := a[0]
			a[0].NewLines.Count = b[0].OldLines.start() - a[0].NewLines.start()
			rest.OldLines = Lines{First: a[0].OldLines.end() + 1}
			rest.NewLines = Lines{First: a[0].NewLines.end() + 1, Count: rest.NewLines.Count - a[0].NewLines.Count}
			a = slices.Insert(a, 1, rest)
		default:
			return File{}, fmt.Errorf("%s: hunk %s changes line %d, where the hook %s goes",
				first.Path, a[0].Owner, a[0].OldLines.First, b[0].Owner)
		}
	}
	if first.Before == nil { // a file that is new as a whole has one edit
		return File{}, fmt.Errorf("%s is added by the patch, but this tool's patch changes it", first.Path)
	}
	return out, nil
}

// overlayFS overlays a file system with the patched files of a tree.
type overlayFS struct {
	fs.FS
	tree Tree
}

// ReadFile returns the text after the change.
func (c overlayFS) ReadFile(name string) ([]byte, error) {
	for _, f := range c.tree.Files {
		if f.Path == name && f.Deleted() {
			return nil, &fs.PathError{Op: "open", Path: name, Err: fs.ErrNotExist}
		} else if f.Path == name {
			return f.After, nil
		}
	}
	return fs.ReadFile(c.FS, name)
}

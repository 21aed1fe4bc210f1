package patch

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/samber/lo"
	"github.com/sourcegraph/go-diff/diff"

	"observer-patch/internal/errkind"
	"observer-patch/internal/patch/anchor"
	"observer-patch/internal/upstream/versions"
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

// IsIn reports whether the sources already contain the patch. That is the case if the patch does not apply, and the
// result of each hunk that can affect the jars is present. If this cannot be established, IsIn returns false.
func (p ExtraPatch) IsIn(fsys fs.FS) bool {
	if _, _, err := (Series{p}).apply(fsys); errkind.Of(err) != errkind.Drift {
		return false
	}

	diffs, _, err := p.sourceDiffs()
	return err == nil && lo.EveryBy(diffs, func(file *diff.FileDiff) bool { return hasResult(fsys, file) })
}

func hasResult(fsys fs.FS, file *diff.FileDiff) bool {
	d, err := resolvePaths(file)
	if err != nil {
		return false
	}
	text, err := fs.ReadFile(fsys, cmp.Or(d.to, d.from))
	if d.to == "" {
		return errors.Is(err, fs.ErrNotExist)
	}

	lines := anchor.SplitLines(text)
	return err == nil && lo.EveryBy(d.Hunks, func(hunk *diff.Hunk) bool {
		_, after := sides(hunk)
		return len(matchingLines(lines, after)) == 1
	})
}

// NewPlanWith is like [NewPlan], but first applies the extra patches in order, skipping files that cannot affect the
// jars. For their edits, [Edit.Owner] is "<name>#<hunk number in the file>". A patch that does not apply, or that
// conflicts with the observer patch, is an [errkind.Drift] error. A patch that changes dependencies is an
// [errkind.Refused] error.
func NewPlanWith(fsys fs.FS, catalog *anchor.Catalog, target versions.Target, extra ...ExtraPatch) (*Plan, error) {
	extraTree, skipped, err := Series(extra).apply(fsys)
	if err != nil {
		return nil, err
	}

	name := strings.Join(Series(extra).Names(), " with ")
	plan, err := NewPlan(overlayFS{FS: fsys, tree: extraTree}, catalog, target)
	if err != nil {
		return nil, err
	}
	if len(plan.Mismatches) > 0 {
		return plan, extraTree.conflict(fsys, catalog, target, plan, name)
	}

	for _, f := range extraTree.Files {
		i := slices.IndexFunc(plan.Tree.Files, func(o File) bool { return o.Path == f.Path })
		if i < 0 {
			plan.Tree.Files = append(plan.Tree.Files, f)
			continue
		}
		if plan.Tree.Files[i], err = compose(f, plan.Tree.Files[i]); err != nil {
			return nil, errkind.Drift.Errorf("%s conflicts with this tool's patch: %w%s", name, err, howToMerge)
		}
	}

	sortFiles(plan.Tree.Files)
	plan.ExtraPatches = extra
	plan.Skipped = skipped
	return plan, nil
}

const howToMerge = "\n'observer-patch help build.md' describes how to merge them"

// conflict returns an error for the first hook of the observer patch that applies without the extra patches in t, but
// not with them. The error reports the nearest hunk of the extra patches as the cause.
func (t Tree) conflict(fsys fs.FS, catalog *anchor.Catalog, target versions.Target, plan *Plan, name string) error {
	plain, err := NewPlan(fsys, catalog, target)
	if err != nil {
		return err
	}

	for _, mismatch := range plan.Mismatches {
		place := slices.IndexFunc(plain.Matches, func(match anchor.Match) bool {
			return match.Pos == mismatch.Pos && match.Path == mismatch.Path
		})

		file := slices.IndexFunc(t.Files, func(f File) bool { return f.Path == mismatch.Path })
		if place < 0 || file < 0 {
			continue
		}

		line := plain.Matches[place].Start
		nearest := slices.MinFunc(t.Files[file].Edits, func(a, b Edit) int { return a.distance(line) - b.distance(line) })
		return errkind.Drift.Errorf(
			"%s conflicts with this tool's patch: %s: hunk %s changes the code around line %d, which the hook %s needs%s",
			name, mismatch.Path, nearest.Owner, line, mismatch.Hook, howToMerge)
	}
	return nil // the extra patches are not the cause; Plan.Err reports any mismatches
}

// distance returns how many lines of the old text are between an edit and a line.
func (e Edit) distance(line int) int {
	first := e.OldLines.First
	last := first + max(e.OldLines.Count, 1) - 1
	return max(first-line, line-last, 0)
}

// compose composes two successive changes of a file; second.Before must equal first.After. Overlapping edits are an
// error.
func compose(first, second File) (File, error) {
	out := File{Path: first.Path, Before: first.Before, After: second.After}
	extra := slices.Clone(first.Edits)
	hooks := second.Edits
	after := anchor.SplitLines(second.After)

	// These count the net lines that each change has added so far, to translate line numbers between the texts.
	grownByExtra := 0
	grownByHooks := 0
	for len(extra) > 0 || len(hooks) > 0 {
		hookIsNext := len(extra) == 0 || len(hooks) > 0 && hooks[0].OldLines.end() <= extra[0].NewLines.start()
		switch {
		case hookIsNext:
			e := hooks[0]
			e.OldLines.First -= grownByExtra
			grownByHooks += e.growth()
			out.Edits = append(out.Edits, e)
			hooks = hooks[1:]
		case len(hooks) == 0 || extra[0].NewLines.end() <= hooks[0].OldLines.start():
			e := extra[0]
			e.NewLines.First += grownByHooks
			grownByExtra += e.growth()
			out.Edits = append(out.Edits, e)
			extra = extra[1:]
		case hooks[0].OldLines.Count == 0 && strings.HasPrefix(after[hooks[0].NewLines.start()], "import "):
			// The observer patch may insert an import in the middle of the imports that the extra patch adds. Split the extra
			// patch's edit at that line.
			rest := extra[0]
			extra[0].NewLines.Count = hooks[0].OldLines.start() - extra[0].NewLines.start()
			rest.OldLines = Lines{First: extra[0].OldLines.end() + 1}
			rest.NewLines = Lines{First: extra[0].NewLines.end() + 1, Count: rest.NewLines.Count - extra[0].NewLines.Count}
			extra = slices.Insert(extra, 1, rest)
		default:
			return File{}, fmt.Errorf("%s: hunk %s changes line %d, where the hook %s is applied",
				first.Path, extra[0].Owner, extra[0].OldLines.First, hooks[0].Owner)
		}
	}

	if first.Before == nil { // an added file is a single edit, which cannot be split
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
func (o overlayFS) ReadFile(name string) ([]byte, error) {
	f, patched := lo.Find(o.tree.Files, func(f File) bool { return f.Path == name })
	switch {
	case !patched:
		return fs.ReadFile(o.FS, name)
	case f.Deleted():
		return nil, &fs.PathError{Op: "open", Path: name, Err: fs.ErrNotExist}
	}
	return f.After, nil
}

// IsSkipped reports whether the patch is valid, but changes only files that cannot affect the jars, such as tests.
func (p ExtraPatch) IsSkipped() bool {
	diffs, _, err := p.sourceDiffs()
	return err == nil && len(diffs) == 0
}

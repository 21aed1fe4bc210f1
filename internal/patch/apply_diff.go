package patch

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/sourcegraph/go-diff/diff"

	"observer-patch/internal/errkind"
	"observer-patch/internal/patch/anchor"
)

// ApplyDiff applies a unified diff from git diff, git format-patch or diff -ruN. Every hunk must match at its stated
// line, without offset or fuzz. The owner of each edit is "<path>#<hunk number>".
//
// Path traversal, symbolic links, binary hunks, renames, deletions and mode changes are [errkind.Refused]. Hunks that
// do not apply are [errkind.Drift]; the error says where each would apply.
func ApplyDiff(fsys fs.FS, text []byte) (Tree, error) {
	files, err := parseDiff(text)
	if err != nil {
		return Tree{}, err
	}
	return applyFiles(fsys, files)
}

func applyFiles(fsys fs.FS, files []*diff.FileDiff) (Tree, error) {
	var t Tree
	var mismatches []error
	seen := map[string]bool{}
	for _, d := range files {
		name, isNew, err := checkFile(fsys, d)
		if err == nil && seen[name] {
			err = fmt.Errorf("%s is listed twice in the patch; put all changes into one diff", name)
		}
		if err != nil {
			return Tree{}, errkind.Refused.Errorf("refused: %w", err)
		}
		seen[name] = true
		var before []byte
		if !isNew {
			if len(d.Hunks) == 0 {
				return Tree{}, fmt.Errorf("the patch is damaged: it names %s and has no hunk for it", name)
			}
			if before, err = fs.ReadFile(fsys, name); errors.Is(err, fs.ErrNotExist) {
				return Tree{}, errkind.Drift.Errorf("the patch changes %s, which the sources do not have; "+
					"leave that file out, or use a patch for this release", name)
			} else if err != nil {
				return Tree{}, err
			}
			if before == nil {
				before = []byte{}
			}
		} else if _, err := fs.Stat(fsys, name); !errors.Is(err, fs.ErrNotExist) {
			return Tree{}, errkind.Drift.Errorf("the patch adds %s, which the tree already has", name)
		}
		f, errs := applyHunks(name, before, d.Hunks)
		if len(errs) == 0 && len(before) > 0 && len(f.After) == 0 {
			return Tree{}, errkind.Refused.Errorf("refused: %w", deletionError(name))
		}
		mismatches = append(mismatches, errs...)
		t.Files = append(t.Files, f)
	}
	if len(mismatches) > 0 {
		return Tree{}, errkind.Drift.Errorf("the patch does not match the sources:\n%w\n"+
			"Make it against the tag of this release, without this tool's changes", errors.Join(mismatches...))
	}
	sortFiles(t.Files)
	return t, nil
}

// mailFooter matches the signature of git format-patch, whose first line looks like a deletion.
var mailFooter = regexp.MustCompile(`(?m)^-- ?\r?\n[0-9][^\n]*\n*`)

func parseDiff(text []byte) (files []*diff.FileDiff, err error) {
	// The parser would skip binary hunks silently.
	for _, l := range strings.Split(string(text), "\n") {
		if strings.HasPrefix(l, "GIT binary patch") || strings.HasPrefix(l, "Binary files ") {
			return nil, errkind.Refused.Errorf("refused: the patch has a binary hunk (%q)", anchor.Excerpt(l))
		}
	}
	if bytes.IndexByte(text, 0) >= 0 {
		return nil, errkind.Refused.Errorf("refused: the patch has a NUL byte; expected text in UTF-8")
	}
	files, err = diff.ParseMultiFileDiffOptions(mailFooter.ReplaceAll(text, nil), diff.ParseOptions{KeepCR: true})
	if err != nil {
		return nil, fmt.Errorf("the patch is not a unified diff: %w", err)
	}
	if len(files) == 0 {
		return nil, errors.New("the patch changes nothing; expected a unified diff")
	}
	for _, f := range files {
		for _, h := range f.Hunks {
			if err := validateHunk(h); err != nil {
				return nil, fmt.Errorf("the patch is damaged: %s: %w", f.NewName, err)
			}
		}
	}
	return files, nil
}

// validateHunk validates a hunk against the line counts in its header, after dropping trailing empty lines.
func validateHunk(h *diff.Hunk) error {
	o, n := sides(h)
	for len(o) > int(h.OrigLines) && len(n) > int(h.NewLines) && bytes.HasSuffix(h.Body, []byte("\n\n")) {
		h.Body, o, n = h.Body[:len(h.Body)-1], o[:len(o)-1], n[:len(n)-1]
	}
	if len(o) != int(h.OrigLines) || len(n) != int(h.NewLines) {
		return fmt.Errorf("hunk %s has %d old and %d new lines", hunkHeader(h), len(o), len(n))
	}
	if h.OrigStartLine < 0 || h.NewStartLine < 0 {
		return fmt.Errorf("hunk %s: negative line", hunkHeader(h))
	}
	return nil
}

func hunkHeader(h *diff.Hunk) string {
	return fmt.Sprintf("@@ -%d,%d +%d,%d @@", h.OrigStartLine, h.OrigLines, h.NewStartLine, h.NewLines)
}

var newMode = regexp.MustCompile(`^new (?:file )?mode ([0-7]{6})`)

// checkFile returns the path that a file diff modifies or adds. Any other operation is an error.
func checkFile(fsys fs.FS, d *diff.FileDiff) (name string, isNew bool, err error) {
	// git diff --no-prefix writes the same name twice.
	bare := d.OrigName == d.NewName || slices.Contains(d.Extended, "diff --git "+d.NewName+" "+d.NewName)
	if d.NewName == "" {
		return "", false, fmt.Errorf("the patch has only the name of %s; make it with diff -ruN", d.OrigName)
	}
	if d.NewName == devNull {
		if name, err = treePath(d.OrigName, bare); err == nil {
			err = deletionError(name)
		}
		return "", false, err
	}
	if name, err = treePath(d.NewName, bare); err != nil {
		return "", false, err
	}
	if isNew = d.OrigName == devNull; !isNew {
		old, err := treePath(d.OrigName, bare)
		if err != nil {
			return "", false, err
		}
		if old != name {
			return "", false, fmt.Errorf("%s is renamed to %s; expected changes of text and new files", old, name)
		}
		_, err = fs.Stat(fsys, name)
		isNew = len(d.Hunks) == 1 && d.Hunks[0].OrigLines == 0 && errors.Is(err, fs.ErrNotExist) // as diff -N writes it
	}
	for _, x := range d.Extended {
		if mode := newMode.FindStringSubmatch(x); mode != nil && mode[1] != "100644" {
			return "", false, fmt.Errorf("%s gets the mode %s; expected 100644, a regular file", name, mode[1])
		}
	}
	for p := name; p != "."; p = path.Dir(p) {
		if i, err := fs.Lstat(fsys, p); err == nil && i.Mode()&fs.ModeSymlink != 0 {
			return "", false, fmt.Errorf("%s leads through the link %s; expected plain files and directories", name, p)
		}
	}
	return name, isNew, nil
}

// deletionError returns the error for a deleted file, which classes that are not recompiled may still need.
func deletionError(name string) error {
	return fmt.Errorf("the patch deletes %s; leave that out of the diff, and the file stays as it is", name)
}

// treePath converts a name in a diff to a path in the tree. Unless bare is set, it strips one component, like patch
// -p1.
func treePath(name string, bare bool) (string, error) {
	first, rest, ok := strings.Cut(name, "/")
	if bare {
		first, rest, ok = "", name, true
	}
	switch {
	case path.IsAbs(name) || strings.ContainsAny(name, "\\:"):
		return "", fmt.Errorf("%q is an absolute path; expected a/<path below the tree>", name)
	case !ok || first == ".." || !fs.ValidPath(rest) || rest == ".":
		return "", fmt.Errorf("%q leaves the tree; expected a/<path below the tree>", name)
	}
	for _, part := range strings.Split(rest, "/") {
		if strings.EqualFold(part, ".git") {
			return "", fmt.Errorf("%q is git's own; expected a source file", name)
		}
	}
	return rest, nil
}

package patch

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/sourcegraph/go-diff/diff"
	"golang.org/x/text/encoding"

	"observer-patch/internal/errkind"
	"observer-patch/internal/patch/anchor"
	"observer-patch/internal/textutil"
)

// ApplyDiff applies a unified diff from git diff, git format-patch or diff -ruN, which may change a file repeatedly. A
// hunk must match without fuzz, either at its stated line or at exactly one other line. [Edit.Owner] is set to
// "<path>#<hunk number>".
//
// Path traversal, symbolic links, binary hunks and mode changes are [errkind.Refused] errors. A hunk that does not
// apply is an [errkind.Drift] error, which describes the closest match.
func ApplyDiff(fsys fs.FS, text []byte) (Tree, error) {
	files, err := parseDiff(text)
	if err != nil {
		return Tree{}, err
	}
	var t Tree
	if err := t.applyFiles(fsys, files, ""); err != nil {
		return Tree{}, err
	}
	return t, nil
}

// fileDiff is the diff of one file, with the file's path in the tree before and after it.
type fileDiff struct {
	*diff.FileDiff
	// from is empty if the diff adds the file. to is empty if the diff deletes the file.
	from string
	to   string
}

// moves reports whether the diff copies or renames the file.
func (d fileDiff) moves() bool { return d.from != "" && d.to != "" && d.from != d.to }

func (d fileDiff) hasHeader(line string) bool { return slices.Contains(d.Extended, line) }

// applyFiles applies diffs on top of the changes in t. If owner is set, it is used instead of the path in [Edit.Owner].
func (t *Tree) applyFiles(fsys fs.FS, files []*diff.FileDiff, owner string) error {
	var mismatches []error
	for _, file := range files {
		d, err := resolvePaths(file)
		if err != nil {
			return errkind.Refused.Errorf("refused: %w", err)
		}
		if err := d.check(fsys); err != nil {
			return errkind.Refused.Errorf("refused: %w", err)
		}

		before, err := d.preimage(overlayFS{FS: fsys, tree: *t})
		if err != nil {
			return err
		}

		name := cmp.Or(d.to, d.from)
		f, errs := applyHunks(name, cmp.Or(owner, name), before, d.Hunks)
		switch {
		case len(errs) > 0:
			mismatches = append(mismatches, errs...)
		case d.to == "" && len(f.After) > 0:
			mismatches = append(mismatches, fmt.Errorf("  %s: is deleted, but has lines that are not in the patch", name))
		case d.moves():
			t.add(wholeFile(d.to, cmp.Or(owner, d.to), nil, f.After))
			if !d.hasHeader("copy from " + d.from) {
				t.add(wholeFile(d.from, cmp.Or(owner, d.from), before, []byte{}))
			}
		default:
			t.add(f)
		}
	}

	if len(mismatches) > 0 {
		return errkind.Drift.Errorf("the patch does not match the sources:\n%w\n"+
			"Create the patch against the unmodified tag of this Kafka version", errors.Join(mismatches...))
	}

	sortFiles(t.Files)
	return nil
}

// preimage returns the text to which a diff applies, or nil if it adds a file.
func (d fileDiff) preimage(fsys fs.FS) ([]byte, error) {
	inPlace := d.from == d.to
	if d.to != "" && !inPlace {
		if _, err := fs.ReadFile(fsys, d.to); !errors.Is(err, fs.ErrNotExist) {
			return nil, errkind.Drift.Errorf("the patch adds %s, which already exists", d.to)
		}
	}

	if d.from == "" {
		return nil, nil
	}
	if inPlace && len(d.Hunks) == 0 {
		return nil, fmt.Errorf("the patch is damaged: it lists %s but has no hunk for it", d.from)
	}

	text, err := fs.ReadFile(fsys, d.from)
	if !errors.Is(err, fs.ErrNotExist) {
		return append([]byte{}, text...), err // not nil, even for an empty file
	}

	// diff -N writes a new file as a change of an empty one.
	if inPlace && len(d.Hunks) == 1 && d.Hunks[0].OrigLines == 0 {
		return nil, nil
	}

	return nil, errkind.Drift.Errorf(
		"the patch changes %s, which is not in the sources; backport the fix to this Kafka version", d.from)
}

// wholeFile returns the change that replaces all lines of a file.
func wholeFile(name, owner string, before, after []byte) File {
	return File{
		Path:   name,
		Before: before,
		After:  after,
		Edits: []Edit{{
			Owner:    owner + "#1",
			OldLines: Lines{First: 1, Count: len(anchor.SplitLines(before))},
			NewLines: Lines{First: 1, Count: len(anchor.SplitLines(after))},
		}},
	}
}

// add records a change on top of any earlier one of the same file.
func (t *Tree) add(f File) {
	i := slices.IndexFunc(t.Files, func(other File) bool { return other.Path == f.Path })
	if i < 0 {
		t.Files = append(t.Files, f)
		return
	}
	t.Files[i] = squash(t.Files[i], f)
	if bytes.Equal(t.Files[i].Before, f.After) { // the changes cancel each other
		t.Files = slices.Delete(t.Files, i, i+1)
	}
}

var (
	// sectionStart matches the first line of a mail from git format-patch, or of git's diff of one file.
	sectionStart = regexp.MustCompile(`(?m)^(From [0-9a-f]+ Mon Sep 17 |diff --git )`)
	// mailFooter matches the signature of git format-patch, whose first line looks like a deletion.
	mailFooter = regexp.MustCompile(`(?m)^-- ?\r?\n[0-9][^\n]*\n*`)
	gitHeader  = regexp.MustCompile(`^diff --git (\S+) (\S+)`)
	binaryHunk = regexp.MustCompile(`(?m)^(GIT binary patch|Binary files .* differ)`)
	// hunkStart also matches a header with a prefix that no line of a hunk can have.
	hunkStart = regexp.MustCompile(`(?m)^(?:[^-+ \n][^\n]*?)??@@ -(\d+)[,\d]* \+\d`)
	textHunk  = regexp.MustCompile(`(?m)^\+\+\+ .*\n@@ -`)
	// savedWithCRLF matches a header that an editor or a mailer has converted. The diff of a file with CRLF has none.
	savedWithCRLF = regexp.MustCompile(`(?m)^\+\+\+ .*\r\n@@ -`)
)

// parseDiff returns the diffs of the files, in order. It ignores commit messages.
func parseDiff(content []byte) (files []*diff.FileDiff, err error) {
	written, err := textutil.Decode(content, encoding.Nop)
	if err != nil {
		return nil, errkind.Refused.Errorf("refused: the patch is not text: %w", err)
	}

	if written, err = decodeMails(written); err != nil {
		return nil, err
	}

	text := mailFooter.ReplaceAll(written, nil)
	// The text contains no NUL byte, so NUL can be used to separate the sections.
	text = sectionStart.ReplaceAll(text, []byte("\x00$1"))
	sections := bytes.Split(text, []byte{0})
	for _, section := range sections {
		if savedWithCRLF.Match(section) {
			section = bytes.ReplaceAll(section, []byte("\r\n"), []byte("\n"))
		}
		header := gitHeader.FindSubmatch(section)
		binary := string(binaryHunk.Find(section))
		switch {
		case binary != "" && header != nil: // refused by fileDiff.check, unless it is a test resource
			files = append(files,
				&diff.FileDiff{OrigName: string(header[1]), NewName: string(header[2]), Extended: []string{binary}})
		case binary != "": // the parser would skip it silently
			return nil, errkind.Refused.Errorf("refused: the patch has a binary hunk (%q)", anchor.Excerpt(binary))
		case header != nil || len(sections) == 1 || textHunk.Match(section):
			parsed, err := parseSection(section)
			if err != nil {
				return nil, err
			}
			if len(parsed) == 0 && header != nil {
				return nil, fmt.Errorf("the patch is damaged: it lists %s but has no hunk for it", header[2])
			}
			files = append(files, parsed...)
		}
	}

	if err := checkEveryHunkIsRead(written, files); err != nil {
		return nil, err
	}
	if len(files) == 0 {
		return nil, errors.New("the patch changes nothing; expected a unified diff")
	}
	return files, nil
}

// checkEveryHunkIsRead compares the hunks with the headers in the text. After a line that it does not understand, the
// parser silently skips to the next file.
func checkEveryHunkIsRead(text []byte, files []*diff.FileDiff) error {
	var read []*diff.Hunk
	for _, f := range files {
		read = append(read, f.Hunks...)
	}
	for i, at := range hunkStart.FindAllSubmatchIndex(text, -1) {
		oldStart, _ := strconv.Atoi(string(text[at[2]:at[3]])) // a number that is too large matches no hunk
		if i >= len(read) || int(read[i].OrigStartLine) != oldStart {
			return fmt.Errorf("the patch is damaged: the hunk in line %d does not directly follow a file header or another "+
				"hunk; remove what stands before it", textutil.LineAt(text, at[0]))
		}
	}
	return nil
}

func parseSection(text []byte) ([]*diff.FileDiff, error) {
	if !textHunk.Match(text) { // the parser would mistake the blank line before the next mail for a header
		text = slices.Concat(bytes.TrimRight(text, "\n"), []byte("\n"))
	}

	files, err := diff.ParseMultiFileDiffOptions(text, diff.ParseOptions{KeepCR: true})
	if err != nil {
		return nil, fmt.Errorf("the patch is not a unified diff: %w", err)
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
	before, after := sides(h)
	for len(before) > int(h.OrigLines) && len(after) > int(h.NewLines) && bytes.HasSuffix(h.Body, []byte("\n\n")) {
		h.Body = h.Body[:len(h.Body)-1]
		before = before[:len(before)-1]
		after = after[:len(after)-1]
	}

	if len(before) != int(h.OrigLines) || len(after) != int(h.NewLines) {
		return fmt.Errorf("hunk %s has %d old and %d new lines", hunkHeader(h), len(before), len(after))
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

// resolvePaths converts the names in a diff to paths in the tree.
func resolvePaths(file *diff.FileDiff) (d fileDiff, err error) {
	bothDevNull := file.OrigName == devNull && file.NewName == devNull
	if file.NewName == "" || bothDevNull {
		return fileDiff{}, fmt.Errorf("the patch lists %s without its content; create it with diff -ruN", file.OrigName)
	}

	d.FileDiff = file
	if d.OrigName != devNull {
		if d.from, err = treePath(d.OrigName, d.hasBareNames()); err != nil {
			return fileDiff{}, err
		}
	}

	if d.NewName != devNull {
		d.to, err = treePath(d.NewName, d.hasBareNames())
	}
	return d, err
}

// hasBareNames reports whether the names lack the prefixes a/ and b/, as with git diff --no-prefix.
func (d fileDiff) hasBareNames() bool {
	if d.OrigName == d.NewName || d.hasHeader("rename to "+d.NewName) {
		return true
	}
	return slices.ContainsFunc(d.Extended, func(header string) bool {
		names := gitHeader.FindStringSubmatch(header)
		return names != nil && names[1] == names[2]
	})
}

// check returns an error unless the diff changes only the text of regular files.
func (d fileDiff) check(fsys fs.FS) error {
	for _, header := range d.Extended {
		if binaryHunk.MatchString(header) {
			return fmt.Errorf("the patch has a binary hunk for %s", d.to)
		}
		if mode := newMode.FindStringSubmatch(header); mode != nil && mode[1] != "100644" {
			return fmt.Errorf("%s gets the mode %s; expected 100644, a regular file", d.to, mode[1])
		}
	}

	if d.moves() && !d.hasHeader("rename from "+d.from) && !d.hasHeader("copy from "+d.from) {
		return fmt.Errorf("%s is renamed to %s without git's rename header; make the patch with git diff", d.from, d.to)
	}

	for _, name := range []string{d.from, d.to} {
		for prefix := path.Clean(name); prefix != "."; prefix = path.Dir(prefix) {
			if info, err := fs.Lstat(fsys, prefix); err == nil && info.Mode()&fs.ModeSymlink != 0 {
				return fmt.Errorf("%s leads through the link %s; expected plain files and directories", name, prefix)
			}
		}
	}
	return nil
}

// treePath converts a name in a diff to a path in the tree. Unless bare is set, it strips one component, like patch
// -p1.
func treePath(name string, bare bool) (string, error) {
	first, rest, ok := strings.Cut(name, "/")
	if bare {
		first = ""
		rest = name
		ok = true
	}

	switch {
	case path.IsAbs(name) || strings.ContainsAny(name, "\\:"):
		return "", fmt.Errorf("%q is an absolute path; expected a/<path below the tree>", name)
	case !ok || first == ".." || !fs.ValidPath(rest) || rest == ".":
		return "", fmt.Errorf("%q is outside the tree; expected a/<path below the tree>", name)
	}

	for _, part := range strings.Split(rest, "/") {
		if strings.EqualFold(part, ".git") {
			return "", fmt.Errorf("%q is inside .git; expected a source file", name)
		}
	}
	return rest, nil
}

package patch

import (
	"bytes"
	"fmt"
	"io/fs"
	"mime"
	"slices"
	"strings"

	"observer-patch/internal/patch/anchor"
)

// Commit is one commit of the patch, when the patch is exported as a series for git am.
type Commit struct {
	// Name, Subject and Message are as in [anchor.Layer].
	Name    string
	Subject string
	Message string
	// Tree is the change from the previous commit.
	Tree Tree
}

// Commits splits the planned changes into one commit for each [anchor.Layer] (feature) that changes something in the
// target. Applied in order, the commits produce the same files as p.Tree. The user's extra patches, if any, are
// combined in the first commit, because the observer patch is applied on top of them.
//
// The arguments are those of [NewPlan]. It fails if the plan has mismatches, or if [anchor.Catalog.Layers] fails.
func (p *Plan) Commits(fsys fs.FS, catalog *anchor.Catalog) ([]Commit, error) {
	if err := p.Err(); err != nil {
		return nil, err
	}
	layers, err := catalog.Layers()
	if err != nil {
		return nil, err
	}

	extra := p.ExtraPatches.emptyCommit()
	if len(p.ExtraPatches) > 0 {
		if extra.Tree, _, err = p.ExtraPatches.apply(fsys); err != nil {
			return nil, err
		}
	}
	base := overlayFS{FS: fsys, tree: extra.Tree}

	commits := []Commit{extra}
	var previous Tree
	for i, layer := range layers {
		prefix, err := NewPlan(base, catalog.Prefix(i+1), p.Target)
		if err != nil {
			return nil, err
		}

		change := prefix.Tree.since(previous)
		commits = append(commits, Commit{Name: layer.Name, Subject: layer.Subject, Message: layer.Message, Tree: change})
		previous = prefix.Tree
	}
	return slices.DeleteFunc(commits, func(c Commit) bool { return len(c.Tree.Files) == 0 }), nil
}

// emptyCommit returns the commit for the user's extra patches, with its message but without any changes. The caller
// sets Tree.
func (s Series) emptyCommit() Commit {
	message := "These patches were passed with --with-patch. Their changes to tests and\ndocumentation are left out.\n\n"
	for _, extra := range s {
		message += fmt.Sprintf("* %q, SHA-256 %s\n", extra.Name, extra.SHA256())
	}
	return Commit{Name: "extra-patches", Subject: "Apply the extra patches", Message: message}
}

// since returns the changes from previous to t. previous must be the result of applying fewer layers of the same patch.
func (t Tree) since(previous Tree) Tree {
	var change Tree
	for _, file := range t.Files {
		if i := slices.IndexFunc(previous.Files, func(f File) bool { return f.Path == file.Path }); i >= 0 {
			file = file.since(previous.Files[i])
		}
		if len(file.Edits) > 0 {
			change.Files = append(change.Files, file)
		}
	}
	return change
}

// since returns the changes from previous to f. It assumes that f contains every edit of previous, in the same order.
// The text of an edit differs only if the full profile replaces a hunk of the default one.
func (f File) since(previous File) File {
	change := File{Path: f.Path, Before: previous.After, After: f.After}
	before := anchor.SplitLines(change.Before)
	after := anchor.SplitLines(change.After)

	earlier := previous.Edits
	grown := 0 // the net lines that the change adds above the current edit
	for _, edit := range f.Edits {
		if len(earlier) > 0 && edit.includes(earlier[0]) && earlier[0].NewLines.of(before) == edit.NewLines.of(after) {
			earlier = earlier[1:]
			continue
		}
		// An edit with the same Pos but different text replaces a hunk. Imports are the exception, because all imports
		// of a file share one Pos.
		replaced := edit.OldLines.Count
		for len(earlier) > 0 && edit.includes(earlier[0]) && edit.Owner != anchor.ImportID {
			replaced += earlier[0].growth()
			earlier = earlier[1:]
		}

		edit.OldLines.Count = replaced
		edit.OldLines.First = edit.NewLines.First - grown
		grown += edit.growth()
		change.Edits = append(change.Edits, edit)
	}
	return change
}

// includes reports whether both edits come from the same anchor, or other lies within the lines that e replaces. The
// latter happens if a later layer adds braces around a statement, or adds a hunk within them.
func (e Edit) includes(other Edit) bool {
	overlaps := e.OldLines.start() < other.OldLines.end() && other.OldLines.start() < e.OldLines.end()
	return e.Pos == other.Pos || overlaps
}

// of returns the text of the range, given all lines of the file.
func (l Lines) of(lines []string) string { return strings.Join(lines[l.start():l.end()], "") }

// MailPrefix is the beginning of every [Commit.Mail]. Its date is the constant that marks git-format-patch(1)'s output.
const MailPrefix = "From 0000000000000000000000000000000000000000 Mon Sep 17 00:00:00 2001\n" +
	"From: observer-patch <observer-patch@example.invalid>\n"

// Mail returns the commit as a message in mbox format, for git am. number is its 1-based position among total commits.
// note is placed after the "---" line, so git omits it from the commit. The message has no date, so that it is
// deterministic.
func (c Commit) Mail(number, total int, note string) ([]byte, error) {
	diff, err := c.Tree.Diff()
	if err != nil {
		return nil, err
	}

	mail := bytes.NewBufferString(MailPrefix)
	fmt.Fprintf(mail, "Subject: [PATCH %d/%d] %s\n", number, total, mime.QEncoding.Encode("UTF-8", c.Subject))
	mail.WriteString("MIME-Version: 1.0\n")
	mail.WriteString("Content-Type: text/plain; charset=UTF-8\n")
	mail.WriteString("Content-Transfer-Encoding: 8bit\n")
	fmt.Fprintf(mail, "\n%s\n---\n%s\n\n", strings.TrimSpace(c.Message), note)

	for _, file := range c.Tree.Files {
		size := Tree{Files: []File{file}}.Summary()
		fmt.Fprintf(mail, " %s | +%d -%d\n", file.Path, size.Inserted, size.Deleted)
	}
	fmt.Fprintf(mail, "\n%s", diff)
	return mail.Bytes(), nil
}

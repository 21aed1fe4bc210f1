package clitest

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/go-git/go-git/v5"
	"github.com/go-git/go-git/v5/plumbing/object"
	"github.com/rogpeppe/go-internal/diff"
	"github.com/stretchr/testify/require"

	observerpatch "observer-patch"
	"observer-patch/internal/patch"
	"observer-patch/test/framework/maventest"
)

// Data returns a directory for --data with a copy of the embedded data.
func Data(t testing.TB) string {
	t.Helper()
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, observerpatch.Data()))
	return dir
}

// DataWithoutCommits is like [Data], but removes upstream's commit hashes from versions.lock. Use it with [Repository],
// whose hashes differ from upstream's.
func DataWithoutCommits(t testing.TB) string {
	t.Helper()
	dir := Data(t)
	ReplaceInFile(t, filepath.Join(dir, "versions.lock"), `(?m)^ +commit: .*\n`, "")
	return dir
}

// RemoveVersion removes a Kafka version from a directory that [Data] returned, so that the tool treats the version as
// new and untested.
func RemoveVersion(t testing.TB, data, version string) {
	t.Helper()
	quoted := regexp.QuoteMeta(version)
	lock := filepath.Join(data, "versions.lock")
	ReplaceInFile(t, filepath.Join(data, "versions.yaml"), `(?m)^- version: `+quoted+`\n(  .*\n)*`, "")
	ReplaceInFile(t, lock, `(?m)^  `+quoted+`:\n(    .*\n)*`, "")
	ReplaceInFile(t, lock, `(?m)^  org\.apache\.kafka:\S+:`+quoted+`\b.*\n`, "")
}

// Unpatched extracts the sources jars of a Kafka version, and returns the directory. It needs Maven.
func Unpatched(t testing.TB, version string) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "upstream")
	require.NoError(t, patch.Tree{}.Write(t.Context(), maventest.Sources(t, version), dir))
	return dir
}

// OlderTag is the tag of the first commit in a [Repository]. A shallow clone must not contain that commit.
const OlderTag = "older"

// Repository creates a git repository in dir, commits the existing files, tags the commit, and returns its hash.
func Repository(t testing.TB, dir, tag string) (commit string) {
	t.Helper()
	repo, err := git.PlainInit(dir, false)
	require.NoError(t, err)
	tree, err := repo.Worktree()
	require.NoError(t, err)
	author := &object.Signature{Name: "test", Email: "test@invalid", When: time.Unix(1, 0)}

	older, err := tree.Commit("empty", &git.CommitOptions{Author: author, AllowEmptyCommits: true})
	require.NoError(t, err)
	_, err = repo.CreateTag(OlderTag, older, nil)
	require.NoError(t, err)

	require.NoError(t, tree.AddWithOptions(&git.AddOptions{All: true}))
	head, err := tree.Commit("sources", &git.CommitOptions{Author: author})
	require.NoError(t, err)
	_, err = repo.CreateTag(tag, head, &git.CreateTagOptions{Tagger: author, Message: tag})
	require.NoError(t, err)
	return head.String()
}

// Insertion is an edit of an upstream file.
type Insertion struct {
	// File is a path in the source tree.
	File string
	// After must occur in the file exactly once. Text is inserted directly after it.
	After string
	Text  string
}

// Diff returns the edit as a unified diff against a Kafka version. It needs Maven. The diff is generated at run time
// because its context lines are upstream's code, which must not be stored in this repository.
func (i Insertion) Diff(t testing.TB, version string) string {
	t.Helper()
	before, err := fs.ReadFile(maventest.Sources(t, version), i.File)
	require.NoError(t, err)
	require.Equal(t, 1, strings.Count(string(before), i.After), i.After)
	after := strings.Replace(string(before), i.After, i.After+i.Text, 1)
	return string(diff.Diff("a/"+i.File, before, "b/"+i.File, []byte(after)))
}

// TempFile writes text to a file of that name in a new directory, and returns its path.
func TempFile(t testing.TB, name, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	require.NoError(t, os.WriteFile(path, []byte(text), 0o644))
	return path
}

// ReadFile returns the text of the file whose path is joined from elem.
func ReadFile(t testing.TB, elem ...string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(elem...))
	require.NoError(t, err)
	return string(text)
}

// Contents returns the text of each file below dir, by its relative path.
func Contents(t testing.TB, dir string) map[string]string {
	t.Helper()
	files := map[string]string{}
	err := fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			files[name] = ReadFile(t, dir, name)
		}
		return err
	})
	require.NoError(t, err)
	return files
}

// ReplaceInFile replaces every match of a regular expression, as [regexp.Regexp.ReplaceAllString] does. It requires a
// match, and returns the line of the first one, counted from 1.
func ReplaceInFile(t testing.TB, path, pattern, replacement string) (line int) {
	t.Helper()
	text := ReadFile(t, path)
	expression := regexp.MustCompile(pattern)
	match := expression.FindStringIndex(text)
	require.NotNil(t, match, "%s in %s", pattern, path)
	require.NoError(t, os.WriteFile(path, []byte(expression.ReplaceAllString(text, replacement)), 0o644))
	return 1 + strings.Count(text[:match[0]], "\n")
}

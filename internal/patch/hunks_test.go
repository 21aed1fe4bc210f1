package patch_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/errkind"
	"observer-patch/internal/patch"
)

const change = "@@ -1,1 +1,1 @@\n-g\n+h\n"

// refused asserts that a safety check rejects the diff.
func refused(t *testing.T, text, want string) {
	t.Helper()
	tree, err := patch.ApplyDiff(fileSystem([]byte("f\n")), []byte(text))
	require.Error(t, err)
	assert.Equal(t, errkind.Refused, errkind.Of(err), err)
	assert.Contains(t, err.Error(), want)
	assert.Empty(t, tree.Files)
}

func TestApplyDiffRefusesPathTraversal(t *testing.T) {
	refused(t, "--- a/../../etc/passwd\n+++ b/../../etc/passwd\n"+change, "is outside the tree")
	refused(t, "--- a/b/../../../x\n+++ b/b/../../../x\n"+change, "is outside the tree")
	refused(t, "--- /dev/null\n+++ b/../x\n@@ -0,0 +1,1 @@\n+h\n", "is outside the tree")
	refused(t, "--- a/b/G.scala\n+++ ../b/G.scala\n"+change, "is outside the tree")
}

func TestApplyDiffRefusesAbsolutePath(t *testing.T) {
	refused(t, "--- /etc/passwd\n+++ /etc/passwd\n"+change, "absolute path")
	refused(t, "--- a//etc/passwd\n+++ b//etc/passwd\n"+change, "is outside the tree")
	refused(t, "--- a/C:\\x\n+++ b/C:\\x\n"+change, "absolute path")
}

func TestApplyDiffRefusesGitDirectory(t *testing.T) {
	refused(t, "--- /dev/null\n+++ b/.git/hooks/post-checkout\n@@ -0,0 +1,1 @@\n+h\n", "is inside .git")
	refused(t, "--- /dev/null\n+++ b/x/.GIT/config\n@@ -0,0 +1,1 @@\n+h\n", "is inside .git")
}

func TestApplyDiffRefusesNewSymlink(t *testing.T) {
	refused(t, "diff --git a/l b/l\nnew file mode 120000\n--- /dev/null\n+++ b/l\n@@ -0,0 +1,1 @@\n+/etc\n", "mode 120000")
	refused(t, "diff --git a/l b/l\nnew file mode 160000\n--- /dev/null\n+++ b/l\n@@ -0,0 +1,1 @@\n"+
		"+Subproject commit 1\n", "mode 160000")
}

func TestApplyDiffRefusesBinaryHunk(t *testing.T) {
	refused(t, "diff --git a/x.jar b/x.jar\nindex 1..2 100644\nGIT binary patch\nliteral 3\nKc$\n", "binary hunk")
	refused(t, "diff --git a/x.jar b/x.jar\nBinary files a/x.jar and b/x.jar differ\n", "binary hunk")
	refused(t, "--- a/b/G.scala\n+++ b/b/G.scala\n@@ -1,1 +1,1 @@\n-g\n+\x00\n", "NUL byte")
}

func TestApplyDiffRefusesFileOperations(t *testing.T) {
	refused(t, "diff --git a/b/G.scala b/../c\nsimilarity index 100%\nrename from b/G.scala\nrename to ../c\n",
		"is outside the tree")
	refused(t, "diff --git a/b/G.scala b/b/G.scala\nold mode 100644\nnew mode 100755\n", "b/G.scala gets the mode 100755")
	refused(t, "Only in new/b: G.scala\n", "create it with diff -ruN")
	refused(t, "--- a/b/G.scala\n+++ b/c\n"+change, "is renamed")
}

func TestApplyDiffReportsReadError(t *testing.T) {
	_, err := patch.ApplyDiff(fileSystem([]byte("f\n")), []byte("--- a/b\n+++ b/b\n"+change)) // b is a directory
	require.Error(t, err)
	assert.NotContains(t, err.Error(), "is not in the sources")
	assert.Equal(t, errkind.Other, errkind.Of(err))
}

func TestApplyDiffRefusesEscapingSymlink(t *testing.T) {
	outside := t.TempDir()
	tree := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(outside, "G.scala"), []byte("g\n"), 0o644))
	require.NoError(t, os.Symlink(outside, filepath.Join(tree, "b")))
	_, err := patch.ApplyDiff(os.DirFS(tree), []byte("--- a/b/G.scala\n+++ b/b/G.scala\n"+change))
	require.Error(t, err)
	assert.Equal(t, errkind.Refused, errkind.Of(err))
	assert.Contains(t, err.Error(), "leads through the link b")

	err = patch.Tree{}.Write(t.Context(), os.DirFS(tree), t.TempDir())
	assert.Equal(t, errkind.Refused, errkind.Of(err), "an absolute link is not copied")
	require.NoError(t, os.Remove(filepath.Join(tree, "b")))
	require.NoError(t, os.Symlink("../elsewhere", filepath.Join(tree, "b")))
	err = patch.Tree{}.Write(t.Context(), os.DirFS(tree), t.TempDir())
	assert.Equal(t, errkind.Refused, errkind.Of(err), "a link that leaves the tree is not copied")
	require.NoError(t, os.Remove(filepath.Join(tree, "b")))
	require.NoError(t, os.Symlink("c", filepath.Join(tree, "b")))
	out := t.TempDir()
	require.NoError(t, patch.Tree{}.Write(t.Context(), os.DirFS(tree), out), "a link inside is kept")
	to, err := os.Readlink(filepath.Join(out, "b"))
	require.NoError(t, err)
	assert.Equal(t, "c", to)
}

func TestApplyDiffDiagnosesMismatch(t *testing.T) {
	src := "one\ntwo\nthree\nfour\nfive\n"
	cases := map[string]struct {
		hunk string
		want string
	}{
		"no context":    {hunk: "@@ -3,1 +3,2 @@\n one\n+new\n", want: "hunk 1 @@ -3,1 +3,2 @@: would apply at line 1"},
		"counts differ": {hunk: "@@ -2,1 +2,2 @@\n zero\n-zero\n+one\n+two\n", want: "damaged"},
		"applied":       {hunk: "@@ -1,1 +1,2 @@\n-zero\n+one\n+two\n", want: "is already applied at line 1"},
		"nearly": {
			hunk: "@@ -2,3 +2,2 @@\n two\n-drei\n four\n",
			want: "2 of its 3 lines match from line 2 on, the first that differs is line 3: expected \"drei\"",
		},
		"nowhere": {hunk: "@@ -2,1 +2,1 @@\n-zwei\n+zwo\n", want: "does not apply"},
		"Windows": {
			hunk: "@@ -2,1 +2,1 @@\n-two\r\n+zwo\r\n",
			want: "its lines end with CRLF, but the file uses LF",
		},
		"past the end": {hunk: "@@ -9,0 +10,1 @@\n+six\n", want: "cannot be inserted after line 9; the file has 5 lines"},
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			_, err := patch.ApplyDiff(fileSystem([]byte(src)), []byte("--- a/a/F.scala\n+++ b/a/F.scala\n"+c.hunk))
			require.Error(t, err)
			assert.Contains(t, err.Error(), c.want)
		})
	}
	_, err := patch.ApplyDiff(fileSystem([]byte(src)),
		[]byte("--- a/a/F.scala\n+++ b/a/F.scala\n@@ -1,1 +1,1 @@\n-x\n+y\n@@ -5,1 +5,1 @@\n-five\n+5\n"))
	assert.Equal(t, errkind.Drift, errkind.Of(err), "one bad hunk fails the whole patch")
	_, err = patch.ApplyDiff(fileSystem([]byte(src)), []byte("--- a/a/Gone.scala\n+++ b/a/Gone.scala\n"+change))
	assert.ErrorContains(t, err, "a/Gone.scala")
	_, err = patch.ApplyDiff(fileSystem([]byte(src)), []byte("--- /dev/null\n+++ b/a/F.scala\n@@ -0,0 +1,1 @@\n+h\n"))
	assert.ErrorContains(t, err, "which already exists")
	_, err = patch.ApplyDiff(fileSystem([]byte(src)), []byte("hello\n"))
	assert.Error(t, err)
}

func FuzzApplyDiff(f *testing.F) {
	f.Add("--- a/b/G.scala\n+++ b/b/G.scala\n"+change, "f\n")
	f.Add("diff --git a/a/F.scala b/a/F.scala\n--- a/a/F.scala\n+++ b/a/F.scala\n@@ -1,1 +1,2 @@\n f\n+g\n"+
		"\\ No newline at end of file\n", "f\n")
	f.Add("--- /dev/null\n+++ b/../x\n@@ -0,0 +1,1 @@\n+h\n", "")
	f.Fuzz(func(t *testing.T, text, src string) {
		tree, err := patch.ApplyDiff(fileSystem([]byte(src)), []byte(text))
		if err != nil {
			return
		}
		for _, file := range tree.Files {
			if strings.HasPrefix(file.Path, "/") || strings.Contains("/"+file.Path+"/", "/../") {
				t.Fatalf("path %q", file.Path)
			}
		}
		tree.Summary()
	})
}

func TestApplyDiffRejectsFileWithoutHunks(t *testing.T) {
	_, err := patch.ApplyDiff(fileSystem([]byte("f\n")), []byte("--- a/b/G.scala\n+++ b/b/G.scala\n"))
	assert.ErrorContains(t, err, "it lists b/G.scala but has no hunk for it")
	tree, err := patch.ApplyDiff(fileSystem([]byte("f\n")),
		[]byte("diff --git a/b/E b/b/E\nnew file mode 100644\nindex 0..1\n"))
	require.NoError(t, err, "a new empty file needs no hunk")
	assert.Len(t, tree.Files, 1)
}

// A diff with a stray line is applied completely, or not at all.
func TestApplyDiffDropsNoHunk(t *testing.T) {
	const source, want = "a\nb\nc\nd\ne\n", "A\nb\nC\nd\nE\n"
	hunks := "--- a/a/F.scala\n+++ b/a/F.scala\n@@ -1 +1 @@\n-a\n+A\n@@ -3 +3 @@\n-c\n+C\n@@ -5 +5 @@\n-e\n+E\n"
	const gitHeader, emptyFile = "diff --git a/a/F.scala b/a/F.scala\n", "diff --git a/n b/n\nnew file mode 100644\n"
	for _, form := range []string{hunks, gitHeader + hunks, hunks + emptyFile} {
		lines := strings.SplitAfter(form, "\n")
		for at := range lines {
			for _, stray := range []string{"# the fix\n", "\n", "```\n", "[...]\n", "Only in a: x\n", "-- \n", "\ufeff"} {
				text := strings.Join(slices.Insert(slices.Clone(lines), at, stray), "")
				tree, err := patch.ApplyDiff(fileSystem([]byte(source)), []byte(text))
				if err == nil {
					require.NotEmpty(t, tree.Files, text)
					require.Equal(t, want, string(tree.Files[0].After), text)
				}
			}
		}
	}

	remark := strings.Replace(hunks, "@@ -3", "# the fix\n@@ -3", 1)
	_, err := patch.ApplyDiff(fileSystem([]byte(source)), []byte(remark))
	require.ErrorContains(t, err, "line 7")
	_, err = patch.ApplyDiff(fileSystem([]byte(source)), []byte("\ufeff"+hunks))
	require.NoError(t, err)
}

package patch_test

import (
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/errkind"
	"observer-patch/internal/patch"
	"observer-patch/test/framework/tier"
)

func git(t *testing.T, dir, stdin string, args ...string) string {
	args = append([]string{"-c", "user.name=T", "-c", "user.email=t@t"}, args...)
	cmd := exec.CommandContext(t.Context(), "git", args...)
	cmd.Dir = dir
	cmd.Stdin = strings.NewReader(stdin)
	cmd.Env = append(os.Environ(), "GIT_CONFIG_GLOBAL="+os.DevNull)
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s\n%s", out, stdin)
	return string(out)
}

func sourcesIn(t *testing.T, dir string) fstest.MapFS {
	names, err := fs.Glob(os.DirFS(dir), "*.java")
	require.NoError(t, err)
	files := fstest.MapFS{}
	for _, name := range names {
		text, err := os.ReadFile(filepath.Join(dir, name))
		require.NoError(t, err)
		files[name] = &fstest.MapFile{Data: text, Mode: 0o644}
	}
	return files
}

// Applying the output of git format-patch must produce the same tree as git, and git must accept the squashed diff.
func TestRandomSeriesAgreesWithGit(t *testing.T) {
	for seed := range tier.Choose[uint64](2, 15, 100) {
		r := rand.New(rand.NewPCG(seed, 1))
		dir := t.TempDir()
		git(t, dir, "", "init", "-q")
		files := map[string][]string{}
		fresh := func(n int) (lines []string) {
			for range n {
				lines = append(lines, fmt.Sprintln(r.Int64()))
			}
			return lines
		}
		var base fstest.MapFS
		for commit := range 6 {
			for range 6 {
				name := fmt.Sprint(r.IntN(4), ".java")
				other := fmt.Sprint(r.IntN(6), ".java")
				lines := files[name]
				at := r.IntN(len(lines) + 1)
				switch {
				case lines == nil:
					files[name] = fresh(20)
				case r.IntN(10) == 0:
					files[name] = nil
				case r.IntN(4) == 0 && files[other] == nil:
					files[name] = nil
					files[other] = lines
				default:
					files[name] = slices.Replace(lines, at, min(at+r.IntN(4), len(lines)), fresh(r.IntN(4))...)
				}
			}
			for name, lines := range files {
				require.NoError(t, os.RemoveAll(filepath.Join(dir, name)))
				if len(lines) > 0 {
					require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(strings.Join(lines, "")), 0o644))
				}
			}
			git(t, dir, "", "add", "-A")
			git(t, dir, "", "commit", "-qm", "Fix\n\n- a list\n--- a rule\nBinary files are fine")
			if commit == 0 {
				base = sourcesIn(t, dir)
			}
		}
		mails := git(t, dir, "", "format-patch", "--stdout", "-5", []string{"--no-signature", "-M"}[seed%2])
		tree, err := patch.ApplyDiff(base, []byte(mails))
		require.NoError(t, err, mails)
		want := sourcesIn(t, dir)
		written := t.TempDir()
		require.NoError(t, tree.Write(t.Context(), base, written))
		require.Equal(t, want, sourcesIn(t, written), "seed %d", seed)

		squashed, err := tree.Diff()
		require.NoError(t, err)
		git(t, dir, "", "checkout", "-q", "HEAD~5")
		git(t, dir, string(squashed), "apply")
		require.Equal(t, want, sourcesIn(t, dir), "seed %d", seed)
	}
}

// git apply itself ignores some stray lines, so the oracle is the file from which git has made the diff.
func TestAStrayLineNeverDropsAChange(t *testing.T) {
	dir := t.TempDir()
	git(t, dir, "", "init", "-q")
	write := func(changed string) fstest.MapFS {
		for _, name := range []string{"A.java", "B.java"} {
			var text strings.Builder
			for line := range 40 {
				fmt.Fprintln(&text, name, line, strings.Repeat(changed, line%12/11))
			}
			require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text.String()), 0o644))
		}
		git(t, dir, "", "add", "-A")
		git(t, dir, "", "commit", "-qm", "Fix")
		return sourcesIn(t, dir)
	}
	base, want := write(""), write("fixed")
	strays := []string{"# the fix\n", "\n", "...\n", "-- \n", "```\n", "> a quote\n", "Index: A.java\n", "\\ a remark\n"}

	random := rand.New(rand.NewPCG(1, 1))
	for _, diff := range []string{git(t, dir, "", "diff", "HEAD~"), git(t, dir, "", "format-patch", "--stdout", "-1")} {
		for range 2000 {
			lines := slices.Collect(strings.Lines(diff))
			for range 1 + random.IntN(2) {
				lines = slices.Insert(lines, random.IntN(len(lines)+1), strays[random.IntN(len(strays))])
			}
			damaged := strings.Join(lines, "")
			tree, err := patch.ApplyDiff(base, []byte(damaged))
			if err != nil {
				continue
			}
			require.Len(t, tree.Files, len(want), damaged)
			for _, file := range tree.Files {
				require.Equal(t, string(want[file.Path].Data), string(file.After), damaged)
			}
		}
	}
}

func TestHunkAtAnotherLine(t *testing.T) {
	const fix = "--- a/a/F.scala\n+++ b/a/F.scala\n@@ -9,3 +9,3 @@\n a\n-b\n+B\n c\n"
	tree, err := patch.ApplyDiff(fileSystem([]byte("x\na\nb\nc\ny\n")), []byte(fix))
	require.NoError(t, err)
	assert.Equal(t, "x\na\nB\nc\ny\n", string(tree.Files[0].After))
	_, err = patch.ApplyDiff(fileSystem([]byte("a\nb\nc\na\nb\nc\n")), []byte(fix))
	assert.ErrorContains(t, err, "is ambiguous: it matches at lines 1, 4")
}

// Extra patches apply in order. Changes that affect only tests or style checks are skipped. Changes to dependencies or
// build settings are refused.
func TestSeries(t *testing.T) {
	const path = "core/src/main/scala/farm/Stable.scala"
	plan := func(second string) (*patch.Plan, error) {
		return patch.NewPlanWith(fstest.MapFS{path: {Data: []byte(stable)}}, stableHooks(t), zk,
			patch.ExtraPatch{Name: "one.diff", Text: changing(t, "light()", "lamp()")},
			patch.ExtraPatch{Name: "two.diff", Text: []byte(second)})
	}
	p, err := plan(string(diffOf(t, path, strings.Replace(stable, "light", "lamp", 1),
		strings.Replace(stable, "light", "torch", 1))) +
		string(diffOf(t, "checkstyle/suppressions.xml", "a\n", "b\n")) +
		string(diffOf(t, "build.gradle", "a\n", "a\n  testImplementation libs.hay\n")) +
		"diff --git a/core/src/test/x.jks b/core/src/test/x.jks\nGIT binary patch\nliteral 3\nKc$\n")
	require.NoError(t, err)
	assert.Contains(t, string(p.Tree.Files[1].After), "torch()")
	assert.Equal(t, []string{"build.gradle", "checkstyle/suppressions.xml", "core/src/test/x.jks"}, p.Skipped)

	for _, script := range []string{"gradle/dependencies.gradle", "build.gradle"} {
		_, err = plan(string(diffOf(t, "LICENSE-binary", "1\n", "2\n")) + string(diffOf(t, script, "hay: 1\n", "hay: 2\n")))
		assert.Equal(t, errkind.Refused, errkind.Of(err))
		assert.ErrorContains(t, err, "--replace-library")
	}
	for _, test := range []struct{ file, before, after, want string }{
		{file: "gradle.properties", before: "version=1\n", after: "version=1-acme\n", want: "Kafka's version"},
		{file: "gradle.properties", before: "scalaVersion=1\n", after: "scalaVersion=2\n", want: "build settings"},
		{file: "settings.gradle", before: "include 'a'\n", after: "include 'b'\n", want: "build settings"},
	} {
		_, err = plan(string(diffOf(t, test.file, test.before, test.after)))
		assert.Equal(t, errkind.Refused, errkind.Of(err))
		require.ErrorContains(t, err, test.want)
		assert.NotContains(t, err.Error(), "--replace-library")
	}
	_, err = plan(string(changing(t, "light()", "lamp()")))
	assert.ErrorContains(t, err, "is already applied")
}

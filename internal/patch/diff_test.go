package patch_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/Masterminds/semver/v3"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/patch"
	"observer-patch/internal/patch/anchor"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework/tier"
)

var zk = versions.Target{
	Release: versions.Release{Version: semver.MustParse("3.7.1"), Scala: []string{"2.13"}},
	Mode:    versions.ZK,
	Scala:   "2.13",
}

// randomCase makes a file and hooks whose anchors are lines that occur in it once.
func randomCase(r *rand.Rand) (src []byte, hooks []anchor.Hook) {
	eol := "\n"
	if r.IntN(4) == 0 {
		eol = "\r\n"
	}
	n := 1 + r.IntN(40)
	lines := make([]string, n)
	for i := range lines {
		switch r.IntN(6) {
		case 0:
			lines[i] = ""
		case 1:
			lines[i] = strings.Repeat(" ", r.IntN(8)) + "}"
		default:
			lines[i] = strings.Repeat(" ", r.IntN(8)) + fmt.Sprintf("line%d_ = f(é%d) + mid%d_ {", i, i, i)
		}
	}
	text := strings.Join(lines, eol)
	if r.IntN(3) > 0 {
		text += eol
	}
	replaced := map[int]bool{}
	for h := range 1 + r.IntN(8) {
		i := r.IntN(n)
		if !strings.Contains(lines[i], "line") {
			continue
		}
		p := anchor.Place{Anchor: anchor.Lines{fmt.Sprintf("line%d_ ", i)}}
		body := []string{"one()", "one()\n  two(\"UP STREAM\")\n\nthree()", "x"}[r.IntN(3)]
		switch r.IntN(3) {
		case 0:
			p.Op = anchor.Before
		case 1:
			p.Op = anchor.After
		default:
			if replaced[i] {
				continue
			}
			replaced[i] = true
			p.Op = anchor.Replace
			p.Fragment = fmt.Sprintf("mid%d_", i)
			body = []string{"(UPSTREAM || two)", "UPSTREAM", "f(\n  UPSTREAM,\n\n  g\n)", "a\nUPSTREAM\nb", "other"}[r.IntN(5)]
		}
		p.Body = body
		hooks = append(hooks, anchor.Hook{ID: fmt.Sprintf("h%d", h%3), Why: "why", Place: p})
	}
	return []byte(text), hooks
}

func apply(t *testing.T, src []byte, hooks []anchor.Hook) patch.File {
	t.Helper()
	matches, mismatches := anchor.Locate("a/F.scala", src, hooks, zk)
	require.Empty(t, mismatches)
	after, edits, err := patch.Apply(src, matches)
	require.NoError(t, err)
	return patch.File{Path: "a/F.scala", Before: src, After: after, Edits: edits}
}

// fileSystem returns a tree with the file under test, whose content is src, and an unrelated file.
func fileSystem(src []byte) fstest.MapFS {
	return fstest.MapFS{
		"a/F.scala": &fstest.MapFile{Mode: 0o644, Data: src},
		"b/G.scala": &fstest.MapFile{Mode: 0o644, Data: []byte("g\n")},
	}
}

func TestDiffRoundTrip(t *testing.T) {
	for seed := range tier.Choose[uint64](500, 3000, 30_000) {
		r := rand.New(rand.NewPCG(seed, 2))
		src, hooks := randomCase(r)
		if len(hooks) == 0 {
			continue
		}
		tree := patch.Tree{Files: []patch.File{apply(t, src, hooks)}}
		text, err := tree.Diff()
		require.NoError(t, err)
		again, err := patch.ApplyDiff(fileSystem(src), append([]byte(tree.Header(zk, "test")), text...))
		require.NoError(t, err, "seed %d:\n%s", seed, text)
		require.Equal(t, string(tree.Files[0].After), string(again.Files[0].After), "seed %d", seed)
		require.Equal(t, tree.Summary(), again.Summary(), "seed %d", seed)
		twice, err := again.Diff()
		require.NoError(t, err)
		require.Equal(t, string(text), string(twice), "seed %d", seed)
	}
}

// run runs a command in dir, and requires it to succeed without warnings.
func run(t *testing.T, dir, stdin string, name string, args ...string) string {
	t.Helper()
	cmd := exec.Command(name, args...)
	cmd.Dir = dir
	cmd.Stdin = strings.NewReader(stdin)
	// Keep git from finding a repository in a parent directory.
	cmd.Env = append(os.Environ(), "GIT_CEILING_DIRECTORIES="+filepath.Dir(dir))
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s %v: %s", name, args, out)
	return string(out)
}

func TestDiffAppliesWithPatchAndGit(t *testing.T) {
	for seed := range tier.Choose[uint64](10, 60, 300) {
		r := rand.New(rand.NewPCG(seed, 3))
		src, hooks := randomCase(r)
		if len(hooks) == 0 {
			continue
		}
		tree := patch.Tree{Files: []patch.File{apply(t, src, hooks), {
			Path:  "n/New.java",
			After: []byte("class New {}\n"),
			Edits: []patch.Edit{
				{Owner: "new", OldLines: patch.Lines{First: 1}, NewLines: patch.Lines{First: 1, Count: 1}},
			},
		}}}
		text, err := tree.Diff()
		require.NoError(t, err)
		whole := tree.Header(zk, "test") + string(text)
		for _, tool := range [][]string{{"patch", "-p1", "--binary", "--fuzz=0"}, {"git", "apply", "--whitespace=nowarn"}} {
			dir := t.TempDir()
			require.NoError(t, patch.Tree{}.Write(t.Context(), fileSystem(src), dir))
			if tool[0] == "git" {
				assert.Empty(t, run(t, dir, whole, "git", "apply", "--check", "--whitespace=nowarn"))
			}
			out := run(t, dir, whole, tool[0], tool[1:]...)
			assert.NotContains(t, out, "offset")
			assert.NotContains(t, out, "fuzz")
			got, err := os.ReadFile(filepath.Join(dir, "a/F.scala"))
			require.NoError(t, err)
			require.True(t, bytes.Equal(tree.Files[0].After, got), "seed %d, %s", seed, tool[0])
			got, err = os.ReadFile(filepath.Join(dir, "n/New.java"))
			require.NoError(t, err)
			require.Equal(t, "class New {}\n", string(got))
		}
	}
}

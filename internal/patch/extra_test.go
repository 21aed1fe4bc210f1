package patch_test

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/rogpeppe/go-internal/diff"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/errkind"
	"observer-patch/internal/patch"
	"observer-patch/internal/patch/anchor"
)

// An extra patch is a user's diff, such as a CVE fix, that is applied before the observer patch.

// stable is the source of the Scala class Stable, which the tests patch.
const stable = `package farm

import org.farm.Cow
import org.farm.Hay

class Stable {
  def open(): Unit = {
    light()
    door()
  }

  def feed(): Unit = {
    hay(1)
    water()
  }

  def close(): Unit = {
    door()
    dark()
  }
}
`

// stableHooks returns a miniature observer patch that makes two changes (hooks) to Stable, and adds Dog.scala.
func stableHooks(t *testing.T) *anchor.Catalog {
	t.Helper()
	c, err := anchor.ReadCatalog(fstest.MapFS{
		"anchors/Stable.yaml": {Data: []byte(`file: core/src/main/scala/farm/Stable.scala
import: org.farm.Fox
anchors:
- hunk: fox
  in: ["class Stable", "def close()"]
  before: dark()
- hunk: more-hay
  in: ["class Stable", "def feed()"]
  at: hay(
  replace: "1"
`)},
		"patches/core/Stable.scala": {Data: []byte(`
// region fox: the fox is near
bark()
// endregion

// region more-hay: winter
2 * UPSTREAM
// endregion
`)},
		"patches/core/Dog.scala": {Data: []byte("package farm\n\nobject Dog\n")},
	})
	require.NoError(t, err)
	return c
}

// changing returns a diff that replaces old with updated in the test source file stable.
func changing(t *testing.T, old, updated string) []byte {
	t.Helper()
	require.Equal(t, 1, strings.Count(stable, old), old)
	return diffOf(t, "core/src/main/scala/farm/Stable.scala", stable, strings.Replace(stable, old, updated, 1))
}

func TestExtraPatchAppliesFirst(t *testing.T) {
	upstream := fstest.MapFS{
		"core/src/main/scala/farm/Stable.scala": {Data: []byte(stable)},
		"core/src/main/scala/farm/Hen.scala":    {Data: []byte("class Hen\n")},
	}
	tests := []struct {
		name string
		old  string
		now  string
		want string
	}{
		{name: "in another method", old: "    light()\n", now: "    light()\n    look()\n", want: "    look()\n"},
		{name: "a line is removed", old: "    light()\n", now: "", want: "  def open(): Unit = {\n    door()\n"},
		{
			name: "above the hook",
			old:  "    door()\n    dark()\n",
			now:  "    door()\n    lock()\n    dark()\n",
			want: "    lock()\n    // OBSERVER PATCH: the fox is near\n    bark()\n    dark()\n",
		},
		{
			name: "imports around our import",
			old:  "import org.farm.Cow\n",
			now:  "import org.farm.Cow\nimport org.farm.Dung\nimport org.farm.Grain\n",
			want: "import org.farm.Dung\nimport org.farm.F",
		},
		{
			name: "after the hook's line",
			old:  "    water()\n",
			now:  "    water(2)\n",
			want: "    hay(2 * 1)\n    water(2)\n",
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			p, err := patch.NewPlanWith(upstream, stableHooks(t), zk, patch.ExtraPatch{
				Name: "cve.diff",
				Text: changing(t, test.old, test.now),
			})
			require.NoError(t, err)
			require.NoError(t, p.Err())
			require.Len(t, p.Tree.Files, 2)
			assert.Equal(t, "core/src/main/scala/farm/Dog.scala", p.Tree.Files[0].Path)
			f := p.Tree.Files[1]
			assert.Equal(t, stable, string(f.Before))
			assert.Contains(t, string(f.After), test.want)
			assert.Contains(t, p.Tree.Hooks(), "cve.diff#1")
			assert.Contains(t, p.Tree.Hooks(), "fox")
			// The edits are exact: the diff made from them turns upstream's text into the new one.
			text, err := p.Tree.Diff()
			require.NoError(t, err)
			again, err := patch.ApplyDiff(upstream, text)
			require.NoError(t, err, string(text))
			assert.Equal(t, string(f.After), string(again.Files[1].After))
		})
	}
}

// Each case is a common diff format. Every diff changes one file and adds another.
func TestExtraPatchFormats(t *testing.T) {
	const hunk = "@@ -1 +1 @@\n-class Hen\n+class Hen(eggs: Int)\n"
	const egg, epoch = "@@ -0,0 +1 @@\n+class Egg\n", "\t1970-01-01 00:00:00.000000000 +0000"
	upstream := fstest.MapFS{
		"core/src/main/scala/farm/Stable.scala": {Data: []byte(stable)},
		"core/src/main/scala/farm/Hen.scala":    {Data: []byte("class Hen\n")},
	}
	for name, text := range map[string]string{
		"git diff": "diff --git a/F/Hen.scala b/F/Hen.scala\n--- a/F/Hen.scala\n+++ b/F/Hen.scala\n" + hunk +
			"diff --git a/F/Egg.scala b/F/Egg.scala\nnew file mode 100644\n--- /dev/null\n+++ b/F/Egg.scala\n" + egg,
		"git diff --no-prefix": "diff --git F/Hen.scala F/Hen.scala\n--- F/Hen.scala\n+++ F/Hen.scala\n" + hunk +
			"diff --git F/Egg.scala F/Egg.scala\nnew file mode 100644\n--- /dev/null\n+++ F/Egg.scala\n" + egg,
		"diff -ruN": "diff -ruN old/F/Hen.scala new/F/Hen.scala\n--- old/F/Hen.scala\n+++ new/F/Hen.scala\n" + hunk +
			"--- old/F/Egg.scala" + epoch + "\n+++ new/F/Egg.scala\n" + egg,
		"git format-patch": "From 1234 Mon Sep 17 00:00:00 2001\nSubject: [PATCH 1/2] Eggs\n\ncopy no eggs\n---\n" +
			" Hen.scala | 2 +-\n\ndiff --git a/F/Hen.scala b/F/Hen.scala\n--- a/F/Hen.scala\n+++ b/F/Hen.scala\n" + hunk +
			"-- \n2.39.2\n\nFrom 5678 Mon Sep 17 00:00:00 2001\n\ndiff --git a/F/Egg.scala b/F/Egg.scala\n" +
			"new file mode 100644\n--- /dev/null\n+++ b/F/Egg.scala\n" + egg + "-- \n2.39.2\n\n",
		"with the release notes": "--- a/docs/upgrade.html\n+++ b/docs/upgrade.html\n@@ -1 +1 @@\n-a\n+b\n" +
			"--- a/F/Hen.scala\n+++ b/F/Hen.scala\n" + hunk + "\n\n--- /dev/null\n+++ b/F/Egg.scala\n" + egg + "\n",
	} {
		for _, eol := range []string{"\n", "\r\n"} {
			t.Run(fmt.Sprintf("%s, with %q", name, eol), func(t *testing.T) {
				saved := strings.NewReplacer("F/", "core/src/main/scala/farm/", "\n", eol).Replace(text)
				p, err := patch.NewPlanWith(upstream, stableHooks(t), zk, patch.ExtraPatch{
					Name: "cve.diff",
					Text: []byte(saved),
				})
				require.NoError(t, err)
				require.Len(t, p.Tree.Files, 4)
				assert.Equal(t, "class Egg\n", string(p.Tree.Files[1].After))
				assert.Nil(t, p.Tree.Files[1].Before)
				assert.Equal(t, "class Hen(eggs: Int)\n", string(p.Tree.Files[2].After))
			})
		}
	}
}

func TestExtraPatchSkipsTests(t *testing.T) {
	upstream := fstest.MapFS{
		"core/src/main/scala/farm/Stable.scala": {Data: []byte(stable)},
		"core/src/main/scala/farm/Hen.scala":    {Data: []byte("class Hen\n")},
	}
	text := append(diffOf(t, "core/src/main/scala/farm/Hen.scala", "class Hen\n", "class Hen(eggs: Int)\n"),
		diffOf(t, "core/src/test/scala/farm/HenTest.scala", "class HenTest\n", "class Eggs\n")...)
	p, err := patch.NewPlanWith(upstream, stableHooks(t), zk, patch.ExtraPatch{Name: "cve.diff", Text: text})
	require.NoError(t, err)
	require.Len(t, p.Tree.Files, 3)
	assert.Equal(t, "class Hen(eggs: Int)\n", string(p.Tree.Files[1].After))
	assert.Equal(t, "cve.diff#1", p.Tree.Files[1].Edits[0].Owner)
}

func TestExtraPatchConflicts(t *testing.T) {
	upstream := fstest.MapFS{"core/src/main/scala/farm/Stable.scala": {Data: []byte(stable)}}
	tests := []struct {
		name string
		text []byte
		code errkind.Kind
		want string
	}{
		{
			name: "the extra patch and a hook change the same line",
			text: changing(t, "hay(1)", "hay(1, dry)"),
			code: errkind.Drift,
			want: "Stable.scala: hunk cve.diff#1 changes line 13, where the hook more-hay is applied",
		},
		{
			name: "the anchor is gone",
			text: changing(t, "    dark()\n", "    night()\n"),
			code: errkind.Drift,
			want: "Stable.scala: hunk cve.diff#1 changes the code around line 19, which the hook fox needs",
		},
		{
			name: "the method is gone",
			text: changing(t, "def close()", "def shut()"),
			code: errkind.Drift,
			want: "which the hook fox needs",
		},
		{
			name: "the extra patch is for another Kafka version",
			text: []byte(strings.Replace(string(changing(t, "light()", "lamp()")), "-    light()", "-    candle()", 1)),
			code: errkind.Drift,
			want: "cve.diff: the patch does not match the sources:\n",
		},
		{
			name: "a binary file",
			text: []byte("diff --git a/x.jar b/x.jar\nBinary files a/x.jar and b/x.jar differ\n"),
			code: errkind.Refused,
			want: "cve.diff: refused: the patch has a binary hunk",
		},
		{
			name: "only a test",
			text: []byte("--- /dev/null\n+++ b/core/src/test/scala/farm/DogTest.scala\n@@ -0,0 +1,1 @@\n+object DogTest\n"),
			code: errkind.Other,
			want: "changes only tests and documentation",
		},
		{
			name: "both patches add the same file",
			text: []byte("--- /dev/null\n+++ b/core/src/main/scala/farm/Dog.scala\n@@ -0,0 +1,1 @@\n+object Dog\n"),
			code: errkind.Refused,
			want: "Dog.scala",
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			p, err := patch.NewPlanWith(upstream, stableHooks(t), zk, patch.ExtraPatch{
				Name: "cve.diff",
				Text: test.text,
			})
			if err == nil {
				err = p.Err()
			}
			require.ErrorContains(t, err, test.want)
			assert.Equal(t, test.code, errkind.Of(err))
		})
	}
}

func diffOf(t *testing.T, path, old, updated string) []byte {
	t.Helper()
	text := diff.Diff("a/"+path, []byte(old), "b/"+path, []byte(updated))
	require.NotEmpty(t, text)
	return text
}

// On random files, an extra patch and the observer patch must either fail with an error (counted in apart), or combine
// into one diff that reproduces the result (counted in together).
func TestExtraPatchComposesWithRandomHooks(t *testing.T) {
	together := 0
	apart := 0
	for seed := range uint64(600) {
		r := rand.New(rand.NewPCG(seed, 4))
		src, hooks := randomCase(r)
		if len(hooks) == 0 || strings.Contains(string(src), "\r") {
			continue
		}
		for i := range hooks {
			hooks[i].Why = "" // the marker comment would make the file look already patched
		}
		extraTree := apply(t, src, hooks)
		text, err := patch.Tree{Files: []patch.File{extraTree}}.Diff()
		require.NoError(t, err)
		var ours strings.Builder
		ours.WriteString("file: a/F.scala\nanchors:\n")
		anchors := regexp.MustCompile(`line(\d+)_ `).FindAllStringSubmatch(string(src), -1)
		for range 1 + r.IntN(3) {
			n := anchors[r.IntN(len(anchors))][1]
			place := []string{
				"before: \"line" + n + "_ \"", "after: \"line" + n + "_ \"", "at: \"line" + n + "_ \"\n  replace: \"f(\"",
			}[r.IntN(3)]
			fmt.Fprintf(&ours, "- hunk: ours\n  %s\n", place)
		}
		catalog, err := anchor.ReadCatalog(fstest.MapFS{
			"anchors/F.yaml":    {Data: []byte(ours.String())},
			"patches/a/F.scala": {Data: []byte("// region ours: ours\nours(\n// endregion\n")},
		})
		if err != nil {
			t.Fatal(err)
		}
		p, err := patch.NewPlanWith(fileSystem(src), catalog, zk, patch.ExtraPatch{Name: "fix.diff", Text: text})
		if err != nil {
			apart++
			continue
		}
		together++
		require.NoError(t, p.Err())
		require.Len(t, p.Tree.Files, 1)
		for _, owner := range p.Tree.Hooks() {
			require.Regexp(t, `^(ours|fix\.diff#\d+)$`, owner)
		}
		both, err := p.Tree.Diff()
		require.NoError(t, err)
		again, err := patch.ApplyDiff(fileSystem(src), both)
		require.NoError(t, err, "seed %d:\n%s", seed, both)
		require.Equal(t, string(p.Tree.Files[0].After), string(again.Files[0].After), "seed %d", seed)
	}
	assert.Greater(t, together, 100)
	assert.Greater(t, apart, 10)
}

package anchor_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/patch/anchor"
	"observer-patch/internal/upstream/versions"
)

// A hunk is a piece of code that the patch adds, and its anchor is the upstream text that determines where the hunk
// goes. In an anchor, "in" selects the enclosing blocks by their first lines, and "before", "after" or "at" selects a
// line by its prefix. Expected line numbers count from the start of farm.

// farm is a synthetic source file with the constructs that anchors have to handle.
const farm = `package farm

class Barn(
  val cows: Int,
  val hens: Int
) extends Building {

  def feed(amount: Int): Unit = {
    val hay = amount
    spread(hay)
  }

  def milk(
    pail: Pail,
    gently: Boolean
  ): Unit = {
    if (gently) {
      val hay = 0
    } else {
      kick()
    }
    spread(hay)
  }

  def count: Int =
    cows +
      hens

  def sleep(): Unit = if (dark && quiet) rest()
}

class Shed {
  def feed(amount: Int): Unit = spread(amount)
}
`

// hooks returns one hook for the file farm. place is its anchor in YAML flow syntax, and text is its code.
func hooks(t *testing.T, place, text string) []anchor.Hook {
	t.Helper()
	c, err := anchor.ReadCatalog(data("anchors/Farm.yaml",
		fmt.Sprintf("file: a/Farm.scala\nanchors:\n- {hunk: fox, %s}\n", strings.Trim(place, "{}")), "patches/a/Farm.scala",
		region("fox: it is sly", strings.TrimSuffix(text, "\n"))))
	require.NoError(t, err)
	return c.For(farmTarget)[0].Hooks
}

var farmTarget = target("3.7.1", versions.Both)

func TestLocateInScope(t *testing.T) {
	cases := map[string]struct {
		place  string
		start  int
		end    int
		indent string
	}{
		"whole file": {place: `{before: "package farm"}`, start: 1, end: 1},
		"class header of many lines": {
			place:  `{in: "class Barn(", before: "def feed("}`,
			start:  8,
			end:    8,
			indent: "  ",
		},
		"the same method name in another class": {
			place:  `{in: "class Shed", before: "def feed("}`,
			start:  33,
			end:    33,
			indent: "  ",
		},
		"nested": {
			place:  `{in: ["class Barn(", "def feed("], before: "val hay"}`,
			start:  9,
			end:    9,
			indent: "    ",
		},
		"method header of many lines": {
			place:  `{in: ["class Barn(", "def milk("], before: "spread("}`,
			start:  22,
			end:    22,
			indent: "    ",
		},
		"branch": {
			place:  `{in: ["def milk(", "} else {"], before: "kick("}`,
			start:  20,
			end:    20,
			indent: "      ",
		},
		"scope ends at else": {
			place:  `{in: ["def milk(", "if (gently) {"], before: "val hay"}`,
			start:  18,
			end:    18,
			indent: "      ",
		},
		"no braces": {
			place:  `{in: ["def count: Int ="], before: "hens"}`,
			start:  27,
			end:    27,
			indent: "      ",
		},
		"consecutive lines": {
			place:  `{before: ["val hay = amount", "spread("]}`,
			start:  9,
			end:    10,
			indent: "    ",
		},
		"header of two lines": {
			place:  `{in: [["def milk(", "pail"]], before: "spread("}`,
			start:  22,
			end:    22,
			indent: "    ",
		},
		"after, same depth": {
			place:  `{in: ["def feed(amount: Int): Unit = {"], after: "val hay"}`,
			start:  9,
			end:    9,
			indent: "    ",
		},
		"after a line that opens a block": {
			place:  `{in: ["class Barn("], after: "def feed("}`,
			start:  8,
			end:    8,
			indent: "    ",
		},
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			found, mismatches := anchor.Locate("a/Farm.scala", []byte(farm), hooks(t, c.place, "foxes +"), farmTarget)
			require.Empty(t, mismatches)
			require.Len(t, found, 1)
			assert.Equal(t, [2]int{c.start, c.end}, [2]int{found[0].Start, found[0].End})
			assert.Equal(t, c.indent, found[0].Indent)
		})
	}
}

func TestIndentationAfterAnchor(t *testing.T) {
	tests := []struct {
		name string
		src  string
		want string
	}{
		{name: "the block begins after a blank line", src: "  open {\n\n    x\n", want: "    "},
		{name: "the last line of a block", src: "  open\n}\n", want: "  "},
		{name: "the last line of the file", src: "x\n  open\n\n", want: "  "},
		{name: "the anchor's indentation is used if the next line's is equally long", src: "\topen\n x\n", want: "\t"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			found, _ := anchor.Locate("a/Farm.scala", []byte(test.src), hooks(t, "after: open", "bark()"), farmTarget)
			require.Len(t, found, 1)
			assert.Equal(t, test.want, found[0].Indent)
		})
	}
}

func TestScopeExcludesHeaderAndEnd(t *testing.T) {
	assert.Equal(t, anchor.Moved, mismatchIn(t, "def a\n  x\n", "in: def a, before: def", "bark()").Cause)
	assert.Equal(t, anchor.Moved, mismatchIn(t, "def a\nfeed()\n", "in: def a, before: feed", "bark()").Cause)
	assert.Zero(t, mismatchIn(t, "def a\n  feed()", "in: def a, before: feed", "bark()"),
		"a scope may end at the end of the file")
}

func TestLocateFragment(t *testing.T) {
	found, mismatches := anchor.Locate("a/Farm.scala", []byte(farm),
		hooks(t, `at: ["cows +", "hens"], replace: hens`, "(UPSTREAM - eaten)"), farmTarget)
	require.Empty(t, mismatches)
	assert.Equal(t, 27, found[0].Start)
	assert.Equal(t, 27, found[0].End)
	assert.Equal(t, 6, found[0].Column)
}

func TestMismatchCause(t *testing.T) {
	cases := map[string]struct {
		place   string
		body    string
		cause   anchor.Cause
		count   int
		lines   []int
		nearest int
	}{
		"duplicated": {
			place:   `{before: "spread("}`,
			body:    "bark()",
			cause:   anchor.Duplicated,
			count:   2,
			lines:   []int{10, 22},
			nearest: 0,
		},
		"header duplicated": {
			place:   `{in: "def feed(", before: "spread("}`,
			body:    "bark()",
			cause:   anchor.Duplicated,
			count:   2,
			lines:   []int{8, 33},
			nearest: 0,
		},
		"moved": {
			place:   `{in: "class Shed", before: "kick()"}`,
			body:    "bark()",
			cause:   anchor.Moved,
			count:   0,
			lines:   []int{20},
			nearest: 0,
		},
		"header moved": {
			place:   `{in: ["class Shed", "def milk("], before: "kick()"}`,
			body:    "bark()",
			cause:   anchor.Moved,
			count:   0,
			lines:   []int{13},
			nearest: 0,
		},
		"renamed": {
			place:   `{in: "def feed(amount: Int): Unit = {", before: "val hays = amounts"}`,
			body:    "bark()",
			cause:   anchor.Renamed,
			count:   0,
			nearest: 9,
		},
		"header renamed": {
			place:   `{in: "def milks(", before: "kick()"}`,
			body:    "bark()",
			cause:   anchor.Renamed,
			count:   0,
			nearest: 13,
		},
		"method renamed beyond recognition": {
			place:   `{in: "def extractDairyProducts(", before: "kick()"}`,
			body:    "bark()",
			cause:   anchor.Renamed,
			nearest: 13,
		},
		"method deleted with its anchor": {
			place: `{in: "def extractDairyProducts(", before: "churn()"}`,
			body:  "bark()",
			cause: anchor.Deleted,
		},
		"deleted": {
			place:   `{in: "class Shed", before: "while (raining) drip()"}`,
			body:    "bark()",
			cause:   anchor.Deleted,
			count:   0,
			nearest: 0,
		},
		"already upstream": {
			place:   `{in: "class Shed", before: "while (raining) drip()"}`,
			body:    "val hay = amount\nspread(hay)",
			cause:   anchor.Present,
			count:   0,
			lines:   []int{9},
			nearest: 0,
		},
		"fragment gone": {
			place:   `at: "cows +", replace: pigs`,
			body:    "UPSTREAM",
			cause:   anchor.Renamed,
			count:   0,
			nearest: 26,
		},
		"fragment twice": {
			place:   `at: "package farm", replace: a`,
			body:    "UPSTREAM",
			cause:   anchor.Duplicated,
			count:   3,
			lines:   []int{1, 1, 1},
			nearest: 0,
		},
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			found, mismatches := anchor.Locate("a/Farm.scala", []byte(farm), hooks(t, c.place, c.body), farmTarget)
			assert.Empty(t, found)
			require.Len(t, mismatches, 1)
			m := mismatches[0]
			assert.Equal(t, c.cause, m.Cause)
			assert.Equal(t, c.count, m.Count)
			assert.Equal(t, c.lines, m.Lines)
			if c.nearest > 0 {
				require.NotEmpty(t, m.Candidates)
				assert.Equal(t, c.nearest, m.Candidates[0].Line)
			}
			assert.Contains(t, m.String(), "anchors/Farm.yaml:")
			assert.Contains(t, m.String(), "fox")
		})
	}
}

func TestLocateDetectsPatchedFile(t *testing.T) {
	src := "a\n  // OBSERVER PATCH: it is sly\nb\n"
	_, mismatches := anchor.Locate("a/Farm.scala", []byte(src), hooks(t, `{before: a}`, "bark()"), farmTarget)
	require.Len(t, mismatches, 1)
	assert.Equal(t, anchor.Patched, mismatches[0].Cause)
	assert.Equal(t, []int{2}, mismatches[0].Lines)
}

// Each case adds "import a.b.foxes". want is the position relative to a line number, or the cause of the mismatch.
func TestLocateImport(t *testing.T) {
	tests := []struct {
		name string
		src  string
		want string
	}{
		{name: "between imports of the same package", src: "import a.b.c\nimport a.b.z\nimport java.util\n", want: "after 1"},
		{
			name: "after all imports of the same package",
			src:  "import a.b.c\nimport a.b.d\n\nimport java.util\n",
			want: "after 2",
		},
		{name: "before all imports of the same package", src: "import java.util\nimport a.b.x\n", want: "before 2"},
		{
			name: "no import of the same package",
			src:  "import java.util\nimport scala.collection\n\nclass X {\n  import a.b.c\n}\n",
			want: "after 2",
		},
		{name: "static imports are ignored", src: "import static a.b.c\nimport a.b.z\n", want: "before 2"},
		{name: "the import already exists", src: "import a.b.foxes\n", want: "already upstream"},
		{name: "the file has no imports", src: "class X\n", want: "deleted"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			h := anchor.Hook{
				ID:    "import",
				Place: anchor.Place{Op: anchor.Import, Anchor: anchor.Lines{"import "}, Body: "import a.b.foxes"},
			}
			found, mismatches := anchor.Locate("a/Farm.scala", []byte(test.src), []anchor.Hook{h}, farmTarget)
			if len(mismatches) == 1 {
				assert.Equal(t, test.want, string(mismatches[0].Cause))
				return
			}
			require.Len(t, found, 1)
			assert.Equal(t, found[0].Start, found[0].End)
			assert.Equal(t, test.want, fmt.Sprint(found[0].Op, " ", found[0].Start))
		})
	}
}

func TestExcerptLength(t *testing.T) {
	src := strings.Repeat("abcdefghij", 30) + "\n"
	_, mismatches := anchor.Locate("a/Farm.scala", []byte(src), hooks(t, `{before: "abcdefghijX"}`, "bark()"), farmTarget)
	require.Len(t, mismatches, 1)
	require.NotEmpty(t, mismatches[0].Candidates)
	assert.Len(t, []rune(mismatches[0].Candidates[0].Excerpt), 60)
	assert.Equal(t, src[:60], anchor.Excerpt(src[:60]), "a line of 60 characters must not be truncated")
}

func FuzzLocate(f *testing.F) {
	f.Add(farm, "def feed(", "val hay", "hay")
	f.Add("\r\n\xff\n// OBSERVER PATCH: ", "a", "b", "c")
	f.Fuzz(func(t *testing.T, src, header, line, fragment string) {
		p := anchor.Place{
			In:       []anchor.Lines{{header}},
			Op:       anchor.Replace,
			Anchor:   anchor.Lines{line, line},
			Fragment: fragment,
			Body:     "x" + anchor.Placeholder,
		}
		q := p
		q.In = nil
		q.Op = anchor.After
		q.Anchor = anchor.Lines{line}
		found, mismatches := anchor.Locate("f", []byte(src), []anchor.Hook{
			{ID: "a", Place: p},
			{ID: "b", Place: q},
		}, farmTarget)
		if len(found)+len(mismatches) != 2 {
			t.Fatalf("2 hooks gave %d places and %d misses", len(found), len(mismatches))
		}
		for _, m := range mismatches {
			_ = m.String()
		}
	})
}

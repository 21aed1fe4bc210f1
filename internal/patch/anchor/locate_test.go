package anchor_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/patch/anchor"
	"observer-patch/internal/upstream/release"
)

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

// hooks reads one hook from its place (YAML flow) and text, for farm.
func hooks(t *testing.T, place, text string) []anchor.Hook {
	t.Helper()
	c, err := anchor.ReadCatalog(data("anchors/Farm.yaml",
		fmt.Sprintf("file: a/Farm.scala\nanchors:\n- {hunk: fox, %s}\n", strings.Trim(place, "{}")), "patches/a/Farm.scala",
		region("fox: it is sly", strings.TrimSuffix(text, "\n"))))
	require.NoError(t, err)
	return c.For(farmTarget)[0].Hooks
}

var farmTarget = target("3.7.1", release.Both)

func TestLocateInScope(t *testing.T) {
	cases := map[string]struct {
		place      string
		start, end int
		indent     string
	}{
		"whole file":                  {`{before: "package farm"}`, 1, 1, ""},
		"class header of many lines":  {`{in: "class Barn(", before: "def feed("}`, 8, 8, "  "},
		"the same name in another":    {`{in: "class Shed", before: "def feed("}`, 33, 33, "  "},
		"nested":                      {`{in: ["class Barn(", "def feed("], before: "val hay"}`, 9, 9, "    "},
		"method header of many lines": {`{in: ["class Barn(", "def milk("], before: "spread("}`, 22, 22, "    "},
		"branch":                      {`{in: ["def milk(", "} else {"], before: "kick("}`, 20, 20, "      "},
		"scope ends at else":          {`{in: ["def milk(", "if (gently) {"], before: "val hay"}`, 18, 18, "      "},
		"no braces":                   {`{in: ["def count: Int ="], before: "hens"}`, 27, 27, "      "},
		"consecutive lines":           {`{before: ["val hay = amount", "spread("]}`, 9, 10, "    "},
		"header of two lines":         {`{in: [["def milk(", "pail"]], before: "spread("}`, 22, 22, "    "},
		"after, same depth":           {`{in: ["def feed(amount: Int): Unit = {"], after: "val hay"}`, 9, 9, "    "},
		"after a line that opens":     {`{in: ["class Barn("], after: "def feed("}`, 8, 8, "    "},
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			found, mismatches := anchor.Locate("a/Farm.scala", []byte(farm), hooks(t, c.place, "bark()"), farmTarget)
			require.Empty(t, mismatches)
			require.Len(t, found, 1)
			assert.Equal(t, [2]int{c.start, c.end}, [2]int{found[0].Start, found[0].End})
			assert.Equal(t, c.indent, found[0].Indent)
		})
	}
}

func TestLocateFragment(t *testing.T) {
	found, mismatches := anchor.Locate("a/Farm.scala", []byte(farm),
		hooks(t, `at: ["cows +", "hens"], replace: hens`, "(UPSTREAM - eaten)"), farmTarget)
	require.Empty(t, mismatches)
	assert.Equal(t, 27, found[0].Start)
	assert.Equal(t, 6, found[0].Column)
}

func TestMismatchCause(t *testing.T) {
	cases := map[string]struct {
		place, body string
		cause       anchor.Cause
		count       int
		lines       []int
		nearest     int
	}{
		"duplicated":        {`{before: "spread("}`, "bark()", anchor.Duplicated, 2, []int{10, 22}, 0},
		"header duplicated": {`{in: "def feed(", before: "spread("}`, "bark()", anchor.Duplicated, 2, []int{8, 33}, 0},
		"moved":             {`{in: "class Shed", before: "kick()"}`, "bark()", anchor.Moved, 0, []int{20}, 0},
		"header moved":      {`{in: ["class Shed", "def milk("], before: "kick()"}`, "bark()", anchor.Moved, 0, []int{13}, 0},
		"renamed": {
			`{in: "def feed(amount: Int): Unit = {", before: "val hays = amounts"}`, "bark()", anchor.Renamed, 0, nil, 9,
		},
		"header renamed": {`{in: "def milks(", before: "kick()"}`, "bark()", anchor.Renamed, 0, nil, 13},
		"deleted":        {`{in: "class Shed", before: "while (raining) drip()"}`, "bark()", anchor.Deleted, 0, nil, 0},
		"already upstream": {
			`{in: "class Shed", before: "while (raining) drip()"}`, "val hay = amount\nspread(hay)", anchor.Present,
			0, []int{9}, 0,
		},
		"fragment gone":  {`at: "cows +", replace: pigs`, "UPSTREAM", anchor.Renamed, 0, nil, 26},
		"fragment twice": {`at: "package farm", replace: a`, "UPSTREAM", anchor.Duplicated, 3, []int{1, 1, 1}, 0},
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

func TestLocateImport(t *testing.T) {
	for name, c := range map[string]struct{ src, want string }{
		"among its own":         {"import a.b.c\nimport a.b.z\nimport java.util\n", "after 1"},
		"behind all":            {"import a.b.c\nimport a.b.d\n\nimport java.util\n", "after 2"},
		"before the first":      {"import java.util\nimport a.b.x\n", "before 2"},
		"no relatives":          {"import java.util\nimport scala.collection\n\nclass X {\n  import a.b.c\n}\n", "after 2"},
		"static imports do not": {"import static a.b.c\nimport a.b.z\n", "before 2"},
		"it is there":           {"import a.b.foxes\n", "already upstream"},
		"there are none":        {"class X\n", "deleted"},
	} {
		t.Run(name, func(t *testing.T) {
			h := anchor.Hook{
				ID:    "import",
				Place: anchor.Place{Op: anchor.Import, Anchor: anchor.Lines{"import "}, Body: "import a.b.foxes"},
			}
			found, mismatches := anchor.Locate("a/Farm.scala", []byte(c.src), []anchor.Hook{h}, farmTarget)
			if len(mismatches) == 1 {
				assert.Equal(t, c.want, string(mismatches[0].Cause))
				return
			}
			require.Len(t, found, 1)
			assert.Equal(t, c.want, fmt.Sprint(found[0].Op, " ", found[0].Start))
		})
	}
}

func TestExcerptLength(t *testing.T) {
	src := strings.Repeat("abcdefghij", 30) + "\n"
	_, mismatches := anchor.Locate("a/Farm.scala", []byte(src), hooks(t, `{before: "abcdefghijX"}`, "bark()"), farmTarget)
	require.Len(t, mismatches, 1)
	require.NotEmpty(t, mismatches[0].Candidates)
	assert.Len(t, []rune(mismatches[0].Candidates[0].Excerpt), 60)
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
			{ID: "a", Place: p}, {ID: "b", Place: q},
		}, farmTarget)
		if len(found)+len(mismatches) != 2 {
			t.Fatalf("2 hooks gave %d places and %d misses", len(found), len(mismatches))
		}
		for _, m := range mismatches {
			_ = m.String()
		}
	})
}

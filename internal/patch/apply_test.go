package patch_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/patch"
	"observer-patch/internal/patch/anchor"
)

// hook returns a change that inserts body at p. In body, UPSTREAM is a placeholder for the text that is replaced.
func hook(id string, p anchor.Place, body string) anchor.Hook {
	p.Body = body
	return anchor.Hook{ID: id, Why: "because of " + id, Place: p}
}

const meadow = `def graze(): Unit = {
  walk()
  if (hungry && near(grass)) {
    eat()
  }
}
`

func TestApplyOrderAndIndentation(t *testing.T) {
	f := apply(t, []byte(meadow), []anchor.Hook{
		hook("b1", anchor.Place{Op: anchor.Before, Anchor: anchor.Lines{"if ("}}, "one()\n\n  two()"),
		hook("r", anchor.Place{Op: anchor.Replace, Anchor: anchor.Lines{"if ("}, Fragment: "near(grass)"},
			"(UPSTREAM ||\n  near(hay))"),
		hook("b2", anchor.Place{Op: anchor.Before, Anchor: anchor.Lines{"if ("}}, "three()"),
		hook("a1", anchor.Place{Op: anchor.After, Anchor: anchor.Lines{"walk()"}}, "four()"),
		hook("a2", anchor.Place{Op: anchor.After, Anchor: anchor.Lines{"if ("}}, "five()"),
	})
	assert.Equal(t, `def graze(): Unit = {
  walk()
  // OBSERVER PATCH: because of a1
  four()
  // OBSERVER PATCH: because of b1
  one()

    two()
  // OBSERVER PATCH: because of b2
  three()
  // OBSERVER PATCH: because of r
  if (hungry && (near(grass) ||
    near(hay))) {
    // OBSERVER PATCH: because of a2
    five()
    eat()
  }
}
`, string(f.After))
	assert.Equal(t, []patch.Edit{
		{Owner: "a1", OldLines: patch.Lines{First: 3}, NewLines: patch.Lines{First: 3, Count: 2}},
		{Owner: "b1", OldLines: patch.Lines{First: 3}, NewLines: patch.Lines{First: 5, Count: 4}},
		{Owner: "b2", OldLines: patch.Lines{First: 3}, NewLines: patch.Lines{First: 9, Count: 2}},
		{Owner: "r", OldLines: patch.Lines{First: 3, Count: 1}, NewLines: patch.Lines{First: 11, Count: 3}},
		{Owner: "a2", OldLines: patch.Lines{First: 4}, NewLines: patch.Lines{First: 14, Count: 2}},
	}, f.Edits)
}

func TestApplyRejectsOverlappingReplacements(t *testing.T) {
	hooks := []anchor.Hook{
		hook("r1", anchor.Place{Op: anchor.Replace, Anchor: anchor.Lines{"if ("}, Fragment: "hungry"}, "!UPSTREAM"),
		hook("r2", anchor.Place{Op: anchor.Replace, Anchor: anchor.Lines{"if ("}, Fragment: "grass"}, "f(UPSTREAM)"),
	}
	matches, mismatches := anchor.Locate("F", []byte(meadow), hooks, zk)
	require.Empty(t, mismatches)
	_, _, err := patch.Apply([]byte(meadow), matches)
	assert.ErrorContains(t, err, "hooks r1 and r2 both replace text in line 3")
}

func TestApplyRejectsMatchOutOfRange(t *testing.T) {
	_, _, err := patch.Apply([]byte("a\n"), []anchor.Match{{Hook: "h", Path: "F", Op: anchor.Before, Start: 3, End: 3}})
	assert.ErrorContains(t, err, "F has 1 lines, but the match is at lines 3 to 3")
}

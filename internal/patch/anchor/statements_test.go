package anchor_test

import (
	"cmp"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/patch/anchor"
)

// placement is a test case that inserts code (hunk) into source at the position that place describes. By default, it
// inserts a statement before the line that begins with "feed".
type placement struct {
	name   string
	source string
	place  string
	hunk   string
}

func (p placement) mismatches(t *testing.T) []anchor.Mismatch {
	t.Helper()
	hook := hooks(t, cmp.Or(p.place, "before: feed"), cmp.Or(p.hunk, "if (fox) bark()"))
	_, mismatches := anchor.Locate("a/Farm.scala", []byte(p.source), hook, farmTarget)
	return mismatches
}

// A statement may be inserted only directly inside a block. Elsewhere, such as in an if without braces, it could change
// the meaning of the surrounding code.
func TestStatementOutsideABlockIsAMismatch(t *testing.T) {
	for _, test := range []placement{
		{name: "after the header of a method", source: "def f(): Int =\n  feed()", place: "after: def f"},
		{name: "after a method of one line", source: "def f(): Int = feed()\n", place: "after: def f"},
		{name: "in a header that was wrapped", source: "def f(\n  a: Int\n) = {\n}", place: "after: def f"},
		{name: "above a brace on its own line", source: "void f()\n{\n}", place: "after: void f"},
		{name: "before the body of a method", source: "def f(): Int =\n  feed()"},
		{name: "after the body of a method", source: "def f(): Int =\n  feed()\n", place: "after: feed"},
		{name: "before a branch", source: "if (hungry(cow))\n  feed();"},
		{name: "after a branch", source: "if (hungry)\n  feed();\nrest();", place: "after: feed"},
		{name: "after a wrapped branch", source: "if (hungry)\n  feed(\n    hay)\nrest()", place: "after: hay"},
		{name: "after a branch of one line", source: "if (hungry) feed();\nrest();", place: "after: if"},
		{name: "a condition of two lines", source: "while (hungry &&\n    awake)\n  feed()"},
		{name: "brackets in literals and comments", source: "if (is(\":)\", '(')) // {\n  // {\n  feed()"},
		{name: "below a comment without stars", source: "if (hungry)\n  /* Only a cow\n     eats. */\n  feed()"},
		{name: "a comment that begins in the condition's line", source: "if (hungry) /* see\n  below */\n  feed()"},
		{name: "a Scala for with braces", source: "for {\n  cow <- cows\n}\n  feed()"},
		{name: "an else branch", source: "if (full) {\n} else\n  feed()"},
		{name: "between a branch and its else", source: "if (full) rest()\nelse feed()", place: "before: else"},
		{name: "below an annotation", source: "@volatile\nvar hay = 0", place: "before: var hay"},
		{name: "a try without braces", source: "try\n  feed()\nfinally rest()"},
		{name: "a Scala function in parentheses", source: "cows.foreach(cow =>\n  feed(cow))"},
		{name: "an arm of a Java switch", source: "case COW ->\n  feed();"},
		{name: "a chain that was wrapped", source: "val c = cows\n  .head", place: "after: val c"},
		{name: "a statement and an operand", source: "def f =\n  feed()", hunk: "bark()\nsafe &&"},
		{
			name:   "a replacement with two statements",
			source: "if (hungry)\n  feed()",
			place:  "at: feed, replace: feed()",
			hunk:   "bark()\nUPSTREAM",
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			mismatches := test.mismatches(t)
			require.Len(t, mismatches, 1)
			assert.Equal(t, anchor.NoBlock, mismatches[0].Cause)
		})
	}
}

func TestHunkThatFitsItsPlaceMatches(t *testing.T) {
	for _, test := range []placement{
		{name: "a method with braces", source: "def f(): Int = {\n  feed()\n}", place: "after: def f"},
		{name: "a Scala case is a block", source: "a match {\n  case Cow if (hungry) =>\n    feed()\n}"},
		{name: "a block in parentheses", source: "cows.forEach(cow -> {\n  feed(cow);\n});"},
		{name: "below a branch without braces", source: "if (dark)\n  light()\nfeed()"},
		{name: "below a branch of one line", source: "if (dark) light()\nfeed()"},
		{name: "below a do-while loop", source: "do {\n} while (dark)\nfeed()"},
		{name: "after a wrapped call", source: "feed(cow,\n  hay)\nrest()", place: "after: hay"},
		{name: "after an annotated field", source: "@volatile\nvar hay = 0\n", place: "after: var hay"},
		{name: "a second annotation", source: "@volatile\nvar hay = 0", place: "before: var hay", hunk: "@transient"},
		{name: "an operand", source: "def f =\n  feed()", hunk: "safe &&"},
		{name: "a branch that ends with else", source: "def f =\n  feed()", hunk: "if (fox) bark()\nelse"},
		{name: "a call in a chain", source: "val c = cows\n  .head", place: "after: val c", hunk: "  .filter(safe)"},
		{
			name:   "a replacement that brings its braces",
			source: "if (hungry)\n  feed()",
			place:  "at: feed, replace: feed()",
			hunk:   "{\n  bark()\n  UPSTREAM\n}",
		},
	} {
		t.Run(test.name, func(t *testing.T) { assert.Empty(t, test.mismatches(t)) })
	}
}

func TestBodyWithoutBraces(t *testing.T) {
	// The statement begins in line 2. want is its number of lines, or 0 if braces cannot be added.
	for name, test := range map[string]struct {
		source string
		want   int
	}{
		"one line":                         {"if (a)\n  feed()\nrest()", 1},
		"wrapped arguments":                {"if (a)\n  feed(cow,\n    hay);\nrest();", 2},
		"a chain":                          {"for (cow : cows)\n  cow\n    // slowly\n    .feed();\nrest();", 3},
		"an assignment":                    {"if (a)\n  hay =\n    cut();\nrest();", 2},
		"above an else":                    {"if (a)\n  feed()\nelse rest()", 1},
		"a branch with its own else":       {"if (a)\n  if (b) feed()\n  else water()\nrest()", 2},
		"an else after a comment":          {"if (a)\n  if (b) feed();\n  /* or */ else water();\nrest();", 2},
		"an else that is indented wrongly": {"if (a)\n  if (b) feed();\nelse water();\nrest();", 0},
		"an if in a lambda, above an else": {"if (a)\n  each(c => if (b) feed())\nelse rest()", 1},
		"an infix word":                    {"if (a)\n  feed() orElse\n    water()\nrest()", 2},
		"a try":                            {"def f =\n  try feed()\n  finally rest()\n", 2},
		"in a block":                       {"if (a) {\n  feed()\n}", 0},
		"the file ends":                    {"if (a)\n  feed(cow,\n", 0},
		"a literal of several lines":       {"if (a)\n  feed(\"\"\"hay\n  and corn\"\"\")\n", 0},
		"a line with less indentation":     {"if (a)\n  feed(cow,\nhay)\n", 0},
	} {
		t.Run(name, func(t *testing.T) {
			assert.Len(t, anchor.BodyWithoutBraces([]byte(test.source), 2), test.want)
		})
	}
}

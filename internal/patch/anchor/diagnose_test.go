package anchor_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"observer-patch/internal/patch/anchor"
)

// A hunk is a piece of code that the patch adds, and its anchor is the upstream text that determines where the hunk
// goes. In these tests, src is the upstream source, body is the hunk, and place is the anchor in YAML flow syntax. In a
// hunk, UPSTREAM is a placeholder for the replaced text.

// mismatchIn returns the mismatch of one hook, or the zero Mismatch if its anchor matches.
func mismatchIn(t *testing.T, src, place, body string) anchor.Mismatch {
	t.Helper()
	_, mismatches := anchor.Locate("a/Farm.scala", []byte(src), hooks(t, place, body), farmTarget)
	if len(mismatches) == 0 {
		return anchor.Mismatch{}
	}
	return mismatches[0]
}

// If upstream already contains a hunk's code, the hunk must not be applied again. Code that is merely similar must not
// prevent it from being applied.
func TestHunkIsAlreadyUpstream(t *testing.T) {
	const (
		before  = "before: feed()"
		after   = "after: feed()"
		replace = "at: feed(, replace: hay"
		two     = "bark()\n// loudly\nbite()"
	)
	comments := func(n int) string { return strings.Repeat("// why\n", n) }
	tests := []struct {
		name  string
		src   string
		place string
		body  string
		// wantLine is the line at which src already contains the hunk, or 0 if the hunk must still be applied.
		wantLine int
	}{
		{
			name:     "the code is directly above the anchor",
			src:      "wake()\nbark()\nbite()\nfeed()\n",
			place:    before,
			body:     two,
			wantLine: 2,
		},
		{
			name:     "the code is directly below the anchor",
			src:      "feed()\nbark()\nbite()\nrest()\n",
			place:    after,
			body:     two,
			wantLine: 2,
		},
		{name: "at the end of the file", src: "feed()\nbark()\nbite()", place: after, body: two, wantLine: 2},
		{name: "the code is on the wrong side of the anchor", src: "bark()\nbite()\nfeed()\n", place: after, body: two},
		{name: "with code in between", src: "bark()\nbite()\nwake()\nfeed()\n", place: before, body: two},
		{name: "only the first line of the hunk is present", src: "feed()\nbark()\n", place: after, body: two},
		{name: "above comments", src: "bark()\nbite()\n" + comments(4) + "feed()", place: before, body: two, wantLine: 1},
		{name: "above too many comments", src: "bark()\nbite()\n" + comments(5) + "feed()", place: before, body: two},
		{name: "below comments", src: "feed()\n" + comments(4) + "bark()\nbite()", place: after, body: two, wantLine: 6},
		{name: "below too many comments", src: "feed()\n" + comments(5) + "bark()\nbite()", place: after, body: two},
		{name: "a hunk without code", src: "// why\nfeed()\n", place: before, body: "// why"},
		{
			name:     "the code has replaced the anchor",
			src:      "bark()\n\nbite()\n",
			place:    before,
			body:     "bark()\nbite()",
			wantLine: 1,
		},
		{name: "a replacement", src: "wake()\nfeed(dry(hay))\n", place: replace, body: "dry(UPSTREAM)", wantLine: 2},
		{name: "a replacement in the next line", src: "feed(hay)\ndry(hay)\n", place: replace, body: "dry(UPSTREAM)"},
		{name: "a replacement that shortens", src: "feed(hay)\n", place: replace, body: "ha"},
		{name: "a replacement, without the anchor", src: "dry(hay)\n", place: replace, body: "dry(UPSTREAM)", wantLine: 1},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			m := mismatchIn(t, test.src, test.place, test.body)
			if test.wantLine == 0 {
				assert.Zero(t, m)
				return
			}
			assert.Equal(t, anchor.Present, m.Cause)
			assert.Equal(t, []int{test.wantLine}, m.Lines)
		})
	}
}

// A multi-line anchor is reported as moved if its lines occur once, in order, with at most five lines between them.
func TestAnchorLinesAreApart(t *testing.T) {
	gap := func(n int) string { return strings.Repeat("x\n", n) }
	tests := []struct {
		name      string
		src       string
		wantLines []int // nil unless the anchor counts as moved
	}{
		{name: "one line in between", src: "one\ntwo\nx\nthree\n", wantLines: []int{1, 2, 4}},
		{name: "the widest gaps", src: "one\n" + gap(5) + "two\n" + gap(5) + "three\n", wantLines: []int{1, 7, 13}},
		{name: "the nearer of two lines", src: "one\none\nx\ntwo\nthree\n", wantLines: []int{2, 4, 5}},
		{name: "too wide a gap", src: "one\n" + gap(6) + "two\nthree\n"},
		{name: "another order", src: "two\none\nthree\n"},
		{name: "the lines occur twice", src: strings.Repeat("one\nx\ntwo\nthree\n", 2)},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			m := mismatchIn(t, test.src, "before: [one, two, three]", "bark()")
			assert.Equal(t, test.wantLines != nil, m.Cause == anchor.Moved, m.Cause)
			assert.Equal(t, test.wantLines, m.Lines)
		})
	}
}

func TestMismatchMessage(t *testing.T) {
	const barn = "class Barn\n  x\n"
	tests := []struct {
		name  string
		src   string
		place string
		want  string
	}{
		{
			name:  "already patched",
			src:   anchor.Mark + "why\n",
			place: "before: one",
			want:  "already patched at line 1 (POS)",
		},
		{
			name:  "duplicated",
			src:   "one\ntwo\none\ntwo\n",
			place: "before: [one, two]",
			want:  `duplicated: expected once, found 2: "one / two" at line 1, 3 (POS)`,
		},
		{
			name:  "moved out of its scope",
			src:   barn + "one\ntwo\n",
			place: "in: class Barn, before: [one, two]",
			want:  `moved: expected once, found 0: "one / two" at line 3, outside its scope (POS)`,
		},
		{
			name:  "the anchor's lines are no longer consecutive",
			src:   "one\nx\ntwo\n",
			place: "before: [one, two]",
			want: `moved: expected once, found 0: "one / two" at line 1, 3, ` +
				"outside its scope or no longer on consecutive lines (POS)",
		},
		{
			name:  "just similar enough to be renamed, best first",
			src:   "ab---\nabc--\n",
			place: "before: abcde",
			want: `renamed: expected once, found 0: "abcde" (POS)` +
				"\n   60%  line 2     abc--" +
				"\n   40%  line 1     ab---",
		},
		{
			name:  "deleted from the scope, with a similar line outside",
			src:   barn + "abcd-\n",
			place: "in: class Barn, before: abcde",
			want:  `deleted: expected once, found 0: "abcde" (POS)` + "\n   80%  line 3     abcd-",
		},
		{
			name:  "the fragment is gone",
			src:   "feed(oats)\nrest()\n",
			place: "at: feed(, replace: hay",
			want:  `renamed: expected once, found 0: "hay" (POS)` + "\n  100%  line 1     feed(oats)",
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			want := "hook fox: a/Farm.scala: " + strings.Replace(test.want, "POS", "anchors/Farm.yaml:3", 1)
			assert.Equal(t, want, mismatchIn(t, test.src, test.place, "bark()").String())
		})
	}
}

func TestNearestSimilarity(t *testing.T) {
	tests := []struct {
		name   string
		anchor anchor.Lines
		lines  []string
		// want is the similarity of the best match, or 0 if no line is similar enough to be suggested.
		want float64
	}{
		{name: "only the beginning counts", anchor: anchor.Lines{"feed"}, lines: []string{"feed(hay)"}, want: 1},
		{name: "an added modifier", anchor: anchor.Lines{"def feed"}, lines: []string{"private def feed"}, want: 1},
		{name: "a removed modifier", anchor: anchor.Lines{"final def feed"}, lines: []string{"def feed"}, want: 1},
		{name: "the mean of the lines", anchor: anchor.Lines{"ab", "cd"}, lines: []string{"ab", "c-"}, want: 0.75},
		{name: "a third of the length", anchor: anchor.Lines{"abcdef"}, lines: []string{"ab"}, want: 1.0 / 3},
		{name: "less than a third", anchor: anchor.Lines{"abcdefghijklm"}, lines: []string{"abcd"}},
		{name: "too different", anchor: anchor.Lines{"abcd"}, lines: []string{"a---"}},
		{name: "code is not like a comment", anchor: anchor.Lines{"feed(the hay)"}, lines: []string{"//feed(the hay)"}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			candidates := test.anchor.Nearest(test.lines, 0, len(test.lines), func(int) bool { return true })
			best := 0.0
			if len(candidates) > 0 {
				best = candidates[0].Similarity
			}
			assert.InDelta(t, test.want, best, 1e-9)
		})
	}
}

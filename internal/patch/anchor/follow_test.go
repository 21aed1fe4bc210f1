package anchor_test

import (
	"io/fs"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/Masterminds/semver/v3"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/patch/anchor"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework/maventest"
	"observer-patch/test/framework/tier"
)

// An anchor is the upstream text that determines where patch code goes. When upstream changes that text, Follow
// proposes a new line. Here, the anchor is the call of feed in the method sleep, and the method wake has an identical
// call.
func TestFollow(t *testing.T) {
	const feed = "feed(cows, hens)"
	method := func(name string, lines ...string) string {
		return "  def " + name + "(): Unit = {\n    " + strings.Join(lines, "\n    ") + "\n  }\n"
	}
	class := func(methods string) []byte { return []byte("class Barn {\n" + methods + "}\n") }
	wake := method("wake", "open()", feed, "milk()")
	sleep := func(lines ...string) string {
		return method("sleep", slices.Concat([]string{"count()"}, lines, []string{"lock()"})...)
	}

	tests := []struct {
		name    string
		methods string
		// line is the proposed line, or 0 if there must be no proposal.
		line int
	}{
		{
			name:    "the call is edited, and the identical call in wake is not",
			methods: wake + sleep("serve(cows, hens)"),
			line:    9,
		},
		{name: "a new line resembles the anchor more", methods: wake + sleep("feeds()", "val n = "+feed), line: 10},
		{
			name:    "a new log message repeats the words of the call",
			methods: wake + sleep(`info(s"feed $cows, $hens")`, "feedAll(cows, hens, force = false)"),
			line:    10,
		},
		{name: "the call is wrapped over several lines", methods: wake + sleep("feed(", "  cows,", "  hens)"), line: 11},
		{
			name:    "the call is extracted into a new method",
			methods: method("supper", feed) + wake + sleep("supper()"),
			line:    3,
		},
		{name: "the method was renamed and moved", methods: method("rest", "count()", feed, "lock()") + wake, line: 4},
		{name: "the call is deleted", methods: wake + sleep()},
		{name: "the call is deleted, and wake has moved", methods: sleep() + wake},
		{name: "the call is commented out", methods: wake + sleep("// "+feed)},
	}
	target := versions.Target{Release: versions.Release{Version: semver.MustParse("4.4.0")}}
	place := anchor.Place{
		In: []anchor.Lines{{"def sleep("}}, Op: anchor.After, Anchor: anchor.Lines{"feed(c"}, Body: "x()",
	}
	old := class(wake + sleep(feed))
	matches, _ := anchor.Locate("Barn.scala", old, []anchor.Hook{{Place: place}}, target)
	require.Len(t, matches, 1)
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			change := anchor.Follow(matches[0], old, class(test.methods), target)

			assert.Equal(t, &anchor.SourceLine{Number: 9, Text: feed}, change.OldLine)
			if test.line == 0 {
				assert.Nil(t, change.NewLine)
				return
			}
			require.NotNil(t, change.Proposal)
			assert.Equal(t, test.line, change.Proposal.Line)
		})
	}
}

func TestProposalKeepsADeclarationWithItsPreamble(t *testing.T) {
	class := func(members string) []byte {
		return []byte("class Barn {\n  " + strings.ReplaceAll(members, "\n", "\n  ") + "\n}\n")
	}
	hook := anchor.Hook{Place: anchor.Place{Op: anchor.Before, Anchor: anchor.Lines{"def feedCows("}, Body: "val x = 1"}}
	old := class("def feedCows() = 1")
	matches, _ := anchor.Locate("Barn.scala", old, []anchor.Hook{hook}, farmTarget)
	require.Len(t, matches, 1)

	for name, preamble := range map[string]string{
		"the annotation belongs to the previous member": "",
		"several annotations":                           "@Override\n@a.B @throws[Fox](\"(\")\n",
		"an annotation of several lines":                "@SuppressWarnings({\n  \"a\",\n  \"b\"\n})\n",
		"a text block":                                  "@nowarn(\"\"\"\n  a)\n\"\"\")\n",
		"comments and a blank line":                     "@Override // why\n// more\n\n",
		"a modifier on its own line":                    "@inline\nprivate[farm]\n",
		"a long doc comment":                            "/**\n * Hay.\n" + strings.Repeat(" * It's (\n", 60) + " */\n",
		"a doc comment and an annotation":               "/** Hay. */\n@Override\n",
	} {
		t.Run(name, func(t *testing.T) {
			src := class("@volatile var hens = 0\n" + preamble + "def feedCow() = 1")
			for _, proposal := range []*anchor.Proposal{
				anchor.Propose("Barn.scala", src, hook, farmTarget),
				anchor.Follow(matches[0], old, src, farmTarget).Proposal,
			} {
				require.NotNil(t, proposal)
				assert.Equal(t, 3, proposal.Match.Start)
			}
		})
	}

	hook.Place.Op = anchor.After
	assert.Nil(t, anchor.Propose("Barn.scala", class("/**\ndef feedCow()\n*/\ndef rest() = 1"), hook, farmTarget))
}

// For each pair of consecutive Kafka versions, Follow must derive the newer version's real anchors from the anchors of
// the older version.
func TestFollowOurHistory(t *testing.T) {
	tier.Shard(t, "sentinel")
	catalog, err := anchor.ReadCatalog(os.DirFS("../../.."))
	require.NoError(t, err)

	type located struct {
		anchor.Match
		src []byte
	}
	lineOf := func(m anchor.Match) int {
		if m.Op == anchor.After {
			return m.End
		}
		return m.Start
	}
	textOf := func(l located) string { return strings.TrimSpace(anchor.SplitLines(l.src)[lineOf(l.Match)-1]) }

	const changedAnchor, editedLine = "changed anchors", "edited lines whose anchor still matches"
	total, right := map[string]int{}, map[string]int{}
	previous := map[string]located{}
	for _, r := range maventest.Matrix(t).Releases {
		tree := maventest.Sources(t, r.String())
		target := versions.Target{Release: r, Mode: versions.Both}
		for _, f := range catalog.For(target) {
			if f.New != nil {
				continue
			}
			src, err := fs.ReadFile(tree, f.Path)
			require.NoError(t, err)
			matches, mismatches := anchor.Locate(f.Path, src, f.Hooks, target)
			require.Empty(t, mismatches)

			for _, want := range matches {
				now := located{Match: want, src: src}
				old, existed := previous[want.Pos]
				previous[want.Pos] = now
				if !existed || want.Hook == anchor.ImportID || old.Place == now.Place && textOf(old) == textOf(now) {
					continue
				}

				kind := editedLine
				if old.Place != now.Place {
					kind = changedAnchor
				}
				total[kind]++
				old.Source = anchor.Hook{Place: anchor.Place{Op: old.Op, Body: old.Body}}
				change := anchor.Follow(old.Match, old.src, src, target)
				got := change.Proposal
				if got == nil || got.Line != lineOf(want) || got.Match.Fragment != want.Fragment {
					t.Errorf("%s in %s: followed %v to %v and proposed %+v; want line %d",
						want.Pos, r, change.OldLine, change.NewLine, got, lineOf(want))
					continue
				}
				right[kind]++
			}
		}
	}
	for _, kind := range []string{changedAnchor, editedLine} {
		assert.Positive(t, total[kind], kind)
		t.Logf("the first suggestion is right for %d of %d %s", right[kind], total[kind], kind)
	}
}

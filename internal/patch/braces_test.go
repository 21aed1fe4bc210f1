package patch_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/Masterminds/semver/v3"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/patch"
	"observer-patch/internal/patch/anchor"
	"observer-patch/internal/upstream/versions"
)

// twoLayers returns a patch with two hooks at the line feed(hens). The minimal profile has only the hook "small".
func twoLayers(small, large string) texts {
	place := strings.NewReplacer("after", `after: "feed("`, "before", `before: "feed("`,
		"replace", "at: \"feed(\"\n  replace: hens",
		"end", `after: "corn)"`, "argument", "at: \"corn)\"\n  replace: corn", "lambda", `before: "peck("`)
	return texts{
		// The hook of the later layer comes first, so that the first hunk differs between the profiles.
		barnAnchors: "file: " + barnFile + "\nanchors:\n- hunk: large\n  " + place.Replace(large) +
			"\n- hunk: small\n  " + place.Replace(small) + "\n",
		barnHunks:             "// region small: in both profiles\nsmall()\n// endregion\n",
		fullBarnHunks:         "// region large: in the full profile\nlarge()\n// endregion\n",
		anchor.SeriesFile:     "layers: [{name: one, subject: s, message: m, hooks: [small]}]",
		anchor.FullSeriesFile: "layers: [{name: two, subject: s, message: m, hooks: [large]}]",
	}
}

func barnWith(body string) texts {
	return texts{barnFile: "class Barn {\n  def wake(): Unit = {\n" + body + "    open()\n  }\n}\n"}
}

var (
	conflictPattern = regexp.MustCompile(`(?s)<<<<<<< .*?=======\n(.*?)>>>>>>> [^\n]*\n`)
	commentOrSpace  = regexp.MustCompile(`(//.*|\s)+`)
)

// codeOf returns the patched file of a profile on one line, without comments.
func codeOf(t *testing.T, sources, data texts, profile versions.Profile) string {
	catalog, err := anchor.ReadCatalog(data.fs())
	require.NoError(t, err)
	release := versions.Release{Version: semver.MustParse("4.4.0")}
	target := versions.Target{Release: release, Mode: versions.KRaft, Profile: profile}
	plan, err := patch.NewPlan(sources.fs(), catalog, target)
	require.NoError(t, err)
	require.NoError(t, plan.Err())
	return commentOrSpace.ReplaceAllString(string(plan.Tree.Files[0].After), " ")
}

// Upstream has made the anchored statement the body of a branch without braces. The maintainer accepts the proposed
// side of the conflict, or writes a resolution of their own.
func TestHunksAtOneLineShareTheirBraces(t *testing.T) {
	const branch = "    if (early)\n      feed(hens)\n"
	const wrapped = "    if (early)\n      feed(hens,\n        corn)\n"
	const small, large = "// OBSERVER PATCH: in both profiles\n", "// OBSERVER PATCH: in the full profile\n"
	for name, test := range map[string]struct {
		small, large, upstream string
		// resolution replaces the conflict. Its lines are indented by the test.
		resolution                     string
		wantMinimal, wantFull, wantErr string
	}{
		"both after": {
			small: "after", large: "after", upstream: branch,
			wantMinimal: "{ feed(hens) small() } open()", wantFull: "{ feed(hens) large() small() } open()",
		},
		"both before": {
			small: "before", large: "before", upstream: branch,
			wantMinimal: "{ small() feed(hens) } open()", wantFull: "{ large() small() feed(hens) } open()",
		},
		"on both sides, with an else": {
			small: "after", large: "before", upstream: branch + "    else\n      rest()\n",
			wantMinimal: "{ feed(hens) small() } else", wantFull: "{ large() feed(hens) small() } else",
		},
		"with a replacement in the full profile": {
			small: "after", large: "replace", upstream: branch,
			wantMinimal: "{ feed(hens) small() } open()", wantFull: "{ feed(large()) small() } open()",
		},
		"with a replacement in the minimal profile": {
			small: "replace", large: "after", upstream: branch,
			wantMinimal: "if (early) feed(small()) open()", wantFull: "{ feed(small()) large() } open()",
		},
		"around a statement of two lines": {
			small: "end", large: "before", upstream: wrapped,
			wantMinimal: "{ feed(hens, corn) small() } open()", wantFull: "{ large() feed(hens, corn) small() } open()",
		},
		"with a replacement in the statement's second line": {
			small: "end", large: "argument", upstream: wrapped + "    else\n      rest()\n",
			wantMinimal: "{ feed(hens, corn) small() } else", wantFull: "{ feed(hens, large()) small() } else",
		},
		"with a hunk inside the statement": {
			small: "lambda", large: "before",
			upstream:    "    if (early)\n      feed(hens) { hen =>\n        peck(hen)\n\n        rest()\n      }\n",
			wantMinimal: "if (early) feed(hens) { hen => small() peck(hen) rest() } open()",
			wantFull:    "{ large() feed(hens) { hen => small() peck(hen) rest() } } open()",
		},
		"the hunks are swapped": {
			small: "after", large: "after", upstream: branch,
			resolution: small + "{\n  feed(hens)\n  small()\n  " + large + "  large()\n}\n",
			wantErr:    "reorder the anchors",
		},
		"half of the statement is deleted": {
			small: "end", large: "end", upstream: wrapped,
			resolution: large + "{\n  feed(hens,\n  large()\n  " + small + "  small()\n}\n",
			wantErr:    "is missing",
		},
		"a comment of its own for the braces": {
			small: "after", large: "after", upstream: branch,
			resolution: "// OBSERVER PATCH: braces\n{\n    feed(hens)\n    " + large + "    large()\n    " + small +
				"    small()\n}\n",
			wantMinimal: "{ feed(hens) small() } open()", wantFull: "{ feed(hens) large() small() } open()",
		},
		"a hunk ends with a blank line, as does the branch": {
			small: "after", large: "after", upstream: branch + "\n",
			resolution:  large + "{\n  feed(hens)\n  large()\nBLANK\n  " + small + "  small()\n}\n",
			wantMinimal: "{ feed(hens) small() } open()", wantFull: "{ feed(hens) large() small() } open()",
		},
		"the statement is deleted": {
			small: "after", large: "after", upstream: branch,
			resolution: large + "{\n  large()\n  " + small + "  small()\n}\n",
			wantErr:    "is missing",
		},
		"one hunk repeats the statement that the other replaces": {
			small: "after", large: "after", upstream: branch,
			resolution: small + "try { feed(hens) } finally small() +\n" + large + "larger()\n",
			wantErr:    "twice",
		},
		"one hunk closes the bracket of the other": {
			small: "after", large: "after", upstream: branch,
			resolution: small + "small(feed(hens) +\n" + large + "large())\n",
			wantErr:    "minimal profile",
		},
	} {
		t.Run(name, func(t *testing.T) {
			sources, data := barnWith(test.upstream), twoLayers(test.small, test.large)
			plan, tree := planFarm(t, sources, data, "4.4.0")
			require.Len(t, conflictPattern.FindAllString(tree[barnFile], -1), 1)
			resolution := "$1"
			if test.resolution != "" {
				resolution = strings.TrimRight(strings.ReplaceAll("\n"+test.resolution, "\n", "\n      "), " ")[1:]
				resolution = strings.ReplaceAll(resolution, "      BLANK", "")
			}
			tree[barnFile] = conflictPattern.ReplaceAllString(tree[barnFile], resolution)

			changes, err := plan.Import(sources.fs(), tree.fs(), data.fs(), nil)

			if test.wantErr != "" {
				require.ErrorContains(t, err, test.wantErr)
				return
			}
			require.NoError(t, err)
			repaired := data.with(changes)
			assert.Contains(t, codeOf(t, sources, repaired, versions.Minimal), test.wantMinimal)
			assert.Contains(t, codeOf(t, sources, repaired, versions.Full), test.wantFull)

			plan, tree = planFarm(t, sources, repaired, "4.4.0")
			again, err := plan.Import(sources.fs(), tree.fs(), repaired.fs(), nil)
			require.NoError(t, err)
			assert.Empty(t, again.Files)

			catalog, err := anchor.ReadCatalog(repaired.fs())
			require.NoError(t, err)
			commits, err := plan.Commits(sources.fs(), catalog)
			require.NoError(t, err)
			assert.Equal(t, tree, applyCommits(t, sources, commits))
		})
	}
}

func TestImportKeepsTheReplacedHunk(t *testing.T) {
	data := twoLayers("after", "after")
	data[barnHunks] += "// region large: a simpler version\nmedium()\n// endregion\n"
	sources := barnWith("    if (early)\n      feed(hens)\n")
	plan, tree := planFarm(t, sources, data, "4.4.0")
	tree[barnFile] = strings.Replace(conflictPattern.ReplaceAllString(tree[barnFile], "$1"), "large()", "larger()", 1)

	_, err := plan.Import(sources.fs(), tree.fs(), data.fs(), nil)

	assert.ErrorContains(t, err, "its version of hook large")
}

func TestImportExplainsWhereBracesGo(t *testing.T) {
	sources, data := barnWith("    if (early)\n      feed(hens)\n"), twoLayers("after", "after")
	plan, _ := planFarm(t, sources, data, "4.4.0")
	tree := barnWith("    if (early) {\n      feed(hens)\n      // OBSERVER PATCH: in the full profile\n      large()\n" +
		"      // OBSERVER PATCH: in both profiles\n      small()\n    }\n")

	_, err := plan.Import(sources.fs(), tree.fs(), data.fs(), nil)

	assert.ErrorContains(t, err, "lines of their own")
}

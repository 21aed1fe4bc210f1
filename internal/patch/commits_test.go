package patch_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/patch"
	"observer-patch/internal/patch/anchor"
)

// A layer is a group of the patch's changes that becomes one commit. The tests use the miniature sources and patch that
// import_test.go defines (farmSources and farmData). That patch has the hooks "fox" and "lock", and adds the class Fox.

// farmSeries lists the layers in the opposite order to their hunks in the source file.
const farmSeries = `layers:
- {name: night, subject: Lock up, message: It is late., hooks: [lock]}
- {name: loss, subject: Count again, message: Hens are missing., hooks: [fox]}
- {name: culprit, subject: Add the fox, message: It is sly., classes: [Fox]}
`

func farmCommits(t *testing.T, version string, edits ...textEdit) ([]patch.Commit, error) {
	t.Helper()
	data := farmData.edited(t, []textEdit{{file: anchor.SeriesFile, new: farmSeries}}).edited(t, edits)
	catalog, err := anchor.ReadCatalog(data.fs())
	if err != nil {
		return nil, err
	}
	plan, _ := planFarm(t, farmSources, data, version)
	return plan.Commits(farmSources.fs(), catalog)
}

func applyCommits(t *testing.T, sources texts, commits []patch.Commit) texts {
	t.Helper()
	for _, commit := range commits {
		diff, err := commit.Tree.Diff()
		require.NoError(t, err)
		applied, err := patch.ApplyDiff(sources.fs(), diff)
		require.NoError(t, err)
		sources = sources.with(applied)
	}
	return sources
}

func TestCommitsHaveTheirOwnLayerAndAddUp(t *testing.T) {
	for version, want := range map[string][][]string{
		"4.1.0": {{"lock"}, {"fox"}, {"Fox"}},
		"3.9.0": {{"lock"}, {"fox"}}, // the class does not apply to this version, so its layer is empty
	} {
		t.Run(version, func(t *testing.T) {
			commits, err := farmCommits(t, version)
			require.NoError(t, err)

			var owners [][]string
			for _, commit := range commits {
				owners = append(owners, commit.Tree.Hooks())
			}

			_, whole := planFarm(t, farmSources, farmData, version)
			assert.Equal(t, whole, applyCommits(t, farmSources, commits))
			assert.Equal(t, want, owners)
		})
	}
}

// An import is added by the first layer whose code uses it. The layer "night" uses key, and "loss" uses eaten.
func TestImportGoesWithItsFirstUser(t *testing.T) {
	for _, test := range []struct{ name, imported, want string }{
		{name: "a name of the first layer", imported: "farm.key", want: "night"},
		{name: "a name of a later layer", imported: "farm.eaten", want: "loss"},
		{name: "several names of a later layer", imported: "farm.{cows, eaten}", want: "loss"},
		{name: "names of two layers", imported: "farm.{eaten, key}", want: "night"},
		{name: "a wildcard", imported: "farm._", want: "night"},
	} {
		t.Run(test.name, func(t *testing.T) {
			commits, err := farmCommits(t, "4.1.0",
				textEdit{file: barnAnchors, old: "anchors:", new: "import: " + test.imported + "\nanchors:"})
			require.NoError(t, err)

			var importers []string
			for _, commit := range commits {
				diff, err := commit.Tree.Diff()
				require.NoError(t, err)
				if strings.Contains(string(diff), "\n+import "+test.imported) {
					importers = append(importers, commit.Name)
				}
			}
			assert.Equal(t, []string{test.want}, importers)
		})
	}
}

// A mistake in series.yaml must be reported when the patch is split into commits. As long as the file can be parsed,
// the unsplit patch must still apply, which farmCommits asserts.
func TestInvalidLayers(t *testing.T) {
	for _, test := range []struct{ name, old, new, want string }{
		{name: "no file", want: "is missing"},
		{name: "a misspelled key", old: "hooks:", new: "hoks:", want: "hoks"},
		{name: "a hook without a layer", old: "[lock]", new: "[]", want: "hook lock is in no layer"},
		{name: "a class for other Kafka versions is in no layer", old: "[Fox]", new: "[]", want: "class Fox is in no layer"},
		{name: "a hook in two layers", old: "[lock]", new: "[lock, fox]", want: "in layer night and again in loss"},
		{name: "a hunk instead of its hook", old: "[lock]", new: "[lock, lock/a]", want: "unknown hook lock/a"},
		{name: "a class that was deleted", old: "[Fox]", new: "[Fox, Wolf]", want: "unknown class Wolf"},
		{name: "a name that leaves the directory", old: "name: night", new: "name: ../night", want: "lower-case words"},
		{name: "two layers of one name", old: "name: night", new: "name: loss", want: "the same name"},
		{name: "a subject that adds a mail header", old: "Lock up", new: `"a\nTo: b"`, want: "expected one line"},
		{name: "no message", old: "It is late.", new: `""`, want: "the message is empty"},
		{name: "a message that git would cut", old: "It is late.", new: `"a\n---\nb"`, want: "would end the message"},
	} {
		t.Run(test.name, func(t *testing.T) {
			_, err := farmCommits(t, "3.9.0", textEdit{file: anchor.SeriesFile, old: test.old, new: test.new})
			assert.ErrorContains(t, err, anchor.SeriesFile)
			assert.ErrorContains(t, err, test.want)
		})
	}
}

package patch_test

import (
	"testing"

	"github.com/Masterminds/semver/v3"
	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/errkind"
	"observer-patch/internal/patch"
	"observer-patch/internal/patch/anchor"
	"observer-patch/internal/upstream/versions"
)

// The tests use the miniature sources and patch that import_test.go defines (farmSources and farmData). That patch has
// the hooks "fox" and "lock", and adds the class Fox.

// farmInFull returns farmData with a full profile, which replaces the hook fox and the class, and adds a hook.
func farmInFull(t *testing.T, edits ...textEdit) texts {
	t.Helper()
	return farmData.edited(t, []textEdit{
		{file: anchor.SeriesFile, new: farmSeries},
		{file: barnAnchors, old: "- hunk: lock", new: "- hunk: bark\n  before: \"total + extra\"\n- hunk: lock"},
		{file: fullBarnHunks, new: "// region fox: one hen is always missing\n(UPSTREAM - 1)\n// endregion\n" +
			"// region bark: the dog wakes up\nbark()\n// endregion\n"},
		{file: fullFox, new: "package farm;\n\nclass Fox { }\n"},
		{
			file: anchor.FullSeriesFile,
			new:  "layers: [{name: dog, subject: s, message: m, hooks: [fox, bark], classes: [Fox]}]",
		},
	}).edited(t, edits)
}

const fullFox = "patches/full/core/Fox.java"

func planMinimalFarm(t *testing.T, data texts) *patch.Plan {
	t.Helper()
	catalog, err := anchor.ReadCatalog(data.fs())
	require.NoError(t, err)
	plan, err := patch.NewPlan(farmSources.fs(), catalog, versions.Target{
		Release: versions.Release{Version: semver.MustParse("4.1.0")},
		Mode:    versions.KRaft,
		Profile: versions.Minimal,
	})
	require.NoError(t, err)
	return plan
}

func TestTheFullProfileDoesNotAffectTheDefaultOne(t *testing.T) {
	plan := planMinimalFarm(t, farmInFull(t, textEdit{file: barnAnchors, old: "total + extra", new: "gone"}))
	require.NoError(t, plan.Err(), "an anchor of the full profile need not match")

	_, want := planFarm(t, farmSources, farmData, "4.1.0")
	assert.Equal(t, want, farmSources.with(plan.Tree))
}

func TestSeriesGoesFromTheDefaultProfileToTheFullOne(t *testing.T) {
	data := farmInFull(t)
	plan, full := planFarm(t, farmSources, data, "4.1.0")
	assert.Contains(t, full[barnFile], "(hens - 1)")
	assert.Contains(t, full[foxFile], "class Fox { }")

	commits, err := plan.Commits(farmSources.fs(), lo.Must(anchor.ReadCatalog(data.fs())))
	require.NoError(t, err)
	assert.Equal(t, farmSources.with(planMinimalFarm(t, data).Tree), applyCommits(t, farmSources, commits[:3]))
	assert.Equal(t, full, applyCommits(t, farmSources, commits))
}

func TestEachProfileListsItsOwnCode(t *testing.T) {
	for name, mistake := range map[string]textEdit{
		"a replaced hook is missing":     {file: anchor.SeriesFile, old: "[fox]", new: "[]"},
		"a replacing hook is missing":    {file: anchor.FullSeriesFile, old: "fox, ", new: ""},
		"a hook of the other profile":    {file: anchor.SeriesFile, old: "[fox]", new: "[fox, bark]"},
		"the full profile has no layers": {file: anchor.FullSeriesFile},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := lo.Must(anchor.ReadCatalog(farmInFull(t, mistake).fs())).Layers()
			assert.ErrorContains(t, err, mistake.file)
		})
	}
}

func TestImportChangesTheFileThatTheCodeComesFrom(t *testing.T) {
	data := farmInFull(t)
	plan, tree := planFarm(t, farmSources, data, "4.1.0")
	for file, edit := range map[string]textEdit{
		fullBarnHunks: {file: barnFile, old: "hens - 1", new: "hens - 2"},
		barnHunks:     {file: barnFile, old: "hide(", new: "bury("},
		fullFox:       {file: foxFile, old: "{ }", new: "{ int age; }"},
	} {
		changes, err := plan.Import(farmSources.fs(), tree.edited(t, []textEdit{edit}).fs(), data.fs(), nil)
		require.NoError(t, err)
		require.Len(t, changes.Files, 1)
		assert.Equal(t, file, changes.Files[0].Path)
	}
}

// An import would overwrite the full profile's code with the default profile's.
func TestMinimalTreeIsNotImported(t *testing.T) {
	data := farmInFull(t)
	plan := planMinimalFarm(t, data)
	_, err := plan.Import(farmSources.fs(), farmSources.with(plan.Tree).fs(), data.fs(), nil)
	assert.Equal(t, errkind.Invalid, errkind.Of(err))
}

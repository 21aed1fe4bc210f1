package patch_test

import (
	"slices"
	"testing"

	"github.com/Masterminds/semver/v3"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/errkind"
	"observer-patch/internal/patch"
	"observer-patch/internal/patch/anchor"
	"observer-patch/internal/upstream/versions"
)

// The patch is divided into layers. The minimal profile consists of the first layers only, and can use stand-ins:
// simpler substitutes for the code of later layers. The tests use the miniature sources and patch that import_test.go
// defines (farmSources and farmData). That patch has the hooks "fox" and "lock", and adds the class Fox.

const barnStandIns = "patches/stand-ins/core/Barn.scala"

var farmStandIns = []textEdit{
	{file: barnStandIns, new: "// region fox: one hen is always missing\n(UPSTREAM - 1)\n// endregion\n"},
	{file: "patches/stand-ins/core/Fox.java", new: "package farm;\n\nclass Fox { }\n"},
}

func farmCatalog(t *testing.T, edits ...textEdit) (*anchor.Catalog, error) {
	t.Helper()
	data := farmData.edited(t, []textEdit{{file: anchor.SeriesFile, new: farmSeries}}).edited(t, edits)
	return anchor.ReadCatalog(data.fs())
}

func planMinimalFarm(t *testing.T, edits ...textEdit) (*patch.Plan, error) {
	t.Helper()
	catalog, err := farmCatalog(t, edits...)
	if err != nil {
		return nil, err
	}
	return patch.NewPlan(farmSources.fs(), catalog, versions.Target{
		Release: versions.Release{Version: semver.MustParse("4.1.0")},
		Mode:    versions.KRaft,
		Profile: versions.Minimal,
	})
}

func TestMinimalProfileHasOnlyItsLayers(t *testing.T) {
	plan, err := planMinimalFarm(t, textEdit{file: barnAnchors, old: "val total =", new: "val gone ="})
	require.NoError(t, err)
	require.NoError(t, plan.Err(), "an anchor of a later layer need not match")
	assert.Equal(t, []string{"lock"}, plan.Tree.Hooks())
}

func TestSeriesGoesFromTheStandInsToTheFullProfile(t *testing.T) {
	minimal, err := planMinimalFarm(t, farmStandIns...)
	require.NoError(t, err)
	assert.Contains(t, farmSources.with(minimal.Tree)[barnFile], "(hens - 1)")
	assert.Contains(t, farmSources.with(minimal.Tree)[foxFile], "class Fox { }")

	commits, err := farmCommits(t, "4.1.0", farmStandIns...)
	require.NoError(t, err)
	assert.Equal(t, farmSources.with(minimal.Tree), applyCommits(t, farmSources, commits[:1]))

	_, full := planFarm(t, farmSources, farmData, "4.1.0")
	assert.Equal(t, full, applyCommits(t, farmSources, commits))
}

func TestMinimalProfileRefusesAnUnclearCatalog(t *testing.T) {
	for name, mistake := range map[string]textEdit{
		"a hook without a layer":  {file: anchor.SeriesFile, old: "[fox]", new: "[]"},
		"no series":               {file: anchor.SeriesFile},
		"a stand-in for no hunk":  {file: barnStandIns, old: "region fox", new: "region wolf"},
		"a stand-in for no class": {file: "patches/stand-ins/core/Wolf.java", new: "package farm;\n"},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := planMinimalFarm(t, slices.Concat(farmStandIns, []textEdit{mistake})...)
			assert.ErrorContains(t, err, mistake.file)
		})
	}
}

func TestDigestCoversWhereTheMinimalProfileEnds(t *testing.T) {
	short, err := farmCatalog(t)
	require.NoError(t, err)
	long, err := farmCatalog(t, textEdit{file: anchor.SeriesFile, old: "minimal: night", new: "minimal: loss"})
	require.NoError(t, err)
	assert.NotEqual(t, short.Digest(), long.Digest())
}

// An import would overwrite the full profile's code with the stand-ins.
func TestMinimalTreeIsNotImported(t *testing.T) {
	plan, err := planMinimalFarm(t, farmStandIns...)
	require.NoError(t, err)
	_, err = plan.Import(farmSources.fs(), farmSources.with(plan.Tree).fs(), farmData.fs(), nil)
	assert.Equal(t, errkind.Invalid, errkind.Of(err))
}

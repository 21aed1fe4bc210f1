package anchor_test

import (
	"testing"
	"testing/fstest"

	"github.com/Masterminds/semver/v3"
	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/patch/anchor"
	"observer-patch/internal/upstream/versions"
)

func TestLost(t *testing.T) {
	regions := func(names ...string) *fstest.MapFile {
		var text []byte
		for _, name := range names {
			text = append(text, "// region "+name+": why\nbark()\n// endregion\n"...)
		}
		return &fstest.MapFile{Data: text}
	}
	catalog, err := anchor.ReadCatalog(fstest.MapFS{
		"anchors/Barn.yaml": {Data: []byte(`file: core/src/main/scala/farm/Barn.scala
anchors:
- {hunk: ended, before: a, releases: "<4.5"}
- {hunk: ended-earlier, before: a, releases: "<4"}
- {hunk: other-mode, before: a, releases: "<4.5", modes: [zk]}
- {hunk: one-of-two, before: a}
- {hunk: one-of-two, before: b, releases: "<4.5"}
- {hunk: repaired, before: a, releases: "<4.5"}
- {hunk: repaired/since-4.5, before: b, releases: ">=4.5"}
- {hunk: moved, before: a, releases: ">=4.5"}
`)},
		"patches/core/Barn.scala": regions(
			"ended", "ended-earlier", "other-mode", "one-of-two", "repaired", "repaired/since-4.5", "moved"),
		"anchors/Shed.yaml": {Data: []byte(`file: core/src/main/scala/farm/Shed.scala
import: farm.Door
releases: "<4.5"
anchors:
- {hunk: moved, before: a}
- {hunk: whole-file, before: a}
`)},
		"patches/core/Shed.scala": regions("moved", "whole-file"),
		"anchors/Door.yaml":       {Data: []byte("file: core/src/main/scala/farm/Door.scala\nnew: true\nreleases: <4.5\n")},
		"patches/core/Door.scala": {Data: []byte("package farm\n")},
	})
	require.NoError(t, err)

	matrix := versions.Matrix{Releases: []versions.Release{{Version: semver.MustParse("4.3.1")}}}
	for version, want := range map[string][]string{
		"4.4.0": {},
		"4.5.0": {"ended", "one-of-two", "Door", "whole-file"},
	} {
		release, err := matrix.Untested(semver.MustParse(version))
		require.NoError(t, err)
		lost := catalog.Lost(versions.Target{Release: release, Mode: versions.KRaft})
		assert.Equal(t, want, lo.Map(lost, func(h anchor.LostHunk, _ int) string { return h.Hunk }), version)
	}
}

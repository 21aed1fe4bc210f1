package anchor_test

import (
	"os"
	"path"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/Masterminds/semver/v3"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/patch/anchor"
	"observer-patch/internal/upstream/release"
)

func target(version string, mode release.Mode) release.Target {
	return release.Target{Release: release.Release{Version: semver.MustParse(version), Scala: []string{"2.13"}}, Mode: mode, Scala: "2.13"}
}

// data makes the tool's data from pairs of path and text.
func data(pairs ...string) fstest.MapFS {
	fsys := fstest.MapFS{}
	for i := 0; i < len(pairs); i += 2 {
		fsys[pairs[i]] = &fstest.MapFile{Data: []byte(pairs[i+1])}
	}
	return fsys
}

const head = "file: a/Pond.scala\nhooks:\n- id: duck\n  why: it quacks\n"

func TestEveryMistakeInTheCatalogIsNamedWithFileAndLine(t *testing.T) {
	for name, c := range map[string]struct{ yaml, want string }{
		"unknown field":         {head + "  colour: red\n  before: x\n  text: quack()\n", `anchors/Pond.yaml:5: unknown field "colour"`},
		"no YAML":               {"file: [\n", "anchors/Pond.yaml:1: "},
		"empty file":            {"", "anchors/Pond.yaml: expected one YAML document"},
		"only a comment":        {"# ducks\n", "anchors/Pond.yaml: expected one YAML document"},
		"two documents":         {head + "  before: x\n---\nfile: b\n", "expected one YAML document"},
		"bad path":              {strings.Replace(head, "a/Pond.scala", "../Pond.scala", 1) + "  before: x\n  text: y\n", `file "../Pond.scala": expected upstream's path`},
		"bad id":                {strings.Replace(head, "duck", "Duck!", 1) + "  before: x\n  text: y\n", `anchors/Pond.yaml:3: id "Duck!"`},
		"no reason":             {strings.Replace(head, "it quacks", "", 1) + "  before: x\n  text: y\n", "anchors/Pond.yaml:3: hook duck: why:"},
		"reason of two lines":   {strings.Replace(head, "it quacks", `"a\nb"`, 1) + "  before: x\n  text: y\n", "expected the reason for the change, on one line"},
		"mode both":             {"modes: [both]\n" + head + "  before: x\n  text: y\n", `mode "both": expected zk or kraft`},
		"no hooks":              {"file: a/Pond.scala\nhooks: []\n", "anchors/Pond.yaml: found no hooks"},
		"two operations":        {head + "  before: x\n  after: y\n  text: z\n", "anchors/Pond.yaml:3: hook duck: found 2 of before:, after: and at:"},
		"no operation":          {head + "  in: x\n  text: y\n", "found 0 of before:"},
		"bad range":             {head + "  releases: soon\n  before: x\n  text: y\n", `range "soon"`},
		"indented anchor":       {head + "  before: \" x\"\n  text: y\n", `before: " x": expected the beginning of one trimmed line`},
		"empty anchor":          {head + "  before: \"\"\n  text: y\n", `before: ""`},
		"no text":               {head + "  before: x\n", `hook duck: text: "": expected code`},
		"gap in an insertion":   {head + "  before: x\n  text: UPSTREAM\n", "found the word UPSTREAM 1 times"},
		"two gaps":              {head + "  at: x\n  replace: y\n  text: UPSTREAM + UPSTREAM\n", "found the word UPSTREAM 2 times"},
		"nothing to replace":    {head + "  at: x\n  text: y\n", `replace: "": expected a part of the line`},
		"replace without at":    {head + "  before: x\n  replace: y\n  text: y\n", `replace: "y": expected a part of the line`},
		"fragment of two lines": {head + "  at: x\n  replace: \"a\\nb\"\n  text: UPSTREAM\n", "expected a part of the line"},
		"older of nothing":      {head + "  before: x\n  text: y\n  older: [{releases: \"<4\", from: z, to: w}]\n", `older: from: "z" is not in the hook`},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := anchor.ReadCatalog(data("anchors/Pond.yaml", c.yaml))
			require.Error(t, err)
			assert.Contains(t, err.Error(), c.want)
			assert.Contains(t, err.Error(), "anchors/Pond.yaml")
		})
	}
}

func TestAllMistakesAreReportedAtOnce(t *testing.T) {
	_, err := anchor.ReadCatalog(data("anchors/A.yaml", head+"  before: x\n", "anchors/B.yaml", head+"  colour: red\n"))
	assert.ErrorContains(t, err, "anchors/A.yaml:3")
	assert.ErrorContains(t, err, "anchors/B.yaml:5")
	_, err = anchor.ReadCatalog(data("anchors/A.yaml", head+"  before: x\n  text: y\n", "anchors/B.yaml", head+"  before: x\n  text: y\n"))
	assert.ErrorContains(t, err, "anchors/B.yaml: another YAML file is about a/Pond.scala")
	_, err = anchor.ReadCatalog(data("patches/a/Duck.scala", "quack()\n"))
	assert.ErrorContains(t, err, "found no anchors/*.yaml")
}

const pond = `file: a/Pond.scala
import: a.Bird
hooks:
- id: duck
  why: it quacks
  modes: [zk]
  releases: ">=3.7"
  in: [["class", "with"], def now]
  at: now
  replace: beak
  text: new(UPSTREAM)
  older:
  - {releases: "<4", from: now, to: then}
  - {releases: "<4", from: new, to: old}
- id: swan
  why: it hisses
  releases: ">=4"
  after: [one, two]
  text: hiss()
`

func TestTargetsGetTheHooksOfTheirModeAndRelease(t *testing.T) {
	c, err := anchor.ReadCatalog(data("anchors/Pond.yaml", pond, "patches/a/Egg.java", "class Egg {}\n", "patches/README.md", "no egg\n"))
	require.NoError(t, err)
	for _, x := range []struct {
		version string
		mode    release.Mode
		want    []string
	}{
		{"3.7.0", release.ZK, []string{"a/Egg.java", "a/Pond.scala", "import", "duck"}},
		{"3.6.2", release.ZK, []string{"a/Egg.java"}}, // an import alone is not a reason to touch a file
		{"3.7.0", release.KRaft, []string{"a/Egg.java"}},
		{"4.0.0", release.Both, []string{"a/Egg.java", "a/Pond.scala", "import", "duck", "swan"}},
		{"4.0.0-rc1", release.KRaft, []string{"a/Egg.java", "a/Pond.scala", "import", "swan"}},
	} {
		var got []string
		for _, f := range c.For(target(x.version, x.mode)) {
			got = append(got, f.Path)
			for _, h := range f.Hooks {
				got = append(got, h.ID)
			}
		}
		assert.Equal(t, x.want, got, "%s %s", x.version, x.mode)
	}

	duck := c.For(target("3.7.0", release.ZK))[1].Hooks[1]
	assert.Equal(t, "anchors/Pond.yaml:4", duck.Pos)
	assert.Equal(t, anchor.Place{In: []anchor.Lines{{"class", "with"}, {"def now"}}, Op: anchor.Replace, Anchor: anchor.Lines{"now"}, Fragment: "beak", Body: "new(UPSTREAM)"},
		duck.PlaceIn(target("4.0.0", release.ZK)))
	assert.Equal(t, anchor.Place{In: []anchor.Lines{{"class", "with"}, {"def then"}}, Op: anchor.Replace, Anchor: anchor.Lines{"then"}, Fragment: "beak", Body: "old(UPSTREAM)"},
		duck.PlaceIn(target("3.9.2", release.ZK)))
}

func FuzzTheCatalogNeverPanics(f *testing.F) {
	f.Add(pond, "x\n")
	f.Add(head+"  at: [a, b]\n  replace: c\n  text: UPSTREAM\n", "a\nb c\n")
	f.Fuzz(func(t *testing.T, yaml, text string) {
		c, err := anchor.ReadCatalog(data("anchors/Pond.yaml", yaml))
		if err != nil {
			return
		}
		tg := target("3.7.1", release.Both)
		for _, file := range c.For(tg) {
			anchor.Locate(file.Path, []byte(text), file.Hooks, tg)
		}
	})
}

func TestThePageAboutThePatchNamesEveryHook(t *testing.T) {
	page, err := os.ReadFile("../../../docs/patch.md")
	require.NoError(t, err)
	c, err := anchor.ReadCatalog(os.DirFS("../../.."))
	require.NoError(t, err)
	for _, f := range c.For(target("4.3.1", release.KRaft)) {
		name := strings.TrimSuffix(path.Base(f.Path), path.Ext(f.Path))
		assert.True(t, strings.Contains(string(page), name), name)
		for _, h := range f.Hooks {
			assert.True(t, h.Place.Op == anchor.Import || strings.Contains(string(page), h.ID), h.ID)
		}
	}
}

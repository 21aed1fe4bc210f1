package anchor_test

import (
	"testing"
	"testing/fstest"

	"github.com/Masterminds/semver/v3"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/patch/anchor"
	"observer-patch/internal/upstream/release"
)

func target(version string, mode release.Mode) release.Target {
	return release.Target{
		Release: release.Release{Version: semver.MustParse(version), Scala: []string{"2.13"}},
		Mode:    mode,
		Scala:   "2.13",
	}
}

// data makes the tool's data from pairs of path and text.
func data(pairs ...string) fstest.MapFS {
	fsys := fstest.MapFS{}
	for i := 0; i < len(pairs); i += 2 {
		fsys[pairs[i]] = &fstest.MapFile{Data: []byte(pairs[i+1])}
	}
	return fsys
}

const head = "file: a/Pond.scala\nanchors:\n- hunk: duck\n"

func region(header, code string) string {
	return "// region " + header + "\n" + code + "\n// endregion\n"
}

func duck(code string) string { return region("duck: it quacks", code) }

func TestReadCatalogErrors(t *testing.T) {
	const insert, replace = head + "  before: x\n", head + "  at: x\n  replace: y\n"
	ok := duck("quack()")
	for name, tc := range map[string]struct{ anchors, hunks, want string }{
		"unknown field":      {insert + "  color: red\n", ok, `anchors/Pond.yaml:5: unknown field "color"`},
		"invalid YAML":       {"file: [\n", ok, "anchors/Pond.yaml:1: "},
		"empty file":         {"", ok, "anchors/Pond.yaml: expected one YAML document"},
		"only a comment":     {"# ducks\n", ok, "anchors/Pond.yaml: expected one YAML document"},
		"two documents":      {insert + "---\nfile: b\n", ok, "expected one YAML document"},
		"invalid path":       {"file: ../Pond.scala\n", ok, `file "../Pond.scala": expected upstream's path`},
		"no hunk file":       {"file: a/Lake.scala\n", ok, "patches/a/Lake.scala"},
		"mode both":          {"modes: [both]\n" + insert, ok, `mode "both": expected zk or kraft`},
		"no anchors":         {"file: a/Pond.scala\nanchors: []\n", ok, "anchors/Pond.yaml: found no anchors"},
		"two operations":     {insert + "  after: y\n", ok, "anchors/Pond.yaml:3: hunk duck: found 2 of before:"},
		"no operation":       {head + "  in: x\n", ok, "found 0 of before:"},
		"invalid range":      {insert + "  releases: soon\n", ok, `range "soon"`},
		"indented anchor":    {head + "  before: ' x'\n", ok, `before: " x": expected the beginning of one trimmed`},
		"empty anchor":       {head + "  before: ''\n", ok, `before: ""`},
		"at without replace": {head + "  at: x\n", ok, `replace: "": expected a part of the line`},
		"replace without at": {insert + "  replace: y\n", ok, `replace: "y": expected a part of the line`},
		"multiline fragment": {head + "  at: x\n  replace: \"a\\nb\"\n", ok, "expected a part of the line"},
		"unused older":       {insert + "  older: [{releases: '<4', from: z, to: w}]\n", ok, `"z" is not in the hook`},

		"invalid name":        {insert, region("Duck!: why", "x"), "patches/a/Pond.scala:1: expected '// region"},
		"no reason":           {insert, region("duck", "x"), "patches/a/Pond.scala:1: expected '// region"},
		"undefined hunk":      {insert, "", `anchors/Pond.yaml:3: patches/a/Pond.scala has no region "duck"`},
		"unused hunk":         {insert, ok + region("swan: why", "x"), "Pond.scala:4: no anchor refers to hunk swan"},
		"duplicate hunk":      {insert, ok + ok, "Pond.scala:4: region duck is defined twice"},
		"unterminated":        {insert, "// region duck: why\nx\n", "Pond.scala:1: region duck has no"},
		"nested":              {insert, duck(ok), "Pond.scala:1: region duck has no"},
		"code outside region": {insert, ok + "x\n", "Pond.scala:4: code outside a region"},
		"empty hunk":          {insert, duck(""), `Pond.scala:1: hunk duck: "": expected code`},
		"placeholder, insert": {insert, duck("UPSTREAM"), "found the word UPSTREAM 1 times"},
		"two placeholders":    {replace, duck("UPSTREAM + UPSTREAM"), "found the word UPSTREAM 2 times"},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := anchor.ReadCatalog(data("anchors/Pond.yaml", tc.anchors, "patches/a/Pond.scala", tc.hunks))
			assert.ErrorContains(t, err, tc.want)
		})
	}
}

func TestReadCatalogReportsAllErrors(t *testing.T) {
	_, err := anchor.ReadCatalog(data(
		"anchors/A.yaml", head,
		"anchors/B.yaml", head+"  color: red\n",
		"anchors/C.yaml", head+"  before: x\n",
		"patches/a/Pond.scala", duck("x"),
		"patches/a/Orphan.scala", duck("x"),
		"patches/a/b/Deep.scala", "package b\n",
	))
	assert.ErrorContains(t, err, "anchors/A.yaml:3")
	assert.ErrorContains(t, err, "anchors/B.yaml:4")
	assert.ErrorContains(t, err, "anchors/C.yaml: another YAML file is about a/Pond.scala")
	assert.ErrorContains(t, err, "patches/a/Orphan.scala: no file in anchors/ refers to it")
	assert.ErrorContains(t, err, "patches/a/b/Deep.scala: expected patches/MODULE/FILE")
	_, err = anchor.ReadCatalog(data("patches/a/Duck.scala", "quack()\n"))
	assert.ErrorContains(t, err, "found no anchors/*.yaml")
}

var pondHunks = duck("new(UPSTREAM)") + region("swan/part: it hisses", "hiss()")

const pond = `file: a/Pond.scala
import: a.Bird
anchors:
- hunk: duck
  modes: [zk]
  releases: ">=3.7"
  in: [["class", "with"], def now]
  at: now
  replace: beak
  older:
  - {releases: "<4", from: now, to: then}
  - {releases: "<4", from: new, to: old}
- hunk: swan/part
  releases: ">=4"
  after: [one, two]
`

func TestCatalogFor(t *testing.T) {
	c, err := anchor.ReadCatalog(data("anchors/Pond.yaml", pond, "patches/a/Pond.scala", pondHunks, "patches/A/Egg.java",
		"package b.c;\nclass Egg {}\n", "patches/README.md", "no egg\n"))
	require.NoError(t, err)
	const egg = "A/src/main/java/b/c/Egg.java"
	for _, x := range []struct {
		version string
		mode    release.Mode
		want    []string
	}{
		{"3.7.0", release.ZK, []string{egg, "a/Pond.scala", "import", "duck"}},
		{"3.6.2", release.ZK, []string{egg}}, // an import alone is not a reason to touch a file
		{"3.7.0", release.KRaft, []string{egg}},
		{"4.0.0", release.Both, []string{egg, "a/Pond.scala", "import", "duck", "swan"}},
		{"4.0.0-rc1", release.KRaft, []string{egg, "a/Pond.scala", "import", "swan"}},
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
	assert.Equal(t, anchor.Place{
		In:       []anchor.Lines{{"class", "with"}, {"def now"}},
		Op:       anchor.Replace,
		Anchor:   anchor.Lines{"now"},
		Fragment: "beak",
		Body:     "new(UPSTREAM)",
	},
		duck.PlaceIn(target("4.0.0", release.ZK)))
	assert.Equal(t, anchor.Place{
		In:       []anchor.Lines{{"class", "with"}, {"def then"}},
		Op:       anchor.Replace,
		Anchor:   anchor.Lines{"then"},
		Fragment: "beak",
		Body:     "old(UPSTREAM)",
	},
		duck.PlaceIn(target("3.9.2", release.ZK)))
}

func FuzzReadCatalog(f *testing.F) {
	f.Add(pond, pondHunks, "x\n")
	f.Add(head+"  at: [a, b]\n  replace: c\n", duck("UPSTREAM"), "a\nb c\n")
	f.Fuzz(func(t *testing.T, yaml, hunks, text string) {
		c, err := anchor.ReadCatalog(data("anchors/Pond.yaml", yaml, "patches/a/Pond.scala", hunks))
		if err != nil {
			return
		}
		tg := target("3.7.1", release.Both)
		for _, file := range c.For(tg) {
			anchor.Locate(file.Path, []byte(text), file.Hooks, tg)
		}
	})
}

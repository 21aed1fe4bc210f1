package anchor_test

import (
	"testing"
	"testing/fstest"

	"github.com/Masterminds/semver/v3"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/patch/anchor"
	"observer-patch/internal/upstream/versions"
)

// A catalog is the definition of the patch. A hunk is a piece of code that the patch adds, and its anchor is the
// upstream text that determines where the hunk goes. Anchors are in anchors/*.yaml, and hunks are "// region NAME:
// REASON" blocks in patches/. In a hunk, UPSTREAM is a placeholder for the replaced text.

func target(version string, mode versions.Mode) versions.Target {
	return versions.Target{
		Release: versions.Release{Version: semver.MustParse(version), Scala: []string{"2.13"}},
		Mode:    mode,
		Scala:   "2.13",
	}
}

// data returns a file system for ReadCatalog, given alternating paths and file contents.
func data(pairs ...string) fstest.MapFS {
	fsys := fstest.MapFS{}
	for i := 0; i < len(pairs); i += 2 {
		fsys[pairs[i]] = &fstest.MapFile{Data: []byte(pairs[i+1])}
	}
	return fsys
}

// head is the beginning of an anchor file for the hunk "duck".
const head = "file: a/Pond.scala\nanchors:\n- hunk: duck\n"

func region(header, code string) string {
	return "// region " + header + "\n" + code + "\n// endregion\n"
}

// duck returns the definition of the hunk "duck" with the given code.
func duck(code string) string { return region("duck: it quacks", code) }

func TestReadCatalogErrors(t *testing.T) {
	const insert, replace = head + "  before: x\n", head + "  at: x\n  replace: y\n"
	ok := duck("quack()")
	tests := []struct {
		name    string
		anchors string
		hunks   string
		want    string
	}{
		{
			name:    "unknown field",
			anchors: insert + "  color: red\n",
			hunks:   ok,
			want:    `anchors/Pond.yaml:5: unknown field "color"`,
		},
		{name: "invalid YAML", anchors: "file: [\n", hunks: ok, want: "anchors/Pond.yaml:1: "},
		{name: "empty file", anchors: "", hunks: ok, want: "anchors/Pond.yaml: expected one YAML document"},
		{
			name:    "only a comment",
			anchors: "# ducks\n",
			hunks:   ok,
			want:    "anchors/Pond.yaml: expected one YAML document",
		},
		{name: "two documents", anchors: insert + "---\nfile: b\n", hunks: ok, want: "expected one YAML document"},
		{
			name:    "invalid path",
			anchors: "file: ../Pond.scala\n",
			hunks:   ok,
			want:    `file "../Pond.scala": expected upstream's path`,
		},
		{name: "no hunk file", anchors: "file: a/Lake.scala\n", hunks: ok, want: "patches/a/Lake.scala"},
		{name: "mode both", anchors: "modes: [both]\n" + insert, hunks: ok, want: `mode "both": expected zk or kraft`},
		{
			name:    "no anchors",
			anchors: "file: a/Pond.scala\nanchors: []\n",
			hunks:   ok,
			want:    "anchors/Pond.yaml: found no anchors",
		},
		{
			name:    "two operations",
			anchors: insert + "  after: y\n",
			hunks:   ok,
			want:    "anchors/Pond.yaml:3: hunk duck: found 2 of before:",
		},
		{name: "no operation", anchors: head + "  in: x\n", hunks: ok, want: "found 0 of before:"},
		{name: "invalid range", anchors: insert + "  releases: soon\n", hunks: ok, want: `range "soon"`},
		{
			name:    "indented anchor",
			anchors: head + "  before: ' x'\n",
			hunks:   ok,
			want:    `before: " x": expected the beginning of one trimmed`,
		},
		{name: "empty anchor", anchors: head + "  before: ''\n", hunks: ok, want: `before: ""`},
		{
			name:    "at without replace",
			anchors: head + "  at: x\n",
			hunks:   ok,
			want:    `replace: "": expected part of one line`,
		},
		{
			name:    "replace without at",
			anchors: insert + "  replace: y\n",
			hunks:   ok,
			want:    `replace: "y": expected part of one line`,
		},
		{
			name:    "multiline fragment",
			anchors: head + "  at: x\n  replace: \"a\\nb\"\n",
			hunks:   ok,
			want:    "expected part of one line",
		},
		{
			name:    "unused older",
			anchors: insert + "  older: [{releases: '<4', from: z, to: w}]\n",
			hunks:   ok,
			want:    `"z" is not in the hook`,
		},

		{
			name:    "invalid name",
			anchors: insert,
			hunks:   region("Duck!: why", "x"),
			want:    "patches/a/Pond.scala:1: expected '// region",
		},
		{
			name:    "no reason",
			anchors: insert,
			hunks:   region("duck", "x"),
			want:    "patches/a/Pond.scala:1: expected '// region",
		},
		{
			name:    "undefined hunk",
			anchors: insert,
			hunks:   "",
			want:    `anchors/Pond.yaml:3: patches/a/Pond.scala has no region "duck"`,
		},
		{
			name:    "unused hunk",
			anchors: insert,
			hunks:   ok + region("swan: why", "x"),
			want:    "Pond.scala:4: no anchor refers to hunk swan",
		},
		{name: "duplicate hunk", anchors: insert, hunks: ok + ok, want: "Pond.scala:4: region duck is defined twice"},
		{
			name:    "unterminated",
			anchors: insert,
			hunks:   "// region duck: why\nx\n",
			want:    "Pond.scala:1: region duck has no",
		},
		{name: "nested", anchors: insert, hunks: duck(ok), want: "Pond.scala:1: region duck has no"},
		{name: "code outside region", anchors: insert, hunks: ok + "x\n", want: "Pond.scala:4: code outside a region"},
		{name: "empty hunk", anchors: insert, hunks: duck(""), want: `Pond.scala:1: hunk duck: "": expected code`},
		{
			name:    "placeholder, insert",
			anchors: insert,
			hunks:   duck("UPSTREAM"),
			want:    "found the word UPSTREAM 1 times",
		},
		{
			name:    "two placeholders",
			anchors: replace,
			hunks:   duck("UPSTREAM + UPSTREAM"),
			want:    "found the word UPSTREAM 2 times",
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			_, err := anchor.ReadCatalog(data("anchors/Pond.yaml", test.anchors, "patches/a/Pond.scala", test.hunks))
			assert.ErrorContains(t, err, test.want)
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
	assert.ErrorContains(t, err, "anchors/C.yaml: another YAML file also defines hooks for a/Pond.scala")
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

// For selects the files and hooks for a Kafka version and mode. want lists each path, followed by the IDs of its hooks.
func TestCatalogFor(t *testing.T) {
	c, err := anchor.ReadCatalog(data("anchors/Pond.yaml", pond, "patches/a/Pond.scala", pondHunks, "patches/A/Egg.java",
		"package b.c;\nclass Egg {}\n", "patches/README.md", "no egg\n"))
	require.NoError(t, err)
	const egg = "A/src/main/java/b/c/Egg.java"
	tests := []struct {
		name    string
		version string
		mode    versions.Mode
		want    []string
	}{
		{
			name:    "version and mode match",
			version: "3.7.0",
			mode:    versions.ZK,
			want:    []string{egg, "a/Pond.scala", "import", "duck"},
		},
		{name: "a file that would only get an import is omitted", version: "3.6.2", mode: versions.ZK, want: []string{egg}},
		{name: "another mode", version: "3.7.0", mode: versions.KRaft, want: []string{egg}},
		{
			name:    "both modes have all hooks",
			version: "4.0.0",
			mode:    versions.Both,
			want:    []string{egg, "a/Pond.scala", "import", "duck", "swan"},
		},
		{
			name:    "a release candidate counts as the final version",
			version: "4.0.0-rc1",
			mode:    versions.KRaft,
			want:    []string{egg, "a/Pond.scala", "import", "swan"},
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			var got []string
			for _, f := range c.For(target(test.version, test.mode)) {
				got = append(got, f.Path)
				for _, h := range f.Hooks {
					got = append(got, h.ID)
				}
			}
			assert.Equal(t, test.want, got)
		})
	}

	duck := c.For(target("3.7.0", versions.ZK))[1].Hooks[1]
	assert.Equal(t, "anchors/Pond.yaml:4", duck.Pos)
	assert.Equal(t, anchor.Place{
		In:       []anchor.Lines{{"class", "with"}, {"def now"}},
		Op:       anchor.Replace,
		Anchor:   anchor.Lines{"now"},
		Fragment: "beak",
		Body:     "new(UPSTREAM)",
	},
		duck.PlaceIn(target("4.0.0", versions.ZK)))
	assert.Equal(t, anchor.Place{
		In:       []anchor.Lines{{"class", "with"}, {"def then"}},
		Op:       anchor.Replace,
		Anchor:   anchor.Lines{"then"},
		Fragment: "beak",
		Body:     "old(UPSTREAM)",
	},
		duck.PlaceIn(target("3.9.2", versions.ZK)))
}

func FuzzReadCatalog(f *testing.F) {
	f.Add(pond, pondHunks, "x\n")
	f.Add(head+"  at: [a, b]\n  replace: c\n", duck("UPSTREAM"), "a\nb c\n")
	f.Fuzz(func(t *testing.T, yaml, hunks, text string) {
		c, err := anchor.ReadCatalog(data("anchors/Pond.yaml", yaml, "patches/a/Pond.scala", hunks))
		if err != nil {
			return
		}
		tg := target("3.7.1", versions.Both)
		for _, file := range c.For(tg) {
			anchor.Locate(file.Path, []byte(text), file.Hooks, tg)
		}
	})
}

func TestPlaceString(t *testing.T) {
	place := anchor.Place{In: []anchor.Lines{{"class", "with"}}, Op: anchor.Before, Anchor: anchor.Lines{"now"}}
	assert.Equal(t, `in "class / with" before "now"`, place.String())
	place = anchor.Place{Op: anchor.Replace, Anchor: anchor.Lines{"now"}, Fragment: "beak"}
	assert.Equal(t, `replace "now" text "beak"`, place.String())
}

func TestImportStatement(t *testing.T) {
	tests := []struct {
		name string
		file string
		want string
	}{
		{name: "Java needs a semicolon", file: "Pond.java", want: "import b.Egg;"},
		{name: "Scala needs no semicolon", file: "Pond.scala", want: "import b.Egg"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			anchors := "file: a/" + test.file + "\nimport: b.Egg\nanchors:\n- hunk: duck\n  before: x\n"
			catalog, err := anchor.ReadCatalog(data("anchors/Pond.yaml", anchors, "patches/a/"+test.file, duck("quack()")))
			require.NoError(t, err)
			assert.Equal(t, test.want, catalog.For(target("4.1.0", versions.KRaft))[0].Hooks[0].Place.Body)
		})
	}
}

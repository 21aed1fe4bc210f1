package patch_test

import (
	"maps"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/Masterminds/semver/v3"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/patch"
	"observer-patch/internal/patch/anchor"
	"observer-patch/internal/upstream/versions"
)

// Import converts edits in a patched source tree back into the patch's own files. A hunk is a piece of code that the
// patch adds, and its anchor is the upstream text that determines where the hunk goes. In a hunk, UPSTREAM is a
// placeholder for the replaced text. An "older" rule rewrites text for older Kafka versions.

const (
	barnFile = "core/src/main/scala/farm/Barn.scala"
	gateFile = "storage/api/src/main/java/farm/Gate.java"
	foxFile  = "core/src/main/java/farm/Fox.java"

	barnAnchors   = "anchors/Barn.yaml"
	barnHunks     = "patches/core/Barn.scala"
	fullBarnHunks = "patches/full/core/Barn.scala"
)

// texts maps file paths to their contents.
type texts map[string]string

// farmSources is a miniature upstream source tree.
var farmSources = texts{
	"core/src/main/scala/farm/Cow.scala": "class Cow\n",
	barnFile: `package farm

import farm.tools.Lamp

class Barn {
  def countAnimals(extra: Int): Int = {
    val total = cows + hens
    total + extra
  }

  def sleep(): Unit = {
    if (late) {
      dark()
    }
    dark()
  }
}
`,
	gateFile: `package farm;

class Gate {
    void open(int width) {
        swing(width, 2);
    }
}
`,
}

// farmData is a miniature patch for farmSources.
var farmData = texts{
	barnAnchors: `file: core/src/main/scala/farm/Barn.scala
anchors:
# The fox counts too.
- hunk: fox
  in: "def countAnimals("
  at: "val total ="
  replace: hens
- hunk: lock
  in: "def sleep("
  before: "if (late)"
  older:
  - {releases: "<4.2", from: .asScala, to: ""}
  - {releases: "<4.2", from: orElse, to: getOrElse}
`,
	barnHunks: `// region fox: the fox was here
(UPSTREAM - eaten)
// endregion

// region lock: the fox may return
lock(doors.asScala, doors)
hide(key.orElse(1), map.getOrElse(2))
// endregion
`,
	"anchors/Fox.yaml": "file: " + foxFile + "\nnew: true\nreleases: \">=4\"\n" +
		"older: [{releases: \"<4.2\", from: Optional, to: Option}]\n",
	"patches/core/Fox.java": "package farm;\n\nclass Fox {\n    Optional den;\n}\n",
}

func (f texts) fs() fstest.MapFS {
	fsys := fstest.MapFS{}
	for name, text := range f {
		fsys[name] = &fstest.MapFile{Data: []byte(text)}
	}
	return fsys
}

func (f texts) with(tree patch.Tree) texts {
	out := maps.Clone(f)
	for _, file := range tree.Files {
		out[file.Path] = string(file.After)
	}
	return out
}

// textEdit replaces the first occurrence of old in a file. If old is empty, it creates the file. If the replacement is
// empty too, it deletes the file.
type textEdit struct {
	file string
	old  string
	new  string
}

func (f texts) edited(t *testing.T, edits []textEdit) texts {
	t.Helper()
	out := maps.Clone(f)
	for _, e := range edits {
		require.Contains(t, out[e.file], e.old)
		out[e.file] = strings.Replace(out[e.file], e.old, e.new, 1)
		if e.old+e.new == "" {
			delete(out, e.file)
		}
	}
	return out
}

// planFarm returns the plan for a Kafka version, and the patched tree, including any conflict markers.
func planFarm(t *testing.T, sources, data texts, version string) (*patch.Plan, texts) {
	t.Helper()
	catalog, err := anchor.ReadCatalog(data.fs())
	require.NoError(t, err)
	target := versions.Target{Release: versions.Release{Version: semver.MustParse(version)}, Mode: versions.KRaft}
	plan, err := patch.NewPlan(sources.fs(), catalog, target)
	require.NoError(t, err)
	tree, err := plan.WithConflicts(sources.fs(), catalog)
	require.NoError(t, err)
	return plan, sources.with(tree)
}

func TestImport(t *testing.T) {
	const lockComment = "    // OBSERVER PATCH: the fox may return\n"
	const lockBlock = lockComment + "    lock(doors, doors)\n    hide(key.getOrElse(1), map.getOrElse(2))\n"
	tests := []struct {
		name  string
		edits []textEdit
		// want maps each changed file to a substring of its new content.
		want    texts
		wantErr string
	}{
		{name: "nothing was edited"},
		{
			name:  "an older rule is reversed only where it was applied",
			edits: []textEdit{{barnFile, "lock(doors, doors)\n    hide(", "bolt(doors, doors)\n    more()\n    stash("}},
			want:  texts{barnHunks: "bolt(doors.asScala, doors)\nmore()\nstash(key.orElse(1), map.getOrElse(2))\n"},
		},
		{
			name:  "an older rule is removed when its text is removed",
			edits: []textEdit{{barnFile, "key.getOrElse(1)", "key.fold(1)"}},
			want:  texts{barnHunks: "hide(key.fold(1), map", barnAnchors: "from: \".asScala\", to: \"\"}\n"},
		},
		{
			name:  "a hunk ends like the upstream line that follows it",
			edits: []textEdit{{barnFile, "    if (late) {\n", "    if (late) {\n    }\n    if (late) {\n"}},
			want:  texts{barnHunks: "(2))\nif (late) {\n}\n// endregion"},
		},
		{
			name:  "a replacement grows beyond its fragment",
			edits: []textEdit{{barnFile, "cows + (hens - eaten)", "max(cows + hens, 0)"}},
			want:  texts{barnHunks: "\nmax(UPSTREAM, 0)\n", barnAnchors: "# The fox counts too.\n- hunk: fox\n"},
		},
		{
			name:  "the explanation in a hunk's comment is changed",
			edits: []textEdit{{barnFile, "PATCH: the fox may", "PATCH: lock: a wolf may"}},
			want:  texts{barnHunks: "// region lock: a wolf may return\n"},
		},
		{
			name:  "a new hook at a line that its method has twice",
			edits: []textEdit{{barnFile, "      dark()\n", "      // OBSERVER PATCH: owl: it hoots\n      dark(owl)\n"}},
			want: texts{
				barnHunks:   "// region owl: it hoots\n",
				barnAnchors: "- hunk: owl\n  in: [\"def sleep(\", \"if (late\"]\n  at: \"dark(\"\n",
			},
		},
		{
			name:  "a new hook at the same position as an existing hook",
			edits: []textEdit{{barnFile, lockComment, "    // OBSERVER PATCH: owl: it hoots\n    hoot()\n" + lockComment}},
			want:  texts{barnHunks: "\nhoot()\n", barnAnchors: "- hunk: owl\n  in: \"def sleep(\"\n  before: \"if (late\"\n"},
		},
		{
			name: "a new hook in a nested module, in Java",
			edits: []textEdit{
				{gateFile, "        swing(width, 2)", "        // OBSERVER PATCH: gate: narrow\n        swing(half(width), 2)"},
			},
			want: texts{
				"anchors/Gate.yaml":             "  in: \"void open(\"\n  at: \"swing(\"\n  replace: \"width\"\n",
				"patches/storage/api/Gate.java": "// region gate: narrow\nhalf(UPSTREAM)\n",
			},
		},
		{
			name:  "imports in any order",
			edits: []textEdit{{barnFile, "import farm", "import java.util.Set\nimport farm.tools.Bolt\nimport farm"}},
			want:  texts{barnAnchors: "import:\n- \"farm.tools.Bolt\"\n- \"java.util.Set\"\nanchors:\n"},
		},
		{
			name: "a hunk that applies is moved",
			edits: []textEdit{
				{barnFile, lockBlock, ""},
				{barnFile, "    total + extra\n", lockBlock + "    total + extra\n"},
			},
			want: texts{barnAnchors: "- hunk: lock\n  in: \"def countAnimals(\"\n  before: \"total\"\n  older:\n"},
		},
		{
			name:  "a class that differs between Kafka versions",
			edits: []textEdit{{foxFile, "den;", "den;\n    Option tail;"}},
			want:  texts{"patches/core/Fox.java": "    Optional den;\n    Option tail;\n"},
		},
		{
			name:    "an edit to upstream code without a marker comment is refused",
			edits:   []textEdit{{barnFile, "total + extra", "total"}},
			wantErr: barnFile + ":9: expected",
		},
		{
			name:    "a new hook without a name",
			edits:   []textEdit{{gateFile, "swing", "// OBSERVER PATCH: it creaks\n        oil();\n        swing"}},
			wantErr: gateFile + ":5: this comment matches no remaining hunk",
		},
		{
			name:    "a new resource",
			edits:   []textEdit{{file: "core/src/main/resources/META-INF/services/farm.Animal", new: "farm.Fox\n"}},
			wantErr: "farm.Animal is new",
		},
		{
			name: "generated files and editor backups are ignored",
			edits: []textEdit{
				{file: "core/src/main/resources/META-INF/NOTICE-observer-patch", new: "x"},
				{file: "core/build/tmp/list.txt", new: "x"},
				{file: barnFile + "~", new: "x"},
			},
		},
		{
			name:    "an import in a file without hunks",
			edits:   []textEdit{{gateFile, "class Gate", "import farm.tools.Bolt;\nclass Gate"}},
			wantErr: "but has no hunk",
		},
		{name: "a hunk is dropped", edits: []textEdit{{barnFile, lockBlock, ""}}, wantErr: "the tree lacks hunk lock"},
		{name: "a class is dropped", edits: []textEdit{{file: foxFile}}, wantErr: foxFile + " is missing"},
		{
			name:    "new text that an older rule would rewrite is refused",
			edits:   []textEdit{{barnFile, "hide(", "hide(all.asScala, "}},
			wantErr: barnFile + ":15: expected",
		},
		{
			name:    "Scala in a module that has only Java",
			edits:   []textEdit{{file: "storage/api/src/main/scala/farm/Latch.scala", new: "package farm\n"}},
			wantErr: "Latch.scala",
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			plan, tree := planFarm(t, farmSources, farmData, "4.1.0")
			tree = tree.edited(t, test.edits)
			changes, err := plan.Import(farmSources.fs(), tree.fs(), farmData.fs(), nil)
			if test.wantErr != "" {
				require.ErrorContains(t, err, test.wantErr)
				return
			}
			require.NoError(t, err)
			assert.Len(t, changes.Files, len(test.want))
			for _, f := range changes.Files {
				require.Contains(t, test.want, f.Path)
				assert.Contains(t, string(f.After), test.want[f.Path])
			}
		})
	}
}

// In each case, the changes in upstream break an anchor in Kafka 4.4, and edits is the maintainer's resolution of the
// conflict. Importing the resolution must fix 4.4 without changing the result for earlier versions.
func TestRepair(t *testing.T) {
	const (
		opening  = "<<<<<<< upstream\n    val total = cows + hens\n=======\n"
		closing  = ">>>>>>> hunk fox does not apply (anchors/Barn.yaml:4)\n"
		javaBarn = "server/src/main/java/farm/Barn.java"
	)
	rename := []textEdit{{barnFile, "countAnimals", "countAllAnimals"}}
	tests := []struct {
		name     string
		upstream []textEdit
		edits    []textEdit
		want     texts
		wantErr  string
	}{
		{name: "the conflict is left", upstream: rename, wantErr: barnFile + ":7: a conflict is not resolved"},
		{
			name:     "the same code at a new anchor",
			upstream: rename,
			edits:    []textEdit{{barnFile, opening, ""}, {barnFile, closing, ""}},
			want:     texts{barnAnchors: "- hunk: fox\n  releases: \">=4.4\"\n  in: \"def countAllAnimals(\"\n"},
		},
		{
			name:     "other code at a new anchor",
			upstream: rename,
			edits:    []textEdit{{barnFile, opening, ""}, {barnFile, closing, ""}, {barnFile, "eaten", "lost"}},
			want:     texts{barnAnchors: "- hunk: fox/since-4.4\n", barnHunks: "\n(UPSTREAM - lost)\n"},
		},
		{
			name: "the whole class has moved to Java",
			upstream: []textEdit{
				{file: barnFile},
				{file: javaBarn, new: "class Barn {\n    int count() {\n        return hens;\n    }\n}\n"},
			},
			edits: []textEdit{
				{file: barnFile},
				{javaBarn, "        return hens;", "        // OBSERVER PATCH: the fox may return\n        lock();\n" +
					"        // OBSERVER PATCH: the fox was here\n        return hens - eaten;"},
			},
			want: texts{
				barnAnchors:                "- hunk: lock\n  releases: \"<4.4\"\n",
				"anchors/Barn-server.yaml": "- hunk: lock\n  releases: \">=4.4\"\n",
				"patches/server/Barn.java": "// region fox: the fox was here\nUPSTREAM - eaten\n",
			},
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			sources := farmSources.edited(t, test.upstream)
			plan, tree := planFarm(t, sources, farmData, "4.4.0-rc1")
			require.Error(t, plan.Err())
			assert.Contains(t, tree[barnFile], "lock(doors.asScala, doors)")
			tree = tree.edited(t, test.edits)

			changes, err := plan.Import(sources.fs(), tree.fs(), farmData.fs(), nil)
			if test.wantErr != "" {
				require.ErrorContains(t, err, test.wantErr)
				return
			}
			require.NoError(t, err)
			assert.Len(t, changes.Files, len(test.want))
			repaired := farmData.with(changes)
			for name, want := range test.want {
				assert.Contains(t, repaired[name], want)
			}
			_, got := planFarm(t, sources, repaired, "4.4.0")
			assert.Equal(t, tree, got)
			for _, earlier := range []string{"3.9.2", "4.1.0", "4.3.1"} {
				_, want := planFarm(t, farmSources, farmData, earlier)
				_, got := planFarm(t, farmSources, repaired, earlier)
				assert.Equal(t, want, got, earlier)
			}
		})
	}
}

func TestReleasesLimitClassesAndImports(t *testing.T) {
	data := farmData.edited(t, []textEdit{
		{barnAnchors, "anchors:\n", "import: [farm.tools.Fox, farm.tools.Bolt]\nanchors:\n"},
		{barnAnchors, "- hunk: fox\n", "- hunk: fox\n  releases: \">=4\"\n"},
		{barnHunks, "eaten", "Fox.eaten"},
		{barnHunks, "hide(", "Bolt.hide("},
	})
	_, old := planFarm(t, farmSources, data, "3.9.2")
	assert.NotContains(t, old, foxFile)
	assert.Contains(t, old[barnFile], "\n\nimport farm.tools.Bolt\nimport farm.tools.Lamp\n")
	_, current := planFarm(t, farmSources, data, "4.1.0")
	assert.Contains(t, current[foxFile], "Option den")
	assert.Contains(t, current[barnFile], "import farm.tools.Fox\n")
}

func TestImportReportsCRLF(t *testing.T) {
	for _, name := range []string{barnFile, foxFile} {
		plan, tree := planFarm(t, farmSources, farmData, "4.1.0")
		tree[name] = strings.ReplaceAll(tree[name], "\n", "\r\n")
		_, err := plan.Import(farmSources.fs(), tree.fs(), farmData.fs(), nil)
		assert.ErrorContains(t, err, name+" has CRLF line ends")
	}
}

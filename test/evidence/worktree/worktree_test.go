package worktree

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// files maps slash-separated paths to their content.
type files map[string]string

func (f files) write(t *testing.T, root string) {
	t.Helper()
	for name, content := range f {
		path := filepath.Join(root, name)
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
		require.NoError(t, os.WriteFile(path, []byte(content), 0o644))
	}
}

const clusterSource = "package cluster\n\nfunc Elect() int { return max(1, 2) }\n"

// repository is a small module with the layout of this one.
var repository = files{
	"go.mod":     "module example\n\ngo 1.24\n",
	".gitignore": "/bin/\n",
	"embed.go": "package example\n\nimport \"embed\"\n\n" +
		"//go:embed docs patches outputs.lock versions.lock\nvar Data embed.FS\n",
	"lab/lab.go":             "package lab\n\nimport (\n\t_ \"example\"\n\t_ \"example/cluster\"\n)\n",
	"cluster/cluster.go":     clusterSource,
	"docs/operate/tuning.md": "before",
	"patches/Partition.java": "before",
	"evidence/mutation.json": "before",
	"outputs.lock":           "before",
	"versions.lock":          "before",
}

// The digest must change only for edits that can affect the behavior of the Go code. Each case is named after what it
// edits.
func TestCodeDigest(t *testing.T) {
	digestWith := func(t *testing.T, change files) string {
		root := t.TempDir()
		repository.write(t, root)
		change.write(t, root)
		digest, err := CodeDigest(root, "./lab")
		require.NoError(t, err)
		return digest
	}
	edit := func(from, to string) files {
		return files{"cluster/cluster.go": strings.Replace(clusterSource, from, to, 1)}
	}

	original := digestWith(t, nil)
	for _, tc := range []struct {
		name    string
		change  files
		differs bool
	}{
		{name: "code in an imported package", change: edit("max", "min"), differs: true},
		{name: "a literal", change: edit("2", "3"), differs: true},
		{name: "a compiler directive", change: edit("func", "//go:noinline\nfunc"), differs: true},
		{name: "a new file", change: files{"cluster/new.go": "package cluster\n\nfunc init() {}\n"}, differs: true},
		{name: "embedded data", change: files{"versions.lock": "after"}, differs: true},
		{name: "the Go version", change: files{"go.mod": "module example\n\ngo 1.25\n"}, differs: true},
		{name: "a comment", change: edit("func", "// Elect elects.\nfunc")},
		{name: "line breaks", change: edit("{ return max(1, 2) }", "{\n\treturn max(\n\t\t1, // one\n\t\t2,\n\t)\n}")},
		{name: "package documentation", change: files{"cluster/doc.go": "// Package cluster.\npackage cluster\n"}},
		{name: "a test", change: files{"cluster/cluster_test.go": "package cluster\n\nfunc init() {}\n"}},
		{name: "a package that is not imported", change: files{"other/other.go": "package other\n\nfunc init() {}\n"}},
		{name: "an embedded page", change: files{"docs/operate/tuning.md": "after"}},
		{name: "the locked digests", change: files{"outputs.lock": "after"}},
		{name: "the patch, which has its own digest", change: files{"patches/Partition.java": "after"}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			assert.Equal(t, tc.differs, digestWith(t, tc.change) != original)
		})
	}
}

func TestOtherModulesAreIdentifiedByVersion(t *testing.T) {
	for _, tc := range []struct {
		name    string
		replace *listedModule
		want    string
	}{
		{name: "a required module", want: "kgo@v1.0.0"},
		{name: "a replaced module", replace: &listedModule{Path: "fork", Version: "v1.0.1"}, want: "fork@v1.0.1"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			p := listedPackage{Module: &listedModule{Path: "kgo", Version: "v1.0.0", Replace: tc.replace}}
			inputs, err := p.inputs()
			require.NoError(t, err)
			assert.Equal(t, []string{tc.want}, inputs)
		})
	}
}

// A checkout counts as clean if only ignored files and the outputs of recording evidence have changed.
func TestReadCommit(t *testing.T) {
	t.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
	for _, tc := range []struct {
		name   string
		change files
		clean  bool
	}{
		{name: "no change", clean: true},
		{name: "an edited source file", change: files{"cluster/cluster.go": "after"}},
		{name: "an untracked source file", change: files{"cluster/new.go": "after"}},
		{name: "an untracked file in the code for evidence", change: files{"test/evidence/new.go": "after"}},
		{name: "an edited patch", change: files{"patches/Partition.java": "after"}},
		{name: "build output", change: files{"bin/observer-lab": "after"}, clean: true},
		{
			name: "everything that recording evidence writes",
			change: files{
				"evidence/mutation.json":                  "after",
				"evidence/4.1.0-kraft-full/S1.events.zst": "after",
				"outputs.lock":                            "after",
				"docs/operate/tuning.md":                  "after",
			},
			clean: true,
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			root := t.TempDir()
			repository.write(t, root)
			for _, args := range [][]string{
				{"init"},
				{"add", "."},
				{"-c", "user.name=test", "-c", "user.email=test@example.com", "commit", "-m", "test"},
			} {
				_, err := output(root, nil, "git", args...)
				require.NoError(t, err)
			}
			tc.change.write(t, root)

			commit, err := ReadCommit(root)
			require.NoError(t, err)
			assert.Equal(t, tc.clean, commit.Clean(), commit)
		})
	}
}

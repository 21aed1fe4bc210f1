package compile

import (
	"archive/zip"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/jvm/jar"
	"observer-patch/internal/upstream/maven"
)

// signatureSources returns a module's Java sources that are not being compiled. scalac reads them only for their
// declarations.
func TestSignatureSources(t *testing.T) {
	tree := fstest.MapFS{}
	for _, path := range []string{
		"core/src/main/java/kafka/A.java", "core/src/main/java/kafka/in/B.java", "core/src/main/java/kafka/Compiled.java",
		"core/src/main/java/kafka/package.html", "core/src/main/scala/kafka/S.scala", "core/src/main/scala/kafka/Odd.java",
		"core/src/test/java/kafka/ATest.java", "server/src/main/java/kafka/Other.java",
	} {
		tree[path] = &fstest.MapFile{Data: []byte("text of " + path)}
	}
	compiled := []Source{
		{
			Path: "core/src/main/scala/kafka/S.scala",
		},
		{Path: "core/src/main/java/kafka/Compiled.java", Text: []byte("with hooks")},
	}
	got, err := signatureSources(tree, "core", compiled)
	require.NoError(t, err)
	assert.Equal(t, []Source{
		{Path: "core/src/main/java/kafka/A.java", Text: []byte("text of core/src/main/java/kafka/A.java")},
		{Path: "core/src/main/java/kafka/in/B.java", Text: []byte("text of core/src/main/java/kafka/in/B.java")},
	}, got)

	got, err = signatureSources(tree, "metadata", nil)
	require.NoError(t, err)
	assert.Empty(t, got, "a module without Java sources")
	got, err = signatureSources(nil, "core", nil)
	require.NoError(t, err)
	assert.Empty(t, got, "no tree")
	_, err = signatureSources(unreadable{tree}, "core", nil)
	assert.ErrorIs(t, err, errUnreadable, "an unreadable source is an error")
}

var errUnreadable = errors.New("unreadable")

// unreadable is a file system whose files can be listed but not read.
type unreadable struct{ fstest.MapFS }

func (unreadable) ReadFile(string) ([]byte, error) { return nil, errUnreadable }

// hideSources replaces the module's jar on the class path with a copy that omits the classes of the given Java sources,
// so that scalac reads those declarations from source.
func TestHideSources(t *testing.T) {
	dir := t.TempDir()
	own := filepath.Join(dir, "own.jar")
	f, err := os.Create(own)
	require.NoError(t, err)
	z := zip.NewWriter(f)
	for _, name := range []string{
		"kafka/A.class", "kafka/A$In.class", "kafka/A$1.class", "kafka/AB.class", "kafka/in/A.class", "kafka/A.properties",
		"kafka/C.class", "kafka/S.class",
	} {
		w, err := z.Create(name)
		require.NoError(t, err)
		_, err = w.Write([]byte(name))
		require.NoError(t, err)
	}
	require.NoError(t, errors.Join(z.Close(), f.Close()))
	before, err := os.ReadFile(own)
	require.NoError(t, err)

	unit := func() Unit {
		return Unit{
			Module:    "core",
			ModuleJar: maven.Artifact{Path: own},
			Classpath: []maven.Artifact{{Path: "first.jar"}, {Path: own}, {Path: "last.jar"}},
			Files: []Source{
				{Path: "core/src/main/scala/kafka/S.scala"},
				{Path: "core/src/main/java/kafka/C.java"},
			},
			Signatures: []Source{{Path: "core/src/main/java/kafka/A.java"}},
		}
	}
	c := compilation{unit: unit(), dir: t.TempDir()}
	paths, err := c.hideSources([]string{"first.jar", own, "last.jar"})
	require.NoError(t, err)
	copied := filepath.Join(c.dir, "own.jar")
	assert.Equal(t, []string{"first.jar", copied, "last.jar"}, paths, "the copy replaces the jar on the class path")
	j, err := jar.Open(copied)
	require.NoError(t, err)
	defer j.Close()
	assert.ElementsMatch(t, []string{
		"kafka/AB.class", "kafka/in/A.class", "kafka/A.properties", "kafka/S.class",
	}, j.Names())
	after, err := os.ReadFile(own)
	require.NoError(t, err)
	assert.Equal(t, before, after, "the published jar must not be modified")

	for name, change := range map[string]func(*Unit){
		"no Java sources": func(u *Unit) {
			u.Files = u.Files[:1]
			u.Signatures = nil
		},
		"the jar is not on the class path": func(u *Unit) { u.ModuleJar.Path = "elsewhere.jar" },
	} {
		c := compilation{unit: unit(), dir: t.TempDir()}
		change(&c.unit)
		paths, err := c.hideSources([]string{"first.jar", own, "last.jar"})
		require.NoError(t, err, name)
		assert.Equal(t, []string{"first.jar", own, "last.jar"}, paths, name)
	}
	c = compilation{unit: unit(), dir: t.TempDir()}
	require.NoError(t, os.Remove(own))
	_, err = c.hideSources([]string{"first.jar", own, "last.jar"})
	assert.ErrorIs(t, err, fs.ErrNotExist)
}

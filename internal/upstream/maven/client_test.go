package maven

import (
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/test/framework/tier"
)

// mvn must ignore a .mvn directory above the cache, because its JVM options could load a Java agent. The test uses a
// harmless option that creates a log file if it takes effect.
func TestMvnIgnoresAncestorConfig(t *testing.T) {
	tier.Shard(t, "maven")
	above := t.TempDir()
	log := filepath.Join(above, "the-options-were-taken")
	require.NoError(t, os.Mkdir(filepath.Join(above, ".mvn"), 0o755))
	require.NoError(t, os.WriteFile(filepath.Join(above, ".mvn", "jvm.config"), []byte("-Xlog:gc*:file="+log+"\n"), 0o644))
	dir := filepath.Join(above, "cache", "inputs")
	require.NoError(t, writePOM(dir, newProject("inputs")))
	require.NoError(t, new(Resolver).run(t.Context(), dir, nil))
	assert.NoFileExists(t, log)
}

func TestSettingsInHomeApply(t *testing.T) {
	tier.Shard(t, "maven")
	home := filepath.Join(t.TempDir(), "not in passwd")
	const settings = `<settings><mirrors><mirror>
<id>mirror-in-home</id><mirrorOf>*</mirrorOf><url>file:///nonexistent</url>
</mirror></mirrors></settings>`
	require.NoError(t, os.CopyFS(home, fstest.MapFS{".m2/settings.xml": {Data: []byte(settings)}}))
	t.Setenv("HOME", home)
	t.Setenv("MAVEN_ARGS", "")
	t.Setenv("MAVEN_OPTS", "")

	_, err := new(Resolver).fetchFiles(t.Context(), t.TempDir(),
		[]Coordinates{jar(kafka, "kafka-clients", "4.1.0")}, false, nil)
	require.ErrorContains(t, err, "mirror-in-home")
}

// The mirror has nothing but the wanted jar, so mvn would fail if it needed a plugin.
func TestMvnRunsNoCodeFromTheMirror(t *testing.T) {
	tier.Shard(t, "sentinel")
	home := t.TempDir()
	wanted := jar("org.example", "library", "1")
	settings := "<settings><mirrors><mirror><id>bare</id><mirrorOf>*</mirrorOf><url>file://" + home +
		"/mirror</url></mirror></mirrors></settings>"
	require.NoError(t, os.CopyFS(home, fstest.MapFS{
		".m2/settings.xml":        {Data: []byte(settings)},
		"mirror/" + wanted.Path(): {Data: []byte("content")},
	}))
	t.Setenv("HOME", home)
	t.Setenv("MAVEN_ARGS", "")
	t.Setenv("MAVEN_OPTS", "")

	paths, err := new(Resolver).fetchFiles(t.Context(), t.TempDir(), []Coordinates{wanted}, false, nil)
	require.NoError(t, err)
	assert.FileExists(t, paths[0])
	assert.NoDirExists(t, filepath.Join(home, ".m2", "repository", "org", "apache"), "mvn has asked for a plugin")

	wanted.Extension = ""
	byDefault, err := new(Resolver).fetchFiles(t.Context(), t.TempDir(), []Coordinates{wanted}, false, nil)
	require.NoError(t, err)
	require.Equal(t, paths, byDefault, "the extension defaults to jar")

	_, err = new(Resolver).fetchFiles(t.Context(), t.TempDir(),
		[]Coordinates{jar("org.example", "library", "2")}, false, nil)
	assert.True(t, IsNotPublished(err), err)
}

func TestChooseHome(t *testing.T) {
	empty := t.TempDir()
	configured := t.TempDir()
	require.NoError(t, os.CopyFS(configured, fstest.MapFS{".m2/settings.xml": {}}))
	const unusable = os.DevNull
	tests := []struct{ name, variable, passwd, want string }{
		{name: "HOME needs no settings", variable: empty, passwd: t.TempDir(), want: empty},
		{name: "HOME need not exist yet", variable: empty + "/new", passwd: unusable, want: empty + "/new"},
		{name: "the mirror of the user's own mvn applies", variable: empty, passwd: configured, want: configured},
		{name: "HOME is not set", passwd: empty, want: empty},
		{name: "there is no home", variable: unusable, passwd: unusable},
	}
	for _, test := range tests {
		assert.Equal(t, test.want, chooseHome([]string{test.variable, test.passwd}), test.name)
	}
}

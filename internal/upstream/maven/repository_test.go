package maven

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLocalRepositories(t *testing.T) {
	home := t.TempDir()
	for name, value := range map[string]string{
		"HOME":       home,
		"REPO":       "/env",
		"MAVEN_ARGS": "",
		"MAVEN_OPTS": "-Xmx1g -Dmaven.repo.local=/x",
	} {
		t.Setenv(name, value)
	}
	standard := filepath.Join(home, ".m2", "repository")
	require.Equal(t, []string{"/x", standard}, LocalRepositories())
	t.Setenv("MAVEN_OPTS", "")
	require.Equal(t, []string{standard}, LocalRepositories())

	require.NoError(t, os.MkdirAll(filepath.Join(home, ".m2"), 0o755))
	for settings, want := range map[string][]string{
		`<settings><localRepository>/y</localRepository></settings>`:              {"/y", standard},
		`<settings><localRepository>${user.home}/r</localRepository></settings>`:  {filepath.Join(home, "r"), standard},
		`<settings><localRepository> ${env.REPO}/r </localRepository></settings>`: {"/env/r", standard},
		`<settings><localRepository>${unknown}/r</localRepository></settings>`:    {standard},
		`<settings><offline>true</offline></settings>`:                            {standard},
		`<settings><localRepository>/y`:                                           {standard},
	} {
		require.NoError(t, os.WriteFile(filepath.Join(home, ".m2", "settings.xml"), []byte(settings), 0o644))
		require.Equal(t, want, LocalRepositories(), settings)
	}
}

package host_test

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/deploy/host"
	"observer-patch/internal/deploy/host/hosttest"
	"observer-patch/internal/errkind"
	"observer-patch/internal/pipeline/bundle"
)

// Not even a difference that a compiler may make counts as the same jar: somebody else may write a cast that throws. And when
// all jars are there, a JVM may still take a class from elsewhere.
func TestAHomeHasTheBundlesJarsAndNothingThatHidesThem(t *testing.T) {
	hide := func(entry string) func(*site) {
		return func(s *site) {
			require.NoError(s.t, hosttest.WriteJar(s.lib("a.jar"), hosttest.Contents{entry: "evil"}, released))
		}
	}
	for name, c := range map[string]struct {
		set  func(*site)
		says string
	}{
		"nothing else":                   {func(*site) {}, ""},
		"a jar with a class":             {hide("kafka/cluster/Partition.class"), "a.jar also has classes of " + hosttest.Core},
		"a jar with one for newer Javas": {hide("META-INF/versions/9/kafka/cluster/Partition.class"), "a.jar also has classes of " + hosttest.Core},
		"a jar that only a JVM can read": {func(s *site) { hide("kafka/cluster/Partition.class")(s); appendComment(s.t, s.lib("a.jar")) }, "cannot see which classes"},
		"a directory that is like a jar": {func(s *site) { require.NoError(s.t, os.MkdirAll(s.lib("a/kafka/cluster"), 0o755)) }, "it is a directory"},
		"a jar with classes of its own":  {hide("Agent.class"), ""},
		"an empty directory":             {func(s *site) { require.NoError(s.t, os.Mkdir(s.lib("a"), 0o755)) }, ""},
		"another jar":                    {func(s *site) { require.NoError(s.t, os.WriteFile(s.lib(hosttest.Core), nil, 0o644)) }, "is not the jar of this bundle"},
		"no jar":                         {func(s *site) { require.NoError(s.t, os.Remove(s.lib(hosttest.Core))) }, "there is no "},
		"a named pipe": {func(s *site) {
			require.NoError(s.t, os.Remove(s.lib(hosttest.Core)))
			require.NoError(s.t, syscall.Mkfifo(s.lib(hosttest.Core), 0o644))
		}, "expected a regular file, found a named pipe"},
		"a link to a directory of elsewhere": {func(s *site) { require.NoError(s.t, os.Symlink(s.dist, s.lib("a"))) }, "cannot see which classes"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			require.NoError(t, s.install())
			c.set(s)
			b, err := bundle.Open(s.dist)
			require.NoError(t, err)
			err = host.CheckInstalled(s.home, b)
			if c.says == "" {
				require.NoError(t, err)
				return
			}
			require.ErrorContains(t, err, c.says)
			assert.Equal(t, errkind.Integrity, errkind.Of(err))
		})
	}
}

// appendComment adds a comment to a jar. JVMs accept that.
func appendComment(t *testing.T, path string) {
	t.Helper()
	text, err := os.ReadFile(filepath.Clean(path))
	require.NoError(t, err)
	text[len(text)-2] = 1
	require.NoError(t, os.WriteFile(path, append(text, 'x'), 0o644))
}

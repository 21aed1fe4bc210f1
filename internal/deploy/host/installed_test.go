package host_test

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/deploy/host"
	"observer-patch/internal/errkind"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/test/framework/hosttest"
)

// Jars must be byte-identical: even a difference that a compiler could introduce, such as a cast, may throw. No
// other file may shadow their classes.
func TestCheckInstalled(t *testing.T) {
	hide := func(entry string) func(*fixture) {
		return func(s *fixture) {
			require.NoError(s.t, hosttest.WriteJar(s.lib("a.jar"), hosttest.Contents{entry: "evil"}, repackTime))
		}
	}
	for name, c := range map[string]struct {
		set  func(*fixture)
		says string
	}{
		"nothing else": {func(*fixture) {}, ""},
		"a jar with a class": {
			hide("kafka/cluster/Partition.class"), "a.jar also has classes of " + hosttest.Core,
		},
		"multi-release jar": {
			hide("META-INF/versions/9/kafka/cluster/Partition.class"), "a.jar also has classes of " + hosttest.Core,
		},
		"a jar that only a JVM can read": {
			func(s *fixture) {
				hide("kafka/cluster/Partition.class")(s)
				appendComment(s.t, s.lib("a.jar"))
			}, "may shadow",
		},
		"exploded jar": {
			func(s *fixture) {
				require.NoError(s.t, os.MkdirAll(s.lib("a"), 0o755))
				require.NoError(s.t, os.Symlink(s.t.TempDir(), s.lib("a/kafka")))
				require.NoError(s.t, os.WriteFile(s.lib("a/kafka/Kafka.class"), nil, 0o644))
			}, "may shadow",
		},
		"a third-party jar with a comment": {
			func(s *fixture) {
				require.NoError(s.t, hosttest.WriteJar(s.lib("a.jar"), hosttest.Contents{"Agent.class": "x"}, repackTime))
				appendComment(s.t, s.lib("a.jar"))
			}, "",
		},
		"a link cycle": {
			func(s *fixture) { require.NoError(s.t, os.Symlink(".", s.lib("a"))) }, "cannot list the classes",
		},
		"a jar with classes of its own": {hide("Agent.class"), ""},
		"an empty directory":            {func(s *fixture) { require.NoError(s.t, os.Mkdir(s.lib("a"), 0o755)) }, ""},
		"another jar": {
			func(s *fixture) {
				require.NoError(s.t, os.WriteFile(s.lib(hosttest.Core), nil, 0o644))
			}, "is not the jar of this bundle",
		},
		"no jar": {func(s *fixture) { require.NoError(s.t, os.Remove(s.lib(hosttest.Core))) }, "there is no "},
		"a named pipe": {func(s *fixture) {
			require.NoError(s.t, os.Remove(s.lib(hosttest.Core)))
			require.NoError(s.t, syscall.Mkfifo(s.lib(hosttest.Core), 0o644))
		}, "expected a regular file, found a named pipe"},
		"symlink to external directory": {
			func(s *fixture) { require.NoError(s.t, os.Symlink(s.dist, s.lib("a"))) }, "",
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newFixture(t)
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

// appendComment adds a zip comment, which JVMs ignore.
func appendComment(t *testing.T, path string) {
	t.Helper()
	text, err := os.ReadFile(filepath.Clean(path))
	require.NoError(t, err)
	text[len(text)-2] = 1
	require.NoError(t, os.WriteFile(path, append(text, 'x'), 0o644))
}

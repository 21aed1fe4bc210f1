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

// CheckInstalled requires the installed jars to be byte-identical to the bundle's jars, because even a small
// difference, such as an added cast, can change behavior. It also requires that no other file in libs shadows their
// classes. In each case, set changes the home, and says is a substring of the expected error, or empty for success.
func TestCheckInstalled(t *testing.T) {
	// hide adds the jar libs/a.jar with the given entry.
	hide := func(entry string) func(*fixture) {
		return func(s *fixture) {
			require.NoError(s.t, hosttest.WriteJar(s.lib("a.jar"), hosttest.Contents{entry: "evil"}, repackTime))
		}
	}
	tests := []struct {
		name string
		set  func(*fixture)
		says string
	}{
		{name: "an unchanged installation passes", set: func(*fixture) {}, says: ""},
		{
			name: "an added jar shadows a Kafka class",
			set:  hide("kafka/cluster/Partition.class"),
			says: "a.jar also contains classes of " + hosttest.Core,
		},
		{
			name: "multi-release jar",
			set:  hide("META-INF/versions/9/kafka/cluster/Partition.class"),
			says: "a.jar also contains classes of " + hosttest.Core,
		},
		{
			name: "a shadowing jar with a zip comment",
			set: func(s *fixture) {
				hide("kafka/cluster/Partition.class")(s)
				appendComment(s.t, s.lib("a.jar"))
			},
			says: "may shadow",
		},
		{
			name: "exploded jar",
			set: func(s *fixture) {
				require.NoError(s.t, os.MkdirAll(s.lib("a"), 0o755))
				require.NoError(s.t, os.Symlink(s.t.TempDir(), s.lib("a/kafka")))
				require.NoError(s.t, os.WriteFile(s.lib("a/kafka/Kafka.class"), nil, 0o644))
			},
			says: "may shadow",
		},
		{
			name: "a third-party jar with a comment",
			set: func(s *fixture) {
				require.NoError(s.t, hosttest.WriteJar(s.lib("a.jar"), hosttest.Contents{
					"Agent.class": "x",
				}, repackTime))
				appendComment(s.t, s.lib("a.jar"))
			},
			says: "",
		},
		{
			name: "a link cycle",
			set:  func(s *fixture) { require.NoError(s.t, os.Symlink(".", s.lib("a"))) },
			says: "cannot list the classes",
		},
		{name: "a jar with unrelated classes passes", set: hide("Agent.class"), says: ""},
		{
			name: "an empty directory",
			set:  func(s *fixture) { require.NoError(s.t, os.Mkdir(s.lib("a"), 0o755)) },
			says: "",
		},
		{
			name: "the core jar was overwritten",
			set: func(s *fixture) {
				require.NoError(s.t, os.WriteFile(s.lib(hosttest.Core), nil, 0o644))
			},
			says: "is not the jar of this bundle",
		},
		{
			name: "the core jar is missing",
			set:  func(s *fixture) { require.NoError(s.t, os.Remove(s.lib(hosttest.Core))) },
			says: "there is no ",
		},
		{
			name: "a named pipe",
			set: func(s *fixture) {
				require.NoError(s.t, os.Remove(s.lib(hosttest.Core)))
				require.NoError(s.t, syscall.Mkfifo(s.lib(hosttest.Core), 0o644))
			},
			says: "expected a regular file, found a named pipe",
		},
		{
			name: "symlink to external directory",
			set:  func(s *fixture) { require.NoError(s.t, os.Symlink(s.dist, s.lib("a"))) },
			says: "",
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			s := newFixture(t)
			require.NoError(t, s.install())
			test.set(s)
			b, err := bundle.Open(s.dist)
			require.NoError(t, err)
			err = host.CheckInstalled(s.home, b)
			if test.says == "" {
				require.NoError(t, err)
				return
			}
			require.ErrorContains(t, err, test.says)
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

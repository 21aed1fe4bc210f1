package host_test

import (
	"maps"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/errkind"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/test/framework/clitest"
	"observer-patch/test/framework/hosttest"
	"observer-patch/test/framework/tier"
)

// withBundle returns a fixture for the same home, with a bundle that patches the given jars.
func (s *fixture) withBundle(hooks string, jars ...string) *fixture {
	next := &fixture{t: s.t, dir: s.dir, home: s.home, dist: filepath.Join(s.dir, hooks), original: s.original}
	require.NoError(s.t, hosttest.MakeBundleOf(next.dist, hooks, jars...))
	next.change = maps.Clone(s.original)
	for _, name := range jars {
		next.change[name] = digest(s.t, filepath.Join(next.dist, name))
	}
	return next
}

// requireInstalled requires the jars and the documents of the fixture's bundle, and nothing that is left over.
func (s *fixture) requireInstalled() {
	s.t.Helper()
	require.Equal(s.t, s.change, s.libs())
	require.Equal(s.t, "installed", s.diagnose().Installation)
	require.Equal(s.t, clitest.ReadFile(s.t, filepath.Join(s.dist, bundle.DiffFile)),
		clitest.ReadFile(s.t, filepath.Join(s.home, bundle.DocumentsDir, bundle.DiffFile)))
	for name := range s.change {
		info, err := os.Lstat(s.lib(name))
		require.NoError(s.t, err)
		require.True(s.t, info.Mode().IsRegular(), name)
	}
}

func TestInstallReplacesAnotherBundle(t *testing.T) {
	s := newFixture(t)
	stock := s.snapshot()
	require.NoError(t, s.install())
	next := s.withBundle("next", hosttest.Metadata, hosttest.Core)

	installed := s.snapshot()
	dryRun := s.options()
	dryRun.DryRun = true
	jars, err := runInstall(t.Context(), s.home, next.dist, dryRun)
	require.NoError(t, err)
	require.Equal(t, installed, s.snapshot())
	require.Len(t, jars, 2)
	for _, j := range jars {
		assert.Equal(t, [2]string{s.change[j.Name], next.change[j.Name]}, [2]string{j.Before, j.After})
	}

	require.NoError(t, next.install())
	next.requireInstalled()
	require.NoError(t, s.rollback())
	require.Equal(t, stock, s.snapshot())
}

func TestAnUpgradeKeepsWhatTheUserHasAddedToTheNotice(t *testing.T) {
	s := newFixture(t)
	require.NoError(t, s.install())
	require.NoError(t, os.WriteFile(s.notice(), []byte(hosttest.Notice+ourNotice+"mine\n"), 0o644))

	require.NoError(t, s.withBundle("next", hosttest.Metadata, hosttest.Core).install())
	assert.Equal(t, hosttest.Notice+"mine\n"+ourNotice, clitest.ReadFile(t, s.notice()))
	require.NoError(t, s.rollback())
	assert.Equal(t, hosttest.Notice+"mine\n", clitest.ReadFile(t, s.notice()))
}

func TestAnUpgradeNeedsIntactBackups(t *testing.T) {
	s := newFixture(t)
	require.NoError(t, s.install())
	require.NoError(t, os.Truncate(s.lib(".observer-patch/"+hosttest.Core), 10))
	before := s.snapshot()

	err := s.withBundle("next", hosttest.Metadata, hosttest.Core).install()

	assert.Equal(t, errkind.Refused, errkind.Of(err), "%v", err)
	assert.Equal(t, before, s.snapshot())
}

// The two bundles patch different jars, so one direction adds a backup, and the other puts a stock jar back.
func TestACrashDuringAnUpgradeLeavesOneBundle(t *testing.T) {
	tier.Slow(t)
	s := newFixture(t)
	stock := s.snapshot()
	small := s.withBundle("small", hosttest.Core)
	for _, upgrade := range [][2]*fixture{{small, s}, {s, small}} {
		from, to := upgrade[0], upgrade[1]
		for _, then := range []*fixture{from, to, nil} {
			seen := map[bool]int{}
			for step := 1; ; step++ {
				require.NoError(t, from.install())
				if !to.crashBefore("install", step) {
					break
				}
				require.Contains(t, []map[string]string{from.change, to.change}, s.libs(), "step %d", step)
				seen[maps.Equal(to.change, s.libs())]++

				if then != nil {
					require.NoError(t, then.install())
					then.requireInstalled()
				}
				require.NoError(t, s.rollback())
				require.Equal(t, stock, s.snapshot(), "step %d", step)
			}
			assert.Len(t, seen, 2, "crashes before and after the switch")
		}
	}
}

package host_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/errkind"
	"observer-patch/test/framework/hosttest"
)

// newUpgradedFixture returns a home that was patched with Kafka 4.0.0, and whose jars are now the stock ones of 4.1.0.
func newUpgradedFixture(t *testing.T) *fixture {
	s := newFixture(t)
	require.NoError(t, s.install())
	for _, name := range []string{hosttest.Core, hosttest.Metadata} {
		backup := s.lib(".observer-patch/" + name)
		require.NoError(t, os.Remove(s.lib(name)))
		require.NoError(t, os.Link(backup, s.lib(name)))
		require.NoError(t, os.Rename(backup, s.lib(".observer-patch/"+strings.Replace(name, "4.1.0", "4.0.0", 1))))
	}
	return s
}

func TestInstallAfterAnUpgradeOfKafka(t *testing.T) {
	crash := errors.New("crash")
	for steps, crashed := 0, true; crashed; steps++ {
		s := newUpgradedFixture(t)
		options, left := s.options(), steps
		options.Step = func(string) error {
			if left--; left < 0 {
				return crash
			}
			return nil
		}
		_, err := runInstall(t.Context(), s.home, s.dist, options)
		if crashed = err != nil; crashed {
			require.ErrorIs(t, err, crash)
			require.NoError(t, s.install())
		}

		require.Equal(t, s.change, s.libs())
		require.FileExists(t, s.lib(".observer-patch-4.0.0/kafka_2.13-4.0.0.jar"))
		require.NoError(t, s.rollback())
		require.Equal(t, s.original, s.libs())
	}
}

func TestRollbackAfterAnUpgradeOfKafka(t *testing.T) {
	s := newUpgradedFixture(t)
	require.NoError(t, s.rollback())
	require.Equal(t, s.original, s.libs())
	require.NoDirExists(t, filepath.Join(s.home, "observer-patch"))
}

func TestOldBackupsStayUnlessTheBundleIsInstalled(t *testing.T) {
	s := newUpgradedFixture(t)
	before := s.snapshot()
	dryRun := s.options()
	dryRun.DryRun = true
	_, err := runInstall(t.Context(), s.home, s.dist, dryRun)
	require.NoError(t, err)
	require.Equal(t, before, s.snapshot())

	require.NoError(t, os.Remove(s.lib(hosttest.Metadata)))
	before = s.snapshot()
	require.Equal(t, errkind.Refused, errkind.Of(s.install()))
	require.Equal(t, before, s.snapshot())
}

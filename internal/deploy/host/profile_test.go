package host_test

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"observer-patch/test/framework/hosttest"
	"observer-patch/test/framework/tier"
)

func TestMinimalJarsReplaceFullOnes(t *testing.T) {
	s := newFixtureIn(t, t.TempDir())
	tier.Requires(t, unix.Setxattr(s.dir, "user.probe", []byte("1"), 0))
	full, minimal := s.dist, filepath.Join(s.dir, "minimal")
	require.NoError(t, hosttest.MakeMinimalBundle(minimal))

	for _, step := range []struct {
		bundle string
		warns  bool
	}{{minimal, false}, {full, false}, {minimal, true}, {minimal, false}} {
		s.dist = step.bundle
		require.NoError(t, s.install())
		if step.warns {
			assert.Contains(t, s.log.String(), "--profile full")
			assert.Contains(t, codes(s.diagnose()), "warning profile-reduced")
		} else {
			assert.NotContains(t, s.log.String(), "--profile full")
			assert.NotContains(t, codes(s.diagnose()), "warning profile-reduced")
		}
		require.NoError(t, s.rollback())
	}
}

package host_test

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/deploy/host"
	"observer-patch/internal/errkind"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/test/framework/hosttest"
)

// Regenerating SHA256SUMS does not hide tampering: the provenance still has the original digests.
func TestInstallRefusesTamperedBundle(t *testing.T) {
	for _, name := range []string{hosttest.Metadata, bundle.DiffFile} {
		t.Run(name, func(t *testing.T) {
			s := newFixture(t)
			before := s.snapshot()
			path := filepath.Join(s.dist, name)
			sums := filepath.Join(s.dist, bundle.SumsFile)
			old, err := os.ReadFile(path)
			require.NoError(t, err)
			changed := append(old, "more"...)
			require.NoError(t, os.WriteFile(path, changed, 0o644))
			text, err := os.ReadFile(sums)
			require.NoError(t, err)
			replaced := strings.Replace(string(text), fmt.Sprintf("%x", sha256.Sum256(old)),
				fmt.Sprintf("%x", sha256.Sum256(changed)), 1)
			require.NotEqual(t, string(text), replaced)
			require.NoError(t, os.WriteFile(sums, []byte(replaced), 0o644))

			err = s.install()
			require.ErrorContains(t, err, bundle.ProvenanceFile)
			assert.Equal(t, errkind.Integrity, errkind.Of(err))
			assert.Equal(t, before, s.snapshot())
		})
	}
}

func TestInstallRefusesABundleThatNeedsLibraries(t *testing.T) {
	s := newFixture(t)
	b, err := bundle.Open(s.dist)
	require.NoError(t, err)
	b.Statement.Predicate.BuildDefinition.External.NeedsLibraries = true
	home, err := host.Open(s.home)
	require.NoError(t, err)
	defer home.Close()

	_, err = home.Install(t.Context(), b, s.options())
	require.Equal(t, errkind.Refused, errkind.Of(err))
	require.Equal(t, s.original, s.libs())
}

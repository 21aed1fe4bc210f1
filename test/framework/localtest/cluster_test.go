package localtest

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFilePermissionsApplyToRoot(t *testing.T) {
	secret := filepath.Join(t.TempDir(), "ids")
	read := func() error {
		line := append(withoutDACOverride(), "cat", secret)
		return exec.CommandContext(t.Context(), line[0], line[1:]...).Run()
	}
	require.NoError(t, os.WriteFile(secret, []byte("4\n"), 0o644))
	require.NoError(t, read())

	require.NoError(t, os.Chmod(secret, 0))
	require.Error(t, read())
}

package cli_test

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	observerpatch "observer-patch"
	"observer-patch/internal/cli"
	"observer-patch/internal/cli/exit"
	"observer-patch/internal/upstream/cache"
	"observer-patch/test/cmd/observer-lab/labcmd"
	"observer-patch/test/framework/hosttest"
)

// fullDisk fails every write.
type fullDisk struct{}

func (fullDisk) Write([]byte) (int, error) { return 0, errors.New("no space left on device") }

func TestOutputWriteError(t *testing.T) {
	t.Setenv(cache.Variable, t.TempDir())
	t.Setenv("HOME", t.TempDir())
	for _, args := range [][]string{{"versions"}, {"versions", "-o", "json"}} {
		var errs bytes.Buffer
		code := cli.Run(t.Context(), &cli.Env{Out: fullDisk{}, Err: &errs, Data: observerpatch.Data(), Version: "test"}, args)
		assert.Equal(t, exit.Failed, code, args)
		assert.Contains(t, errs.String(), "no space left on device", args)
	}
	var errs bytes.Buffer
	code := labcmd.Run(t.Context(), &cli.Env{Out: fullDisk{}, Err: &errs}, []string{"list", "-o", "json"})
	assert.Equal(t, exit.Failed, code)
	assert.Contains(t, errs.String(), "no space left on device")
}

// File names in a bundle are untrusted. This one would clear the screen and fake a verdict.
func TestOutputSanitizesEscapes(t *testing.T) {
	dist := filepath.Join(t.TempDir(), "dist")
	require.NoError(t, hosttest.MakeBundle(dist, "1", "full", true))
	require.NoError(t, os.WriteFile(filepath.Join(dist, "\x1b[2Jproven"), nil, 0o644))
	code, out, errs := runCLI(t, t.Context(), "verify", dist)
	assert.Equal(t, exit.Proof, code)
	assert.Contains(t, errs, "[2Jproven is not expected")
	assert.NotContains(t, out+errs, "\x1b")
}

func TestRunInterrupted(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	code, _, errs := runCLI(t, ctx, "build", "4.1.0", "--out", t.TempDir())
	assert.Equal(t, exit.Failed, code)
	assert.Equal(t, "No bundle was written.\nobserver-patch: interrupted\n", errs)
}

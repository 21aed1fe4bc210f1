package image

import (
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/google/go-containerregistry/pkg/crane"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework"
	"observer-patch/test/framework/clitest"
	"observer-patch/test/framework/registrytest"
	"observer-patch/test/framework/tier"
)

// An image of another architecture can fail to start for any reason. Only a failed exec points to a missing emulator.
func TestSmokeReportsTheEnginesOwnCause(t *testing.T) {
	tier.Shard(t, "smoke")
	files := registrytest.StockFiles(t, framework.CopyStockJars(t, framework.Version, t.TempDir()))
	base := registrytest.Image(t, files)
	config := lo.Must(base.ConfigFile())
	config.Architecture = map[string]string{"amd64": "arm64", "arm64": "amd64"}[runtime.GOARCH]
	layout, archive := filepath.Join(t.TempDir(), "base"), filepath.Join(t.TempDir(), "kafka.tar")
	require.NoError(t, crane.SaveOCI(lo.Must(mutate.ConfigFile(base, config)), layout))
	clitest.MustRun(t, "image", framework.BundleWith(t, framework.Version, versions.Minimal), "--base", layout,
		"--out", archive)

	for command, test := range map[string]struct {
		cause string
		code  int
	}{
		"run":  {cause: "no space left on device", code: exit.Failed},
		"exec": {cause: "Exec format error", code: exit.Refused},
	} {
		t.Run(command, func(t *testing.T) {
			dir := t.TempDir()
			script := "#!/bin/sh\n[ \"$1\" != " + command + " ] || { echo '" + test.cause + "' >&2; exit 125; }\n"
			require.NoError(t, os.WriteFile(filepath.Join(dir, "podman"), []byte(script), 0o755))
			t.Setenv("PATH", dir+":"+os.Getenv("PATH"))

			result := clitest.Run(t, "smoke", archive, "--engine", "podman")

			assert.Equal(t, test.code, result.Code, result.Stderr)
			assert.Contains(t, result.Stderr, test.cause)
		})
	}
}

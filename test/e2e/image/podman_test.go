// This file configures and runs Podman for the tests of this package.

package image

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"observer-patch/test/framework"
	"observer-patch/test/framework/tier"
)

// requireContainers skips the test if containers are unavailable, or fails it if CI=true.
func requireContainers(t *testing.T) {
	t.Helper()
	tier.Full(t)
	config := filepath.Join(t.TempDir(), "containers.conf")
	// crun rejects hybrid cgroups, and Podman's default rlimits may exceed our hard limits.
	text := fmt.Sprintf(
		"[engine]\nruntime = \"runc\"\n[containers]\ndefault_ulimits = [\"nofile=%[1]d:%[1]d\", \"nproc=%[2]d:%[2]d\"]\n",
		hardLimit(t, syscall.RLIMIT_NOFILE), hardLimit(t, 6)) // 6 is RLIMIT_NPROC
	// A bridge network would need nftables or iptables, and change the host's firewall.
	text += "netns = \"host\"\n"
	require.NoError(t, os.WriteFile(config, []byte(text), 0o644))
	t.Setenv("CONTAINERS_CONF", config)
	// Isolate the tests from the user's container storage.
	storage := filepath.Join(t.TempDir(), "storage.conf")
	text = fmt.Sprintf("[storage]\ndriver = \"overlay\"\ngraphroot = %q\nrunroot = %q\n",
		filepath.Join(cacheDir(t), "storage"), filepath.Join(os.TempDir(), "observer-patch-containers"))
	require.NoError(t, os.WriteFile(storage, []byte(text), 0o644))
	t.Setenv("CONTAINERS_STORAGE_CONF", storage)
	root := t.TempDir()
	program, err := os.ReadFile(framework.Tool(t))
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(root, "program"), program, 0o755))
	out, err := exec.CommandContext(t.Context(), "podman", "run", "--rm", "--network=host", "--rootfs", root, "/program",
		"--version").CombinedOutput()
	if err != nil {
		tier.Requires(t, fmt.Errorf("podman cannot run containers here: %w: %s", err, out))
	}
}

func hardLimit(t *testing.T, resource int) uint64 {
	t.Helper()
	var l syscall.Rlimit
	require.NoError(t, syscall.Getrlimit(resource, &l))
	return min(l.Max, 20000)
}

// run runs a command and returns its standard output, trimmed.
func run(t *testing.T, program string, args ...string) string {
	t.Helper()
	return strings.TrimSpace(framework.Exec(t, program, args...))
}

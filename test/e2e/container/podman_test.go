//go:build container

package container

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// requireContainers skips the test if containers are unavailable, or fails it if CI=true.
func requireContainers(t *testing.T) {
	t.Helper()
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
	program, err := os.ReadFile(*tool)
	require.NoError(t, err, "-tool")
	require.NoError(t, os.WriteFile(filepath.Join(root, "program"), program, 0o755))
	out, err := exec.CommandContext(t.Context(), "podman", "run", "--rm", "--network=host", "--rootfs", root, "/program",
		"version").CombinedOutput()
	if err == nil {
		return
	}
	message := fmt.Sprintf(
		"NOT TESTED: patched images were not started, because podman cannot run containers here: %v\n%s", err, out)
	if os.Getenv("CI") == "true" {
		t.Fatal(message)
	}
	t.Skip(message)
}

func hardLimit(t *testing.T, resource int) uint64 {
	t.Helper()
	var l syscall.Rlimit
	require.NoError(t, syscall.Getrlimit(resource, &l))
	return min(l.Max, 20000)
}

// run runs a command and returns its stdout.
func run(t *testing.T, program string, args ...string) string {
	t.Helper()
	var out, errs strings.Builder
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Stdout = &out
	cmd.Stderr = &errs
	require.NoError(t, cmd.Run(), "%s %s\n%s%s", program, strings.Join(args, " "), out.String(), errs.String())
	return strings.TrimSpace(out.String())
}

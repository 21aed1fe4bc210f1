package toolchain

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"observer-patch/test/framework/tier"
)

// A command with access to /dev/tty could inject input into the user's shell. The test re-executes itself in a
// terminal.
func TestSandboxHasNoTerminal(t *testing.T) {
	tier.Landlock(t)
	if os.Getenv("OBSERVER_PATCH_TEST_TERMINAL") == "" {
		self, err := os.Executable()
		require.NoError(t, err)
		cmd := exec.CommandContext(t.Context(), "script", "-qec", self+" -test.run "+t.Name()+" -test.v", os.DevNull)
		cmd.Env = append(os.Environ(), "OBSERVER_PATCH_TEST_TERMINAL=1")
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", out)
		require.Contains(t, string(out), "--- PASS: "+t.Name())
		return
	}
	open := func(writable string) error {
		_, err := Run(t.Context(), Command{
			Path:     "/bin/sh",
			Args:     []string{"-c", ": </dev/tty"},
			Dir:      "/",
			Writable: writable,
		})
		return err
	}
	require.NoError(t, open(""), "without confinement")
	require.ErrorContains(t, open(filepath.Join(confinedDirectory(t), "out")), "/dev/tty")
}

func TestSandboxLeavesNoProcess(t *testing.T) {
	tier.CI(t)
	if !capable(1 << unix.CAP_SYS_ADMIN) {
		tier.Requires(t, errors.New("needs CAP_SYS_ADMIN for a PID namespace"))
	}
	dir := confinedDirectory(t)
	// The process leaves its group and session, and unsets the marker variable. It holds a file lock until it exits.
	leave := "env -i setsid flock alive sh -c ': >away; sleep 600' >/dev/null 2>&1 </dev/null & " +
		"until [ -e away ]; do sleep 0.01; done"
	_, err := Run(t.Context(), Command{
		Path:        "/bin/sh",
		Args:        []string{"-c", leave},
		Dir:         filepath.Join(dir, "out"),
		Writable:    filepath.Join(dir, "out"),
		Descendants: true,
	})
	require.NoError(t, err)
	require.NoError(t, exec.CommandContext(t.Context(), "flock", "-n", filepath.Join(dir, "out", "alive"), "true").Run())
}

// A sandboxed command must not read a secret file, or the memory or environment of its parent process, because each of
// them may contain the signing key.
func TestSandboxCannotReadSecrets(t *testing.T) {
	dir, err := filepath.EvalSymlinks(confinedDirectory(t))
	require.NoError(t, err)
	secret := filepath.Join(dir, "other", "old")
	const script = `for file in /etc/passwd "$0" /proc/$1/task/*/environ /proc/$1/task/*/mem; do
		(: <"$file") && echo "$file"
	done; true`

	result, err := Run(t.Context(), Command{
		Path:     "/bin/sh",
		Args:     []string{"-c", script, secret, fmt.Sprint(os.Getpid())},
		Dir:      "/",
		Writable: filepath.Join(dir, "out"),
		Secrets:  []string{secret},
	})
	require.NoError(t, err)
	require.Equal(t, "/etc/passwd\n", string(result.Stdout))
}

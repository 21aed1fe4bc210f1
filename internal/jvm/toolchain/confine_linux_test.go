package toolchain

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// A command that can open /dev/tty can type there: the shell of the person who runs this would obey. This test runs
// itself in a terminal.
func TestAConfinedCommandHasNoTerminal(t *testing.T) {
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
		_, err := Run(t.Context(), Command{Path: "/bin/sh", Args: []string{"-c", ": </dev/tty"}, Dir: "/", Writable: writable})
		return err
	}
	require.NoError(t, open(""), "without confinement")
	require.ErrorContains(t, open(filepath.Join(confinedDirectory(t), "out")), "/dev/tty")
}

func TestAConfinedCommandLeavesNoProcess(t *testing.T) {
	if !capable(1 << unix.CAP_SYS_ADMIN) {
		t.Skip("needs the right to make a process namespace")
	}
	dir := confinedDirectory(t)
	// The process leaves group and session, and removes the variable by which descendants are known.
	// It holds a file lock for as long as it lives.
	leave := "env -i setsid flock alive sh -c ': >away; sleep 600' >/dev/null 2>&1 </dev/null & " +
		"until [ -e away ]; do sleep 0.01; done"
	_, err := Run(t.Context(), Command{Path: "/bin/sh", Args: []string{"-c", leave},
		Dir: filepath.Join(dir, "out"), Writable: filepath.Join(dir, "out"), Descendants: true})
	require.NoError(t, err)
	require.NoError(t, exec.CommandContext(t.Context(), "flock", "-n", filepath.Join(dir, "out", "alive"), "true").Run())
}

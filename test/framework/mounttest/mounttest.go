// Package mounttest provides tests with small or read-only file systems. The test binary runs in a private mount
// namespace, so mounts do not leak even if it is killed.
package mounttest

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"observer-patch/test/framework/tier"
)

// insideEnv is set in the environment of the re-executed test binary.
const insideEnv = "MOUNTTEST_INSIDE"

// Main runs the tests in a private mount namespace and returns the status for os.Exit. Call it from TestMain.
// Without root, it runs them in the current namespace.
func Main(m *testing.M) int {
	if os.Geteuid() != 0 || os.Getenv(insideEnv) != "" {
		return m.Run()
	}
	// Pdeathsig fires when the parent thread exits.
	runtime.LockOSThread()
	self, err := os.Executable()
	if err != nil {
		panic(err)
	}
	cmd := exec.Command(self, os.Args[1:]...)
	cmd.Env = append(os.Environ(), insideEnv+"=1")
	cmd.Stdin = os.Stdin
	cmd.Stdout = os.Stdout
	cmd.Stderr = os.Stderr
	// Unshareflags also disables mount propagation.
	cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS, Pdeathsig: syscall.SIGKILL}
	err = cmd.Run()
	var failed *exec.ExitError
	if errors.As(err, &failed) && failed.ExitCode() > 0 {
		return failed.ExitCode()
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "mounttest:", err)
		return 1
	}
	return 0
}

// Tmpfs mounts a tmpfs of a size such as "4m" for the duration of the test, and returns the mount point. The test
// needs root, so it must begin with [tier.CI] or [tier.Shard], and it must run under [Main].
func Tmpfs(t testing.TB, size string) string {
	t.Helper()
	tier.Root(t)
	if os.Getenv(insideEnv) == "" {
		t.Fatal("this test mounts a file system: call mounttest.Main in TestMain")
	}
	dir := t.TempDir()
	if err := unix.Mount("observer-patch-test", dir, "tmpfs", 0, "size="+size); err != nil {
		t.Fatalf("mount a file system of %s: %v", size, err)
	}
	t.Cleanup(func() {
		if err := unix.Unmount(dir, unix.MNT_DETACH); err != nil {
			t.Errorf("unmount %s: %v", dir, err)
		}
	})
	return dir
}

// Writable remounts a [Tmpfs] read-write or read-only.
func Writable(t testing.TB, dir string, yes bool) {
	t.Helper()
	flags := uintptr(unix.MS_REMOUNT)
	if !yes {
		flags |= unix.MS_RDONLY
	}
	if err := unix.Mount("", dir, "", flags, ""); err != nil {
		t.Fatalf("remount %s: %v", dir, err)
	}
}

// NoExec remounts a [Tmpfs] so that nothing on it can be executed.
func NoExec(t testing.TB, dir string) {
	t.Helper()
	if err := unix.Mount("", dir, "", unix.MS_REMOUNT|unix.MS_NOEXEC, ""); err != nil {
		t.Fatalf("remount %s: %v", dir, err)
	}
}

// Fill writes the file filler so that left bytes remain free on the file system of dir.
func Fill(t testing.TB, dir, filler string, left int64) {
	t.Helper()
	if err := os.RemoveAll(filler); err != nil {
		t.Fatal(err)
	}
	var st unix.Statfs_t
	if err := unix.Statfs(dir, &st); err != nil {
		t.Fatal(err)
	}
	size := int64(st.Bavail)*st.Bsize - left
	if size <= 0 {
		t.Fatalf("%s has less than %d bytes free", dir, left)
	}
	if err := os.WriteFile(filler, make([]byte, size), 0o600); err != nil {
		t.Fatal(err)
	}
}

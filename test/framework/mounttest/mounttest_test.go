package mounttest

import (
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"observer-patch/test/framework/tier"
)

// waits is an environment variable that holds a file path. If it is set, the test runs as the child process: it mounts
// a tmpfs, writes the mount point to that file, and waits to be killed.
const waits = "MOUNTTEST_WAITS"

func TestMain(m *testing.M) { os.Exit(Main(m)) }

func TestKilledTestLeavesNoMount(t *testing.T) {
	tier.CI(t)
	tier.Root(t)
	file := os.Getenv(waits)
	if file != "" {
		dir := Tmpfs(t, "1m")
		if err := os.WriteFile(file, []byte(dir), 0o600); err != nil {
			t.Fatal(err)
		}
		_, _ = io.ReadAll(os.Stdin) // until the kill
		return
	}
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	said := filepath.Join(t.TempDir(), "mounted")
	cmd := exec.CommandContext(t.Context(), self, "-test.run=^"+t.Name()+"$")
	// Keep the child's temporary files in this test's directory.
	cmd.Env = append(os.Environ(), waits+"="+said, insideEnv+"=", "TMPDIR="+t.TempDir())
	cmd.Dir = t.TempDir()
	stdin, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	defer stdin.Close()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	where := ""
	for tick := time.Tick(10 * time.Millisecond); where == ""; <-tick {
		text, _ := os.ReadFile(said)
		where = string(text)
	}
	if strings.Contains(mounts(t, "self"), where) {
		t.Errorf("the mount at %s is seen outside its namespace", where)
	}
	if err := cmd.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	_ = cmd.Wait() // it was killed
	if strings.Contains(mounts(t, "1"), where) {
		t.Errorf("the mount at %s is still there", where)
	}
	// Removing the directory would fail if it were still a mount point.
	if err := os.Remove(where); err != nil {
		t.Errorf("the directory is in use: %v", err)
	}
}

func mounts(t *testing.T, process string) string {
	t.Helper()
	text, err := os.ReadFile("/proc/" + process + "/mounts")
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

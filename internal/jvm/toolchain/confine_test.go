package toolchain

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/test/framework/tier"
)

// attempt tries both forbidden and permitted operations.
const attempt = `
id -u
(echo x >"$1/out/allowed") 2>/dev/null && echo wrote below its directory
(echo x >/dev/null) 2>/dev/null && echo wrote to /dev/null
(echo x >"$1/other/new") 2>/dev/null && echo created another file
(: >"$1/other/old") 2>/dev/null && echo truncated another file
perl -e 'truncate(shift, 0) or exit 1' "$1/other/old" && echo truncated it by name
for mode in 0 3; do # neither access mode opens the file for writing
	perl -MFcntl -e 'sysopen(F, shift, O_TRUNC | shift) or exit 1' "$1/other/old" $mode && echo truncated it in mode $mode
done
rm "$1/other/old" 2>/dev/null && echo removed another file
perl -MSocket -e 'socket(S, PF_INET, SOCK_STREAM, 0) or exit 1' && echo opened a network socket
perl -MSocket -e 'socket(S, PF_UNIX, SOCK_STREAM, 0) or exit 1' && echo opened a local socket
true`

// confinedDirectory creates the sandbox's writable directory, and a world-writable one outside it.
func confinedDirectory(t *testing.T) string {
	t.Helper()
	tier.Landlock(t)
	dir := t.TempDir()
	require.NoError(t, os.Chmod(filepath.Dir(dir), 0o755))
	for _, name := range []string{"out", "other"} {
		require.NoError(t, os.Mkdir(filepath.Join(dir, name), 0o755))
		require.NoError(t, os.Chmod(filepath.Join(dir, name), 0o777))
	}
	old := filepath.Join(dir, "other", "old")
	require.NoError(t, os.WriteFile(old, []byte("text"), 0o644))
	require.NoError(t, os.Chmod(old, 0o666))
	return dir
}

// try runs the script attempt, and returns its output lines joined by "; ". An empty writable disables the sandbox.
func try(t *testing.T, dir, writable string) (string, Result) {
	t.Helper()
	r, err := Run(t.Context(), Command{
		Path:     "/bin/sh",
		Args:     []string{"-c", attempt, "sh", dir},
		Dir:      "/",
		Writable: writable,
	})
	require.NoError(t, err)
	return strings.ReplaceAll(strings.TrimSpace(string(r.Stdout)), "\n", "; "), r
}

func TestSandboxDropsPrivileges(t *testing.T) {
	dir := confinedDirectory(t)
	free, _ := try(t, dir, "")
	require.Contains(t, free, "created another file; truncated another file; truncated it by name; "+
		"truncated it in mode 0; truncated it in mode 3; removed another file; "+
		"opened a network socket; opened a local socket", "without confinement")

	dir = confinedDirectory(t)
	said, r := try(t, dir, filepath.Join(dir, "out"))
	assert.Empty(t, r.Unconfined)
	user, did, _ := strings.Cut(said, "; ")
	if os.Geteuid() == 0 {
		assert.Regexp(t, `^6[1-5]\d{3}$`, user, "the command must run under a dedicated user ID")
	} else {
		assert.True(t, strings.HasPrefix(free, user+";"), "the same user")
	}
	assert.Equal(t, "wrote below its directory; wrote to /dev/null", did)
	assert.NoError(t, os.WriteFile(filepath.Join(dir, "other", "ours"), nil, 0o644), "this process keeps its privileges")
}

// The test re-executes itself as an unprivileged user.
func TestSandboxWithoutRoot(t *testing.T) {
	tier.CI(t)
	tier.Root(t)
	program := filepath.Join(confinedDirectory(t), "test")
	self, err := os.Executable()
	require.NoError(t, err)
	text, err := os.ReadFile(self)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(program, text, 0o755))
	cmd := exec.CommandContext(t.Context(), program, "-test.run", "TestSandbox(Drops|HasNo)", "-test.v")
	cmd.Dir = "/"
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 1234, Gid: 1234}}
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
	assert.Contains(t, string(out), "--- PASS: TestSandboxDropsPrivileges")
}

// A command that needs a root-only directory keeps running as root, and the result must report that.
func TestSandboxReportsRetainedPrivileges(t *testing.T) {
	tier.CI(t)
	tier.Root(t)
	dir := confinedDirectory(t)
	require.NoError(t, os.Chmod(dir, 0o700))
	said, r := try(t, dir, filepath.Join(dir, "out"))
	assert.Equal(t, []string{PrivilegeRoot}, r.Unconfined)
	assert.Equal(t, "0; wrote below its directory; wrote to /dev/null", said)

	secret := filepath.Join(dir, "other", "old")
	_, err := Run(t.Context(), Command{Path: "/bin/true", Writable: filepath.Join(dir, "out"), Secrets: []string{secret}})
	assert.ErrorIs(t, err, ErrUnconfined, "nothing can be hidden from root")
}

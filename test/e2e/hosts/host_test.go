//go:build linux

// Package hosts runs the builder with the oldest and the newest tools that it accepts, as different users, and with the
// sandboxes of older kernels. The table in docs/start/build.md summarizes these tests.
package hosts

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/test/framework"
	"observer-patch/test/framework/clitest"
	"observer-patch/test/framework/maventest"
	"observer-patch/test/framework/tier"
)

// The user IDs of the tests.
const (
	root     = 0
	nobody   = 65534 // its passwd entry has the home directory /nonexistent
	unlisted = 54321 // has no passwd entry
)

// A host is a user's environment, with observer-patch on PATH and an empty working directory. Except for root, the user
// has an empty home directory.
type host struct {
	t      *testing.T
	user   int
	kernel kernel
	// dir contains the working directory and the installed tools.
	dir  string
	work string
	path string
	env  []string
}

func newHost(t *testing.T, user int) *host {
	t.Helper()
	tier.Root(t)
	dir, err := os.MkdirTemp("", "host-") // other users cannot enter t.TempDir
	require.NoError(t, err)
	t.Cleanup(func() { assert.NoError(t, os.RemoveAll(dir)) })
	require.NoError(t, os.Chmod(dir, 0o755))

	h := &host{t: t, user: user, dir: dir, path: dir + "/bin:" + os.Getenv("PATH")}
	h.work = h.mkdir("work")
	framework.Exec(t, "install", "-D", framework.Tool(t), dir+"/bin/observer-patch")
	h.setenv("GO_COMMAND=", "MAKEFLAGS=", "ARGS=") // from the make that runs this test
	if user != root {
		h.setenv("HOME="+h.mkdir("Zoë's home"), "XDG_CACHE_HOME=", "OBSERVER_PATCH_CACHE=")
		h.setenv("GOPATH=", "GOCACHE=", "GOMODCACHE=")
	}
	return h
}

// mkdir creates a directory that belongs to the user.
func (h *host) mkdir(name string) string {
	dir := filepath.Join(h.dir, name)
	require.NoError(h.t, os.MkdirAll(dir, 0o755))
	require.NoError(h.t, os.Chown(dir, h.user, h.user))
	return dir
}

func (h *host) setenv(entries ...string) { h.env = append(h.env, entries...) }

// install installs a package from conda-forge, such as "gradle=8.10.2", and puts it first on PATH. It returns the
// parent of the package's bin directory.
func (h *host) install(spec string) string {
	h.t.Helper()
	name, _, _ := strings.Cut(spec, "=")
	prefix := filepath.Join(h.dir, name)
	args := []string{spec}
	if name == "gradle" {
		args = append(args, "--no-deps") // it would bring its own JDK
	}
	framework.InstallFromConda(h.t, prefix, args...)
	h.path = prefix + "/bin:" + h.path
	return prefix
}

// useJDK installs a major version of the JDK as JAVA_HOME, and returns that directory.
func (h *host) useJDK(major string) string {
	home := h.install("openjdk=" + major)
	// A Maven mirror may need a certificate authority that only the machine's own JDK trusts.
	trust := "-Djavax.net.ssl.trustStore=" + maventest.JDK(h.t).Home + "/lib/security/cacerts"
	h.setenv("JAVA_HOME="+home, "MAVEN_OPTS="+trust+" "+os.Getenv("MAVEN_OPTS"))
	return home
}

// useBusyBox replaces the GNU utilities.
func (h *host) useBusyBox() {
	bin := h.mkdir("busybox")
	framework.Exec(h.t, tier.Program(h.t, "busybox"), "--install", "-s", bin)
	h.path = bin + ":" + h.path
}

// useTurkish selects a locale that does not use UTF-8, and in which the capital of "i" is not "I".
func (h *host) useTurkish() {
	locales := h.mkdir("locales")
	framework.Exec(h.t, "localedef", "-i", "tr_TR", "-f", "ISO-8859-9", locales+"/tr_TR")
	h.setenv("LOCPATH="+locales, "LC_ALL=tr_TR")
}

// checkOut copies the working tree of this repository to the working directory.
func (h *host) checkOut() {
	const copyTree = `cd "$0" && git -c safe.directory='*' ls-files -z --cached --others --exclude-standard |
		tar --null -T - --ignore-failed-read -c | tar -x -C "$1" && chown -R --reference="$1" "$1"`
	framework.Exec(h.t, "sh", "-c", copyTree, framework.RepositoryPath(h.t, "."), h.work)
}

// run runs a shell script in the working directory.
func (h *host) run(script string) clitest.Result {
	h.t.Helper()
	var stdout, stderr strings.Builder
	cmd := exec.CommandContext(h.t.Context(), "sh", "-ec", script)
	cmd.Dir = h.work
	cmd.Env = append(append(cmd.Environ(), "PATH="+h.path), h.env...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: uint32(h.user), Gid: uint32(h.user)}}
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr
	err := h.kernel.run(cmd)
	require.NotNil(h.t, cmd.ProcessState, err)
	return clitest.Result{Code: cmd.ProcessState.ExitCode(), Stdout: stdout.String(), Stderr: stderr.String()}
}

// mustRun is like run, but requires success. It returns the standard output.
func (h *host) mustRun(script string) string {
	h.t.Helper()
	result := h.run(script)
	if result.Code != exit.Done {
		h.t.Fatalf("%s\n%s\n%s", script, result.Output(), h.run("tail -n 40 dist/*.log").Stdout)
	}
	return strings.TrimSpace(result.Stdout)
}

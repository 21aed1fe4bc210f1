//go:build linux

package ci

import (
	"archive/zip"
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/upstream/cache"
	"observer-patch/test/framework/tier"
)

// machine is a test environment with a copy of ci/prerequisites, which installs a small fake Gradle from a local
// mirror.
type machine struct {
	dir     string
	archive string
	tools   string
}

// newMachine puts a fake JDK in JAVA_HOME and a fake Gradle on PATH. Both do nothing but report their version.
func newMachine(t *testing.T, jdk, gradle string) machine {
	t.Helper()
	tier.Full(t) // the script looks for Maven, and installs it
	script, err := os.ReadFile("prerequisites")
	require.NoError(t, err)
	version := string(regexp.MustCompile(`gradle_version=(\S+)`).FindSubmatch(script)[1])
	name := "gradle-" + version

	var archive bytes.Buffer
	z := zip.NewWriter(&archive)
	require.NoError(t, z.AddFS(fstest.MapFS{
		name:                 {Mode: os.ModeDir | 0o755},
		name + "/bin":        {Mode: os.ModeDir | 0o755},
		name + "/lib":        {Mode: os.ModeDir | 0o755},
		name + "/bin/gradle": {Mode: 0o755},
		name + "/lib/gradle-launcher-" + version + ".jar": {Mode: 0o644},
	}))
	require.NoError(t, z.Close())
	pin := fmt.Appendf(nil, "gradle_sha256=%x", sha256.Sum256(archive.Bytes()))
	script = regexp.MustCompile(`gradle_sha256=\S+`).ReplaceAll(script, pin)

	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, fstest.MapFS{
		"prerequisites":   {Mode: 0o755, Data: script},
		name + "-bin.zip": {Data: archive.Bytes()},
		"bin/gradle":      {Mode: 0o755, Data: []byte("#!/bin/sh\necho Gradle " + gradle)},
		"bin/apt-get":     {Mode: 0o755, Data: []byte("#!/bin/sh\necho run ci/prerequisites tests first; exit 1")},
		"jdk/bin/javac":   {Mode: 0o755},
		"jdk/release":     {Data: fmt.Appendf(nil, "JAVA_VERSION=%q\n", jdk)},

		"lib/gradle-launcher-" + gradle + ".jar": {},
	}))
	t.Setenv("PATH", filepath.Join(dir, "bin")+":"+os.Getenv("PATH"))
	t.Setenv("JAVA_HOME", filepath.Join(dir, "jdk"))
	t.Setenv("GRADLE_DISTRIBUTIONS", "file://"+dir)
	t.Setenv(cache.Variable, filepath.Join(dir, "my cache"))
	root, err := cache.Dir()
	require.NoError(t, err)
	return machine{dir: dir, archive: filepath.Join(dir, name+"-bin.zip"), tools: filepath.Join(root, "tools")}
}

func (m machine) install(t *testing.T) (string, error) {
	cmd := exec.CommandContext(t.Context(), m.dir+"/prerequisites", "gradle")
	cmd.Dir = ".."
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func TestGradleVersionDetection(t *testing.T) {
	tests := []struct {
		name     string
		jdk      string
		gradle   string
		installs bool
	}{
		{name: "Debian's Gradle 4.4.1 is too old", jdk: "17.0.15", gradle: "4.4.1", installs: true},
		{name: "a supported Gradle is used", jdk: "21.0.4", gradle: "8.10.2"},
	}
	for _, c := range tests {
		t.Run(c.name, func(t *testing.T) {
			m := newMachine(t, c.jdk, c.gradle)
			out, err := m.install(t)
			require.NoError(t, err, out)
			_, err = exec.LookPath(filepath.Join(m.tools, "gradle/bin/gradle"))
			assert.Equal(t, c.installs, err == nil, out)
		})
	}
}

func TestFailedDownloadInstallsNothing(t *testing.T) {
	for message, damage := range map[string]func(string) error{
		"could not download": os.Remove,
		"expected SHA-256":   func(path string) error { return os.Truncate(path, 100) },
	} {
		m := newMachine(t, "21", "4.4.1")
		require.NoError(t, damage(m.archive))
		out, err := m.install(t)
		require.Error(t, err)
		assert.Contains(t, out, message)
		left, err := os.ReadDir(m.tools)
		require.NoError(t, err)
		assert.Empty(t, left)
	}
}

func TestGradleMirrorWithLogin(t *testing.T) {
	m := newMachine(t, "21", "4.4.1")
	mirror := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, password, _ := r.BasicAuth(); password != "s3cret" {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		http.ServeFile(w, r, m.archive)
	}))
	defer mirror.Close()

	t.Setenv("GRADLE_DISTRIBUTIONS", "http://ci:expired@"+mirror.Listener.Addr().String())
	out, err := m.install(t)
	require.Error(t, err)
	assert.NotContains(t, out, "expired")

	t.Setenv("GRADLE_DISTRIBUTIONS", mirror.URL)
	for _, name := range []string{"GOCACHE", "GOMODCACHE", "GOENV"} { // these must not move with HOME
		value, err := exec.CommandContext(t.Context(), "go", "env", name).Output()
		require.NoError(t, err)
		t.Setenv(name, strings.TrimSpace(string(value)))
	}
	t.Setenv("HOME", m.dir)
	const netrc = "machine 127.0.0.1 login ci password s3cret\n"
	require.NoError(t, os.WriteFile(filepath.Join(m.dir, ".netrc"), []byte(netrc), 0o600))
	out, err = m.install(t)
	require.NoError(t, err, out)
}

// enablingAptGet is a fake apt-get that enables and starts a service, as a package's postinst script would.
const enablingAptGet = `#!/bin/sh
[ "$1" = install ] || exit 0
[ "$SYSTEMD_OFFLINE$RUNLEVEL" = 11 ] || touch "$DPKG_ROOT/started"
ln -s /lib/new.service "$DPKG_ROOT/etc/systemd/system/multi-user.target.wants/new.service"
ln -s ../init.d/new "$DPKG_ROOT/etc/rc2.d/S01new"
`

func TestInstallationEnablesNoService(t *testing.T) {
	tier.CI(t)
	tier.Root(t)
	m := newMachine(t, "21", "8.5")
	root := t.TempDir()
	t.Setenv("DPKG_ROOT", root)
	wants := filepath.Join(root, "etc/systemd/system/multi-user.target.wants")
	require.NoError(t, errors.Join(
		os.MkdirAll(wants, 0o755),
		os.MkdirAll(filepath.Join(root, "etc/rc2.d"), 0o755),
		os.Symlink("/lib/users.service", filepath.Join(wants, "users.service")),
		os.WriteFile(filepath.Join(m.dir, "bin/apt-get"), []byte(enablingAptGet), 0o755),
		os.WriteFile(filepath.Join(m.dir, "bin/python3"), []byte("#!/bin/sh\nexit 1"), 0o755), // forces an installation
	))

	cmd := exec.CommandContext(t.Context(), m.dir+"/prerequisites", "docs")
	cmd.Dir = ".."
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)

	assert.NoFileExists(t, filepath.Join(root, "started"))
	assert.NoFileExists(t, filepath.Join(wants, "new.service"))
	assert.NoFileExists(t, filepath.Join(root, "etc/rc2.d/S01new"))
	assert.FileExists(t, filepath.Join(root, "etc/rc2.d/K01new"), "the package was installed")
	assert.FileExists(t, filepath.Join(wants, "users.service"), "the user's own service")
}

func TestConcurrentInvocationsInstallOnce(t *testing.T) {
	m := newMachine(t, "21", "4.4.1")
	outputs := make([]string, 4)
	var all sync.WaitGroup
	for i := range outputs {
		all.Go(func() {
			var err error
			outputs[i], err = m.install(t)
			assert.NoError(t, err, outputs[i])
		})
	}
	all.Wait()
	assert.Equal(t, 1, strings.Count(strings.Join(outputs, ""), "installing"), outputs)
}

// TestPackageManagers simulates systems whose PATH lacks Maven, ssh-keygen and curl. The fake package managers print
// their arguments, and the fake sudo requires a password.
func TestPackageManagers(t *testing.T) {
	tests := []struct {
		name     string
		manager  string
		uid      int
		terminal bool
		want     string
		fails    bool
	}{
		{name: "Debian", manager: "apt-get", want: "--no-install-recommends maven openssh-client curl"},
		{name: "Amazon Linux", manager: "dnf", want: "install_weak_deps=False maven openssh curl"},
		{name: "Homebrew only gives advice", manager: "brew", want: "'brew install maven openssh curl'", fails: true},
		{name: "another system", manager: "apk", want: "missing: mvn, ssh-keygen, curl;", fails: true},
		{name: "sudo asks on a terminal", manager: "dnf", uid: 1000, terminal: true, want: "ran install"},
		{name: "sudo needs a terminal", manager: "dnf", uid: 1000, want: "'dnf install maven openssh curl'", fails: true},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			m := newMachine(t, "21", "8.5")
			bin := filepath.Join(t.TempDir(), "bin")
			require.NoError(t, os.Mkdir(bin, 0o755))
			for _, name := range strings.Fields("bash env awk grep sort find xargs comm git patch unzip") {
				program, err := exec.LookPath(name)
				require.NoError(t, err)
				require.NoError(t, os.Symlink(program, filepath.Join(bin, name)))
			}
			for name, script := range map[string]string{
				test.manager: `echo ran "$@"`,
				"id":         fmt.Sprint("echo ", test.uid),
				"sudo":       `[ "$1" != -n ] && exec "$@"`,
				"go":         `[ "$2" = GOROOT ] && echo "${0%/bin/go}" || echo go1.99`,
			} {
				require.NoError(t, os.WriteFile(filepath.Join(bin, name), []byte("#!/bin/sh\n"+script), 0o755))
			}

			cmd := exec.CommandContext(t.Context(), m.dir+"/prerequisites")
			if test.terminal {
				cmd = exec.CommandContext(t.Context(), "script", "-qec", m.dir+"/prerequisites", os.DevNull)
			}
			cmd.Dir = ".."
			cmd.Env = append(os.Environ(), "PATH="+bin, "SHELL=/bin/sh", "DPKG_ROOT="+t.TempDir())
			out, err := cmd.CombinedOutput()
			assert.Equal(t, test.fails, err != nil, "%s", out)
			assert.Contains(t, string(out), test.want)
		})
	}
}

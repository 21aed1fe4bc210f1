package deploycmd_test

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"observer-patch/test/framework/clitest"
	"observer-patch/test/framework/hosttest"
	"observer-patch/test/framework/tier"
)

// makeHomeAndBundle returns a stock Kafka home with the given name, and a matching bundle. They share a directory.
func makeHomeAndBundle(t *testing.T, homeName string) (home, bundleDir string) {
	t.Helper()
	dir := t.TempDir()
	home = filepath.Join(dir, homeName)
	bundleDir = filepath.Join(dir, "dist")
	require.NoError(t, hosttest.MakeHome(home))
	require.NoError(t, hosttest.MakeBundle(bundleDir, "1", "full", true))
	return home, bundleDir
}

const (
	// attackerID is the unprivileged user and group that own the Kafka home (nobody on Debian).
	attackerID = 65534
	password   = "hunter2"
	secretText = "root:" + password
)

var asAttacker = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: attackerID, Gid: attackerID}}

// hostileHome is a Kafka home owned by an attacker, together with root-owned files that the attacker wants to access.
type hostileHome struct {
	t      *testing.T
	home   string
	libs   string
	bundle string
	// outside is a second Kafka home, owned by root. secret is the path of a file in it that only root can read.
	outside string
	secret  string
}

// newHostileHome makes a home with all jars in place. It belongs to root until handOver is called.
func newHostileHome(t *testing.T) *hostileHome {
	t.Helper()
	tier.Root(t)
	home, bundleDir := makeHomeAndBundle(t, "kafka")
	dir := filepath.Dir(home)
	// Let the attacker traverse the test's temporary directory.
	require.NoError(t, os.Chmod(filepath.Dir(dir), 0o755))
	h := &hostileHome{
		t:       t,
		home:    home,
		libs:    filepath.Join(home, "libs"),
		bundle:  bundleDir,
		outside: filepath.Join(dir, "outside"),
		secret:  filepath.Join(dir, "outside", "secret"),
	}
	require.NoError(t, hosttest.MakeHome(h.outside))
	require.NoError(t, os.WriteFile(h.secret, []byte(secretText), 0o600))
	return h
}

// handOver makes the attacker the owner of everything in dir.
func (h *hostileHome) handOver(dir string) {
	h.t.Helper()
	require.NoError(h.t, filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		return errors.Join(err, os.Lchown(path, attackerID, attackerID))
	}))
}

// vacate removes the named file from the home, creates its parent directory, and returns its path.
func (h *hostileHome) vacate(name string) string {
	h.t.Helper()
	path := filepath.Join(h.home, name)
	require.NoError(h.t, os.MkdirAll(filepath.Dir(path), 0o755))
	require.NoError(h.t, os.RemoveAll(path))
	return path
}

func (h *hostileHome) plantFile(name, text string, mode fs.FileMode) {
	h.t.Helper()
	require.NoError(h.t, os.WriteFile(h.vacate(name), []byte(text), mode))
}

func (h *hostileHome) plantLink(name, target string) {
	h.t.Helper()
	require.NoError(h.t, os.Symlink(target, h.vacate(name)))
}

func (h *hostileHome) plantPipe(name string) {
	h.t.Helper()
	require.NoError(h.t, syscall.Mkfifo(h.vacate(name), 0o644))
}

// fileState is what an attack may change about a file.
type fileState struct {
	mode   fs.FileMode
	owner  uint32
	digest string
}

func (f fileState) String() string { return fmt.Sprintf("user %d, mode %s", f.owner, f.mode) }

// snapshot returns the state of dir and of every file below it, by path. It follows no link.
func snapshot(t *testing.T, dir string) map[string]fileState {
	t.Helper()
	files := map[string]fileState{}
	require.NoError(t, filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		require.NoError(t, err)
		info, err := entry.Info()
		require.NoError(t, err)
		state := fileState{mode: info.Mode(), owner: info.Sys().(*syscall.Stat_t).Uid}
		if info.Mode().IsRegular() {
			state.digest = digest(clitest.ReadFile(t, path))
		}
		files[path] = state
		return nil
	}))
	return files
}

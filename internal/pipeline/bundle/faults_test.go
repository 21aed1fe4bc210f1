package bundle

import (
	"errors"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/jvm/toolchain"
	"observer-patch/test/framework/mounttest"
	"observer-patch/test/framework/tier"
)

// fx.spec(text) returns the inputs of a small build whose outputs depend on text. fx.child(t, out, text, after) runs
// that build in a subprocess, which is killed after the given time unless the time is 0. See fixture_test.go.

// Builds of two different bundles into one directory are killed at random times. One complete bundle must
// remain, and the next build must remove the temporary files.
func TestWriteSurvivesKill(t *testing.T) {
	tier.Full(t)
	seed := uint64(time.Now().UnixNano())
	random := rand.New(rand.NewPCG(seed, 0))
	fx := newFixture(t, t.TempDir())
	texts := []string{"one", "two"}
	want := map[string]map[string]string{}
	for _, text := range texts {
		clean := filepath.Join(t.TempDir(), "x")
		err := writeBundle(t.Context(), fx.spec(text), clean)
		require.NoError(t, err)
		want[text] = readBundle(t, clean)
	}
	for _, name := range []string{"kafka-metadata-4.1.0.jar", DiffFile, ProvenanceFile, SBOMFile, SumsFile} {
		require.NotEqual(t, want["one"][name], want["two"][name], "%s must differ between the builds", name)
	}
	parent := t.TempDir()
	out := filepath.Join(parent, "x")
	takes, err := time.ParseDuration(output(t, fx.child(t, out, "one", 0)))
	require.NoError(t, err)
	now := "one"
	kills := 0
	inside := 0
	replaced := 0
	for try := 0; kills < tier.Choose(0, 15, 60) || inside == 0; try++ {
		require.Less(t, try, 600, "seed %d: the kills come too late, a build takes %v", seed, takes)
		next := texts[(try+1)%2]
		text, err := fx.child(t, out, next, 1+time.Duration(random.Int64N(int64(takes)))).Output()
		var failed *exec.ExitError
		if errors.As(err, &failed) && failed.Sys().(syscall.WaitStatus).Signal() == syscall.SIGKILL {
			kills++
			if len(names(t, parent)) > 1 {
				inside++
			}
		} else {
			require.NoError(t, err, "seed %d", seed)
			takes, err = time.ParseDuration(string(text))
			require.NoError(t, err)
			now = next
		}
		switch found := readBundle(t, out); {
		case assert.ObjectsAreEqual(want[now], found):
		case assert.ObjectsAreEqual(want[next], found):
			now = next
			replaced++
		default:
			t.Fatalf("seed %d, kill %d: neither the old bundle nor the new: %v", seed, kills, names(t, out))
		}
	}
	t.Logf("a build takes %v; %d kills, %d of them at work in the temporary directory, %d after the exchange",
		takes, kills, inside, replaced)
	assert.Positive(t, inside, "seed %d: kills that hit the work itself", seed)
	output(t, fx.child(t, out, "one", 0))
	assert.Equal(t, want["one"], readBundle(t, out))
	assert.Equal(t, []string{"x"}, names(t, parent), "the temporary files of killed builds must be removed")
}

func output(t *testing.T, cmd *exec.Cmd) string {
	t.Helper()
	text, err := cmd.Output()
	var failed *exec.ExitError
	if errors.As(err, &failed) {
		t.Fatalf("%v: %s", err, failed.Stderr)
	}
	require.NoError(t, err)
	return string(text)
}

// With any amount of free space, a build either succeeds or leaves only the previous bundle.
func TestWriteOnFullDisk(t *testing.T) {
	tier.CI(t)
	dir := mounttest.Tmpfs(t, "4m")
	fx := newFixture(t, t.TempDir())
	parent := filepath.Join(dir, "dist")
	out := filepath.Join(parent, "x")
	filler := filepath.Join(dir, "filler")
	err := writeBundle(t.Context(), fx.spec("one"), out)
	require.NoError(t, err)
	before := readBundle(t, out)
	full := 0
	for remaining := int64(0); ; remaining += 24 << 10 {
		mounttest.Fill(t, dir, filler, remaining)
		err := writeBundle(t.Context(), fx.spec("two"), out)
		assert.Equal(t, []string{"x"}, names(t, parent))
		if err == nil {
			break
		}
		require.ErrorIs(t, err, syscall.ENOSPC)
		require.Equal(t, before, readBundle(t, out), "%d bytes left", remaining)
		full++
	}
	assert.Greater(t, full, 5, "steps at which the disk was full")
	assert.NotEqual(t, before, readBundle(t, out))
}

func TestWriteOnReadOnlyFileSystem(t *testing.T) {
	tier.CI(t)
	dir := mounttest.Tmpfs(t, "4m")
	fx := newFixture(t, t.TempDir())
	out := filepath.Join(dir, "x")
	err := writeBundle(t.Context(), fx.spec("one"), out)
	require.NoError(t, err)
	before := readBundle(t, out)
	mounttest.Writable(t, dir, false)
	err = writeBundle(t.Context(), fx.spec("two"), out)
	require.ErrorIs(t, err, syscall.EROFS)
	require.ErrorContains(t, err, "output "+out)
	assert.Equal(t, before, readBundle(t, out))
	mounttest.Writable(t, dir, true)
	assert.Equal(t, []string{"x"}, names(t, dir))
}

// otherUser is an unprivileged user ID (nobody on Debian).
const otherUser = 65534

func TestWritePermissionDenied(t *testing.T) {
	tier.CI(t)
	dir := mounttest.Tmpfs(t, "96m") // its root is world-accessible
	require.NoError(t, os.Chmod(filepath.Dir(dir), 0o755))
	fx := newFixture(t, filepath.Join(dir, "fixture"))
	self, err := os.Executable()
	require.NoError(t, err)
	text, err := os.ReadFile(self)
	require.NoError(t, err)
	program := filepath.Join(dir, "program")
	require.NoError(t, os.WriteFile(program, text, 0o755))
	cache := filepath.Join(dir, "cache")
	require.NoError(t, os.Mkdir(cache, 0o755))
	require.NoError(t, os.Chown(cache, otherUser, otherUser))
	parent := filepath.Join(dir, "dist")
	out := filepath.Join(parent, "x")
	err = writeBundle(t.Context(), fx.spec("one"), out)
	require.NoError(t, err)
	before := readBundle(t, out)

	as := func(cmd *exec.Cmd) (string, error) {
		cmd.Dir = dir
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: otherUser, Gid: otherUser}}
		text, err := cmd.CombinedOutput()
		return string(text), err
	}
	build := func() (string, error) {
		cmd := fx.child(t, out, "two", 0)
		cmd.Path = program
		cmd.Env = append(cmd.Env, "TMPDIR="+cache)
		return as(cmd)
	}
	// Confirm that the user has no write permission.
	said, err := as(exec.CommandContext(t.Context(), "touch", filepath.Join(parent, "probe")))
	require.Error(t, err)
	require.Contains(t, said, "Permission denied")
	said, err = build()
	require.Error(t, err)
	assert.Contains(t, said, "permission denied")
	assert.Contains(t, said, "output "+out)
	assert.Equal(t, before, readBundle(t, out))
	assert.Equal(t, []string{"x"}, names(t, parent))

	// The same build succeeds once permission is granted.
	require.NoError(t, os.Chown(parent, otherUser, otherUser))
	require.NoError(t, os.Chown(out, otherUser, otherUser))
	said, err = build()
	require.NoError(t, err, said)
	assert.NotEqual(t, before, readBundle(t, out))
}

// Eight processes must not remove each other's temporary directories, and must leave one complete bundle.
func TestConcurrentWrites(t *testing.T) {
	tier.Full(t)
	fx := newFixture(t, t.TempDir())
	parent := t.TempDir()
	out := filepath.Join(parent, "x")
	want := map[string]map[string]string{}
	for _, text := range []string{"one", "two"} {
		clean := filepath.Join(t.TempDir(), "x")
		err := writeBundle(t.Context(), fx.spec(text), clean)
		require.NoError(t, err)
		want[text] = readBundle(t, clean)
	}
	errs := make([]error, 8)
	var group sync.WaitGroup
	for i := range errs {
		cmd := fx.child(t, out, []string{"one", "two"}[i/2%2], 0)
		group.Go(func() { _, errs[i] = cmd.Output() })
	}
	group.Wait()
	require.NoError(t, errors.Join(errs...))
	assert.Contains(t, []map[string]string{want["one"], want["two"]}, readBundle(t, out))
	assert.Equal(t, []string{"x"}, names(t, parent))
}

// Only root can access the JDK, so the compilers cannot run as another user.
func TestRetainedPrivilegesAreRecorded(t *testing.T) {
	tier.CI(t)
	tier.Root(t)
	fx := newFixture(t, t.TempDir())
	require.NoError(t, os.Chmod(fx.dir, 0o700))
	out := filepath.Join(t.TempDir(), "x")
	s := fx.spec("one")
	err := writeBundle(t.Context(), s, out)
	require.NoError(t, err)
	opened, err := Open(out)
	require.NoError(t, err)
	assert.Equal(t, []string{toolchain.PrivilegeRoot}, opened.Statement.Predicate.BuildDefinition.Internal.Unconfined)
}

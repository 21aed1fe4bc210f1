package host_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/errkind"
	"observer-patch/test/framework/hosttest"
	"observer-patch/test/framework/mounttest"
	"observer-patch/test/framework/tier"
)

// The fixture (see home_test.go) is a small Kafka home with stock (unpatched) jars, and a bundle of patched jars.

// With any amount of free space, Install succeeds or changes nothing, and Rollback succeeds or can be retried.
func TestFullDisk(t *testing.T) {
	tier.CI(t)
	dir := mounttest.Tmpfs(t, "4m")
	s := newFixtureIn(t, dir)
	before := s.snapshot()
	filler := filepath.Join(dir, "filler")
	leave := func(bytes int64) { mounttest.Fill(t, dir, filler, bytes) }
	full := 0
	works := 0
	for left := int64(0); works == 0; left += 24 << 10 {
		leave(left)
		err := s.install()
		if err != nil {
			require.ErrorIs(t, err, syscall.ENOSPC)
			require.ErrorContains(t, err, "nothing was changed")
			require.Equal(t, before, s.snapshot(), "%d bytes left", left)
			full++
			continue
		}
		works++
		require.Equal(t, s.change, s.libs())
	}
	assert.Greater(t, full, 10, "steps at which the disk was full")
	leave(0)
	if err := s.rollback(); err != nil {
		require.ErrorIs(t, err, syscall.ENOSPC)
		require.Equal(t, s.change, s.libs())
		require.NoError(t, os.RemoveAll(filler))
		require.NoError(t, s.rollback())
	}
	require.Equal(t, before, s.snapshot())
}

func TestReadOnlyHome(t *testing.T) {
	tier.CI(t)
	dir := mounttest.Tmpfs(t, "8m")
	s := newFixtureIn(t, dir)
	before := s.snapshot()
	mounttest.Writable(t, dir, false)
	require.ErrorIs(t, s.install(), syscall.EROFS)
	require.Equal(t, before, s.snapshot())
	mounttest.Writable(t, dir, true)
	require.NoError(t, s.install())
	mounttest.Writable(t, dir, false)
	require.ErrorIs(t, s.rollback(), syscall.EROFS)
	require.Equal(t, s.change, s.libs())
	assert.True(t, s.diagnose().Healthy(), "doctor is read-only")
	mounttest.Writable(t, dir, true)
	require.NoError(t, s.rollback())
	require.Equal(t, before, s.snapshot())
}

// nobody is the UID of Debian's unprivileged user.
const nobody = 65534

// asNobody runs a child as nobody, from a world-readable copy of the test binary.
func (s *fixture) asNobody(action string) (string, error) {
	s.t.Helper()
	require.Zero(s.t, os.Geteuid(), "this test runs as another user: run as root")
	program := filepath.Join(s.dir, "program")
	self, err := os.Executable()
	require.NoError(s.t, err)
	text, err := os.ReadFile(self)
	require.NoError(s.t, err)
	require.NoError(s.t, os.WriteFile(program, text, 0o755))
	cmd := s.command(action, 0, 0)
	cmd.Path = program
	cmd.Dir = s.dir
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: nobody, Gid: nobody}}
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// Covers homes owned by another user, and root-owned homes writable by others.
func TestInstallRefusesUnsafeOwnership(t *testing.T) {
	tier.CI(t)
	dir := mounttest.Tmpfs(t, "64m") // world-accessible
	require.NoError(t, os.Chmod(filepath.Dir(dir), 0o755))
	s := newFixtureIn(t, dir)
	require.NoError(t, os.Chmod(s.lib(hosttest.Core), 0o644))
	libs := filepath.Join(s.home, "libs")
	refused := func(says string, run func() (string, error)) {
		t.Helper()
		before := s.snapshot()
		out, err := run()
		require.Error(t, err)
		assert.Contains(t, out, says)
		require.Equal(t, before, s.snapshot())
	}
	asRoot := func() (string, error) {
		err := s.install()
		return fmt.Sprint(err), err
	}
	asNobody := func() (string, error) { return s.asNobody("install") }

	refused("belongs to user 0, but this runs as user 65534", asNobody)
	require.NoError(t, os.Chmod(libs, 0o775))
	refused("is writable by non-root users", asRoot)
	require.NoError(t, os.Chmod(libs, 0o755))

	for _, path := range []string{s.home, libs} {
		require.NoError(t, os.Chown(path, nobody, nobody))
	}
	refused("belongs to user 65534, but this runs as user 0", asRoot)
	refused("kafka-metadata-4.1.0.jar belongs to user 0", asNobody)

	for _, name := range []string{hosttest.Core, hosttest.Metadata} {
		require.NoError(t, os.Chown(s.lib(name), nobody, nobody))
	}
	before := s.snapshot()
	out, err := s.asNobody("install")
	require.NoError(t, err, out)
	require.Equal(t, s.change, s.libs())
	out, err = s.asNobody("rollback")
	require.NoError(t, err, out)
	require.Equal(t, before, s.snapshot())
}

func TestConcurrentInstalls(t *testing.T) {
	s := newFixture(t)
	o := s.options()
	var wg sync.WaitGroup
	actions := make([]string, 4)
	errs := make([]error, 4)
	for i := range actions {
		wg.Go(func() {
			rows, err := runInstall(t.Context(), s.home, s.dist, o)
			errs[i] = err
			if err == nil {
				actions[i] = rows[0].Action
			}
		})
	}
	wg.Wait()
	for _, err := range errs {
		require.NoError(t, err)
	}
	assert.ElementsMatch(t, []string{"installed", "installed already", "installed already", "installed already"}, actions)
	require.Equal(t, s.change, s.libs())
}

func TestLockWaitCanceled(t *testing.T) {
	s := newFixture(t)
	first := s.options()
	ctx, cancel := context.WithCancel(t.Context())
	first.Step = func(what string) error {
		if what != "write "+hosttest.Core {
			return nil
		}
		second := s.options()
		second.Step = func(string) error { panic("concurrent installs overlap") }
		cancel()
		_, err := runRollback(ctx, s.home, second)
		require.ErrorIs(t, err, context.Canceled)
		require.ErrorContains(t, err, "lock "+s.home)
		return nil
	}
	_, err := runInstall(t.Context(), s.home, s.dist, first)
	require.NoError(t, err)
}

// Cancellation leaves the home unchanged.
func TestInstallCanceled(t *testing.T) {
	s := newFixture(t)
	before := s.snapshot()
	for _, at := range []string{
		"keep " + hosttest.Core, "write " + hosttest.Core, "install " + hosttest.Metadata, "install " + hosttest.Core,
	} {
		ctx, cancel := context.WithCancel(t.Context())
		o := s.options()
		o.Step = func(what string) error {
			if what == at {
				cancel()
				return ctx.Err()
			}
			return nil
		}
		_, err := runInstall(ctx, s.home, s.dist, o)
		require.ErrorIs(t, err, context.Canceled)
		require.ErrorContains(t, err, "nothing was changed")
		require.Equal(t, before, s.snapshot(), at)
	}
}

// A process is detected by its class path or an open jar.
func TestDetectsRunningBroker(t *testing.T) {
	for name, start := range map[string]func(*fixture) *exec.Cmd{
		"class path": func(s *fixture) *exec.Cmd {
			return exec.Command("sh", "-c", "read x", "-cp", s.home+"/bin/../libs/"+hosttest.Core+":/x.jar", "-Dx=y",
				"kafka.Kafka", "server.properties")
		},
		"relative class path": func(s *fixture) *exec.Cmd {
			cmd := exec.Command("sh", "-c", "read x", "-classpath", "../libs/*", "kafka.Kafka")
			cmd.Dir = filepath.Join(s.home, "bin")
			return cmd
		},
		"open jar": func(s *fixture) *exec.Cmd {
			f, err := os.Open(s.lib(hosttest.Metadata))
			require.NoError(s.t, err)
			s.t.Cleanup(func() { require.NoError(s.t, f.Close()) })
			cmd := exec.Command("sh", "-c", "read x", "kafka.Kafka")
			cmd.ExtraFiles = []*os.File{f}
			return cmd
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newFixture(t)
			cmd := start(s)
			in, err := cmd.StdinPipe()
			require.NoError(t, err)
			require.NoError(t, cmd.Start())
			before := s.snapshot()
			o := s.options()
			o.Proc = "/proc"
			_, err = runInstall(t.Context(), s.home, s.dist, o)
			require.ErrorContains(t, err, fmt.Sprintf("process %d (", cmd.Process.Pid))
			assert.Equal(t, errkind.Refused, errkind.Of(err))
			assert.Equal(t, before, s.snapshot())

			o.WhileRunning = true
			_, err = runInstall(t.Context(), s.home, s.dist, o)
			require.NoError(t, err)
			assert.Contains(t, s.log.String(), "keeps using the old jars")
			require.NoError(t, in.Close())
			_ = cmd.Wait() // read fails at EOF
			o.WhileRunning = false
			_, err = runRollback(t.Context(), s.home, o)
			require.NoError(t, err)
			assert.Equal(t, s.original, s.libs())
		})
	}
}

// Undoing an interrupted run changes jars too.
func TestInterruptedRunIsNotUndoneUnderRunningBroker(t *testing.T) {
	s := newFixture(t)
	for step := 1; s.diagnose().Installation != "interrupted"; step++ {
		require.True(t, s.crashBefore("install", step))
	}

	broker := exec.Command("sh", "-c", "read x", "-cp", s.lib(hosttest.Core), "kafka.Kafka")
	input, err := broker.StdinPipe()
	require.NoError(t, err)
	require.NoError(t, broker.Start())
	t.Cleanup(func() {
		assert.NoError(t, input.Close())
		_ = broker.Wait() // read fails at EOF
	})

	before := s.snapshot()
	options := s.options()
	options.Proc = "/proc"
	_, err = runInstall(t.Context(), s.home, s.dist, options)
	assert.Equal(t, errkind.Refused, errkind.Of(err))
	assert.Equal(t, before, s.snapshot())
}

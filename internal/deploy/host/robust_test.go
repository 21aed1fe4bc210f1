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

	"observer-patch/internal/deploy/host/hosttest"
	"observer-patch/internal/errkind"
	"observer-patch/internal/safefs/mounttest"
)

// However little space is left, an install works or leaves the home as it was, and a rollback
// of an installed one works or can be tried again.
func TestFullDisk(t *testing.T) {
	dir := mounttest.Tmpfs(t, "4m")
	s := siteIn(t, dir)
	before := s.snapshot()
	filler := filepath.Join(dir, "filler")
	leave := func(bytes int64) { mounttest.Fill(t, dir, filler, bytes) }
	full, works := 0, 0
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
	dir := mounttest.Tmpfs(t, "8m")
	s := siteIn(t, dir)
	before := s.snapshot()
	mounttest.Writable(t, dir, false)
	require.ErrorIs(t, s.install(), syscall.EROFS)
	require.Equal(t, before, s.snapshot())
	mounttest.Writable(t, dir, true)
	require.NoError(t, s.install())
	mounttest.Writable(t, dir, false)
	require.ErrorIs(t, s.rollback(), syscall.EROFS)
	require.Equal(t, s.change, s.libs())
	assert.True(t, s.examine().Healthy(), "doctor needs no writing")
	mounttest.Writable(t, dir, true)
	require.NoError(t, s.rollback())
	require.Equal(t, before, s.snapshot())
}

// nobody is a user without rights (Debian: nobody).
const nobody = 65534

// asNobody runs a child as another user, from a copy of the test program that it can reach.
func (s *site) asNobody(does string) (string, error) {
	s.t.Helper()
	require.Zero(s.t, os.Geteuid(), "this test runs as another user: run as root")
	program := filepath.Join(s.dir, "program")
	self, err := os.Executable()
	require.NoError(s.t, err)
	text, err := os.ReadFile(self)
	require.NoError(s.t, err)
	require.NoError(s.t, os.WriteFile(program, text, 0o755))
	cmd := s.command(does, 0, 0)
	cmd.Path = program
	cmd.Dir = s.dir
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: nobody, Gid: nobody}}
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// A home that belongs to somebody else is refused, and so is one in which others than root can exchange files.
func TestHomesOfOthersAreRefused(t *testing.T) {
	dir := mounttest.Tmpfs(t, "64m") // whose root everybody can reach
	require.NoError(t, os.Chmod(filepath.Dir(dir), 0o755))
	s := siteIn(t, dir)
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
	refused("can be written by others than root", asRoot)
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

func TestTwoAtOnceWaitForEachOther(t *testing.T) {
	s := newSite(t)
	o := s.options()
	var wg sync.WaitGroup
	actions, errs := make([]string, 4), make([]error, 4)
	for i := range actions {
		wg.Go(func() {
			rows, err := installs(t.Context(), s.home, s.dist, o)
			if errs[i] = err; err == nil {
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

func TestWaitingCanBeEnded(t *testing.T) {
	s := newSite(t)
	first := s.options()
	ctx, cancel := context.WithCancel(t.Context())
	first.Step = func(what string) error {
		if what != "write "+hosttest.Core {
			return nil
		}
		second := s.options()
		second.Step = func(string) error { panic("two at work") }
		cancel()
		_, err := rollsBack(ctx, s.home, second)
		require.ErrorIs(t, err, context.Canceled)
		require.ErrorContains(t, err, "lock "+s.home)
		return nil
	}
	_, err := installs(t.Context(), s.home, s.dist, first)
	require.NoError(t, err)
}

// Ctrl-C in the middle leaves the home as it was.
func TestEndedOnTheWay(t *testing.T) {
	s := newSite(t)
	before := s.snapshot()
	for _, at := range []string{"keep " + hosttest.Core, "write " + hosttest.Core, "install " + hosttest.Metadata, "install " + hosttest.Core} {
		ctx, cancel := context.WithCancel(t.Context())
		o := s.options()
		o.Step = func(what string) error {
			if what == at {
				cancel()
				return ctx.Err()
			}
			return nil
		}
		_, err := installs(ctx, s.home, s.dist, o)
		require.ErrorIs(t, err, context.Canceled)
		require.ErrorContains(t, err, "nothing was changed")
		require.Equal(t, before, s.snapshot(), at)
	}
}

// A process is seen by its class path or by a jar that it has open.
func TestARunningBrokerIsSeen(t *testing.T) {
	for name, start := range map[string]func(*site) *exec.Cmd{
		"class path": func(s *site) *exec.Cmd {
			return exec.Command("sh", "-c", "read x", "-cp", s.home+"/bin/../libs/"+hosttest.Core+":/x.jar", "-Dx=y", "kafka.Kafka", "server.properties")
		},
		"relative class path": func(s *site) *exec.Cmd {
			cmd := exec.Command("sh", "-c", "read x", "-classpath", "../libs/*", "kafka.Kafka")
			cmd.Dir = filepath.Join(s.home, "bin")
			return cmd
		},
		"open jar": func(s *site) *exec.Cmd {
			f, err := os.Open(s.lib(hosttest.Metadata))
			require.NoError(s.t, err)
			s.t.Cleanup(func() { require.NoError(s.t, f.Close()) })
			cmd := exec.Command("sh", "-c", "read x", "kafka.Kafka")
			cmd.ExtraFiles = []*os.File{f}
			return cmd
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			cmd := start(s)
			in, err := cmd.StdinPipe()
			require.NoError(t, err)
			require.NoError(t, cmd.Start())
			before := s.snapshot()
			o := s.options()
			o.Proc = "/proc"
			_, err = installs(t.Context(), s.home, s.dist, o)
			require.ErrorContains(t, err, fmt.Sprintf("process %d (", cmd.Process.Pid))
			assert.Equal(t, errkind.Refused, errkind.Of(err))
			assert.Equal(t, before, s.snapshot())

			o.WhileRunning = true
			_, err = installs(t.Context(), s.home, s.dist, o)
			require.NoError(t, err)
			assert.Contains(t, s.log.String(), "keeps the jars that it opened")
			require.NoError(t, in.Close())
			_ = cmd.Wait() // read ends with an error at the end of its input
			o.WhileRunning = false
			_, err = rollsBack(t.Context(), s.home, o)
			require.NoError(t, err)
			assert.Equal(t, s.original, s.libs())
		})
	}
}

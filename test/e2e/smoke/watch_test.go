//go:build cluster

package smoke

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli"
)

// asTool makes the test binary act as observer-patch, so that a test can kill it.
const asTool = "OBSERVER_PATCH_SMOKE_AS_TOOL"

func TestMain(m *testing.M) {
	if os.Getenv(asTool) != "" {
		os.Exit(cli.Main(cli.Run, "smoke-test"))
	}
	m.Run()
}

// watchCycle lets watch fail over and back, with kill -9 in between. Broker 4 must be the observer of orders.
func (s *fixture) watchCycle() {
	state := filepath.Join(s.dir, "watch")
	promoting := []string{"--promote", "--state-dir", state, "--cooldown", "1s"}

	process, log := s.startWatch()
	s.kill(2)
	s.awaitEvents(log, "would-promote")
	require.NoError(s, process.Process.Signal(syscall.SIGTERM))
	require.NoError(s, process.Wait())
	s.awaitISR(1)

	process, _ = s.startWatch(promoting...)
	s.awaitISR(1, 4)
	require.NoError(s, process.Process.Kill())
	require.Error(s, process.Wait())

	process, _ = s.startWatch(promoting...)
	s.restart(2)
	s.awaitISR(1, 2)
	s.awaitEvents(filepath.Join(state, "audit.jsonl"), "promote", "started", "demote", "demoted")
	require.NoError(s, process.Process.Signal(syscall.SIGTERM))
	require.NoError(s, process.Wait())
	s.awaitStatus(healthy)
}

// startWatch returns the process and the path of its output.
func (s *fixture) startWatch(flags ...string) (*exec.Cmd, string) {
	self, err := os.Executable()
	require.NoError(s, err)
	log, err := os.CreateTemp(s.dir, "watch-*.jsonl")
	require.NoError(s, err)
	defer log.Close()
	s.Cleanup(func() {
		text, _ := os.ReadFile(log.Name())
		s.Logf("watch %v:\n%s", flags, text)
	})
	args := append([]string{"watch", "--interval", "500ms", "--listen", "127.0.0.1:0"}, flags...)
	process := exec.CommandContext(s.Context(), self, append(args, s.connectionFlags()...)...)
	process.Env = append(os.Environ(), asTool+"=1")
	process.Stdout = log
	process.Stderr = log
	require.NoError(s, process.Start())
	return process, log.Name()
}

// awaitEvents waits until a log of watch has the events in this order.
func (s *fixture) awaitEvents(log string, events ...string) {
	pattern := regexp.MustCompile(`(?s)"event":"` + strings.Join(events, `".*"event":"`) + `"`)
	require.NoError(s, s.cluster.Await(s.Context(), 4*time.Minute, pattern.String(), func(context.Context) error {
		text, err := os.ReadFile(log)
		if err == nil && !pattern.Match(text) {
			return errors.New(string(text))
		}
		return err
	}))
}

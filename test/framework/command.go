package framework

import (
	"encoding/json"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/jvm/toolchain"
	"observer-patch/internal/localkafka"
	"observer-patch/test/framework/clitest"
)

// Command runs observerctl against the cluster, requires the given exit code, and returns the output. Before and after
// the command, it waits until all brokers have the same metadata, so that results do not depend on which broker is
// asked.
func (f Fixture) Command(code int, args ...string) string {
	f.Helper()
	f.Converge()
	began := time.Now()
	result := f.TryCommand(args...)
	f.Logf("$ observerctl %s (%.1f s)\n%s", strings.Join(args, " "), time.Since(began).Seconds(), result.Output())
	require.Equal(f, code, result.Code, "exit code")
	f.Converge()
	return result.Output()
}

// CopyBack runs 'observerctl salvage copy' to append the records in exportDir to the topics that they came from.
func (f Fixture) CopyBack(exportDir string, topics ...string) {
	f.Helper()
	for _, topic := range topics {
		f.Command(exit.Done, "salvage", "copy", exportDir, topic, "--to", topic, "--yes")
	}
}

// TryCommand is like [Fixture.Command], but does not wait for the brokers and accepts any exit code.
func (f Fixture) TryCommand(args ...string) clitest.Result {
	return clitest.RunContext(f.Context(), slices.Concat(args, f.Connection)...)
}

// CommandJSON runs a command with '-o json', and decodes its output into result. It ignores the exit code, because
// commands such as status exit with a nonzero code when they report a problem.
func (f Fixture) CommandJSON(t require.TestingT, result any, args ...string) {
	out := f.TryCommand(append(args, "-o", "json")...)
	require.NoError(t, json.Unmarshal([]byte(out.Stdout), result), out.Output())
}

// Exec runs a program, requires it to succeed, and returns its standard output.
func Exec(t testing.TB, program string, args ...string) string {
	t.Helper()
	var stderr strings.Builder
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Stderr = &stderr
	stdout, err := cmd.Output()
	require.NoError(t, err, "%s\n%s%s", cmd, stdout, &stderr)
	return string(stdout)
}

// Daemon is a program that runs in the background of a test.
type Daemon struct {
	// LogPath is the file with its standard output and standard error.
	LogPath string

	process *os.Process
	wait    func() error
}

// StartDaemon starts a program, and kills it when the test ends. If the test has failed, it shows the end of the log.
func StartDaemon(t testing.TB, program string, args ...string) *Daemon {
	t.Helper()
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	require.NoError(t, err)
	defer log.Close() // the child has its own descriptor
	cmd := exec.Command(program, args...)
	cmd.Stdout = log
	cmd.Stderr = log
	wait, err := startBound(cmd)
	require.NoError(t, err)

	d := &Daemon{LogPath: log.Name(), process: cmd.Process, wait: wait}
	t.Cleanup(func() {
		d.Kill()
		if t.Failed() {
			text, _ := os.ReadFile(d.LogPath) // the test has failed anyway
			t.Logf("%s:\n%s", cmd, text[max(0, len(text)-8000):])
		}
	})
	return d
}

// startBound starts a command that is killed when the test process dies. Linux sends the signal when the forking thread
// exits, so that thread stays locked until the command exits. An unlocked thread could exit early, for example after
// another goroutine has used it to enter a network namespace.
func startBound(cmd *exec.Cmd) (wait func() error, err error) {
	cmd.SysProcAttr = toolchain.Attributes(false)
	started := make(chan error)
	exited := make(chan error, 1)
	go func() {
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()

		started <- cmd.Start()
		exited <- cmd.Wait()
	}()
	return sync.OnceValue(func() error { return <-exited }), <-started
}

// Kill sends SIGKILL and waits for the exit. It is idempotent.
func (d *Daemon) Kill() {
	_ = d.process.Kill() // it may have exited
	_ = d.wait()         // reports the signal
}

// Terminate sends SIGTERM, and returns an error unless the program then exits with code 0.
func (d *Daemon) Terminate() error {
	if err := d.process.Signal(syscall.SIGTERM); err != nil {
		return err
	}
	return d.wait()
}

// ReservePort returns a free port of 127.0.0.1, and reserves it until the test ends.
func ReservePort(t testing.TB) int {
	t.Helper()
	port, release, err := localkafka.ReservePort()
	require.NoError(t, err)
	t.Cleanup(release)
	return port
}

// Loopback returns the address of a port on 127.0.0.1.
func Loopback(port int) string { return fmt.Sprint("127.0.0.1:", port) }

// AwaitPort waits until a port of 127.0.0.1 accepts connections.
func AwaitPort(t testing.TB, port int) {
	t.Helper()
	require.EventuallyWithT(t, func(t *assert.CollectT) {
		conn, err := net.Dial("tcp", Loopback(port))
		require.NoError(t, err)
		require.NoError(t, conn.Close())
	}, Patience, 100*time.Millisecond)
}

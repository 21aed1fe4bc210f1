package toolchain

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"observer-patch/test/framework/tier"
)

func sh(script string, args ...string) Command {
	return Command{Path: "/bin/sh", Args: append([]string{"-c", script, "sh"}, args...)}
}

func TestRunOutputAndStatus(t *testing.T) {
	var lines []string
	c := sh(`cat; echo one; echo two >&2; printf three; exit 7`)
	c.Stdin = strings.NewReader("in\n")
	c.Line = func(s string) { lines = append(lines, s) }
	r, err := Run(context.Background(), c)
	var f *ExitError
	require.ErrorAs(t, err, &f)
	require.ErrorContains(t, err, "sh exited with status 7")
	require.ErrorContains(t, err, ": two")
	require.Equal(t, 7, r.Code)
	require.Equal(t, "in\none\nthree", string(r.Stdout))
	require.Equal(t, "two\n", string(r.Stderr))
	require.Equal(t, []string{"in", "one", "three"}, lines)
}

func TestRunTruncatesOutput(t *testing.T) {
	c := sh(`i=0; while [ $i -lt 3000 ]; do echo "line $i of the output"; i=$((i+1)); done`)
	c.Keep = 1000
	r, err := Run(context.Background(), c)
	require.NoError(t, err)
	require.Len(t, r.Stdout, 1000)
	require.True(t, bytes.HasSuffix(r.Stdout, []byte("line 2999 of the output\n")))
}

func TestRunMissingBinary(t *testing.T) {
	_, err := Run(context.Background(), Command{Path: filepath.Join(t.TempDir(), "javac")})
	require.ErrorContains(t, err, "start ")
	require.ErrorIs(t, err, os.ErrNotExist)
}

// family returns a shell command that starts a child and records its PID. If stubborn is set, both ignore SIGTERM.
func family(t *testing.T, stubborn bool) (Command, string) {
	t.Helper()
	pids := filepath.Join(t.TempDir(), "pids")
	trap := ""
	if stubborn {
		trap = "trap '' TERM; "
	}
	script := trap + `sh -c '` + strings.ReplaceAll(trap, "'",
		`'\''`) + `while :; do sleep 1; done' & echo $$ $! > "$1.new"; mv "$1.new" "$1"; wait; while :; do sleep 1; done`
	return sh(script, pids), pids
}

func requireGone(t *testing.T, file string) {
	t.Helper()
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	ids := strings.Fields(string(text))
	require.Len(t, ids, 2)
	for _, id := range ids {
		pid, err := strconv.Atoi(id)
		require.NoError(t, err)
		require.Eventually(t, func() bool { return !running(pid) }, time.Minute, 5*time.Millisecond,
			"process %d still runs", pid)
	}
}

// running reports whether a process exists and is not a zombie.
func running(pid int) bool {
	if syscall.Kill(pid, 0) != nil {
		return false
	}
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return !errors.Is(err, os.ErrNotExist)
	}
	_, state, found := bytes.Cut(stat, []byte(") "))
	return found && state[0] != 'Z'
}

func TestCancelKillsProcessGroup(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	for _, stubborn := range []bool{false, true} {
		t.Run(fmt.Sprintf("stubborn=%v", stubborn), func(t *testing.T) {
			c, pids := family(t, stubborn)
			ctx, cancel := context.WithCancel(context.Background())
			ended := runInBackground(ctx, c)
			awaitFile(t, pids)
			cancel()
			select {
			case err := <-ended:
				require.ErrorIs(t, err, context.Canceled)
				require.ErrorContains(t, err, "sh was stopped")
			case <-time.After(time.Minute):
				t.Fatal("Run did not return")
			}
			requireGone(t, pids)
		})
	}
}

// A timeout cancels the command's context, so TestCancelKillsProcessGroup covers its children.
func TestTimeoutStopsCommand(t *testing.T) {
	for name, timeout := range map[string]time.Duration{
		"while it runs":    100 * time.Millisecond,
		"before it starts": time.Nanosecond,
	} {
		c := sh("while :; do sleep 1; done")
		c.Timeout = timeout
		_, err := Run(t.Context(), c)
		require.ErrorIs(t, err, context.DeadlineExceeded, name)
		require.ErrorContains(t, err, "timed out after "+timeout.String(), name)
	}
}

// TestMain doubles as the parent process in TestCommandDiesWithParent.
func TestMain(m *testing.M) {
	if file := os.Getenv("TOOLCHAIN_TEST_PIDS"); file != "" {
		_, err := Run(context.Background(), sh(`echo $$ $$ > "$1.new"; mv "$1.new" "$1"; while :; do sleep 1; done`, file))
		panic(err)
	}
	os.Exit(m.Run())
}

func TestCommandDiesWithParent(t *testing.T) {
	if runtime.GOOS != "linux" {
		tier.Requires(t, errors.New("needs Linux, for Pdeathsig"))
	}
	self, err := os.Executable()
	require.NoError(t, err)
	pids := filepath.Join(t.TempDir(), "pids")
	cmd := exec.CommandContext(t.Context(), self)
	cmd.Env = append(os.Environ(), "TOOLCHAIN_TEST_PIDS="+pids)
	require.NoError(t, cmd.Start())
	awaitFile(t, pids)
	require.NoError(t, cmd.Process.Kill())
	require.Error(t, cmd.Wait())
	requireGone(t, pids)
}

func TestRunWithCanceledContext(t *testing.T) {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	mark := filepath.Join(t.TempDir(), "mark")
	_, err := Run(ctx, sh(`touch "$1"`, mark))
	require.ErrorIs(t, err, context.Canceled)
	require.NoFileExists(t, mark)
}

func TestCompilerEnv(t *testing.T) {
	t.Setenv("JAVA_TOOL_OPTIONS", "-Dfile.encoding=latin1")
	t.Setenv("LC_ALL", "de_DE")
	c := sh("env")
	c.Env = CompilerEnv()
	r, err := Run(context.Background(), c)
	require.NoError(t, err)
	require.NotContains(t, string(r.Stdout), "JAVA_TOOL_OPTIONS")
	require.Contains(t, string(r.Stdout), "LC_ALL=C.UTF-8\n")
	require.Contains(t, string(r.Stdout), "TZ=UTC\n")
	require.Contains(t, string(r.Stdout), "PATH="+os.Getenv("PATH")+"\n")
}

// runInBackground starts command, and returns a channel that receives the error of [Run].
func runInBackground(ctx context.Context, command Command) <-chan error {
	ended := make(chan error, 1)
	go func() {
		_, err := Run(ctx, command)
		ended <- err
	}()
	return ended
}

func awaitFile(t *testing.T, path string) {
	t.Helper()
	exists := func() bool {
		_, err := os.Stat(path)
		return err == nil
	}
	require.Eventually(t, exists, time.Minute, 5*time.Millisecond, "%s was not created", path)
}

func TestUnusableTemporaryDirectory(t *testing.T) {
	withColon := filepath.Join(t.TempDir(), "a:b")
	require.NoError(t, os.Mkdir(withColon, 0o755))
	for _, dir := range []string{withColon, filepath.Join(t.TempDir(), "missing")} {
		t.Setenv("TMPDIR", dir)
		_, err := MkdirTemp("")
		require.ErrorContains(t, err, "TMPDIR", dir)
	}
}

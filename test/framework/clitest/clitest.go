// Package clitest runs observer-patch and observerctl commands in the test's process, as subprocesses, or from
// testscripts. It also creates input directories for these commands. Its functions fail the test on error.
package clitest

import (
	"cmp"
	"context"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli"
	"observer-patch/internal/cli/builder"
	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cli/observerctl"
)

const version = "test"

// programs maps the name of each program to its entry point.
var programs = map[string]func(context.Context, *cli.Env, []string) int{
	cli.Builder:     builder.Run,
	cli.Observerctl: observerctl.Run,
}

// programFor returns the name of the program that provides the command args[0]. The default is observer-patch.
func programFor(args []string) string { return cmp.Or(cli.ProgramOf(args[0]), cli.Builder) }

// Result is what a command returned and printed.
type Result struct {
	// Code is one of the codes of package exit.
	Code   int
	Stdout string
	Stderr string
}

// Output returns both streams, standard output first.
func (r Result) Output() string { return r.Stdout + r.Stderr }

// Env returns the environment of a command that prints to the given streams.
func Env(stdout, stderr io.Writer) *cli.Env {
	return &cli.Env{Out: stdout, Err: stderr, Version: version}
}

// Run runs a command of either program in the test's process.
func Run(t testing.TB, args ...string) Result {
	return RunContext(t.Context(), args...)
}

// RunContext is like [Run], but canceling ctx interrupts the command.
func RunContext(ctx context.Context, args ...string) Result {
	var stdout, stderr strings.Builder
	code := programs[programFor(args)](ctx, Env(&stdout, &stderr), args)
	return Result{Code: code, Stdout: stdout.String(), Stderr: stderr.String()}
}

// MustRun is like [Run], but requires exit code 0. It returns the standard output.
func MustRun(t testing.TB, args ...string) string {
	t.Helper()
	result := Run(t, args...)
	require.Equal(t, exit.Done, result.Code, "%v: %s", args, result.Stderr)
	return result.Stdout
}

// Command returns a command as a subprocess that has not been started. The package's TestMain must call [Main].
func Command(t testing.TB, args ...string) *exec.Cmd {
	t.Helper()
	self, err := os.Executable()
	require.NoError(t, err)
	cmd := exec.CommandContext(t.Context(), self, args...)
	cmd.Args[0] = programFor(args) // Main chooses the program by this name
	return cmd
}

// RunProcess runs a [Command] and waits for it to exit. Use it for commands that change process-wide state, such as the
// user ID.
func RunProcess(t testing.TB, args ...string) Result {
	t.Helper()
	var stdout, stderr strings.Builder
	cmd := Command(t, args...)
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr
	err := cmd.Run()
	require.NotNil(t, cmd.ProcessState, "%v did not start: %v", args, err)
	return Result{Code: cmd.ProcessState.ExitCode(), Stdout: stdout.String(), Stderr: stderr.String()}
}

// FullDisk is a stream on which every write fails with ENOSPC.
type FullDisk struct{}

func (FullDisk) Write([]byte) (int, error) { return 0, syscall.ENOSPC }

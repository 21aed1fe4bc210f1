package clitest

import (
	"errors"
	"maps"
	"os"
	"os/exec"
	"strconv"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"observer-patch/internal/cli"
	"observer-patch/internal/upstream/versions"
)

// Programs maps program names to their main functions.
type Programs map[string]func()

// ScriptCommands are the commands that a package adds to its testscripts, by name.
type ScriptCommands map[string]func(ts *testscript.TestScript, negated bool, args []string)

// Main must be called from TestMain in packages that use [Scripts], [Command] or [RunProcess]. It installs the test
// binary on PATH as observer-patch, as observerctl, and as each program in more, which may be nil.
func Main(m *testing.M, more Programs) {
	mains := Programs{}
	for name, run := range programs {
		mains[name] = func() { os.Exit(cli.Main(run, version)) }
	}
	maps.Copy(mains, more)
	testscript.Main(m, mains)
}

// Scripts runs the testscripts in testdata/script in parallel. The scripts can use the commands in more, which may be
// nil, and the command
//
//	code N PROGRAM [ARG]...
//
// which is like exec, but requires the exit code N. $GENERATION is set to [versions.Generation].
func Scripts(t *testing.T, more ScriptCommands) {
	commands := ScriptCommands{"code": requireExitCode}
	maps.Copy(commands, more)
	testscript.Run(t, testscript.Params{
		Dir:                 "testdata/script",
		RequireExplicitExec: true,
		Cmds:                commands,
		Setup: func(env *testscript.Env) error {
			env.Setenv("GENERATION", strconv.Itoa(versions.Generation))
			return nil
		},
	})
}

func requireExitCode(ts *testscript.TestScript, negated bool, args []string) {
	if negated || len(args) < 2 {
		ts.Fatalf("usage: code N PROGRAM [ARG]...")
	}
	want, err := strconv.Atoi(args[0])
	ts.Check(err)

	got := 0
	err = ts.Exec(args[1], args[2:]...)
	if exited, ok := errors.AsType[*exec.ExitError](err); ok {
		got = exited.ExitCode()
	} else {
		ts.Check(err)
	}
	if got != want {
		ts.Fatalf("exit code %d, expected %d\n%s", got, want, ts.ReadFile("stderr"))
	}
}

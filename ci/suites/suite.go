package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"gotest.tools/gotestsum/testjson"
)

// eventsDir receives the output of 'go test -json' for each suite, with the log and the duration of every test.
var eventsDir = filepath.Join("bin", "test", "events")

// suite is one command, and one row of the summary.
type suite struct {
	name string
	args []string
	env  []string
	// isGoTest says that the command prints the events of 'go test -json'.
	isGoTest bool
}

func command(name string, args ...string) suite { return suite{name: name, args: args} }

func goTest(name string, packages []string, flags ...string) suite {
	// lint has vetted the code. -count=1 keeps out cached results, which know nothing of jars, tools and kernels.
	base := []string{"go", "test", "-json", "-vet=off", "-count=1", "-timeout=3h"}
	return suite{name: name, args: slices.Concat(base, flags, packages), isGoTest: true}
}

func (s suite) with(env ...string) suite {
	s.env = env
	return s
}

// yielding lowers the priority, so that brokers answer in time. A lower one would starve the suite.
func (s suite) yielding() suite {
	s.args = slices.Concat([]string{"nice", "-n", "5"}, s.args)
	return s
}

// testedPackages returns the import paths of all packages that have tests.
func testedPackages(ctx context.Context) ([]string, error) {
	const format = "{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}"
	list := exec.CommandContext(ctx, "go", "list", "-f", format, "./...")
	list.Stderr = os.Stderr
	out, err := list.Output()
	if err != nil {
		return nil, fmt.Errorf("list the packages: %w", err)
	}
	return strings.Fields(string(out)), nil
}

type result struct {
	suite string
	took  time.Duration
	// err is nil only if the command has exited with code 0.
	err error
	// tests is nil unless the command was 'go test'.
	tests *testjson.Execution
}

// run runs the suite, and prints a line to progress for each package that ends.
func (s suite) run(ctx context.Context, progress io.Writer) result {
	began := time.Now()
	cmd := exec.CommandContext(ctx, s.args[0], s.args[1:]...)
	cmd.Env = append(os.Environ(), s.env...)
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) } // lets 'go test' stop its test binaries
	cmd.Stderr = progress
	r := result{suite: s.name}
	if s.isGoTest {
		r.tests, r.err = s.runGoTest(cmd, progress)
	} else {
		cmd.Stdout = progress
		r.err = cmd.Run()
	}
	r.took = time.Since(began)
	return r
}

func (s suite) runGoTest(cmd *exec.Cmd, progress io.Writer) (*testjson.Execution, error) {
	events, err := os.Create(filepath.Join(eventsDir, strings.ReplaceAll(s.name, " ", "-")+".jsonl"))
	if err != nil {
		return nil, err
	}
	defer events.Close()
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	tests, err := testjson.ScanTestOutput(testjson.ScanConfig{
		Stdout:  io.TeeReader(stdout, events),
		Handler: printer{testjson.NewEventFormatter(progress, "pkgname", testjson.FormatOptions{}), progress},
		Stop:    func() { _ = cmd.Cancel() }, // it would block on a pipe that nobody reads
	})
	return tests, errors.Join(err, cmd.Wait())
}

// printer is a [testjson.EventHandler].
type printer struct {
	formatter testjson.EventFormatter
	out       io.Writer
}

func (p printer) Event(event testjson.TestEvent, tests *testjson.Execution) error {
	return p.formatter.Format(event, tests)
}

func (p printer) Err(text string) error {
	_, err := fmt.Fprintln(p.out, text)
	return err
}

package toolchain

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"
)

// gracePeriod is the delay between SIGTERM and SIGKILL.
const gracePeriod = 3 * time.Second

// Command describes a subprocess for [Run].
type Command struct {
	// Path is the binary: a path, or a name to look up in PATH.
	Path string
	Args []string
	// Dir is the working directory, empty for the current one.
	Dir string
	// Env is the complete environment. If it is nil, the command inherits the environment of this process.
	Env []string
	// Timeout limits the run time. Zero means no limit.
	Timeout time.Duration
	Stdin   io.Reader
	// Keep is the number of trailing bytes to retain of stdout and of stderr. Zero means 1 MiB.
	Keep int
	// Line, if not nil, is called with each line of stdout.
	Line func(line string)
	// Writable, if set, runs the command in a sandbox: it can write only below this directory, has no terminal and
	// does not run as root. [Result.Unconfined] lists what could not be enforced.
	Writable string
	// Network is the network access of a confined command.
	Network Network
	// Reads lists directories that a confined command must be able to enter, in addition to Dir.
	Reads []string
	// Secrets lists files that a confined command must not read, as absolute paths without symbolic links. If Secrets is
	// not empty and this system cannot provide the sandbox, Run returns an error that wraps [ErrUnconfined].
	Secrets []string
	// Log, if not nil, receives stdout and stderr in full. It must be safe for concurrent use.
	Log io.Writer
	// Descendants also kills processes that left the process group, such as daemons, even after a normal exit. It
	// works only on Linux.
	Descendants bool
}

// Network is a level of network access. Unix sockets are denied at every level, because they could give access to a
// container engine or an SSH agent.
type Network int

// The levels of network access.
const (
	NoNetwork Network = iota
	Loopback          // a private network namespace; creating it takes CAP_SYS_ADMIN
	Internet
)

// Result describes a finished process.
type Result struct {
	// Stdout and Stderr are truncated to their last [Command.Keep] bytes.
	Stdout []byte
	Stderr []byte
	// Code is the exit status, or -1 if a signal terminated the process.
	Code    int
	Elapsed time.Duration
	// Unconfined lists the privileges that the sandbox could not drop, such as [PrivilegeRoot].
	Unconfined []string
}

// The privileges that the sandbox drops. These strings appear in the provenance.
const (
	PrivilegeRoot    = "root privileges"
	PrivilegeWrite   = "changing other files"
	PrivilegeNetwork = "the network"
)

// ErrUnconfined means that a command was not started, because it could have read one of [Command.Secrets].
var ErrUnconfined = errors.New("the sandbox is incomplete")

// ExitError reports a non-zero exit status.
type ExitError struct {
	Path   string
	Result Result
}

// Error returns the binary's name, its exit status and its last line of output.
func (e *ExitError) Error() string {
	s := fmt.Sprintf("%s exited with status %d after %.1f s",
		filepath.Base(e.Path), e.Result.Code, e.Result.Elapsed.Seconds())
	for _, out := range [][]byte{e.Result.Stderr, e.Result.Stdout} {
		if text := strings.TrimSpace(string(out)); text != "" {
			return s + ": " + text[strings.LastIndexByte(text, '\n')+1:]
		}
	}
	return s
}

// Run runs c in its own process group and waits for it. A non-zero exit status yields both a Result and an
// [*ExitError].
//
// On cancellation or timeout, the group receives SIGTERM and, after at most three seconds, SIGKILL. The error then
// wraps the context's error.
func Run(ctx context.Context, c Command) (r Result, err error) {
	if c.Writable == "" {
		return run(ctx, c, nil)
	}

	done := make(chan struct{})
	go func() {
		defer close(done)
		// confine restricts the current OS thread. The thread is never unlocked, so that Go terminates it when this goroutine
		// exits instead of reusing it for other goroutines.
		runtime.LockOSThread()
		user, retained, confineErr := confine(c)
		if confineErr != nil {
			err = confineErr
			return
		}
		r, err = run(ctx, c, user)
		r.Unconfined = retained
	}()

	<-done
	return r, err
}

func run(ctx context.Context, c Command, user *syscall.Credential) (Result, error) {
	if err := ctx.Err(); err != nil {
		return Result{}, fmt.Errorf("%s was not started: %w", filepath.Base(c.Path), err)
	}

	limited := ctx
	if c.Timeout > 0 {
		var cancel context.CancelFunc
		limited, cancel = context.WithTimeout(ctx, c.Timeout)
		defer cancel()
	}

	keep := cmp.Or(c.Keep, 1<<20)
	stdout := &tailBuffer{max: keep, line: c.Line}
	stderr := &tailBuffer{max: keep}
	cmd := exec.CommandContext(limited, c.Path, c.Args...)
	cmd.Dir = c.Dir
	cmd.Env = c.Env
	cmd.Stdin = c.Stdin
	cmd.Stdout = stdout
	cmd.Stderr = stderr
	if c.Log != nil {
		cmd.Stdout = io.MultiWriter(stdout, c.Log)
		cmd.Stderr = io.MultiWriter(stderr, c.Log)
	}

	cmd.SysProcAttr = Attributes(c.Writable != "")
	cmd.SysProcAttr.Credential = user
	var children descendants
	if c.Descendants {
		children = newDescendants()
		if cmd.Env == nil {
			cmd.Env = os.Environ()
		}
		cmd.Env = append(slices.Clone(cmd.Env), children.variable())
	}

	cmd.Cancel = func() error {
		children.signal(syscall.SIGTERM)
		return syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM)
	}

	cmd.WaitDelay = gracePeriod
	runtime.LockOSThread() // see Attributes
	defer runtime.UnlockOSThread()

	start := time.Now()
	if err := cmd.Start(); err != nil {
		if ctx.Err() == nil && limited.Err() != nil {
			return Result{}, c.timeoutError()
		}
		return Result{}, fmt.Errorf("start %s: %w", c.Path, err)
	}

	err := cmd.Wait()
	stdout.end()
	if limited.Err() != nil || errors.Is(err, exec.ErrWaitDelay) {
		// Kill any processes that remain in the command's process group. An error means that none remain.
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
	}

	survivorsErr := children.end()
	result := Result{Stdout: stdout.buf, Stderr: stderr.buf, Code: cmd.ProcessState.ExitCode(), Elapsed: time.Since(start)}
	if c.Descendants && errors.Is(err, exec.ErrWaitDelay) {
		err = nil // the command succeeded; a descendant held its pipes open
	}

	name := filepath.Base(c.Path)
	var exited *exec.ExitError
	switch {
	case survivorsErr != nil:
		return result, fmt.Errorf("%s: %w", name, errors.Join(err, survivorsErr))
	case ctx.Err() != nil && err != nil:
		return result, fmt.Errorf("%s was stopped: %w", name, ctx.Err())
	case limited.Err() != nil && err != nil:
		return result, c.timeoutError()
	case errors.As(err, &exited):
		return result, &ExitError{Path: c.Path, Result: result}
	case err != nil:
		return result, fmt.Errorf("%s: %w", name, err)
	}
	return result, nil
}

func (c Command) timeoutError() error {
	return fmt.Errorf("%s timed out after %s; retry when the machine and the network are less busy (%w)",
		filepath.Base(c.Path), c.Timeout, context.DeadlineExceeded)
}

// tailBuffer retains the last max bytes written, and passes complete lines to a callback. It is not safe for concurrent
// use.
type tailBuffer struct {
	max  int
	buf  []byte
	line func(string)
	part []byte
}

// Write implements [io.Writer]. It never fails.
func (t *tailBuffer) Write(p []byte) (int, error) {
	t.buf = append(t.buf, p...)
	// Trim at twice the limit to amortize the copy.
	if len(t.buf) > 2*t.max {
		t.trim()
	}
	if t.line != nil {
		t.lines(p)
	}
	return len(p), nil
}

func (t *tailBuffer) trim() {
	if over := len(t.buf) - t.max; over > 0 {
		t.buf = append([]byte(nil), t.buf[over:]...)
	}
}

func (t *tailBuffer) lines(p []byte) {
	rest := append(t.part, p...)
	for {
		text, after, found := bytes.Cut(rest, []byte("\n"))
		if !found {
			break
		}
		t.line(strings.TrimSuffix(string(text), "\r"))
		rest = after
	}

	if len(rest) > t.max {
		rest = nil
	}
	t.part = append(t.part[:0], rest...)
}

func (t *tailBuffer) end() {
	t.trim()
	if t.line != nil && len(t.part) > 0 {
		t.line(string(t.part))
	}
}

// Locale is the environment entry with which a JVM can open files whose names are not ASCII.
const Locale = "LC_ALL=C.UTF-8"

// CompilerEnv returns a minimal environment for reproducible compilation: PATH, HOME, the C.UTF-8 locale and UTC.
// In particular, it omits JAVA_TOOL_OPTIONS, JDK_JAVA_OPTIONS and CLASSPATH.
func CompilerEnv() []string {
	return []string{"PATH=" + os.Getenv("PATH"), "HOME=" + os.Getenv("HOME"), Locale, "TZ=UTC"}
}

// CompilerFlags returns JVM flags that fix the encoding, locale and time zone. Prefix each with -J for javac.
func CompilerFlags() []string {
	return []string{"-Dfile.encoding=UTF-8", "-Duser.language=en", "-Duser.country=US", "-Duser.timezone=UTC"}
}

package toolchain

import (
	"bytes"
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

// grace is how long a process group has to end after SIGTERM before SIGKILL.
const grace = 3 * time.Second

// Command is a process to run to its end.
type Command struct {
	// Path is the program: a path, or a name looked up on PATH.
	Path string
	Args []string
	// Dir is the working directory, empty for the current one.
	Dir string
	// Env is the whole environment; nil inherits the tool's own.
	Env []string
	// Timeout ends the process group; 0 means no limit but ctx.
	Timeout time.Duration
	Stdin   io.Reader
	// Keep bounds how many bytes of each output are kept (the last ones); 0 means 1 MiB.
	Keep int
	// Line, when set, is called with each line of the standard output as it comes.
	Line func(line string)
	// Writable, when set, confines the command, as one that works on texts of strangers: it can change files below
	// this directory only, has no terminal, and does not run as root. Result.Unconfined names the exceptions.
	Writable string
	// Network is the network access of a confined command.
	Network Network
	// Reads lists directories that a confined command must be able to enter, in addition to Dir.
	Reads []string
	// Log, if not nil, receives all of both outputs. It must be safe for concurrent use.
	Log io.Writer
	// Descendants ends, together with the group, every descendant that left it, such as a
	// daemon in a session of its own; also after a command that ended by itself. They are
	// known by a variable in their environment, which Linux shows; elsewhere only the group ends.
	Descendants bool
}

// Network is a level of network access. No level allows Unix sockets, which can lead to a container engine or an
// SSH agent.
type Network int

// The levels of network access.
const (
	NoNetwork Network = iota
	Loopback          // a private network namespace; creating it takes CAP_SYS_ADMIN
	Internet
)

// Result is what a process left.
type Result struct {
	// Stdout and Stderr are the kept ends of the outputs.
	Stdout, Stderr []byte
	// Code is the exit code, -1 when a signal ended the process.
	Code    int
	Elapsed time.Duration
	// Unconfined names the rights that this system could not take away from a confined command.
	Unconfined []string
}

// Rights that a confined command does not have.
const (
	PrivilegeRoot    = "root privileges"
	PrivilegeWrite   = "changing other files"
	PrivilegeNetwork = "the network"
)

// ExitError is the error of a process that ended with another code than 0.
type ExitError struct {
	Path   string
	Result Result
}

// Error returns the program, its code and the last line it wrote.
func (f *ExitError) Error() string {
	s := fmt.Sprintf("%s ended with code %d after %.1f s", filepath.Base(f.Path), f.Result.Code, f.Result.Elapsed.Seconds())
	for _, out := range [][]byte{f.Result.Stderr, f.Result.Stdout} {
		if text := strings.TrimSpace(string(out)); text != "" {
			return s + ": " + text[strings.LastIndexByte(text, '\n')+1:]
		}
	}
	return s
}

// Run starts the command in its own process group and waits for its end. When ctx ends or
// the time is over, the whole group gets SIGTERM and, after grace, SIGKILL, and the error
// is ctx's or says how long the limit was. With a code other than 0 it returns the Result and a
// *Failure.
func Run(ctx context.Context, c Command) (r Result, err error) {
	if c.Writable == "" {
		return run(ctx, c, nil)
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		// Never unlocked: the rights are the thread's, which ends with this goroutine.
		runtime.LockOSThread()
		user, kept, cerr := confine(c)
		if err = cerr; err == nil {
			r, err = run(ctx, c, user)
			r.Unconfined = kept
		}
	}()
	<-done
	return r, err
}

func run(ctx context.Context, c Command, user *syscall.Credential) (Result, error) {
	if err := ctx.Err(); err != nil {
		return Result{}, fmt.Errorf("%s was not started: %w", filepath.Base(c.Path), err)
	}
	limited, cancel := ctx, context.CancelFunc(func() {})
	if c.Timeout > 0 {
		limited, cancel = context.WithTimeout(ctx, c.Timeout)
	}
	defer cancel()
	keep := c.Keep
	if keep == 0 {
		keep = 1 << 20
	}
	stdout, stderr := &tail{max: keep, line: c.Line}, &tail{max: keep}
	cmd := exec.CommandContext(limited, c.Path, c.Args...)
	cmd.Dir, cmd.Env, cmd.Stdin, cmd.Stdout, cmd.Stderr = c.Dir, c.Env, c.Stdin, stdout, stderr
	if c.Log != nil {
		cmd.Stdout, cmd.Stderr = io.MultiWriter(stdout, c.Log), io.MultiWriter(stderr, c.Log)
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
	cmd.WaitDelay = grace
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	began := time.Now()
	if err := cmd.Start(); err != nil {
		return Result{}, fmt.Errorf("start %s: %w", c.Path, err)
	}
	err := cmd.Wait()
	stdout.end()
	if limited.Err() != nil || errors.Is(err, exec.ErrWaitDelay) {
		// The group outlives its leader; an error says that nobody is left.
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
	}
	lerr := children.end()
	r := Result{Stdout: stdout.kept, Stderr: stderr.kept, Code: cmd.ProcessState.ExitCode(), Elapsed: time.Since(began)}
	if c.Descendants && errors.Is(err, exec.ErrWaitDelay) {
		err = nil // the command succeeded; what kept its output open has been ended
	}
	name := filepath.Base(c.Path)
	var exited *exec.ExitError
	switch {
	case lerr != nil:
		return r, fmt.Errorf("%s: %w", name, errors.Join(err, lerr))
	case ctx.Err() != nil && err != nil:
		return r, fmt.Errorf("%s was stopped: %w", name, ctx.Err())
	case limited.Err() != nil && err != nil:
		return r, fmt.Errorf("%s was stopped after its time limit of %s; start the command again when the machine and the network have less to do (%w)", name, c.Timeout, limited.Err())
	case errors.As(err, &exited):
		return r, &ExitError{Path: c.Path, Result: r}
	case err != nil:
		return r, fmt.Errorf("%s: %w", name, err)
	}
	return r, nil
}

// tail keeps the last max bytes written to it and hands on whole lines. Each is written to
// by one goroutine of os/exec only.
type tail struct {
	max  int
	kept []byte
	line func(string)
	part []byte
}

// Write takes everything and never fails, so that the process is never blocked by it.
func (t *tail) Write(p []byte) (int, error) {
	t.kept = append(t.kept, p...)
	// Twice the bound before cutting keeps the cost of copying linear.
	if len(t.kept) > 2*t.max {
		t.trim()
	}
	if t.line != nil {
		t.lines(p)
	}
	return len(p), nil
}

func (t *tail) trim() {
	if over := len(t.kept) - t.max; over > 0 {
		t.kept = append([]byte(nil), t.kept[over:]...)
	}
}

func (t *tail) lines(p []byte) {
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

func (t *tail) end() {
	t.trim()
	if t.line != nil && len(t.part) > 0 {
		t.line(string(t.part))
	}
}

// CompilerEnv returns the environment that compilers run in, so that their output depends on
// nothing of the machine: PATH and HOME, English messages, UTF-8 file names and
// UTC; no JAVA_TOOL_OPTIONS, JDK_JAVA_OPTIONS or CLASSPATH. Where the system has no
// C.UTF-8, the locale falls back to C.
func CompilerEnv() []string {
	return []string{"PATH=" + os.Getenv("PATH"), "HOME=" + os.Getenv("HOME"), "LC_ALL=C.UTF-8", "TZ=UTC"}
}

// CompilerFlags returns the flags of a JVM that compiles; javac takes each with -J before it.
func CompilerFlags() []string {
	return []string{"-Dfile.encoding=UTF-8", "-Duser.language=en", "-Duser.country=US", "-Duser.timezone=UTC"}
}

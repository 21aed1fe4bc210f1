package toolchain

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"time"

	"observer-patch/internal/safefs"
)

// markVariable is an environment variable that is set to a random value for each command. All descendants of the
// command inherit it, so they can be found even if they change their process group or session.
const markVariable = "OBSERVER_PATCH_COMMAND"

// descendants identifies the processes that one command started, directly or indirectly. The zero value matches no
// process.
type descendants struct {
	mark string
	// proc is the mount point of procfs.
	proc string
}

func newDescendants() descendants { return descendants{mark: rand.Text(), proc: "/proc"} }

func (d descendants) variable() string { return markVariable + "=" + d.mark }

// InterruptAllOnCancel makes the cancellation of cmd interrupt the command and, on Linux, terminate its descendants. It
// is for a command that must stay in the caller's process group. cmd must come from [exec.CommandContext].
func InterruptAllOnCancel(cmd *exec.Cmd) {
	children := newDescendants()
	cmd.Env = append(cmd.Environ(), children.variable())
	cmd.Cancel = func() error {
		defer children.signal(syscall.SIGTERM)
		return cmd.Process.Signal(os.Interrupt)
	}
}

// list returns the IDs of the running descendants whose environment is readable.
func (d descendants) list() []int {
	if d.mark == "" {
		return nil
	}

	entries, err := os.ReadDir(d.proc)
	if err != nil {
		return nil // no procfs
	}

	var pids []int
	for _, e := range entries {
		pid, err := strconv.Atoi(e.Name())
		if err != nil || pid == os.Getpid() {
			continue
		}

		environ := safefs.ReadProcFile(filepath.Join(d.proc, e.Name(), "environ"))
		for pair := range bytes.SplitSeq(environ, []byte{0}) {
			if string(pair) == d.variable() {
				pids = append(pids, pid)
				break
			}
		}
	}
	return pids
}

// signal signals every descendant and returns their number.
func (d descendants) signal(s syscall.Signal) int {
	pids := d.list()
	for _, pid := range pids {
		_ = syscall.Kill(pid, s) // the process may already have exited
	}
	return len(pids)
}

// exitTimeout is how long a process may take to exit after SIGKILL. It is generous, because exiting can be slow on an
// overloaded machine.
const exitTimeout = time.Minute

// end sends SIGKILL until no descendant remains. It fails if any outlives exitTimeout.
func (d descendants) end() error {
	deadline := time.Now().Add(exitTimeout)
	for tick := time.Tick(10 * time.Millisecond); d.signal(syscall.SIGKILL) > 0; <-tick {
		if time.Now().After(deadline) {
			return fmt.Errorf("descendant processes %v did not exit after SIGKILL", d.list())
		}
	}
	return nil
}

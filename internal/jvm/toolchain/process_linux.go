package toolchain

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// Attributes returns attributes that start a command in its own process group and kill it when its parent dies.
// Pdeathsig fires when the parent thread exits, so the caller must hold [runtime.LockOSThread].
//
// A confined command gets a new session, so it cannot inject input into the user's terminal. With CAP_SYS_ADMIN it
// also gets a PID namespace, so no descendant outlives it.
func Attributes(confined bool) *syscall.SysProcAttr {
	attr := &syscall.SysProcAttr{Setpgid: !confined, Setsid: confined, Pdeathsig: syscall.SIGKILL}
	if confined && capable(1<<unix.CAP_SYS_ADMIN) {
		attr.Cloneflags = syscall.CLONE_NEWPID
	}
	return attr
}
